import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { connect, type Receipt, type Verdict } from '@verdict/client'
import { type Coordinator, makeManifest } from '@verdict/coordinator'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant, logEvents, operation, type ParticipantEvent } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import type { ReplicaId } from '@verdict/raft'
import { type Clock, connectNats, type NatsBus, systemClock, systemRandom, type World } from '@verdict/runtime'
import { createLog } from '@verdict/telemetry'
import { memoryDatabase, memoryResource, type SimulatedSession } from '@verdict/testing'
import { afterAll, beforeEach, expect, test } from 'vitest'
import { z } from 'zod'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { EventLog } from '../../../packages/server/src/replica/event-log.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { SmallDisk } from '../raft/small-disk.ts'
import { firstMessageOf } from './first-message.ts'

// Tests of messages about failures that are not the user's mistake: in the caller's error, and in the logs of
// participants and coordinators.

const replicas = ['n1', 'n2', 'n3'].map((name) => name as ReplicaId)
const input = z.undefined()
const inMemory = { work: operation({ input, run: (_, { table }: SimulatedSession) => table.add('done', 1) }) }
const defineInMemory = (name: string, database = memoryDatabase()) =>
  defineParticipant({ name, resource: memoryResource(database), operations: inMemory })
const bank = (connectionString: string) =>
  defineParticipant({
    name: 'bank',
    resource: postgres({ connectionString }),
    operations: {
      work: operation({
        input,
        run: async (_, { sql }: PostgresSession) => (await sql.query('insert into done values (1)')).rowCount,
      }),
    },
  })
const archive = (path: string) =>
  defineParticipant({
    name: 'archive',
    resource: lmdb({ path, durability: 'weak' }),
    operations: {
      work: operation({ input, run: (_, { store }: LmdbSession) => store.put('done', 'x'.repeat(50_000)) }),
    },
  })
type Worker = ReturnType<typeof defineInMemory>

/** What the services and the replicas have written into their logs. */
const logs: string[] = []
const write = (fields: object, message: string) => void logs.push(`${message} ${inspect(fields)}`)
const settings = { drainMs: 10, inquireAfterMs: 200 }
const onEvent = logEvents({ info: write, warn: write, error: write })

const end = new AsyncDisposableStack()
const buses = new Map<ReplicaId, NatsBus>()
const coordinators = new Map<ReplicaId, Coordinator>()
let nats: ConfiguredNats
let database: PostgresServer
let client: Verdict

/** Allows everything, except that the services' user may not subscribe to this subject. */
const permissions = (denied: string) =>
  `authorization { users: [{ user: all, password: a }, { user: shop, password: s, permissions: { subscribe: { deny: "${denied}" } } }] }`
const servers = (user: 'all:a' | 'shop:s') => `nats://${user}@127.0.0.1:${nats.port}`
const worldFor = async (name: string): Promise<World & { readonly bus: NatsBus }> => ({
  clock: systemClock,
  random: systemRandom,
  bus: end.use(await connectNats({ servers: servers('all:a'), name })),
})

const start = async (): Promise<void> => {
  nats = end.use(await startConfiguredNats(permissions('nothing')))
  database = end.use(await startPostgres())
  const manifest = makeManifest('main', replicas, systemRandom)
  const destination = { write: (line: string) => void logs.push(line) }
  const log = new EventLog(createLog({ name: 'coordinator', level: 'info', destination }))
  for (const replica of replicas) {
    const world = await worldFor(replica)
    buses.set(replica, world.bus)
    const coordinator = await startMemoryReplica(world, { manifest, replica, onEvent: log.write.bind(log) })
    coordinators.set(replica, coordinator)
    end.defer(() => coordinator.stop())
  }
  const serving = { servers: servers('shop:s'), onEvent, settings }
  await query(database, 'create table done (n int)')
  end.use(await defineInMemory('shop').serve(serving))
  end.use(await bank(database.url).serve(serving))
  client = end.use(await connect({ servers: servers('all:a'), owner: 'test' }))
}
let started: Promise<void> | undefined
beforeEach(() => {
  started ??= start()
  return started
})
afterAll(() => end.disposeAsync())

/** A transaction with two services, and what happens in the middle of it. */
const work = (
  between: () => unknown = () => undefined,
  [first, second]: readonly [string, string] = ['bank', 'shop'],
  budgetMs = 10_000,
) =>
  client.transaction(
    async (tx) => {
      await tx.on<Worker>(first as 'bank').work()
      await between()
      await tx.on<Worker>(second as 'shop').work()
    },
    { budgetMs },
  )

