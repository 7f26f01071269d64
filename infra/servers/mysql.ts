import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { memoryFolder } from './memory-folder.ts'
import { freePort } from './port.ts'
import { ended, Guard, lineOf } from './process.ts'
import { condaForgeCommands, debianFolder, installedProgram } from './programs.ts'

const run = promisify(execFile)
const tools = join(import.meta.dirname, '..', '..', '.tools')

/** A dedicated MySQL or MariaDB server on 127.0.0.1, with a separate data folder. */
export interface MysqlServer extends AsyncDisposable {
  /** The URL for the user `root`, without a password and a database. */
  readonly url: string
  readonly port: number
  /** The path of its Unix socket. */
  readonly socket: string
  /** The data folder. */
  readonly data: string
  /** The process id, while the server runs. */
  readonly pid: number | undefined
  /** Crashes the server by SIGKILL, and leaves it down. */
  kill(): Promise<void>
  /** Crashes the server by SIGKILL, and starts it again on its port and data. */
  restart(options?: RestartOptions): Promise<void>
  /** Ends the server and removes its data. May be called twice. */
  stop(): Promise<void>
}

export interface RestartOptions {
  /** Whether it is another server from then on, as a replica that has all the data and takes over. */
  readonly asReplica?: boolean
  /** Further settings, as `--innodb-rollback-on-timeout=ON`. */
  readonly settings?: readonly string[]
}

/** An installed or unpacked server, and how it differs from the other kind. */
export interface MysqlPrograms {
  readonly kind: 'MySQL' | 'MariaDB'
  readonly server: string
  readonly environment: NodeJS.ProcessEnv
  readonly settings: readonly string[]
  /** Makes a data folder with the user `root` and no password. */
  readonly initialise: (data: string) => Promise<unknown>
}

const account = process.getuid?.() === 0 ? ['--user=root'] : []

/**
 * MySQL: an installed one, or that of conda-forge. Undefined if neither is available. `mysqld` of MariaDB is another
 * program.
 * @param version - Uses this version from conda-forge, even if MySQL is installed.
 */
export function mysqlPrograms(version?: string): MysqlPrograms | undefined {
  const mayUseInstalled = version === undefined && process.env['MYSQL_FROM'] !== 'conda-forge'
  const installed = mayUseInstalled ? installedProgram('mysqld') : undefined
  const folder = installed === undefined || installed.includes('mariadb') ? condaForge(version) : dirname(installed)
  if (folder === undefined) return undefined
  const server = join(folder, 'mysqld')
  const common = ['--no-defaults', '--innodb-redo-log-capacity=8M', ...account]
  return {
    kind: 'MySQL',
    server,
    environment: process.env,
    settings: [...common, '--mysqlx=OFF', '--performance-schema=OFF'], // which takes half of the time of a start
    async initialise(data) {
      await run(server, [...common, ...folders(data), '--initialize-insecure'])
      rmSync(join(data, identity))
    },
  }
}

/**
 * Turns on the performance schema, in which MySQL shows its lock waits. The statistics that are left out would double
 * the memory of the server.
 */
export const performanceSchema: readonly string[] = [
  '--performance-schema=ON',
  ...['digests', 'error', 'events-statements-history-long', 'events-statements-history'].map(
    (table) => `--loose-performance-schema-${table}-size=0`,
  ),
]

/** The same programs, whose server starts with the performance schema. */
export function withPerformanceSchema(programs: MysqlPrograms): MysqlPrograms {
  return { ...programs, settings: [...programs.settings, ...performanceSchema] }
}

const identity = 'auto.cnf' // the server makes another one if it is missing

function condaForge(version: string | undefined): string | undefined {
  try {
    return condaForgeCommands('mysql-server', version)
  } catch {
    return undefined
  }
}

/** MariaDB: an installed one, or that of Debian. Undefined if neither is available. */
export function mariaDbPrograms(): MysqlPrograms | undefined {
  const installed =
    installedProgram('mariadbd') ?? (existsSync('/usr/sbin/mariadbd') ? '/usr/sbin/mariadbd' : undefined)
  const base = installed === undefined ? debian() : dirname(dirname(installed))
  if (base === undefined) return undefined
  const libraries = ['usr/lib', 'lib'].map((folder) => join(dirname(base), folder, `${architecture}-linux-gnu`))
  const environment = { ...process.env, ...(installed === undefined && { LD_LIBRARY_PATH: libraries.join(':') }) }
  const common = ['--no-defaults', `--basedir=${base}`, '--innodb-log-file-size=8M']
  const server = installed ?? join(base, 'sbin', 'mariadbd')
  return {
    kind: 'MariaDB',
    server,
    environment,
    settings: [...common, ...account, '--log-bin=binary-log', '--sync-binlog=1'],
    async initialise(data) {
      mkdirSync(data)
      // The script `mariadb-install-db` needs another package for this.
      const tables = ['mysql_system_tables.sql', 'mysql_system_tables_data.sql'].map((file) =>
        readFileSync(join(base, 'share', 'mysql', file), 'utf8'),
      )
      const starting = run(server, [...common, ...folders(data), '--bootstrap', ...account], { env: environment })
      starting.child.stdin?.end(
        ['create database mysql;', 'use mysql;', 'set @auth_root_socket = null;', ...tables].join('\n'),
      )
      await starting
    },
  }
}

/**
 * A server that starts removes the temporary tables in its folder for them, those of other servers, too. So each has
 * its own.
 */
function folders(data: string): readonly string[] {
  return [`--datadir=${data}`, `--tmpdir=${dirname(data)}`]
}

const architecture = process.arch === 'arm64' ? 'aarch64' : 'x86_64'

