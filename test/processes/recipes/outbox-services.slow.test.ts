// Recipes of the outbox guide that involve several services.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { advice, block, file } from './harness/manual.ts'
import { expectRowsAsReported, type Recipe, runRecipe, testRecipes } from './harness/recipes.ts'
import { awaitCalls, createPool, serveHandlers } from './outbox/programs.ts'
import { HttpReceiver } from './outbox/receivers.ts'

/** Longer than a deferred call waits for the commit in another service. */
const veryLateCommitMs = 8000
const declinedCents = 666
const provider = new HttpReceiver()

const cards = `${createPool}
${file('examples/outbox/charge.ts')}
process.env.CARDS_URL = process.env.PROVIDER_URL
const restock = async (order) => void (await pool.query('insert into returns values ($1)', [order]))
await startService({ name: 'cards', database: pool, callers: ['checkout', 'orders'], operations: { charge, restock } })
console.log('listens')`

const orders = `${createPool}
${file('examples/outbox/cancel.ts')}
// ${advice('docs/guides/outbox.md', 'run each in `outside`, with a different `idempotencyKey` such as')}
async function expire(order, { key }) {
  await outside(() => verdict.join(() => cancelAndRestock(order), { idempotencyKey: \`\${key}/\${order}\` }))
}
const waiting = []
const cancelAndRestock = (order) => verdict.join(async (tx) => {
  await pool.query('insert into expiries values ($1)', [order])
  await tx.on('cards').restock(order)
})
const verdict = await startService({ name: 'orders', database: pool, callers: ['cards', 'checkout'], operations: {
  cancel,
  place: async (cents) => (await pool.query('insert into orders (cents) values ($1) returning id', [cents])).rows[0].id,
  async expireAll(orders, context) {
    for (const order of orders) await expire(order, context)
    if (context.attempt === 1) throw new Error('The attempt fails after its transactions have committed.')
  },
  async expire({ order, index }, context) {
    await expire(order, context)
    if (context.attempt === 1) throw new Error('The attempt fails after its transaction has committed.')
    waiting[index].resolve()
  },
} })
const handlers = {
  // The faults are meant for the inner transaction, so the request lasts until the call has run.
  async expire({ order }) {
    const index = waiting.push(Promise.withResolvers()) - 1
    await verdict.transaction((tx) => tx.after('orders').expire({ order, index }))
    await waiting[index].promise
  },
  expireAll: ({ orders }) => verdict.transaction((tx) => tx.after('orders').expireAll(orders)),
  charge: (payment) => verdict.transaction(async (tx) => {
    await pool.query('insert into orders (id, cents) values ($1, $2)', [payment.order, payment.cents])
    tx.after('cards').charge(payment)
  }),
}
${serveHandlers}`

const checkout = `
import { startService } from 'verdict'
const verdict = await startService({ name: 'checkout' })
async function buy(cents, cart = cents) { ${block('docs/guides/outbox.md', '.cancel({ order })')} }
const handlers = { buy: ({ amounts }) => Promise.all(amounts.map((cents) => buy(cents))) }
${serveHandlers}`

/** Each round has its own amount, by which the check finds its orders. */
const centsOf = (round: number): number => declinedCents + 1_000 * round

const charging: Recipe = {
  promise: 'each committed order is charged once, or cancelled if its card is declined',
  writes: ['orders', 'cards'],
  prepare: ({ system }) => awaitCalls(system, 'cards', 'orders'),
  // The reply is that of the order whose card is accepted.
  async request({ system, round }) {
    const buy = (cents: number) => system.post('checkout', '/buy', { amounts: [cents] })
    const [accepted] = await Promise.all([buy(centsOf(round)), buy(declinedCents)])
    return accepted
  },
  async check(result) {
    const { system, round } = result
    await awaitCalls(system, 'cards', 'orders')
    const rows = await system.database('orders').query('select * from orders order by id')
    expectRowsAsReported(result, rows.filter(({ cents }) => cents === centsOf(round)).length)
    expect(rows.map(({ cents }) => cents)).toContain(declinedCents)
    expect(rows).toMatchObject(rows.map(({ cents }) => ({ state: cents === declinedCents ? 'declined' : null })))
    const paid = rows.filter(({ state }) => state === null).map(({ id, cents }) => ({ order: id, cents }))
    expect(await system.database('cards').query('select order_id as "order", cents from payments order by 1')).toEqual(
      paid,
    )
    expect(provider.accepted.toSorted((a, b) => Number(a['order']) - Number(b['order']))).toEqual(paid)
  },
}

