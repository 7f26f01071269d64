// The processes on which recipes run: one Verdict server, a server for each database, and the services.

import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { Cluster } from '../../../../infra/servers/cluster.ts'
import {
  behindProxy,
  type DatabaseOptions,
  Fixture,
  type ProxiedDatabase,
  startDatabase,
} from '../../../../infra/servers/fixture.ts'
import { freePorts } from '../../../../infra/servers/port.ts'
import { type Environment, nodeCommand, type Process } from '../../../../infra/servers/process.ts'
import { until } from '../../../../infra/servers/until.ts'

export interface ServiceOptions {
  /** The text of its program. */
  readonly code?: string
  /** Instead of `code`: the path of a program, such as an example. */
  readonly program?: string
  /** The name in its token. The default is its name in `services`, so a second instance must give this one. */
  readonly name?: string
  /** Further arguments of `verdict token`. */
  readonly tokenArguments?: readonly string[]
  /** The line that it prints when it has started. The default is `/listens/`. */
  readonly ready?: RegExp
}

export interface SystemOptions {
  /** The names of the Verdict servers. The faults need the default, which is the single server `a`. */
  readonly servers?: readonly string[]
  readonly databases: Readonly<Record<string, DatabaseOptions>>
  /**
   * They start in this order, with the variables `PORT`, `NAME_URL` for each service, `NAME_DATABASE_URL` for each
   * database, and `DATABASE_URL` for the database that has their name.
   */
  readonly services: Readonly<Record<string, ServiceOptions>>
  /** The texts of further files beside the programs, by their names. */
  readonly files?: Readonly<Record<string, string>>
  /** Starts other systems, such as a mail server, and returns further variables for the services. */
  readonly setUp?: (end: AsyncDisposableStack) => Promise<Environment>
}

/** The response to a request. Its body is parsed if it is JSON. */
export interface Reply {
  readonly status: number
  readonly body?: unknown
}

export class System extends Fixture<ProxiedDatabase> {
  readonly services: Map<string, Process> = new Map()
  readonly #ports = new Map<string, number>()

  /** Starts all processes, which run until `end` is disposed. */
  static async start(options: SystemOptions, end: AsyncDisposableStack): Promise<System> {
    const cluster = end.use(await Cluster.create(options.servers ?? ['a']))
    await cluster.start()
    const variables = { NODE_ENV: 'production', ...(await options.setUp?.(end)) }
    const databases: Record<string, ProxiedDatabase> = {}
    for (const [name, database] of Object.entries(options.databases)) {
      databases[name] = await behindProxy(end, await startDatabase(end, database))
      Object.assign(variables, { [`${name.toUpperCase()}_DATABASE_URL`]: databases[name].url })
    }
    const system = new System(end, cluster, databases)
    for (const name of Object.keys(options.services)) {
      system.#ports.set(name, await freePorts())
      Object.assign(variables, { [`${name.toUpperCase()}_URL`]: system.urlOf(name) })
    }
    await system.#startServices(options, variables)
    return system
  }

  /** The latest lines of all services, for the message of a failure. */
  get logs(): string {
    return [...this.services].map(([name, { lastLines }]) => `--- ${name}\n${lastLines}`).join('\n')
  }

  service(name: string): Process {
    return find(this.services, name)
  }

  urlOf(service: string): string {
    return `http://localhost:${find(this.#ports, service)}`
  }

  /** Posts JSON on a new connection, so that the service cannot close an idle one at that moment. */
  async post(service: string, path: string, body: unknown = {}, headers: Record<string, string> = {}): Promise<Reply> {
    const response = await fetch(this.urlOf(service) + path, {
      method: 'POST',
      headers: { 'content-type': 'application/json', connection: 'close', ...headers },
      body: JSON.stringify(body),
    })
    const text = await response.text()
    const isJson = text !== '' && response.headers.get('content-type')?.includes('json')
    return { status: response.status, body: isJson ? JSON.parse(text) : text }
  }

  /** Waits until every database has applied its outcomes. */
  async settle(): Promise<void> {
    for (const database of this.databases.values()) await until(async () => (await database.prepared()).length === 0)
  }

  async #startServices(options: SystemOptions, variables: Environment): Promise<void> {
    // Below `test`, the programs find Verdict and the libraries.
    const parent = join(import.meta.dirname, '..', 'dist')
    mkdirSync(parent, { recursive: true })
    const cwd = this.end.use(mkdtempDisposableSync(join(parent, 'programs-'))).path
    for (const [name, text] of Object.entries(options.files ?? {})) write(join(cwd, name), text)
    for (const [key, service] of Object.entries(options.services)) {
      const { name = key, code, program = join(cwd, `${key}.ts`), ready = /listens/, tokenArguments = [] } = service
      if (code !== undefined) write(program, code)
      const environment = {
        ...variables,
        PORT: String(this.#ports.get(key)),
        VERDICT_NATS_URL: await this.cluster.addressFor(name, ...tokenArguments),
      }
      const child = await this.createInstance(name, {
        name: key,
        command: nodeCommand(program),
        cwd,
        environment,
        ready,
      })
      this.services.set(key, child)
      await child.start()
    }
  }
}

function write(path: string, text: string): void {
  mkdirSync(dirname(path), { recursive: true })
  writeFileSync(path, text)
}

function find<T>(parts: ReadonlyMap<string, T>, name: string): T {
  const part = parts.get(name)
  if (part === undefined) throw new Error(`The system has no ${name}.`)
  return part
}
