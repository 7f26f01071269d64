import { execFileSync, execSync } from 'node:child_process'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, delimiter, dirname, join } from 'node:path'

const tools = join(import.meta.dirname, '..', '..', '.tools')

/** How long each step of a download may take, so that a machine without a network fails instead of hanging. */
const maxStepMs = 170_000
/** `debootstrap` downloads and installs about a hundred packages. */
const maxDebootstrapMs = 600_000

/** The real path of a program on `PATH`, or undefined if it is not there. */
export function installedProgram(program: string): string | undefined {
  const folders = (process.env['PATH'] ?? '').split(delimiter).filter((folder) => folder !== '')
  const found = folders.map((folder) => join(folder, program)).find((file) => existsSync(file))
  return found && realpathSync(found)
}

/**
 * The path of a program: from `PATH`, from .tools/, or from its Debian package, from which only this program is cached.
 * Neither root nor a change of the system is needed.
 * @param path - Its path in the package, `usr/bin/…`.
 * @throws Error with a one-line message if there is none.
 */
export function debianProgram(packageName: string, path: string): string {
  const program = basename(path)
  const installed = installedProgram(program)
  if (installed !== undefined) return installed
  if (!existsSync(join(tools, program)) && installedProgram('apt-get') === undefined)
    throw new Error(`There is no ${program} on PATH.`)
  try {
    return cached(program, "Debian's packages", (draft) => unpacked(packageName, draft, path))
  } catch (error) {
    throw new Error(`There is no ${program} on PATH, and it could not be fetched from Debian (${lastLine(error)}).`)
  }
}

/**
 * The path of a program from the given release of Debian, which need not be that of this machine. It comes from the
 * mirror that this machine uses.
 * @param version - The version that the release has, or its first numbers. It names the folder in .tools/.
 * @throws Error when it cannot be fetched.
 */
export function debianReleaseProgram(packageName: string, path: string, release: string, version: string): string {
  const home = cached(`${packageName}-${version}`, "Debian's packages", (draft) => {
    const mirror = debianMirror()
    const list = join(draft, 'sources.list')
    writeFileSync(list, `deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror} ${release} main\n`)
    const sources = ['-o', `Dir::Etc::SourceList=${list}`, '-o', 'Dir::Etc::SourceParts=-']
    return dirname(unpacked(`${packageName}=${version}*`, draft, path, sources))
  })
  return join(home, basename(path))
}

/**
 * A folder in .tools/ with the root file system of a minimal Debian. It needs root and `debootstrap`.
 * @throws Error when it cannot be fetched.
 */
export function debianRootFolder(release: string): string {
  return cached(`debian-${release}`, "Debian's packages", (draft) => {
    const root = join(draft, 'root')
    // In a separate namespace, so that a failure cannot leave /proc or /sys mounted in the draft.
    const args = ['--mount', 'debootstrap', '--variant=minbase', release, root, debianMirror()]
    execFileSync('unshare', args, { stdio: 'pipe', timeout: maxDebootstrapMs })
    return root
  })
}

function debianMirror(): string {
  const format = ['--no-release-info', '--format', '$(REPO_URI)', 'Component: main', 'Created-By: Packages']
  const mirrors = execFileSync('apt-get', ['indextargets', ...format], { encoding: 'utf8' }).split('\n')
  const mirror = mirrors.find((uri) => /\/debian\/?$/.test(uri))
  if (mirror === undefined) throw new Error('apt knows no mirror of Debian')
  return mirror
}

/**
 * The folder of a Debian package with all packages that it needs and this system lacks, unpacked in .tools/. Neither
 * root nor a change of the system is needed.
 * @throws Error when it cannot be fetched.
 */
