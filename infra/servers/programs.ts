import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, renameSync, rmSync } from 'node:fs'
import { basename, delimiter, join } from 'node:path'

const tools = join(import.meta.dirname, '..', '..', '.tools')

/** How long each step of a download may take: a machine without a network shall say so, and not hang. */
const maxStepMs = 60_000

/** Where a program stands on `PATH`, links followed; undefined where it does not. */
export function installedProgram(program: string): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '')
  const found = folders.map((folder) => join(folder, program)).find((file) => existsSync(file))
  return found && realpathSync(found)
}

/**
 * The path of a program: from `PATH`, from .tools/, or from its Debian package, of which it alone is kept there. Neither root nor a change of the
 * system is needed.
 * @param path - Where it lies in the package, `usr/bin/…`.
 * @throws Error when there is none, in one sentence.
 */
export function debianProgram(packageName: string, path: string): string {
  const program = basename(path)
  try {
    return (
      installedProgram(program) ?? kept(program, "Debian's packages", (draft) => unpacked(packageName, draft, path))
    )
  } catch (error) {
    throw new Error(`There is no ${program} on PATH, and none to be had from Debian (${lastLine(error)}).`)
  }
}

/**
 * The folder of a Debian package with all packages that it needs and this system lacks, unpacked in .tools/. Neither root nor a change of the system is
 * needed.
 * @throws Error when it cannot be fetched.
 */
export function debianFolder(packageName: string): string {
  return kept(packageName, "Debian's packages", (draft) => {
    const archives = join(draft, 'archives')
    mkdirSync(join(archives, 'partial'), { recursive: true })
    const here = ['-o', 'Debug::NoLocking=1', '-o', `Dir::Cache::archives=${archives}`]
    apt(draft, ...here, 'install', '--yes', '--no-install-recommends', '--download-only', packageName)
    const root = join(draft, packageName)
    for (const file of readdirSync(archives).filter((name) => name.endsWith('.deb')))
      run(draft, 'dpkg-deb', '-x', join(archives, file), root)
    return root
  })
}

/**
 * The folder of commands of a package from conda-forge, kept in .tools/; undefined where no `micromamba` is on `PATH`.
 * @param version - Without one it is the newest.
 * @throws Error when it cannot be fetched.
 */
export function condaForgeCommands(packageName: string, version?: string): string | undefined {
  const micromamba = installedProgram('micromamba')
  if (micromamba === undefined) return undefined
  const name = version === undefined ? packageName : `${packageName}-${version}`
  const home = kept(name, 'conda-forge', (draft) => {
    const made = join(draft, name)
    const place = ['--prefix', made, '--relocate-prefix', join(tools, name)] // its programs know where they will lie
    const channel = ['--override-channels', '--channel', 'conda-forge']
    const wanted = version === undefined ? packageName : `${packageName}=${version}`
    run(draft, micromamba, 'create', '--quiet', '--yes', ...place, ...channel, wanted)
    return made
  })
  return join(home, 'bin')
}

/**
 * The folder of a package from npm's registry that only some machines need, kept in .tools/.
 * @throws Error when it cannot be fetched.
 */
export function npmPackage(name: string, version: string): string {
  const home = kept(name.replace(/^@/, '').replace('/', '-'), "npm's registry", (draft) => {
    const flags = ['--prefix', '.', '--no-save', '--no-package-lock', '--no-audit', '--no-fund', '--loglevel=error']
    run(draft, 'npm', 'install', ...flags, `${name}@${version}`)
    return join(draft, 'node_modules')
  })
  return join(home, name)
}

/** What is in .tools/ under this name; else what `fetch` puts into the draft folder, whole at once, since another process may be doing the same. */
function kept(name: string, source: string, fetch: (draft: string) => string): string {
  const home = join(tools, name)
  if (existsSync(home)) return home
  console.error(`setup: fetching ${name} from ${source}`)
  mkdirSync(tools, { recursive: true })
  const draft = mkdtempSync(join(tools, 'draft-'))
  try {
    renameSync(fetch(draft), home)
  } catch (error) {
    if (!existsSync(home)) throw error // else another process was quicker
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return home
}

function unpacked(packageName: string, draft: string, path: string): string {
  apt(draft, 'download', packageName)
  const archive = readdirSync(draft).find((name) => name.endsWith('.deb'))
  if (!archive) throw new Error('apt-get downloaded no package')
  run(draft, 'dpkg-deb', '-x', archive, 'root')
  return join(draft, 'root', path)
}

function apt(draft: string, ...args: string[]): void {
  const common = ['-qq', '-o', 'APT::Sandbox::User=root']
  try {
    run(draft, 'apt-get', ...common, ...args)
  } catch {
    // No package lists on this machine yet: fetch them too, into the draft folder.
    for (const folder of ['lists/partial', 'cache/archives/partial'])
      mkdirSync(join(draft, folder), { recursive: true })
    const lists = ['-o', `Dir::State::Lists=${draft}/lists`, '-o', `Dir::Cache=${draft}/cache`]
    run(draft, 'apt-get', ...common, ...lists, 'update')
    run(draft, 'apt-get', ...common, ...lists, ...args)
  }
}

function run(cwd: string, program: string, ...args: string[]): void {
  execFileSync(program, args, { cwd, stdio: 'pipe', timeout: maxStepMs, shell: process.platform === 'win32' })
}

function lastLine(error: unknown): string | undefined {
  return (error instanceof Error ? error.message : String(error)).trim().split('\n').at(-1)
}
