import { type Contract, connect, type Transaction, TransactionAborted, type Verdict } from '@verdict/client'
import { makeManifest } from '@verdict/coordinator'
import {
  defineParticipant,
  type LockWaitSource,
  type ParticipantEvent,
  type Resource,
  type ResourceFacts,
} from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { type Database, startDatabases } from '../../../infra/servers/fixture.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'

// Each bank has a separate database, and no session of one bank waits for a session of another. So the server sees no
// cycle.
const names = ['north', 'south', 'east', 'slow-north', 'slow-south', 'own', 'twin'] as const
type Name = (typeof names)[number]

const addOne = 'update account set cents = cents + 1'

/** The timeouts are long, so that they do not overtake the detector on a busy machine. */
const settings = { lockTimeoutMs: 30_000 }
const budgetMs = 30_000

/**
 * The younger transaction is the victim. Ages are estimated from messages, so a test that chooses the victim makes them
 * differ by this much.
 */
const ageGapMs = 200

/** What operations do before and after they lock their row. */
let hooks: { before?(name: string, id: string): Promise<void>; after?(name: string, id: string): Promise<void> } = {}

interface Adding {
  add(input: object): Promise<void>
}

function bank(name: Name, resource: Resource<PostgresSession> = postgres({ connectionString: databases[name].url })) {
  return defineParticipant({
    name,
    resource,
    callers: ['deadlock', 'north', 'south'],
    operations: {
      async add({ next }: { next?: Name }, { sql, id, on }) {
        await hooks.before?.(name, id)
        await sql.query(addOne)
        await hooks.after?.(name, id)
        if (next !== undefined) await on<Contract<Adding>>(next).add({})
      },
    },
  })
}

type Bank = ReturnType<typeof bank>

function withFacts(
  resource: Resource<PostgresSession>,
  change: (facts: ResourceFacts) => ResourceFacts,
): Resource<PostgresSession> {
  const start = resource.start.bind(resource)
  resource.start = async (context) => change(await start(context))
  return resource
}

/** A resource that does not show its lock waits. */
function withoutLockWaits(resource: Resource<PostgresSession>): Resource<PostgresSession> {
  return withFacts(resource, (all) => {
    const { lockWaits: _, ...facts } = all
    return facts
  })
}

let databases: Record<Name, Database>
let verdict: Verdict
let otherGroup: Verdict
let serve: (definition: Pick<Bank, 'serve'>) => Promise<AsyncDisposable>
const stack = new AsyncDisposableStack()
const failures: ParticipantEvent[] = []
const onEvent = (event: ParticipantEvent): void => void (event.kind === 'failed' && failures.push(event))

async function cents(...of: readonly Name[]): Promise<readonly (number | undefined)[]> {
  const read = (name: Name) => databases[name].query<{ cents: number }>('select cents from account')
  return (await Promise.all(of.map(read))).map(([row]) => row?.cents)
}

beforeAll(async () => {
  databases = await startDatabases(stack, names, { schema: 'create table account as select 0 as cents' })
  const { world } = stack.use(await startInProcess())
  const other = await startMemoryReplica(world, { manifest: makeManifest('other', ['n1'], world.random) })
  stack.defer(() => other.stop())
  serve = (definition) => definition.serve({ world, settings, onEvent })
  for (const name of ['north', 'south', 'east'] as const) stack.use(await serve(bank(name)))
  for (const name of ['slow-north', 'slow-south'] as const)
    stack.use(await bank(name, withoutLockWaits(postgres({ connectionString: databases[name].url }))).serve({ world }))
  verdict = stack.use(await connect({ world, owner: 'deadlock' }))
  otherGroup = stack.use(await connect({ world, owner: 'deadlock', group: 'other' }))
})
afterEach(() => {
  hooks = {}
  expect(failures.splice(0)).toEqual([])
})
afterAll(() => stack.disposeAsync())

/** Blocks its callers until the expected number has arrived. */
class Barrier {
  readonly #wanted: number
  readonly #allArrived = Promise.withResolvers<void>()
  #arrived = 0

  constructor(wanted: number) {
    this.#wanted = wanted
  }