export function debianFolder(packageName: string): string {
  return cached(packageName, "Debian's packages", (draft) => {
    const archives = join(draft, 'archives')
    mkdirSync(join(archives, 'partial'), { recursive: true })
    const here = ['-o', 'Debug::NoLocking=1', '-o', `Dir::Cache::archives=${archives}`]
    apt(draft, here, 'install', '--yes', '--no-install-recommends', '--download-only', packageName)
    const root = join(draft, packageName)
    for (const file of readdirSync(archives).filter((name) => name.endsWith('.deb')))
      run(draft, 'dpkg-deb', '-x', join(archives, file), root)
    return root
  })
}

/**
 * The folder of commands of a package from conda-forge, cached in .tools/; undefined where no `micromamba` is on
 * `PATH`.
 * @param version - Without one it is the newest.
 * @throws Error when it cannot be fetched.
 */
export function condaForgeCommands(packageName: string, version?: string): string | undefined {
  const micromamba = installedProgram('micromamba')
  if (micromamba === undefined) return undefined
  const name = version === undefined ? packageName : `${packageName}-${version}`
  const home = cached(name, 'conda-forge', (draft) => {
    const target = join(draft, name)
    const prefix = ['--prefix', target, '--relocate-prefix', join(tools, name)] // the programs contain their final path
    const channel = ['--override-channels', '--channel', 'conda-forge']
    const wanted = version === undefined ? packageName : `${packageName}=${version}`
    run(draft, micromamba, 'create', '--quiet', '--yes', ...prefix, ...channel, wanted)
    return target
  })
  return join(home, 'bin')
}

/**
 * The path of Helm: from `PATH`, or else from conda-forge. Undefined where no `micromamba` is on `PATH` either.
 * @throws Error when it cannot be fetched.
 */
export function helmProgram(): string | undefined {
  return installedOrFetched('helm', 'kubernetes-helm')
}

/** The path of actionlint, which is found in the same way as Helm. */
export function actionlintProgram(): string | undefined {
  return installedOrFetched('actionlint', 'actionlint')
}

/** The path of a program from `PATH`, or else from its package in conda-forge. */
export function installedOrFetched(program: string, condaPackage: string): string | undefined {
  const installed = installedProgram(program)
  if (installed !== undefined) return installed
  const commands = condaForgeCommands(condaPackage)
  return commands && join(commands, program)
}

/**
 * The folder of a package from npm's registry that only some machines need, cached in .tools/. Its install scripts do
 * not run, so that every version of npm gives the same result.
 * @throws Error when it cannot be fetched.
 */
export function npmPackage(name: string, version: string): string {
  const home = cached(name.replace(/^@/, '').replace('/', '-'), "npm's registry", (draft) => {
    const flags = '--prefix . --ignore-scripts --no-save --no-package-lock --no-audit --no-fund --loglevel=error'
    // On Windows, only a shell can start npm.
    execSync(`npm install ${flags} "${name}@${version}"`, { cwd: draft, stdio: 'pipe', timeout: maxStepMs })
    return join(draft, 'node_modules')
  })
  return join(home, name)
}

/**
 * Returns the path of this name in .tools/. If it is missing, `fetch` fills a draft folder, which is renamed atomically
 * because processes may race.
 */
function cached(name: string, source: string, fetch: (draft: string) => string): string {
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

function unpacked(packageName: string, draft: string, path: string, options: readonly string[] = []): string {
  apt(draft, options, 'download', packageName)
  const archive = readdirSync(draft).find((name) => name.endsWith('.deb'))
  if (!archive) throw new Error('apt-get downloaded no package')
  run(draft, 'dpkg-deb', '-x', archive, 'root')
  return join(draft, 'root', path)
}

function apt(draft: string, options: readonly string[], ...args: string[]): void {
  const common = ['-qq', '-o', 'APT::Sandbox::User=root', ...options]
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
  execFileSync(program, args, { cwd, stdio: 'pipe', timeout: maxStepMs })
}

function lastLine(error: unknown): string | undefined {
  return (error instanceof Error ? error.message : String(error)).trim().split('\n').at(-1)
}
