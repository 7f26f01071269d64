import { execFile, execFileSync } from 'node:child_process'
import { chmodSync, cpSync, existsSync, mkdirSync, mkdtempDisposableSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { promisify } from 'node:util'
import { installNode } from '../../../infra/servers/node-versions.ts'

const root = join(import.meta.dirname, '..', '..', '..')

/** The Debian packages whose programs a new machine has. */
const basicPackages = 'bash coreutils dash findutils git grep gzip openssl procps sed tar util-linux'.split(' ')
/** Variables that choose servers, or that this run's tools have set. Those that lead to the registry stay. */
const hiddenVariables =
  /^(?:npm_(?!config_(?:registry|cafile|\w*proxy))|pnpm_|VITEST|VERDICT_|NATS_|POSTGRES_|NODE_(?:ENV|PATH|OPTIONS|COMPILE_CACHE))/
/** Debian's PostgreSQL is found even though it is not on `PATH`. */
const hidePostgres = 'if [ -d /usr/lib/postgresql ]; then mount -t tmpfs none /usr/lib/postgresql; fi'
/** The longest command, `npm test`, takes about three minutes on an idle machine. */
const maxCommandSeconds = 900

/** Whether `newMachine` works here. It needs Debian, and root for a mount namespace. */
export const canHideServers: boolean = process.getuid?.() === 0 && existsSync('/etc/debian_version')

export interface Machine extends Disposable {
  /** A fresh clone, in which the current files of this checkout are committed. Its path contains a space. */
  readonly clone: string
  /** Runs a shell command in a folder, and returns what it prints. */
  run(cwd: string, command: string): Promise<string>
}

/**
 * Simulates a machine that has Node, this version of npm, Git and a shell, but no server, compiler or installer.
 * @param nodeLine - Uses the newest Node of this line instead of the one that runs the test.
 */
export function newMachine(npmVersion: string, nodeLine?: string): Machine {
  using cleanUp = new DisposableStack()
  const { path } = cleanUp.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-machine-')))
  chmodSync(path, 0o755) // PostgreSQL runs as another user
  execFileSync('npm', ['install', '--prefix', path, '--no-audit', '--no-fund', `npm@${npmVersion}`], { stdio: 'pipe' })
  linkPrograms(join(path, 'bin'), nodeLine === undefined ? process.execPath : installNode(join(path, 'node'), nodeLine))
  const clone = join(path, 'My Projects', 'verdict')
  cloneCheckout(clone)
  const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !hiddenVariables.test(name)))
  const owned = cleanUp.move()
  return {
    clone,
    async run(cwd, command) {
      const script = `${hidePostgres}; PATH='${path}/node_modules/.bin:${path}/bin'; ${command} </dev/null`
      const args = [String(maxCommandSeconds), 'unshare', '--mount', 'sh', '-ec', script]
      const { stdout } = await promisify(execFile)('timeout', args, { cwd, env })
      return stdout
    },
    [Symbol.dispose]: () => owned.dispose(),
  }
}

function linkPrograms(folder: string, node: string): void {
  mkdirSync(folder)
  const files = execFileSync('dpkg', ['--listfiles', ...basicPackages], { encoding: 'utf8' }).split('\n')
  const programs = [node, ...files.filter((file) => /^(?:\/usr)?\/s?bin\/./.test(file))]
  for (const [name, file] of new Map(programs.map((program) => [basename(program), program])))
    symlinkSync(file, join(folder, name))
}

function cloneCheckout(cwd: string): void {
  execFileSync('git', ['clone', '--quiet', '--no-checkout', root, cwd])
  const list = ['ls-files', '-z', '--cached', '--others', '--exclude-standard']
  for (const file of execFileSync('git', list, { cwd: root, encoding: 'utf8' }).split('\0'))
    if (file !== '' && existsSync(join(root, file))) cpSync(join(root, file), join(cwd, file))
  execFileSync('git', ['add', '--all'], { cwd })
  const author = ['-c', 'user.name=Test', '-c', 'user.email=test@example.com']
  execFileSync('git', [...author, 'commit', '--allow-empty', '--no-gpg-sign', '--message=Add changes'], { cwd })
}
