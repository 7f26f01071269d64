import { expect, test } from 'vitest'
import { advice, file } from './harness/manual.ts'
import { type Recipe, type Round, testRecipes } from './harness/recipes.ts'
import { perRound, serveScripts, splitScript, withPool } from './script-routes.ts'

const inventory = `${withPool}
  await startService({ name: 'inventory', database: pool, callers: ['scripts'], operations: {
    add: async ({ sku, quantity }) => { await pool.query('insert into moves values ($1, $2)', [sku, quantity]) },
    count: async (sku) => (await pool.query('select * from moves where sku = $1', [sku])).rowCount,
  } })
  console.log('listens')`

advice('docs/guides/locks.md', 'The new holder can therefore read data without database locks')
advice('examples/locks/jobs.ts', 'Each job is done exactly once')
const routing = splitScript(file('examples/locks/routing.ts')).work
const scripts = `
  import { LeaseUnavailable, startService } from 'verdict'
  import { z } from 'zod'
  const verdict = await startService({ name: 'scripts' })
  ${serveScripts({
    jobs: perRound(splitScript(file('examples/locks/jobs.ts')).work, 'pot', 'cup', 'pan'),
    nightly: perRound(splitScript(file('examples/locks/nightly.ts')).work, 'nightly/done', 'mug').replace(
      'new Date()',
      "new Date(body.now ?? '2030-01-01')",
    ),
    north: "await verdict.setting('orders/routing-' + round).set({ warehouse: 'north-' + round })",
    routing: perRound(routing, 'orders/routing', 'north', 'south'),
    number: `
      const sku = 'number-' + round
      await using lease = await verdict.lock(sku)
      await lease.transaction(async (tx) => tx.on('inventory').add({ sku, quantity: await tx.on('inventory').count(sku) }))`,
    permit: `await ${advice('docs/guides/locks.md', "verdict.lock('reports/render', { permits: 4 })").replace('}', ', waitMs: 0 }')}`,
  })}`

async function movesOf({ system, round }: Round): Promise<unknown[]> {
  const rows = await system.database('inventory').query(`select * from moves where sku like '%-${round}' order by 2`)
  return rows.map((row) => row['quantity'])
}

/** Runs a script, and runs it again after an error. */
function script(path: string): Omit<Recipe, 'promise' | 'check'> {
  const request: Recipe['request'] = ({ system, round }) => system.post('scripts', path, { round })
  return { writes: ['inventory'], isOnePhase: false, isRepeated: true, request }
}

const running = testRecipes(
  {
    databases: { inventory: { schema: 'create table moves (sku text, quantity int)' } },
    services: { inventory: { code: inventory }, scripts: { code: scripts } },
  },
  [
    {
      promise: 'jobs.ts does each job once',
      ...script('/jobs'),
      async check(result) {
        // A run skips a job whose lost lock has not expired yet.
        const runAgain = () => result.system.post('scripts', '/jobs', { round: result.round })
        await expect.poll(() => runAgain().then(() => movesOf(result))).toEqual([5, 5, 5])
      },
    },
    {
      promise: 'nightly.ts does its job once',
      ...script('/nightly'),
      check: async (result) => expect(await movesOf(result)).toEqual([10]),
    },
    {
      promise: 'routing.ts moves the stock once, together with the setting',
      ...script('/routing'),
      prepare: ({ system, round }) => system.post('scripts', '/north', { round }),
      async check(result) {
        expect(await movesOf(result)).toEqual([-5, 5])
        expect(result.replies.at(-1)?.body).toEqual([`orders go to south-${result.round}`])
      },
    },
    {
      promise: 'the holders of a lock need no database lock to give out consecutive numbers',
      ...script('/number'),
      async check(result) {
        const numbers = await movesOf(result)
        expect(numbers).toEqual([...numbers.keys()])
        expect(numbers.length).toBeGreaterThanOrEqual(result.replies.filter(({ status }) => status === 200).length)
      },
    },
  ],
)

test('nightly.ts repeats no job if a run of the previous day arrives late', async () => {
  const system = running()
  for (const now of ['2030-01-01', '2030-01-02', '2030-01-01', '2030-01-02'])
    await system.post('scripts', '/nightly', { round: 0, now })
  await system.settle()
  expect(await movesOf({ system, round: 0 })).toEqual([10, 10])
})

test('four of five concurrent requests get a permit', async () => {
  const replies = await Promise.all(Array.from({ length: 5 }, () => running().post('scripts', '/permit')))
  expect(replies.filter(({ status }) => status === 200)).toHaveLength(4)
})
