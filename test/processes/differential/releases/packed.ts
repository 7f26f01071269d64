import { execFile } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempDisposableSync, renameSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'

/** The commits of the releases that programs are compared with, from the newest. */
export const releaseCommits = { '0.6.0': '9b0a8c19', '0.5.0': '41ad3b33', '0.4.0': 'd049d837' } as const
export type Release = keyof typeof releaseCommits
export const releases = Object.keys(releaseCommits) as [Release, ...Release[]]

export const root: string = join(import.meta.dirname, '..', '..', '..', '..')
const tools = join(root, '.tools')
const run = promisify(execFile)

/** Returns the folder with the contents of a release's tarball. The first call runs `npm run pack` on its commit. */
export async function unpackedRelease(release: Release): Promise<string> {
  const folder = join(tools, `verdict-${releaseCommits[release]}`)
  if (existsSync(folder)) return folder
  mkdirSync(tools, { recursive: true })
  using sources = mkdtempDisposableSync(join(tmpdir(), 'verdict-release-'))
  const cwd = sources.path
  await run('git', ['archive', '--output', join(cwd, 'release.tar'), releaseCommits[release]], { cwd: root })
  await run('tar', ['-xf', 'release.tar'], { cwd })
  symlinkSync(tools, join(cwd, '.tools'))
  await run('npm', ['run', 'pack'], { cwd, env: { ...process.env, NODE_PATH: undefined } })
  using draft = mkdtempDisposableSync(join(tools, 'draft-'))
  await run('tar', ['-xzf', join('packed', `verdict-${release}.tgz`), '-C', draft.path], { cwd })
  try {
    renameSync(join(draft.path, 'package'), folder)
  } catch (error) {
    if (!existsSync(folder)) throw error // otherwise another process was quicker
  }
  return folder
}
