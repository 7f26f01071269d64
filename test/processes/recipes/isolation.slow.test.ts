import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { Fault } from './harness/faults.ts'
import { advice, block } from './harness/manual.ts'
import { type Recipe, type Round, runRecipe, testRecipes } from './harness/recipes.ts'
import { serveScripts, withPool } from './script-routes.ts'

// A balance is a sum of entries, which no row lock protects. Account 0 only has transfers, so its total stays 0.
const schema = 'create table entries (account int, cents int)'
const operations = `
  add: async ([account, cents]) => { await query('insert into entries values (' + [account, cents] + ')') },
  total: async (account = 0) => Number((await query('select sum(cents) as sum from entries where account = ' + account))[0].sum),`

const checking = `${withPool}
  const query = async (text) => (await pool.query(text)).rows
  await startService({ name: 'checking', database: pool, callers: ['bank'], operations: { ${operations}
    lock: async (account) => { await pool.query('select pg_advisory_xact_lock($1)', [account]) },
    async take(sku) {
      const { rowCount } = await pool.query(\`${block('docs/guides/isolation.md', 'update items')}\`, [sku])
      if (rowCount === 0) throw refuse('sold-out')
    },
  } })
  console.log('listens')`

const savings = `
  import { createPool } from 'mysql2/promise'
  import { startService } from 'verdict'
  const pool = createPool(process.env.DATABASE_URL)
  ${block('docs/guides/isolation.md', "pool.on('connection'")}
  const query = async (text) => (await pool.query(text))[0]
  await startService({ name: 'savings', database: pool, callers: ['bank'], operations: { ${operations} } })
  ${serveScripts({ level: "return query('select @@tx_isolation as level')" })}`

advice('docs/guides/isolation.md', 'one agreed lock, such as `pg_advisory_xact_lock(customer_id)`')
advice('docs/guides/isolation.md', 'Throw an error if it has changed no row')
const withTx = (code: string): string => `let tx\n${code.replace('() =>', '(current) => (tx = current) &&')}`
const bank = `
  import { startService } from 'verdict'
  const verdict = await startService({ name: 'bank' })
  const active = new Set()
  let mostActive = 0
  let cancel
  ${serveScripts({
    withdraw: `
      const cents = 100
      async function withdraw() {
        await tx.on('checking').lock(round)
        if ((await tx.on('checking').total(round)) + (await tx.on('savings').total(round)) < cents) return
        await tx.on('savings').add([round, -cents])
      }
      ${withTx(block('docs/guides/isolation.md', "{ retry: 'contention' }"))}`,
    serializable: `
      const cents = 100
      async function withdraw() {
        if ((await tx.on('checking').total(round)) + (await tx.on('savings').total(round)) < cents) return
        await tx.on('savings').add([round, -cents])
      }
      ${withTx(block('docs/guides/isolation.md', "{ isolationLevel: 'serializable', retry"))}`,
    order: `
      const [sku, cart] = [String(round), {}]
      async function placeOrder() {
        mostActive = Math.max(mostActive, active.add(cart).size)
        await tx.on('checking').take(sku).finally(() => active.delete(cart))
        await tx.on('checking').add([0, -round])
        await tx.on('savings').add([0, round])
      }
      ${withTx(block('docs/guides/overload.md', 'queue: { key: sku'))}`,
    unlocked: `
      cancel = new AbortController()
      await verdict.transaction(async (tx) => {
        if ((await tx.on('checking').total(-1)) !== 0) return
        await tx.on('checking').add([-1, -100])
        await tx.on('savings').add([-1, 100])
      }, { signal: cancel.signal, budgetMs: 60_000 })`,
    cancel: 'cancel.abort()',
    most: 'return mostActive',
    total: `${block('docs/guides/snapshots.md', 'verdict.snapshot(')} return total`,
  })}`

