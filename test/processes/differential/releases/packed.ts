import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempDisposableSync, renameSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { previousCommit, previousVersion } from '../../../compatibility/data/released-sources.ts'

/** The packed previous release, or the sources of this clone. */
export type Version = typeof previousVersion | 'sources'

const root: string = join(import.meta.dirname, '..', '..', '..', '..')
const tools = join(root, '.tools')
const run = promisify(execFile)

/** Returns the folder with the contents of the previous release's tarball. The first call packs that release. */
async function unpackedRelease(): Promise<string> {
  const folder = join(tools, `verdict-${previousCommit}`)
  if (existsSync(folder)) return folder
  mkdirSync(tools, { recursive: true })
  using sources = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const cwd = sources.path
  await run('git', ['archive', '--output', join(cwd, 'release.tar'), previousCommit], { cwd: root })
  await run('tar', ['-xf', 'release.tar'], { cwd })
  symlinkSync(tools, join(cwd, '.tools'))
  await run('npm', ['run', 'pack'], { cwd, env: { ...process.env, NODE_PATH: undefined } })
  using draft = mkdtempDisposableSync(join(tools, 'draft-'))
  await run('tar', ['-xzf', join('packed', `verdict-${previousVersion}.tgz`), '-C', draft.path], { cwd })
  try {
    renameSync(join(draft.path, 'package'), folder)
  } catch (error) {
    if (!existsSync(folder)) throw error // otherwise another process was quicker
  }
  return folder
}

/** Returns the flags and variables with which a program of this clone imports the given version as `verdict`. */
export async function loadingOf(version: Version): Promise<{ execArgv: string[]; env: NodeJS.ProcessEnv }> {
  const folder = version === 'sources' ? undefined : await unpackedRelease()
  const loader = folder ? `--import=${new URL('use-release.ts', import.meta.url).href}` : '--conditions=@verdict/source'
  // A release uses the libraries of this clone, so that it gets the same copy of each driver as the programs.
  const libraries = [join(root, 'test', 'node_modules'), join(root, 'node_modules')].join(delimiter)
  return { execArgv: ['--no-warnings', loader], env: { RELEASE_FOLDER: folder, NODE_PATH: libraries } }
}
