import { setImmediate as turn } from 'node:timers/promises'
import type { Resource } from '@verdict/participant'
import * as fc from 'fast-check'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type PostgresSession, postgres } from '../src/resource.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

// Transactions of a library run in parallel in a branch, fail, and are rolled back. Each records its result. If the
// branch commits, exactly the committed work is there.

type Session = PostgresSession & { readonly db: pg.Pool }
type Step = 'write' | 'write twice' | 'fail' | 'pause' | Part
interface Part {
  readonly steps: readonly Step[]
  readonly shouldCommit: boolean
  /** Whether the outer transaction catches a failure of the inner one. */
  readonly isCaught: boolean
}
interface Group {
  readonly savepoint: 'none' | 'released' | 'rolled back'
  readonly members: readonly (Part | 'write')[]
}

let testDb: TestDatabase
let observer: pg.Client
beforeAll(async () => {
  testDb = await TestDatabase.make()
  await testDb.sql("create table mark (n int, tenant text default current_setting('app.tenant', true))")
  observer = new pg.Client({ connectionString: testDb.server.url })
  await observer.connect()
})
afterAll(async () => {
  await observer.end()
  await testDb[Symbol.asyncDispose]()
})

let count = 0

async function write(client: Pick<pg.Pool, 'query'> | PostgresSession['sql']): Promise<number> {
  count += 1
  const n = count
  await (client as pg.Pool).query('insert into mark values ($1)', [n])
  return n
}

/** Runs a transaction as a library does, or one inside another. Returns what it wrote. */
async function run(
  client: pg.PoolClient,
  { steps, shouldCommit, isCaught }: Part,
  depth: number,
): Promise<readonly number[]> {
  const name = `part_${depth}`
  const [begin, commit, rollback] =
    depth === 0
      ? ['begin', 'commit', 'rollback']
      : [`savepoint ${name}`, `release savepoint ${name}`, `rollback to savepoint ${name}`]
  const rows: number[] = []
  await client.query(begin)
  try {
    for (const step of steps) {
      if (step === 'write') rows.push(await write(client as never))
      else if (step === 'write twice')
        rows.push(...(await Promise.all([write(client as never), write(client as never)])))
      else if (step === 'fail') await client.query('select 1/0')
      else if (step === 'pause') await turn()
      else rows.push(...(await run(client, step, depth + 1)))
    }
    if (!shouldCommit) throw new Error('wanted')
    await client.query(commit)
    return rows
  } catch (error) {
    await client.query(rollback)
    if (isCaught) return []
    throw error
  }
}

async function runMember(db: pg.Pool, member: Part | 'write'): Promise<readonly number[]> {
  if (member === 'write') return [await write(db)]
  const client = await db.connect()
  try {
    return await run(client, member, 0)
  } finally {
    client.release()
  }
}

async function runAll({ sql, db }: Session, groups: readonly Group[]): Promise<readonly number[]> {
  const rows: number[] = []
  for (const { savepoint, members } of groups) {
    if (savepoint !== 'none') await sql.query('savepoint own')
    const ended = await Promise.allSettled(members.map((member) => runMember(db, member)))
    const written = ended.flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
    if (savepoint === 'released') await sql.query('release savepoint own')
    if (savepoint === 'rolled back') await sql.query('rollback to savepoint own')
    else rows.push(...written)
  }
  return rows
}

const { part } = fc.letrec<{ step: Step; part: Part }>((tie) => ({
  step: fc.oneof(
    { maxDepth: 3, withCrossShrink: true },
    { weight: 5, arbitrary: fc.constantFrom<Step>('write', 'write twice', 'pause') },
    { weight: 1, arbitrary: fc.constant<Step>('fail') },
    { weight: 2, arbitrary: tie('part') },
  ),
  part: fc.record({
    steps: fc.array(tie('step'), { maxLength: 4 }),
    shouldCommit: fc.oneof({ weight: 4, arbitrary: fc.constant(true) }, { weight: 1, arbitrary: fc.constant(false) }),
    isCaught: fc.boolean(),
  }),
}))
const groups = fc.array(
  fc.record<Group>({
    savepoint: fc.constantFrom('none', 'none', 'released', 'rolled back'),
    members: fc.array(
      fc.oneof({ weight: 4, arbitrary: part }, { weight: 1, arbitrary: fc.constant<'write'>('write') }),
      {
        minLength: 1,
        maxLength: 3,
      },
    ),
  }),
  { minLength: 1, maxLength: 3 },
)

const pools: readonly (readonly [what: string, tenant: string | null, listen: (pool: pg.Pool) => unknown])[] = [
  ['a plain pool', null, () => undefined],
  [
    'a pool that sets a tenant for each client',
    'anna',
    (pool) => {
      pool.on('acquire', (client) => void client.query("set app.tenant = 'anna'"))
      pool.on('release', (_, client) => void client.query('reset app.tenant'))
    },
  ],
]

test.each(pools)(
  'with %s all work of parallel transactions that were committed is there, and nothing else',
  async (_, tenant, listen) => {
    const pool = new pg.Pool({ connectionString: testDb.server.url })
    listen(pool)
    const resource: Resource<Session> = postgres({ pool, db: (own) => own, capacity: 1 })
    await resource.start({ participant: payments })
    let committed = 0
    const property = fc.property(groups, async (given) => {
      const first = count
      const branch = await resource.open({ lockTimeoutMs: 1_000 })
      const rows = await runAll(branch.session, given).catch(() => [])
      const { kind } = await branch.commit({ ...makeNote(), rowAlways: false })
      const found = await observer.query('select n, tenant from mark where n > $1 order by n', [first])
      const isCommitted = kind === 'committed'
      expect(found.rows).toEqual(isCommitted ? rows.toSorted((a, b) => a - b).map((n) => ({ n, tenant })) : [])
      if (isCommitted) committed += 1
    })
    await fc.assert(property, { numRuns: 150 })
    expect(committed).toBeGreaterThan(30)
    await resource.stop()
    await pool.end()
  },
)