const withdrawal: Recipe = {
  promise: 'one agreed lock prevents an overdraft',
  writes: ['checking', 'savings'],
  isRepeated: true,
  prepare: ({ system, round }) => system.database('checking').query(`insert into entries values (${round}, 100)`),
  request: ({ system, round }) => system.post('bank', '/withdraw', { round }),
  async check({ system, round }) {
    const entries = await system.database('savings').query(`select cents from entries where account = ${round}`)
    expect(entries).toEqual([{ cents: -100 }])
  },
}

const totals = new Set<unknown>()

/** Takes snapshots for as long as the order runs. */
async function orderDuringSnapshots({ system, round }: Round): ReturnType<Recipe['request']> {
  let isDone = false
  const reply = system.post('bank', '/order', { round }).finally(() => {
    isDone = true
  })
  await until(async () => {
    const { status, body } = await system.post('bank', '/total')
    if (status === 200) totals.add(body)
    return isDone
  })
  return reply
}

const running = testRecipes(
  {
    databases: {
      checking: { schema: `${schema}; create table items (sku text, free int)` },
      savings: { kind: 'MariaDB', schema },
    },
    services: { checking: { code: checking }, savings: { code: savings }, bank: { code: bank } },
  },
  [
    withdrawal,
    {
      ...withdrawal,
      promise: "isolationLevel: 'serializable' prevents an overdraft without a lock",
      request: ({ system, round }) => system.post('bank', '/serializable', { round }),
    },
    {
      promise: 'a queued, conditional update sells the last item once, and each snapshot adds up',
      writes: ['checking', 'savings'],
      isRepeated: true,
      prepare: ({ system, round }) => system.database('checking').query(`insert into items values ('${round}', 1)`),
      request: orderDuringSnapshots,
      async check({ system, round }) {
        expect([...totals]).toEqual([0])
        expect(await system.database('savings').query(`select * from entries where cents = ${round}`)).toHaveLength(1)
        expect(await system.database('checking').query(`select free from items where sku = '${round}'`)).toEqual([
          { free: 0 },
        ])
      },
    },
  ],
)

const stuckCommit: Fault = {
  kind: 'late commit',
  title: 'with a commit that is stuck during the whole next request',
  async run(system, send) {
    const { promise, resolve } = Promise.withResolvers<'send'>()
    using trap = system.database('savings').proxy.before(/xa commit/i, () => promise)
    const first = send(1)
    await until(() => trap.isHit)
    const second = send(2)
    await second.finally(() => resolve('send'))
    await first
  },
}

test(`there is no overdraft ${stuckCommit.title}`, () => runRecipe(running(), withdrawal, stuckCommit))

test('two transactions that take turns, as under a mutex, both pass their check if the first is in doubt', async () => {
  advice('docs/guides/isolation.md', 'A mutex around the transaction is not enough')
  const system = running()
  const checking = system.database('checking')
  const { promise, resolve } = Promise.withResolvers<'send'>()
  {
    using _trap = checking.proxy.before(/prepare transaction/i, () =>
      system.post('bank', '/cancel').then(() => promise),
    )
    expect(await system.post('bank', '/unlocked')).toMatchObject({ body: { code: 'in-doubt' } })
  }
  await system.post('bank', '/unlocked')
  resolve('send')
  await expect.poll(() => checking.query('select from entries where account = -1')).toHaveLength(2)
})

test('the queue runs at most four transactions with one key at a time, and serves all', async () => {
  const system = running()
  await system.database('checking').query("insert into items values ('0', 12)")
  const replies = await Promise.all(Array.from({ length: 12 }, () => system.post('bank', '/order', { round: 0 })))
  expect(replies.filter(({ status }) => status !== 200)).toEqual([])
  expect((await system.post('bank', '/most')).body).toBeLessThanOrEqual(4)
})

test('a pool keeps READ COMMITTED after a connection broke while the level was set', async () => {
  const system = running()
  using trap = system.database('savings').proxy.before(/set session transaction isolation/, async () => 'cut')
  await system.database('savings').restart()
  await expect.poll(async () => (await system.post('savings', '/level')).body).toEqual([{ level: 'READ-COMMITTED' }])
  expect(trap.isHit).toBe(true)
})
