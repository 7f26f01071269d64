// Runs a command of this workspace on any machine that has Node 18 or newer and npm:
//   node infra/bootstrap.mjs vitest run
// What is missing (Node as `engines` wants it, pnpm as `packageManager` pins it) is fetched into .tools/; then pnpm
// brings the workspace up to date. Plain JavaScript, since an old Node must be able to read it.
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, symlinkSync } from 'node:fs'
import { constants } from 'node:os'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const root = fileURLToPath(new URL('..', import.meta.url))
const tools = join(root, '.tools')
const isWindows = process.platform === 'win32'
const { engines, packageManager } = JSON.parse(readFileSync(join(root, 'infra', 'package.json'), 'utf8'))

const wantedNode = Number(engines.node.match(/\d+/)[0])
const nodeIsOld = Number.parseInt(process.versions.node, 10) < wantedNode

function fail(message) {
  console.error(`bootstrap: ${message}`)
  process.exit(1)
}

function homeOf(spec) {
  return join(tools, spec.replace(/\W+/g, '-'))
}

/**
 * Fetches a package into .tools/ (once, atomically) and returns the folder of its commands; undefined where that fails.
 */
function fetched(spec, source, commands, program, ...args) {
  const home = homeOf(spec)
  const bin = join(home, commands)
  if (existsSync(bin)) return bin
  console.error(`bootstrap: fetching ${spec} from ${source}`)
  mkdirSync(tools, { recursive: true })
  const draft = mkdtempSync(join(tools, 'draft-'))
  const options = { cwd: draft, stdio: ['ignore', 'ignore', 2] }
  // On Windows, the program is always npm. Only a shell can start it there, and none of its arguments needs quotes.
  const { status, error } = isWindows
    ? spawnSync([program, ...args, spec].join(' '), { ...options, shell: true })
    : spawnSync(program, [...args, spec], options)
  if (status !== 0) {
    rmSync(draft, { recursive: true })
    console.error(
      `bootstrap: ${error ? `${program} could not be started: ${error.message}` : `see the output of ${program} above`}`,
    )
    return undefined
  }
  try {
    renameSync(draft, home)
  } catch (error) {
    rmSync(draft, { recursive: true })
    if (!existsSync(bin)) throw error // else another bootstrap was quicker
  }
  return bin
}

function fromNpm(spec, remedy) {
  const flags = [
    '--no-save',
    '--no-package-lock',
    '--no-audit',
    '--no-fund',
    '--no-update-notifier',
    '--loglevel=error',
  ]
  const bin = fetched(spec, 'the npm registry', 'node_modules/.bin', 'npm', 'install', '--prefix', '.', ...flags)
  return bin ?? fail(`${spec} could not be installed. ${remedy}`)
}

/** Node as conda-forge builds it, or undefined if micromamba is not installed or cannot fetch it. */
function nodeFromCondaForge(major) {
  const has = !isWindows && !spawnSync('micromamba', ['--version'], { stdio: 'ignore' }).error
  if (!has) return undefined
  const spec = `nodejs=${major}`
  const prefix = ['--prefix', './env', '--relocate-prefix', join(homeOf(spec), 'env')]
  const channel = ['--override-channels', '--channel', 'conda-forge']
  const all = fetched(spec, 'conda-forge', 'env/bin', 'micromamba', 'create', '--quiet', '--yes', ...prefix, ...channel)
  if (all === undefined) return undefined
  // Expose only Node, so that other programs of the package, such as openssl, do not shadow those of the machine.
  const alone = join(all, '..', '..', 'node')
  mkdirSync(alone, { recursive: true })
  try {
    symlinkSync('../env/bin/node', join(alone, 'node'))
  } catch (error) {
    if (error.code !== 'EEXIST') throw error
  }
  return alone
}

/**
 * The packages on npm that hold nothing but Node for one platform; the one named `node` runs a nested `npm install` in
 * a script.
 */
function nodeFromNpm(major) {
  const platforms = { win32: 'win', darwin: process.arch === 'arm64' ? 'bin-darwin' : 'darwin' }
  const platform = platforms[process.platform] ?? process.platform
  return fromNpm(`node-${platform}-${process.arch}@${major}`, `Or run this with Node ${engines.node} installed.`)
}

const pnpm = fromNpm(packageManager, 'Is the npm registry reachable (`npm ping`)?')
// The native binary first: with npm's install scripts switched off, .bin/pnpm is a slow stand-in for it. The binary
// also starts on Windows without a shell, which would split arguments at their spaces.
const path = [join(pnpm, '..', '@pnpm', `exe.${process.platform}-${process.arch}`), pnpm]
if (nodeIsOld) path.unshift(nodeFromCondaForge(wantedNode) ?? nodeFromNpm(wantedNode))
process.env.PATH = [join(root, 'infra', 'node_modules', '.bin'), ...path, process.env.PATH].join(delimiter)

// Next to no work when all is there (0.1 s); under CI=true pnpm refuses to change the lockfile.
if (!existsSync(join(root, 'node_modules'))) console.error('bootstrap: installing the workspace')
const install = spawnSync('pnpm', ['install', '--loglevel=error'], {
  cwd: root,
  stdio: ['ignore', 2, 2],
  env: { ...process.env, VERDICT_CLONE: '1' }, // nothing to prepare: sources are run as they are
})
if (install.status !== 0) fail('pnpm install failed; its reason stands above. Nothing was run.')

const child = spawn('pnpm', ['exec', ...process.argv.slice(2)], { cwd: root, stdio: 'inherit' })
process.on('SIGINT', () => {}) // a terminal sends it to the child too
for (const signal of ['SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal))
child.on('exit', (code, signal) => {
  process.exitCode = code ?? 128 + constants.signals[signal]
})
