// Services on real databases in this process, which run the same code in each kind of transaction.
import 'reflect-metadata'
import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Controller, Module, Post } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import type { OpenCall } from '@verdict/participant'
import { type InProcess, memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import {
  defineParticipant,
  InDoubt,
  type Resource,
  type ServiceOptions,
  startService,
  type Transaction,
  type Verdict,
} from 'verdict'
import { getVerdictToken, UseTransaction, VerdictModule } from 'verdict/nestjs'
import { type DatabaseKind, startDatabases } from '../../../infra/servers/fixture.ts'
import { withVote } from '../libraries/five-places.ts'
import { type Connection, driverOf, insert, type Pool } from './drivers.ts'

export const budgetMs = 60_000

const contract = defineParticipant({
  name: 'any',
  resource: memoryResource(),
  operations: { add: (id: number) => void id, run: () => undefined, job: () => undefined, vote: () => undefined },
})

/** The operations of all services together. */
export type Services = Record<'ledger' | 'stock' | 'cache' | 'gate', typeof contract>

/**
 * `plain operation` belongs to a resource that no database object joins. `local job` calls no service by itself,
 * whereas `promoted job` has become a transaction before the code runs.
 */
export const placeNames = [
  'callback',
  'decorator',
  'route',
  'operation',
  'plain operation',
  'local job',
  'promoted job',
] as const

export type PlaceName = (typeof placeNames)[number]

export type Outcome = 'committed' | 'aborted' | 'in doubt'

/** What a test does at each step of a transaction. A job that fails goes through the steps again. */
export interface Order {
  /** Runs in the place. The place returns as soon as it has returned. */
  code(session?: SimulatedSession): unknown
  /** Runs in the caller of a route or an operation, after the call. */
  afterCall?(tx: Transaction<Services>): unknown
  /** Runs before the outcome, when nothing can join any more. False aborts the transaction. */
  readonly vote?: () => Promise<boolean>
  /** Makes the caller give up, and a local job lose the answer to its commit. */
  readonly signal?: AbortSignal
}

export interface Place {
  readonly name: PlaceName
  /** The name of its service. */
  readonly owner: string
  readonly service: Verdict<Services>
  readonly pool: Pool | undefined
  /** Rejects if the transaction does not commit. For a job, it resolves when an attempt has committed. */
  readonly run: () => Promise<unknown>
}

export interface System {
  readonly inProcess: InProcess
  readonly places: Readonly<Record<PlaceName, Place>>
  /** The origins of a declared and of an undeclared server. Both store an effect for `POST /ID`. */
  readonly origins: { readonly ledger: string; readonly outsider: string }
  /** A database that belongs to no service. */
  readonly history: { readonly pool: Pool; readonly connection: Connection }
  /** Returns a number that no other work has. */
  nextId(): number
  /** Stores an effect in memory. */
  readonly note: (id: number) => void
  run(place: PlaceName, order: Order): Promise<unknown>
  /** Waits until all outcomes are applied, and returns how many effects each id has. */
  countEffects(): Promise<(id: number) => number>
}

export function outcomeOf(run: Promise<unknown>): Promise<Outcome> {
  return run.then(
    () => 'committed',
    (error: unknown) => (error instanceof InDoubt ? 'in doubt' : 'aborted'),
  )
}

export async function post(url: string, init?: RequestInit): Promise<void> {
  const response = await fetch(url, { method: 'POST', ...init })
  const text = await response.text()
  if (!response.ok) throw new Error(`Status ${response.status}: ${text}`)
}

export async function startSystem(end: AsyncDisposableStack, kind: DatabaseKind): Promise<System> {
  const names = ['orders', 'shop', 'stock', 'ledger', 'history'] as const
  const schema = 'create table work (position serial primary key, id int)'
  const databases = await startDatabases(end, names, { kind, schema, isReadCommitted: true })
  const driver = driverOf(kind)
  const poolOf = (name: (typeof names)[number]): Pool => driver.openPool(end, databases[name].url)
  const pools = { orders: poolOf('orders'), shop: poolOf('shop'), stock: poolOf('stock'), ledger: poolOf('ledger') }
  const history = { pool: poolOf('history'), connection: await driver.connect(end, databases.history.url) }
  const inProcess = end.use(await startInProcess())
  const notes: number[] = []
  let lastId = 0
  let order: Order
  let place: PlaceName
  const vote = async (): Promise<boolean> => (await order.vote?.()) ?? true

  const stockServer = serve(() => order.code())
  const ledgerServer = serve((id) => insert(pools.ledger, id))
  const stockOrigin = await listen(end, stockServer)
  const outsider = serve((id) => notes.push(id))
  const origins = { ledger: await listen(end, ledgerServer), outsider: await listen(end, outsider) }

  const quiet = { signals: [], onEvent() {}, connectAtStart: true }
  const called = { ...quiet, callers: ['orders', 'shop', 'stock', 'cache'] }
  const start = async (
    options: ServiceOptions & { operations?: object; outbox?: object },
  ): Promise<Verdict<Services>> => end.use(await startService<Services>(options as ServiceOptions))
  await start({ ...called, name: 'gate', database: withVote(vote), operations: { vote() {} } })
  await start({
    ...called,
    name: 'ledger',
    database: pools.ledger.toResource(),
    http: ledgerServer,
    routes: ['POST /:id'],
    operations: { add: async (id: number) => void (await insert(pools.ledger, id)) },
  })
  const stockResource = pools.stock.toResource()
  voteInJobs(stockResource, () => (place === 'local job' ? order : {}))
  const stock = await start({
    ...called,
    name: 'stock',
    database: stockResource,
    http: stockServer,
    routes: ['POST /'],
    outbox: { job: { attempts: 2 } },
    operations: {
      run: async () => void (await order.code()),
      async job() {
        if (place === 'promoted job') await stock.join(({ on }) => on('gate').vote())
        await order.code()
      },
    },
  })
  const cache = await start({
    ...called,
    name: 'cache',
    database: memoryResource(),
    operations: { run: async (_: undefined, session: SimulatedSession) => void (await order.code(session)) },
  })
  const calls = { stock: stockOrigin, ledger: origins.ledger }
  const orders = await start({ ...quiet, name: 'orders', database: pools.orders.toResource(), calls })
  const shop = await startNest(end, pools.shop, async () => {
    await shop.service.join(({ on }) => on('gate').vote())
    await order.code()
  })

  const transact = (work: (tx: Transaction<Services>) => unknown): Promise<unknown> =>
    orders.transaction(
      async (tx) => {
        await tx.on('gate').vote()
        await work(tx)
      },
      { budgetMs, ...(order.signal && { signal: order.signal }) },
    )
  const call = (send: (tx: Transaction<Services>) => Promise<unknown>) => () =>
    transact(async (tx) => {
      await send(tx)
      await order.afterCall?.(tx)
    })
  async function runJob(): Promise<void> {
    await stock.transaction((tx) => tx.after('stock').job(), { budgetMs })
    await inProcess.idle({ upTo: new Date(Date.now() + budgetMs) })
  }
  const atStock = { owner: 'stock', service: stock, pool: pools.stock }
  const parts: Record<PlaceName, Omit<Place, 'name'>> = {
    callback: { owner: 'orders', service: orders, pool: pools.orders, run: () => transact(() => order.code()) },
    decorator: { owner: 'shop', service: shop.service, pool: pools.shop, run: () => post(shop.origin) },
    route: { ...atStock, run: call(() => post(stockOrigin)) },
    operation: { ...atStock, run: call((tx) => tx.on('stock').run()) },
    'plain operation': { owner: 'cache', service: cache, pool: undefined, run: call((tx) => tx.on('cache').run()) },
    'local job': { ...atStock, run: runJob },
    'promoted job': { ...atStock, run: runJob },
  }
  return {
    inProcess,
    places: Object.fromEntries(placeNames.map((name) => [name, { name, ...parts[name] }])) as System['places'],
    origins,
    history,
    nextId: () => (lastId += 1),
    note: (id) => void notes.push(id),
    run(name, given) {
      place = name
      order = given
      return parts[name].run()
    },
    async countEffects() {
      await inProcess.idle()
      const tables = [...Object.values(pools), history.pool].map(({ knex }) => knex('work').pluck<number[]>('id'))
      const byId = Map.groupBy([...notes, ...(await Promise.all(tables)).flat()], (id) => id)
      return (id) => byId.get(id)?.length ?? 0
    },
  }
}

/** Returns a server that runs `work` with the number in the path, and then responds. */
function serve(work: (id: number) => unknown): Server {
  async function respond(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await work(Number(request.url?.slice(1)))
      response.end()
    } catch (error) {
      response.writeHead(500).end(String(error))
    }
  }
  return createServer((request, response) => void respond(request, response))
}