test('the disk of a service is full', async ({ skip }) => {
  const disk = SmallDisk.mount(8 * 1024 * 1024)
  if (typeof disk === 'string') return skip(disk)
  using _disk = disk
  logs.length = 0
  await using _archive = await archive(join(disk.folder, 'store')).serve({
    servers: servers('shop:s'),
    onEvent,
    settings,
  })
  await work(undefined, ['archive', 'shop'])
  expect(() => {
    for (let n = 0; ; n += 1) writeFileSync(join(disk.folder, `${n}`), Buffer.alloc(4_096))
  }).toThrow('no space left')
  expect(await firstMessageOf(() => work(undefined, ['archive', 'shop']))).toMatchObject({
    message: expect.stringMatching(/the disk is full.*Free some space on its disk/),
    code: 'resource-refused',
    retryable: true,
  })
  expect(logs.join()).toMatch(/the store refused a branch.*the disk is full/s)
})

const leader = () => {
  const [name] = [...coordinators].find(([, replica]) => replica.status().role === 'leader') ?? []
  return name && buses.get(name)
}
const isWellAgain = () => expect.poll(() => work().then(() => 'well', String)).toBe('well')

interface BadDay {
  /** What happens, and a transaction meanwhile. */
  readonly happens: () => unknown
  /** What the caller receives: an error message, or the receipt of the commit. */
  readonly result: string | Partial<Receipt>
  readonly code?: string
  readonly retryable?: boolean
  /** What stands in the logs, or is an event. */
  readonly logged: readonly RegExp[]
  readonly fix?: () => Promise<unknown>
}

/** From bad to worse: what the last ones break stays broken. */
const badDays: Readonly<Record<string, BadDay>> = {
  'PostgreSQL crashes in the middle': {
    happens: () => work(() => database.kill(), ['bank', 'bank']),
    result: 'The connection to PostgreSQL was lost',
    code: 'resource-refused',
    retryable: true,
    logged: [/the store refused a branch.*The connection to PostgreSQL was lost/s],
    fix: () => database.restart().then(isWellAgain),
  },
  'the clock of a service is wrong by an hour': {
    happens: async () => {
      const late = (ms: number) => ms - 3_600_000
      const clock: Clock = {
        nowMs: () => late(systemClock.nowMs()),
        wallMs: () => late(systemClock.wallMs()),
        after: (ms, callback) => systemClock.after(ms, callback),
      }
      const world = { ...(await worldFor('late')), clock }
      await using _late = await defineInMemory('late').serve({ world, onEvent, settings })
      return await work(undefined, ['late', 'shop'])
    },
    result: { path: 'logged' },
    logged: [],
  },
  'a service is killed between its vote and the outcome': {
    happens: async () => {
      const [world, stock] = [await worldFor('desk'), memoryDatabase()]
      const dies = ({ kind }: ParticipantEvent) => {
        if (kind === 'prepared') setImmediate(() => void world.bus.close())
      }
      await defineInMemory('desk', stock).serve({ world, onEvent: dies, settings })
      const done = await work(undefined, ['desk', 'shop'])
      expect(stock.prepared()).toHaveLength(1)
      const ends = (event: ParticipantEvent) => {
        if (event.kind === 'finished') logs.push(`finished ${event.outcome}`)
      }
      const next = await worldFor('desk')
      await using _next = await defineInMemory('desk', stock).serve({ world: next, onEvent: ends, settings })
      await expect.poll(() => stock.value('done')).toBe(1)
      return done
    },
    result: { applied: false },
    logged: [/finished committed/],
  },
  'a permission of NATS is withdrawn': {
    happens: () => nats.reconfigure(permissions('verdict.v1.call.shop.>')).then(() => work()),
    result: 'No instance of shop was connected',
    code: 'unreachable',
    retryable: true,
    logged: [/failed: the connection to NATS.*does not let the user shop subscribe to verdict\.v1\.call\.shop/s],
    fix: () => nats.reconfigure(permissions('nothing')).then(isWellAgain),
  },
  'the leading coordinator dies': {
    happens: () => work(() => leader()?.close()),
    result: { path: 'logged' },
    logged: [/"msg":"leading"/],
  },
  'all coordinators die': {
    happens: () => work(() => Promise.all([...buses.values()].map((bus) => bus.close())), undefined, 2_000),
    result:
      'the coordinator group had no leader that could be reached. Call verdict.outcome(error.doubt) to get the outcome',
    code: 'in-doubt',
    retryable: false,
    logged: [/stepped down because a majority of the replicas do not answer/],
  },
  'NATS dies': {
    happens: () => work(() => nats.kill(), undefined, 2_000),
    result: 'is lost. Check that a server is running there',
    code: 'budget-spent',
    retryable: true,
    logged: [/failed: the connection to NATS.*is lost/s],
  },
}

test.each(Object.entries(badDays))('%s', async (_, { happens, result, logged, fix, ...expected }) => {
  logs.length = 0
  if (typeof result === 'string') {
    const reported = await firstMessageOf(happens)
    expect(reported.message).toContain(result)
    expect(reported).toMatchObject(expected)
  } else {
    expect(await happens()).toMatchObject({ outcome: 'committed', receipt: result })
  }
  for (const line of logged) await expect.poll(() => logs.join('\n')).toMatch(line)
  await fix?.()
})