  arrive(): Promise<void> {
    this.#arrived += 1
    if (this.#arrived === this.#wanted) this.#allArrived.resolve()
    return this.#allArrived.promise
  }
}

type Step = Name | ((tx: Transaction) => Promise<unknown>)

/** Runs a transaction for each pair of steps. No second step begins before all first steps have locked their rows. */
async function cross(
  pairs: readonly (readonly [Step, Step])[],
  retry: 'never' | 'contention',
  clients: readonly Verdict[] = [],
) {
  const barrier = new Barrier(pairs.length)
  const ids: string[] = []
  const runs = pairs.map(() => 0)
  const results = await Promise.allSettled(
    pairs.map(async ([first, second], which) => {
      const run = (tx: Transaction, step: Step) => (typeof step === 'string' ? tx.on<Bank>(step).add({}) : step(tx))
      return await (clients[which] ?? verdict).transaction(
        async (tx) => {
          ids[which] ??= tx.id
          runs[which] = (runs[which] ?? 0) + 1
          await run(tx, first)
          await barrier.arrive()
          await run(tx, second)
        },
        { retry, budgetMs },
      )
    }),
  )
  return { ids, runs, aborts: abortsOf(results) }
}

function abortsOf(results: readonly PromiseSettledResult<unknown>[]): readonly TransactionAborted[] {
  return results.flatMap((result) => {
    if (result.status === 'fulfilled') return []
    if (!(result.reason instanceof TransactionAborted)) throw result.reason
    return [result.reason]
  })
}

function opposite(one: Step, other: Step): readonly (readonly [Step, Step])[] {
  return [
    [one, other],
    [other, one],
  ]
}

const oneVictim = [{ reason: { code: 'deadlock', retryable: true } }]

test('a deadlock across two databases aborts one transaction, whose error names the cycle and the remedy', async () => {
  const { ids, aborts } = await cross(opposite('north', 'south'), 'never')
  expect(aborts).toMatchObject(oneVictim)
  const [victim] = aborts
  const [winner, waitsIn, winnerWaitsIn] =
    victim?.id === ids[0] ? [ids[1], 'south', 'north'] : [ids[0], 'north', 'south']
  expect(victim?.reason.heldBy).toEqual([{ what: 'account', transaction: winner }])
  expect(victim?.message).toContain(
    `waits in ${waitsIn} (account) for ${winner}, which waits in ${winnerWaitsIn} (account) for this transaction`,
  )
  expect(victim?.message).toMatch(/in the same order.*ordered: true/)
  expect(await cents('north', 'south')).toEqual([1, 1])

  const again = await cross(opposite('north', 'south'), 'contention')
  expect(again.aborts).toEqual([])
  expect(Math.max(...again.runs)).toBeGreaterThan(1)
  expect(await cents('north', 'south')).toEqual([3, 3])
})

test('a cycle of three transactions has one victim', async () => {
  const { ids, aborts } = await cross(
    [
      ['north', 'south'],
      ['south', 'east'],
      ['east', 'north'],
    ],
    'never',
  )
  expect(aborts).toMatchObject(oneVictim)
  for (const id of ids) expect(aborts[0]?.message).toContain(id)
})

test('a deadlock between transactions of two groups has one victim', async () => {
  expect((await cross(opposite('north', 'south'), 'never', [otherGroup])).aborts).toMatchObject(oneVictim)
})

test.each([
  ['never', oneVictim],
  ['contention', []],
] as const)(
  'a deadlock between the prepared branches of one-shots is broken, with retry: %s',
  async (retry, aborts) => {
    // The first transaction to arrive at north is the last to lock its row at south.
    const arrivals: string[] = []
    const barrier = new Barrier(3)
    hooks = {
      async before(name, id) {
        if (!arrivals.includes(id)) arrivals.push(id)
        if ((name === 'north') !== (arrivals[0] === id)) await locked
      },
      after: async () => void barrier.arrive(),
    }
    const locked = barrier.arrive()
    const calls = ['north', 'south'].map((name) => verdict.call<Bank>(name).add({}))
    const results = await Promise.allSettled([0, 1].map(() => verdict.submit(calls, { retry, budgetMs })))
    expect(abortsOf(results)).toMatchObject(aborts)
  },
)

test('a deadlock between call chains aborts one of them as a deadlock', async () => {
  const barrier = new Barrier(2)
  hooks = { after: () => barrier.arrive() }
  const chain = (first: Name, next: Name) => verdict.transaction((tx) => tx.on<Bank>(first).add({ next }), { budgetMs })
  const results = await Promise.allSettled([chain('north', 'south'), chain('south', 'north')])
  expect(abortsOf(results)).toMatchObject(oneVictim)
})

test.each(['a query through its pool', 'tx.local'])(
  "the caller's own branch is a victim like any other, and is retried: %s",
  async (way) => {
    const pool = new pg.Pool({ connectionString: databases.own.url })
    const own = bank('own', postgres(pool))
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(() => pool.end())
    cleanup.use(await serve(own))
    const local: Step = (tx) =>
      way === 'tx.local' ? tx.local(own, ({ sql }) => sql.query(addOne)) : pool.query(addOne)
    for (const retry of ['never', 'contention'] as const) {
      const [older, younger] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const first = verdict.transaction(
        async (tx) => {
          await local(tx)
          await new Promise((resolve) => setTimeout(resolve, ageGapMs))
          older.resolve()
          await younger.promise
          await tx.on<Bank>('north').add({})
        },
        { budgetMs },
      )
      await older.promise
      const second = verdict.transaction(
        async (tx) => {
          await tx.on<Bank>('north').add({})
          younger.resolve()
          await local(tx)
        },
        { retry, budgetMs },
      )
      const [, result] = await Promise.all([first, Promise.allSettled([second])])
      expect(abortsOf(result)).toMatchObject(retry === 'never' ? oneVictim : [])
    }
  },
)

test('a deadlock is found if the holder is a branch of another instance', async () => {
  vi.resetModules() // this copy of the package knows as little of the other one's sessions as another process
  const copy = await import('@verdict/postgres')
  const [here, there] = [bank('twin'), bank('twin', copy.postgres({ connectionString: databases.twin.url }))]
  await using _here = await serve(here)
  await using _there = await serve(there)
  const at = (twin: Bank) => (tx: Transaction) => tx.local(twin, ({ sql }) => sql.query(addOne))
  const { aborts } = await cross(
    [
      [at(here), 'north'],
      ['north', at(there)],
    ],
    'never',
  )
  expect(aborts).toMatchObject(oneVictim)
})

test('a deadlock inside one database is left to it, so an operation can catch it in a savepoint and commit', async () => {
  const own = bank('own')
  await using _ = await serve(own)
  const caught: unknown[] = []
  const lock = (key: number) => (tx: Transaction) =>
    tx.local(own, async ({ sql }) => {
      await sql.query('savepoint locking')
      await sql.query('select pg_advisory_xact_lock($1::int)', [key]).catch(async (error: pg.DatabaseError) => {
        caught.push(error.code)
        await sql.query('rollback to savepoint locking')
      })
    })
  const { aborts } = await cross(
    [
      [lock(1), lock(2)],
      [lock(2), lock(1)],
    ],
    'never',
  )
  expect([aborts, caught]).toEqual([[], ['40P01']])
})

test('transactions that wait in a queue behind a slow holder are not aborted', async () => {
  const resource = postgres({ connectionString: databases.own.url })
  let reports = 0
  const read = async (source: LockWaitSource, minRunningMs: number) => {
    const waits = await source.read(minRunningMs)
    if (waits?.length) reports += 1
    return waits
  }
  const counted = withFacts(resource, ({ lockWaits, ...facts }) => ({
    ...facts,
    ...(lockWaits && { lockWaits: { read: (minRunningMs) => read(lockWaits, minRunningMs) } }),
  }))
  await using _ = await serve(bank('own', counted))
  // The slow holder continues after the waits were reported several times, which is more than a deadlock takes.
  const slow: Step = () => expect.poll(() => reports).toBeGreaterThan(5)
  const { aborts } = await cross(
    [
      ['north', slow],
      ['own', 'north'],
      ['south', 'own'],
    ],
    'never',
  )
  expect(aborts).toEqual([])
})

test('a deadlock that no resource shows ends with a timeout that names the lock holder, and both transactions finally commit', async () => {
  const pairs = opposite('slow-north', 'slow-south')
  const once = await cross(pairs, 'never')
  expect(once.aborts.length).toBeGreaterThan(0)
  for (const abort of once.aborts) {
    const other = once.ids.find((id) => id !== abort.id)
    expect(abort.reason).toMatchObject({ code: 'lock-timeout', heldBy: [{ transaction: other }] })
    expect(abort.message).toContain(`held by transaction ${other}`)
  }
  const committed = pairs.length - once.aborts.length
  const balances = () => cents('slow-north', 'slow-south')
  await expect.poll(balances).toEqual([committed, committed])

  const again = await cross(pairs, 'contention')
  expect(again.aborts).toEqual([])
  expect(Math.max(...again.runs)).toBeGreaterThan(1)
  await expect.poll(balances).toEqual([committed + 2, committed + 2])
})