async function listen(end: AsyncDisposableStack, server: Server): Promise<string> {
  await once(end.use(server).listen(0, '127.0.0.1'), 'listening')
  end.defer(() => server.closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Starts a NestJS application whose only route has `@UseTransaction`. */
async function startNest(end: AsyncDisposableStack, pool: Pool, handle: () => Promise<void>) {
  class Routes {
    run(): Promise<void> {
      return handle()
    }
  }
  const method = Object.getOwnPropertyDescriptor(Routes.prototype, 'run') ?? {}
  for (const decorate of [UseTransaction({ budgetMs }), Post()]) decorate(Routes.prototype, 'run', method)
  Controller()(Routes)
  class Shop {}
  const verdict = VerdictModule.forRoot({ name: 'shop', database: pool.toResource(), onEvent() {} })
  Module({ imports: [verdict], controllers: [Routes] })(Shop)
  const app = await NestFactory.create(Shop, { logger: false, abortOnError: false, forceCloseConnections: true })
  end.defer(() => app.close())
  await app.listen(0, '127.0.0.1')
  return { service: app.get<Verdict<Services>>(getVerdictToken()), origin: await app.getUrl() }
}

/** Asks the order before an attempt commits, whether it is still local or late work has made it a transaction. */
function voteInJobs(resource: Resource<object>, currentOrder: () => Pick<Order, 'vote' | 'signal'>): void {
  const refusal = { kind: 'refused', reason: { code: 'declined', message: 'Declined.', retryable: true } } as const
  const ask = (target: { rollback(): Promise<void> }, name: 'commit' | 'prepare'): void => {
    const method = Reflect.get(target, name).bind(target)
    Reflect.set(target, name, async (...args: unknown[]) => {
      const { vote, signal } = currentOrder()
      if ((await vote?.()) === false) return await target.rollback().then(() => refusal)
      const answer = await method(...args)
      return signal?.aborted ? { kind: 'busy' } : answer
    })
  }
  function askInCall(call: OpenCall | undefined): OpenCall | undefined {
    const promote = call?.promote?.bind(call)
    if (call === undefined || promote === undefined) return call
    ask(call, 'commit')
    call.promote = (id) => {
      const branch = promote(id)
      for (const name of ['prepare', 'commit'] as const) ask(branch, name)
      return branch
    }
    return call
  }
  const start = resource.start.bind(resource)
  resource.start = async (context) => {
    const facts = await start(context)
    const { calls } = facts
    if (calls === undefined) throw new Error('The resource has no deferred calls.')
    return { ...facts, calls: { ...calls, open: (...args) => calls.open(...args).then(askInCall) } }
  }
}
