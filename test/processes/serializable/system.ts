// Services with a database server each, the faults that they suffer, and random histories on them.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Transaction, TransactionOptions } from '@verdict/client'
import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { type Database, Fixture, startDatabase } from '../../../infra/servers/fixture.ts'
import { nodeCommand, type Process } from '../../../infra/servers/process.ts'
import { comesTrue, until } from '../../../infra/servers/until.ts'
import { findAnomalies, type Step } from './checker.ts'
import { type Caller, type Peer, startCallers } from './list-services.ts'
import { listCount, parseList, runStep, schema } from './lists.ts'
import { pick, type Random, randomOf } from './random.ts'
import { planTransaction, type Result, runTransaction, stepOf } from './transactions.ts'

export type Name = 'postgres-a' | 'postgres-b' | 'mysql' | 'mariadb' | 'lmdb'

interface Store {
  readonly address: string
  readonly faults: readonly (() => Promise<void>)[]
}

interface Service extends Store {
  readonly name: Name
  readonly instances: readonly Process[]
}

export interface Run {
  readonly seed: number
  readonly options: TransactionOptions
  /** The transactions that commit before each fault and after the last one. */
  readonly commits: number
  readonly hasFaults: boolean
}

const clients = 5
/** The history moves on to further lists, so that they stay short. */
const [activeLists, stepsPerList] = [3, 150]

export class System {
  readonly #services: readonly Service[]
  readonly #callers: readonly [Caller, ...Caller[]]
  #lastItem = 0
  #steps = 0

  private constructor(services: readonly Service[], callers: readonly [Caller, ...Caller[]]) {
    this.#services = services
    this.#callers = callers
  }

  /** Starts all processes, which run until `end` is disposed. */
  static async start(end: AsyncDisposableStack, names: readonly Name[]): Promise<System> {
    const cluster = end.use(await Cluster.create(['a']))
    const starting = cluster.start()
    const fixture = new Fixture(end, cluster, {})
    const startOne = async (name: Name): Promise<Service> => {
      const store = await startStore(name, cluster.folder, end)
      await starting
      const command = [...nodeCommand(join(import.meta.dirname, 'service.ts')), name, store.address] as const
      const create = (): Promise<Process> => fixture.createInstance(name, { command, ready: /^ready$/ })
      const instances = await Promise.all(Array.from({ length: name === 'lmdb' ? 1 : 2 }, create))
      for (const instance of instances) await instance.start()
      return { name, instances, ...store }
    }
    const services = await Promise.all(names.map(startOne))
    const accessOf = async (name: string) => ({ servers: await cluster.addressFor(name), signals: [] })
    const callers = await startCallers(end, services, accessOf)
    const system = new System(services, callers)
    await system.#readLists(0, 0)
    return system
  }