const expiring: Recipe = {
  promise: 'a transaction in a deferred call commits once in both services, although the call is retried',
  writes: ['orders', 'cards'],
  request: ({ system, round }) => system.post('orders', '/expire', { order: round }),
  async check({ system, round, replies }) {
    expect(replies.filter(({ status }) => status !== 201)).toEqual([])
    await awaitCalls(system, 'orders')
    expect(await system.database('orders').query(`select from expiries where id = ${round}`)).toHaveLength(
      replies.length,
    )
    expect(await system.database('cards').query(`select from returns where id = ${round}`)).toHaveLength(replies.length)
  },
}

const running = testRecipes(
  {
    databases: {
      orders: {
        schema: 'create table orders (id serial primary key, cents int, state text); create table expiries (id int)',
      },
      cards: { schema: 'create table payments (order_id int, cents int); create table returns (id int)' },
    },
    services: { cards: { code: cards }, orders: { code: orders }, checkout: { code: checkout } },
    setUp: async (end) => ({
      PROVIDER_URL: await provider.start(end, ({ cents }) => (cents === declinedCents ? 402 : 200)),
    }),
  },
  [charging, expiring],
)

test('a deferred call that loops over orders commits one transaction for each', async () => {
  await running().post('orders', '/expireAll', { orders: [-2, -1] })
  await awaitCalls(running(), 'orders')
  const returns = await running().database('cards').query('select id from returns where id < 0 order by 1')
  expect(returns).toEqual([{ id: -2 }, { id: -1 }])
})

test('a redirect of the provider does not count as a payment', () =>
  runRecipe(running(), charging, {
    kind: 'none',
    title: 'with a redirect',
    run(_, send) {
      provider.next.push(302, 302)
      return send(1)
    },
  }))

test('a card is charged once although the database crashes during the request to the provider', () =>
  runRecipe(running(), charging, {
    kind: 'restart',
    title: 'with a crash during the request',
    async run(system) {
      const before = provider.requests.length
      provider.next.push(() =>
        system
          .database('cards')
          .restart()
          .then(() => 200),
      )
      await system.post('checkout', '/buy', { amounts: [900] })
      await expect.poll(() => provider.requests.length).toBeGreaterThan(before + 1)
    },
  }))

test('a compensation cancels an order whose commit is applied after the card was declined', () =>
  runRecipe(running(), charging, {
    kind: 'late commit',
    title: 'with a very late commit',
    async run(system) {
      const { proxy } = system.database('orders')
      using trap = proxy.before(/commit prepared/i, () => sleep(veryLateCommitMs, 'send' as const))
      await system.post('checkout', '/buy', { amounts: [declinedCents] })
      await expect.poll(() => trap.isHit).toBe(true)
      // The trap ends here, so the transaction that forwards the compensation is not late.
    },
  }))

test('a call to a service that is down commits, and runs when the service is back', async () => {
  advice('docs/guides/outbox.md', 'so the transaction commits even if the mailer is down')
  const payment = { order: 0, cents: 100 }
  await running().service('cards').kill()
  expect(await running().post('orders', '/charge', payment)).toMatchObject({ status: 201 })
  await running().service('cards').start()
  await expect.poll(() => provider.accepted).toContainEqual(payment)
})
