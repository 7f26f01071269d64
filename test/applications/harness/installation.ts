// Installs applications outside the workspace, in a cache that all checkouts share.

import { execFile } from 'node:child_process'
import { hash } from 'node:crypto'
import {
  type DisposableTempDir,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  renameSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import type { Application } from './scenario.ts'

interface Dependencies {
  readonly dependencies: object
  readonly optionalDependencies: object
}

const run = promisify(execFile)

const cacheHome = process.env['XDG_CACHE_HOME'] || join(homedir(), '.cache')
const cache = process.env['APPLICATIONS_FOLDER'] || join(cacheHome, 'verdict', 'applications')

/** What the ledger and Verdict's HTTP calls need. */
const commonPackages = { pg: '8.23.1', undici: '8.14.1' }

/** A short name for a cached result, which changes with its inputs. */
export function cacheKey(inputs: unknown): string {
  return hash('sha256', JSON.stringify(inputs)).slice(0, 12)
}

/**
 * Creates a project with an application and the packed Verdict. The project lies inside the cached installation, where
 * Node finds all other packages. Each run can therefore have its own Verdict, and no run changes the packages.
 */
export async function createProject(
  name: string,
  { packages, unpacked, files }: Application<unknown>,
  tarball: string,
): Promise<DisposableTempDir> {
  const { stdout } = await run('tar', ['-xzOf', tarball, 'package/package.json'])
  const { dependencies, optionalDependencies } = JSON.parse(stdout) as Dependencies
  const all = { dependencies: { ...dependencies, ...commonPackages, ...packages }, optionalDependencies }
  const installation = await install(name, all, unpacked)
  const project = mkdtempDisposableSync(join(installation, 'project-'))
  const manifest = readFileSync(join(installation, 'package.json'), 'utf8')
  for (const [path, text] of Object.entries({ 'package.json': manifest, ...files })) {
    mkdirSync(dirname(join(project.path, path)), { recursive: true })
    writeFileSync(join(project.path, path), text)
  }
  const verdict = join(project.path, 'node_modules', 'verdict')
  mkdirSync(verdict, { recursive: true })
  await run('tar', ['-xzf', tarball, '--strip-components=1', '-C', verdict])
  return project
}

async function install(name: string, dependencies: Dependencies, unpacked: string | undefined): Promise<string> {
  const folder = join(cache, `${name}-${cacheKey({ ...dependencies, unpacked })}`)
  if (existsSync(folder)) return folder
  mkdirSync(cache, { recursive: true })
  using draft = mkdtempDisposableSync(join(cache, 'draft-'))
  writeFileSync(join(draft.path, 'package.json'), JSON.stringify({ name: 'site', version: '1.0.0', ...dependencies }))
  // Install scripts would run with the network. The peer dependencies are those of user interfaces.
  const options = ['--ignore-scripts', '--legacy-peer-deps', '--no-audit', '--no-fund', '--loglevel=error']
  const folders = unpacked === undefined ? [] : [await unpack(unpacked, draft.path)]
  await run('npm', ['install', ...options, ...folders], { cwd: draft.path })
  try {
    renameSync(draft.path, folder)
  } catch (error) {
    if (!existsSync(folder)) throw error // otherwise another process was quicker
  }
  return folder
}

/** Downloads a package, and returns the path of its files within the folder. */
async function unpack(specifier: string, cwd: string): Promise<string> {
  const { stdout } = await run('npm', ['pack', '--silent', specifier], { cwd })
  await run('tar', ['-xzf', stdout.trim()], { cwd })
  return './package'
}
