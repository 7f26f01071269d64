import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempDisposableSync, renameSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, join } from 'node:path'
import { promisify } from 'node:util'
import { commits, type ReleasedVersion } from '../../../compatibility/data/released-sources.ts'

export type Release = ReleasedVersion
/** A packed release, or the sources of this clone. */
export type Version = Release | 'sources'
/** The releases that programs are compared with, from the newest. */
export const releases = Object.keys(commits).toReversed() as [Release, ...Release[]]

const root: string = join(import.meta.dirname, '..', '..', '..', '..')
const tools = join(root, '.tools')
const run = promisify(execFile)

/** Returns the folder with the contents of a release's tarball. The first call runs `npm run pack` on its commit. */
export async function unpackedRelease(release: Release): Promise<string> {
  const folder = join(tools, `verdict-${commits[release]}`)
  if (existsSync(folder)) return folder
  mkdirSync(tools, { recursive: true })
  using sources = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const cwd = sources.path
  await run('git', ['archive', '--output', join(cwd, 'release.tar'), commits[release]], { cwd: root })
  await run('tar', ['-xf', 'release.tar'], { cwd })
  symlinkSync(tools, join(cwd, '.tools'))
  // Releases up to 0.7.0 cannot be packed with npm 12.
  await run('npx', ['--yes', 'npm@11', 'run', 'pack'], { cwd, env: { ...process.env, NODE_PATH: undefined } })
  using draft = mkdtempDisposableSync(join(tools, 'draft-'))
  await run('tar', ['-xzf', join('packed', `verdict-${release}.tgz`), '-C', draft.path], { cwd })
  try {
    renameSync(join(draft.path, 'package'), folder)
  } catch (error) {
    if (!existsSync(folder)) throw error // otherwise another process was quicker
  }
  return folder
}

/** Returns the flags and variables with which a program of this clone imports the given version as `verdict`. */
export async function loadingOf(version: Version): Promise<{ execArgv: string[]; env: NodeJS.ProcessEnv }> {
  const folder = version === 'sources' ? undefined : await unpackedRelease(version)
  const loader = folder ? `--import=${new URL('use-release.ts', import.meta.url).href}` : '--conditions=@verdict/source'
  // A release uses the libraries of this clone, so that it gets the same copy of each driver as the programs.
  const libraries = [join(root, 'test', 'node_modules'), join(root, 'node_modules')].join(delimiter)
  return { execArgv: ['--no-warnings', loader], env: { RELEASE_FOLDER: folder, NODE_PATH: libraries } }
}