  /** Runs a random history, and returns its anomalies. */
  async run({ seed, options, commits, hasFaults }: Run): Promise<{ anomalies: string[]; history: Result[] }> {
    const random = randomOf(seed)
    this.#steps += stepsPerList * (activeLists + 1) // no list of an earlier run is used again
    const firstList = this.#firstList
    const history: Result[] = []
    let isOver = false
    const repeat = async (once: () => Promise<Result>): Promise<void> => {
      while (!isOver) history.push(await once())
    }
    const local = this.#services.filter(({ name }) => name !== 'lmdb')
    const working = Promise.all([
      ...Array.from({ length: clients }, () => repeat(() => this.#transact(random, options))),
      repeat(() => this.#writeLocally(pick(local, random), random)),
    ])
    const committed = (): number => history.filter((one) => one.outcome === 'committed' && one.steps.length > 1).length
    const kills = this.#services.map(
      ({ instances }) =>
        () =>
          restart(pick(instances, random)),
    )
    const faults = hasFaults ? [...kills, ...this.#services.flatMap((service) => service.faults)] : []
    try {
      for (const fault of [...faults, undefined]) {
        const goal = committed() + commits
        await until(() => committed() >= goal, 120_000)
        await fault?.()
      }
    } finally {
      isOver = true
      await working
    }
    const lists = await this.#readLists(firstList, this.#firstList + activeLists)
    return { anomalies: findAnomalies(history, lists), history }
  }

  get #firstList(): number {
    return Math.min(Math.floor(this.#steps / stepsPerList), listCount - activeLists - 1)
  }

  #pickList(random: Random): number {
    this.#steps += 1
    return this.#firstList + random(activeLists)
  }

  #transact(random: Random, options: TransactionOptions): Promise<Result> {
    const names = this.#services.map(({ name }) => name)
    const caller = pick(this.#callers, random)
    const plan = planTransaction(random, names, () => this.#pickList(random))
    return runTransaction(caller, plan, () => ++this.#lastItem, { budgetMs: 3_000, ...options })
  }

  /** A SERIALIZABLE transaction of an application that does not use Verdict. */
  async #writeLocally({ name, address }: Service, random: Random): Promise<Result> {
    await sleep(100) // limits its share of the load
    const request = { id: this.#pickList(random), item: ++this.#lastItem }
    const steps: Step[] = []
    try {
      await using session = await openSession(address)
      for (const text of session.begin) await session.query(text)
      steps.push(stepOf(name, request, await runStep(session.query, request)))
      await session.query('commit')
      return { outcome: 'committed', steps }
    } catch {
      return { outcome: 'unknown', steps }
    }
  }

  /** Reads lists once every service has applied all commits. */
  async #readLists(first: number, last: number): Promise<Map<string, number[]>> {
    const lists = new Map<string, number[]>()
    const read = async (tx: Transaction): Promise<void> => {
      for (const { name } of this.#services)
        for (let id = first; id <= last; id += 1)
          lists.set(`${name}/${id}`, parseList(await tx.on<Peer>(name).step({ id })))
    }
    let failure: unknown
    const tryRead = (): Promise<boolean> =>
      this.#callers[0].verdict.transaction(read, { waitForCommits: 'always', budgetMs: 30_000 }).then(
        () => true,
        (error: unknown) => {
          failure = error
          return false
        },
      )
    if (!(await comesTrue(tryRead, 90_000, 200))) throw failure
    return lists
  }
}

async function restart(instance: Process): Promise<void> {
  await instance.kill()
  await instance.start()
}

async function openSession(url: string) {
  if (url.startsWith('mysql')) {
    const connection = (await createConnection(url)).on('error', () => undefined)
    return {
      begin: ['set innodb_lock_wait_timeout = 1', 'set transaction isolation level serializable', 'begin'],
      query: async (text: string) => (await connection.query(text))[0] as Record<string, unknown>[],
      [Symbol.asyncDispose]: async () => connection.destroy(),
    }
  }
  const client = new pg.Client(url).on('error', () => undefined)
  await client.connect()
  return {
    begin: ['begin isolation level serializable', 'set local lock_timeout = 1000'],
    query: async (text: string) => (await client.query<Record<string, unknown>>(text)).rows,
    [Symbol.asyncDispose]: () => client.end(),
  }
}

async function startStore(name: Name, folder: string, end: AsyncDisposableStack): Promise<Store> {
  if (name === 'lmdb') return { address: join(folder, 'lmdb'), faults: [] }
  const kind = name === 'mysql' ? 'MySQL' : name === 'mariadb' ? 'MariaDB' : 'PostgreSQL'
  const options = { schema: schema.join(';'), settings: { enable_seqscan: 'off' }, isReadCommitted: true }
  const database = await startDatabase(end, { kind, ...options })
  const failOvers = kind === 'PostgreSQL' ? [() => failOver(database)] : []
  return { address: database.url, faults: [database.restart, ...failOvers] }
}

/** Restarts a PostgreSQL server as a standby, and promotes it. */
async function failOver({ server, query }: Database): Promise<void> {
  await query(`copy (select) to '${server.data}/standby.signal'`)
  await server.kill()
  const restarted = server.restart()
  await until(() => query('select pg_promote()').then(Boolean, () => false))
  await restarted
}