function debian(): string | undefined {
  try {
    return join(debianFolder('mariadb-server-core'), 'usr')
  } catch {
    return undefined
  }
}

/** The version as the server reports it to clients, `10.11.18-MariaDB-…`. */
export async function versionOf({ server, environment: env }: MysqlPrograms): Promise<string> {
  const { stdout } = await run(server, ['--version'], { env })
  return /Ver (\S+)/.exec(stdout)?.[1] ?? ''
}

/**
 * Initialises and starts a server on a free port.
 * @param launcher - A command prefix that runs the server in another network namespace. Any host of that network may
 *   then log in.
 * @param parent - The folder that gets its data, by default in memory
 */
export async function startMysql(
  programs: MysqlPrograms,
  launcher: readonly string[] = [],
  parent: string = memoryFolder(),
): Promise<MysqlServer> {
  return Server.start(programs, launcher, parent)
}

/**
 * Settings that save processor time in tests: fewer threads, smaller buffers, no spinning, and no file for each table.
 * None of them changes what is durable. The demo and the benchmarks do not use them. With `--loose-`, a server ignores
 * the settings that its kind or version lacks.
 */
const testSettings = [
  'innodb-use-native-aio=OFF',
  'innodb-read-io-threads=1',
  'innodb-write-io-threads=1',
  'innodb-purge-threads=1',
  'innodb-log-writer-threads=OFF',
  'innodb-log-spin-cpu-pct-hwm=0',
  'innodb-sync-spin-loops=0',
  'innodb-log-buffer-size=2M',
  'innodb-doublewrite-pages=4',
  'innodb-buffer-pool-load-at-startup=OFF',
  'innodb-file-per-table=OFF',
  'key-buffer-size=64K',
  'aria-pagecache-buffer-size=1M',
  'max-connections=450', // lets an instance use its whole capacity at once
].map((setting) => `--loose-${setting}`)

const letEveryHostIn = `create user root@'%';\ngrant all on *.* to root@'%' with grant option;\n`

class Server implements MysqlServer {
  readonly #folder: string
  readonly #guard: Guard
  readonly #programs: MysqlPrograms
  readonly #launcher: readonly string[]
  #child: ChildProcess | undefined
  #port = 0
  #serverId = 1

  private constructor(programs: MysqlPrograms, launcher: readonly string[], parent: string) {
    this.#folder = mkdtempSync(join(parent, 'verdict-mysql-'))
    this.#guard = new Guard('KILL', this.#folder)
    this.#programs = programs
    this.#launcher = launcher
  }

  static async start(programs: MysqlPrograms, launcher: readonly string[], parent: string): Promise<Server> {
    const server = new Server(programs, launcher, parent)
    try {
      await run('cp', ['-R', await originalData(programs), server.data])
      server.#port = await freePort()
      const script = join(server.#folder, 'first.sql')
      writeFileSync(script, letEveryHostIn)
      await server.restart({ settings: launcher.length === 0 ? [] : [`--init-file=${script}`] })
      return server
    } catch (error) {
      await server.stop()
      throw error
    }
  }

  get url(): string {
    return `mysql://root@127.0.0.1:${this.#port}`
  }

  get port(): number {
    return this.#port
  }

  get pid(): number | undefined {
    return this.#child?.exitCode === null && this.#child.signalCode === null ? this.#child.pid : undefined
  }

  async restart({ asReplica = false, settings = [] }: RestartOptions = {}): Promise<void> {
    await this.kill()
    if (asReplica) {
      this.#serverId += 1
      rmSync(join(this.data, identity), { force: true })
    }
    const { server, environment: env } = this.#programs
    const [program = server, ...words] = [...this.#launcher, server, ...this.#settings, ...settings]
    const child = spawn(program, words, { stdio: ['ignore', 'ignore', 'pipe'], env })
    this.#child = child
    this.#guard.watch(child)
    const isReady = this.#programs.kind === 'MySQL' ? /ready for connections.* port: [1-9]/ : /ready for connections/
    await lineOf(child.stderr, isReady, this.#programs.kind)
  }

  async stop(): Promise<void> {
    await this.kill()
    this.#guard.release()
    rmSync(this.#folder, { recursive: true, force: true })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  get socket(): string {
    return join(this.#folder, 'socket')
  }

  get data(): string {
    return join(this.#folder, 'data')
  }

  get #settings(): readonly string[] {
    return [
      ...this.#programs.settings,
      ...(process.env['VITEST'] === undefined ? [] : testSettings),
      ...folders(this.data),
      `--socket=${this.socket}`,
      `--pid-file=${join(this.#folder, 'pid')}`,
      ...(this.#launcher.length === 0
        ? ['--bind-address=127.0.0.1']
        : ['--bind-address=0.0.0.0', '--skip-name-resolve']),
      `--port=${this.#port}`,
      `--server-id=${this.#serverId}`,
      '--innodb-buffer-pool-size=32M',
    ]
  }

  async kill(): Promise<void> {
    if (!this.#child) return
    this.#child.kill('SIGKILL')
    await ended(this.#child)
    this.#child = undefined
  }
}

/**
 * The data folder of a new server. It is created once for each version and cached in .tools/, because creating it takes
 * as long as ten starts.
 */
async function originalData(programs: MysqlPrograms): Promise<string> {
  const { kind, initialise } = programs
  const [version] = (await versionOf(programs)).split('-')
  const original = join(tools, `data-of-${kind.toLowerCase()}-${version}`)
  if (existsSync(original)) return original
  mkdirSync(tools, { recursive: true })
  const draft = mkdtempSync(join(tools, 'draft-'))
  try {
    const data = join(draft, 'data')
    await initialise(data)
    renameSync(data, original)
  } catch (error) {
    if (!existsSync(original)) throw error // else another process was quicker
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return original
}
