import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createConnection } from 'mysql2/promise'
import { Cluster } from '../../../../infra/servers/cluster.ts'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../../infra/servers/mysql.ts'
import { type PostgresServer, startPostgres } from '../../../../infra/servers/postgres.ts'
import { Process } from '../../../../infra/servers/process.ts'
import { query } from '../../../../infra/servers/query.ts'
import { outputOf } from '../../../../infra/servers/verdict.ts'
import { childrenOf, startCpuMeter } from '../common/machine.ts'
import { UsageError } from '../common/options.ts'
import type { Load, Request, Settings, Usage } from './programs/harness.ts'
import type { Project } from './projects.ts'

export const databaseNames = { postgres: 'PostgreSQL', mysql: 'MySQL', mariadb: 'MariaDB' } as const
export type DatabaseKind = keyof typeof databaseNames

/** Enough for the 8 lanes of `programs/write.ts`. */
const itemCount = 8_000
/** A step that takes longer is considered to hang. The longest one drains a backlog. */
const stepLimitMs = 600_000

/** A service with its own database, and with a token unless it belongs to the peer. */
export interface Service {
  readonly name: string
  readonly databaseUrl: string
  readonly natsUrl: string | undefined
  /** The servers that work for it. */
  readonly serverPids: readonly number[]
}

/**
 * The peer, or one build of Verdict. Each system has its own servers, so it is never charged for the background work
 * of another. A server starts when it is first needed.
 */
export class System implements AsyncDisposable {
  readonly project: Project
  readonly isPeer: boolean
  readonly #stack = new AsyncDisposableStack()
  readonly #servers: Partial<Record<DatabaseKind, PostgresServer | MysqlServer>> = {}
  #cluster: Cluster | undefined
  #services = 0

  constructor(project: Project, role: 'peer' | 'verdict') {
    this.project = project
    this.isPeer = role === 'peer'
  }

  /** The installed command `verdict`. */
  get bin(): string {
    return join(this.project.folder, 'node_modules', '.bin', 'verdict')
  }

  async createService(kind: DatabaseKind): Promise<Service> {
    this.#services += 1
    const name = `service${this.#services}`
    this.#servers[kind] ??= this.#stack.use(await (kind === 'postgres' ? startPostgres() : startMysqlServer(kind)))
    if (!this.isPeer) this.#cluster ??= await this.#startCluster()
    const server = this.#servers[kind]
    const databaseUrl = new URL(`/${name}`, server.url).href
    const run = kind === 'postgres' ? (url: string, text: string) => query({ url }, text) : runOnMysql
    const items = Array.from({ length: itemCount }, (_, index) => `(${index + 1}, 0)`)
    await run(server.url, `create database ${name}`)
    await run(
      databaseUrl,
      `create table line (id serial primary key, n integer not null);
       create table item (id integer primary key, n integer not null);
       insert into item values ${items.join()}`,
    )
    const member = this.#cluster?.members[0]
    const serverPids = [server.pid, member?.pid, member?.natsPid].filter((pid) => pid !== undefined)
    return { name, databaseUrl, natsUrl: await this.#cluster?.addressFor(name), serverPids }
  }

  /** Starts a file of `programs/` without Node's compile cache, as in a new container. */
  async startProgram(file: string, service: Service, more: Partial<Settings> = {}): Promise<Program> {
    const settings: Settings = { isPeer: this.isPeer, name: service.name, databaseUrl: service.databaseUrl, ...more }
    const program = new Program(join(this.project.folder, `${file}.js`), {
      SETTINGS: JSON.stringify(settings),
      VERDICT_NATS_URL: service.natsUrl,
      NODE_ENV: 'production',
      NODE_COMPILE_CACHE: undefined,
    })
    await program.process.start()
    return program
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#stack.disposeAsync()
  }

  async #startCluster(): Promise<Cluster> {
    const cluster = await Cluster.create(['n1'], {
      verdict: (variables, ...args) => outputOf([process.execPath, this.bin, ...args], variables),
    })
    await this.#stack.use(cluster).start({ program: [this.bin] })
    return cluster
  }
}

/** A process that runs the workloads of a file of `programs/`. */
export class Program implements AsyncDisposable {
  readonly process: Process
  /** The usage in its latest report. */
  #usage: Usage | undefined
  #onReport: (() => void) | undefined

  constructor(file: string, environment: NodeJS.ProcessEnv) {
    this.process = new Process({
      command: [process.execPath, file],
      environment,
      showsErrors: true,
      onLine: (line) => {
        if (!/^\{"msg":"(serving|done)"/.test(line)) return
        this.#usage = (JSON.parse(line) as { readonly usage?: Usage }).usage
        this.#onReport?.()
      },
    })
  }

  get usage(): Usage {
    if (this.#usage === undefined) throw new Error(`${this.process.name} has reported no usage.`)
    return this.#usage
  }

  /** Prepares, measures and audits one turn. `cpuMs` includes the other processes, with PostgreSQL's backends. */
  async takeTurn(load: Load, otherPids: readonly number[]): Promise<Usage & Record<'cpuMs' | 'perSecond', number>> {
    await this.#request({ step: 'prepare', load })
    const readCpuMs = startCpuMeter(() => otherPids.flatMap((pid) => [pid, ...childrenOf(pid, 'postgres')]))
    await this.#request({ step: 'run', load })
    const othersMs = readCpuMs()
    const { usage } = this
    await this.#request({ step: 'audit', load })
    return { ...usage, cpuMs: usage.serviceCpuMs + othersMs / load.count, perSecond: 1_000 / usage.timeMs }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.process.terminate()
  }

  async #request(request: Request): Promise<void> {
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const fail = (what: string): void => reject(new Error(`${this.process.name} ${what} ${JSON.stringify(request)}.`))
    using _timer = setTimeout(() => fail('hangs in'), stepLimitMs)
    void this.process.closed.then(() => fail('has ended in'))
    this.#onReport = resolve
    this.process.writeLine(JSON.stringify(request))
    await promise
  }
}

/** The data is on the same disk as PostgreSQL's, and the isolation level is the one that Verdict asks for. */
function startMysqlServer(kind: 'mysql' | 'mariadb'): Promise<MysqlServer> {
  const [programs, needed] =
    kind === 'mysql' ? [mysqlPrograms(), 'mysqld or micromamba'] : [mariaDbPrograms(), 'mariadbd']
  if (programs === undefined) throw new UsageError(`${databaseNames[kind]} is not available: put ${needed} on PATH.`)
  const settings = [...programs.settings, '--transaction-isolation=READ-COMMITTED']
  return startMysql({ ...programs, settings }, [], tmpdir())
}

async function runOnMysql(uri: string, text: string): Promise<void> {
  const connection = await createConnection({ uri, multipleStatements: true })
  try {
    await connection.query(text)
  } finally {
    await connection.end()
  }
}
