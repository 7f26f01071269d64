import {
  type AnswerStatus,
  CommittedWithHazards,
  connect,
  currentSession,
  defineParticipant,
  type Executed,
  explain,
  InDoubt,
  isCommittedWithHazards,
  isInDoubt,
  isTransactionAborted,
  type KeptTransactionOptions,
  type Outcome,
  type Registry,
  type Running,
  type Transaction,
  TransactionAborted,
  type TransactionOptions,
  type Verdict,
} from 'verdict'
import { memoryResource, type ServingInProcess, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { defineInventory, definePayments, type Inventory, type Payments, rejection } from './shop.ts'

interface Services {
  payments: Payments
  inventory: Inventory
}

function connectAs<R extends Registry<R>>(owner: string): Promise<Verdict<R>> {
  return connect<R>({ owner, signal: AbortSignal.timeout(10_000) }) // finds what surrounds it
}

const accounts = memoryResource({})
const shelves = memoryResource({})
const orders = memoryResource({})
const checkout = defineParticipant({ name: 'checkout', resource: orders }) // has no operations: it takes part by tx.local alone
/** Operations wait at it until it opens. */
const gate = { reached: Promise.withResolvers<void>(), open: Promise.withResolvers<void>() }
const slow = defineParticipant({
  name: 'slow',
  resource: memoryResource({}),
  operations: {
    async pass(who: string, { table }) {
      gate.reached.resolve()
      await gate.open.promise
      await table.put(who, 'passed')
    },
  },
})
const participants = {
  slow,
  payments: definePayments(accounts),
  inventory: defineInventory(shelves),
  checkout,
}

let verdict: ServingInProcess<typeof participants>
let client: Verdict<Services>

beforeAll(async () => {
  verdict = await startInProcess({ participants })
  client = await connectAs<Services>('checkout')
})
afterAll(async () => {
  await client.close()
  await verdict.stop()
})
beforeEach(async () => {
  await verdict.client.transaction(async (tx) => {
    await tx.local(checkout, ({ table }) => table.put('last order', ''))
    const { payments, inventory } = { payments: tx.on('payments'), inventory: tx.on('inventory') }
    await payments.add({ account: 'anna', cents: 100 - Number(accounts.value('anna') ?? 0) })
    await inventory.take({ sku: 'mug', count: Number(shelves.value('mug') ?? 0) - 5 })
  })
})

async function buy(tx: Transaction<Services>, count: number): Promise<number> {
  await tx.on('inventory').take({ sku: 'mug', count })
  return await tx.on('payments').add({ account: 'anna', cents: -30 * count })
}

test('participants are known by their names, and by a type of their own', async () => {
  const done: Executed<number> = await client.transaction((tx) => buy(tx, 1))
  expect(done).toMatchObject({ value: 70, replayed: false, receipt: { path: 'logged', applied: true } })
  expect(done.receipt.participants).toEqual(['inventory', 'payments'])
  const byType = await client.transaction((tx) => tx.on<Payments>('payments').balance({}))
  expect(byType.value).toBe(70)
  const { values } = await client.submit([
    client.call('payments').add({ account: 'ben', cents: 5 }),
    client.call('inventory').take({ sku: 'mug', count: 1 }),
  ])
  expect(values).toEqual([Number(accounts.value('ben')), 3])
})

test.each(['visible', 'decided', 'applied'] as const)('a client may wait until it is %s', async (wait) => {
  const options: TransactionOptions = { wait, budgetMs: 5_000, retry: 'never', signal: new AbortController().signal }
  const { receipt } = await client.transaction((tx) => buy(tx, 1), options)
  expect(receipt.cost).toMatchObject({ logEntries: 1, messages: expect.any(Number), totalMs: expect.any(Number) })
  expect(explain(receipt)).toMatch(/^logged at inventory, payments: /)
  if (wait === 'applied') expect([receipt.applied, accounts.value('anna')]).toEqual([true, 70])
  await expect.poll(() => [accounts.value('anna'), shelves.value('mug')]).toEqual([70, 4])
})

test('a service takes part by code of its own, and calls others meanwhile', async () => {
  const write = async (order: string): Promise<string> => {
    await currentSession(orders).table.put('last order', order)
    return order
  }
  const { value, receipt } = await client.transaction((tx) =>
    tx.local(checkout, async ({ id, signal }) => {
      expect([id, signal.aborted]).toEqual([tx.id, false])
      return [await buy(tx, 2), await write('two mugs')]
    }),
  )
  expect([value, receipt.participants]).toEqual([
    [40, 'two mugs'],
    ['checkout', 'inventory', 'payments'],
  ])
  expect([orders.value('last order'), accounts.value('anna')]).toEqual(['two mugs', 40])
  const wrong = new Error('no such order')
  const error = await rejection(
    client.transaction((tx) =>
      tx.local(checkout, async () => {
        await write('nothing')
        throw wrong
      }),
    ),
  )
  expect(error).toMatchObject({ code: 'transaction-aborted', cause: wrong })
  expect(orders.value('last order')).toBe('two mugs')
})

test('an aborted transaction says who refused and why, and what a web server may answer', async () => {
  const refusedBy = async (work: (tx: Transaction<Services>) => Promise<unknown>): Promise<TransactionAborted> => {
    const error = await rejection(client.transaction(work))
    if (!isTransactionAborted(error)) throw error
    expect(error).toBeInstanceOf(TransactionAborted)
    return error
  }
  const poor = await refusedBy((tx) => buy(tx, 4))
  expect(poor).toMatchObject({ retryable: false, recorded: false, answer: { code: 'insufficient-funds' } })
  expect(poor.reason).toMatchObject({
    code: 'insufficient-funds',
    participant: 'payments',
    operation: 'add',
    status: 402,
  })
  const declined = await refusedBy((tx) => tx.on('payments').add({ account: 'mallory', cents: 1 }))
  expect(declined.answer).toEqual({ code: 'card-declined', message: 'The card of mallory was declined.' })
  const statuses: readonly AnswerStatus[] = [
    poor.status,
    declined.status,
    (await refusedBy((tx) => tx.on('payments').busy())).status,
    (await refusedBy((tx) => tx.on('payments').fail())).status,
    (await refusedBy((tx) => tx.on('payments').balance({ account: 7 as never }))).status,
    (await refusedBy(() => Promise.reject(Object.assign(new Error('not here'), { status: 404 })))).status,
  ]
  expect(statuses).toEqual([402, 402, 503, 500, 400, 404])
  expect((await refusedBy((tx) => tx.on('payments').fail())).answer.message).not.toContain('a fault of the service')
  expect([accounts.value('anna'), shelves.value('mug')]).toEqual([100, 5])
})

test('what another attempt may help is run again where that is asked for', async () => {
  let attempts = 0
  const options = { retry: 'retryable', budgetMs: 5_000 } as const
  const { value } = await client.transaction(async (tx) => {
    attempts += 1
    if (attempts < 3) await tx.on('payments').busy()
    return await buy(tx, 1)
  }, options)
  expect([value, attempts]).toEqual([70, 3])
  const once = client.transaction((tx) => tx.on('payments').busy(), { retry: 'contention' })
  expect(await rejection(once)).toMatchObject({ retryable: true, reason: { code: 'busy' } })
})

test('an id that is kept takes effect once, and only by its owner', async () => {
  const id = client.newId()
  const options: KeptTransactionOptions = { id, wait: 'applied' }
  const run = () => client.transaction((tx) => buy(tx, 1), options)
  expect(await run()).toMatchObject({ replayed: false, value: 70 })
  expect(await run()).toMatchObject({ replayed: true, receipt: { id, path: 'logged', digest: expect.any(String) } })
  expect(accounts.value('anna')).toBe(70)
  const nobody = client.newId()
  expect(await client.transaction(() => 'called nobody', { id: nobody })).toMatchObject({ value: 'called nobody' })
  expect(await client.transaction(() => 'called nobody', { id: nobody })).toMatchObject({ replayed: true })
  const wrong = { id, retry: 'retryable' } as unknown as KeptTransactionOptions
  expect(await rejection(client.transaction((tx) => buy(tx, 1), wrong))).toMatchObject({ code: 'bad-option' })
  expect(await rejection(verdict.client.transaction(() => 1, { id }))).toMatchObject({ code: 'foreign-id' })
})

test('what became of a transaction is asked for later, with what is kept of its doubt', async () => {
  const giveUp = new AbortController()
  const calls = [
    client.call('payments').add({ account: 'anna', cents: -1 }),
    client.call<typeof slow>('slow').pass('anna'),
  ] as const
  const submitted = rejection(client.submit(calls, { signal: giveUp.signal }))
  await gate.reached.promise
  giveUp.abort()
  const error = await submitted
  if (!isInDoubt(error)) throw error
  expect(error).toBeInstanceOf(InDoubt)
  expect(error).toMatchObject({ code: 'in-doubt', status: 500, retryable: false, answer: { code: 'in-doubt' } })
  gate.open.resolve()
  await expect.poll(() => accounts.value('anna')).toBe(99)
  const doubt = JSON.parse(JSON.stringify(error.doubt))
  const found: Outcome = await client.outcome(doubt, { budgetMs: 8_000, signal: AbortSignal.timeout(10_000) })
  expect(found).toMatchObject({ outcome: 'committed', receipt: { id: error.id, path: 'logged' } })
})

test('what is recorded of a transaction can be looked up by anybody', async () => {
  const { receipt } = await client.transaction((tx) => buy(tx, 1), { wait: 'applied' })
  expect(await verdict.client.look(receipt.id, { budgetMs: 5_000 })).toMatchObject({
    kind: 'recorded',
    outcome: 'committed',
    digest: receipt.digest,
  })
  expect(await client.look(client.newId())).toMatchObject({ kind: 'none' })
})

test('errors are known by functions, whichever copy of the package made them', () => {
  const like = (code: string) => Object.assign(new Error('of another copy'), { code })
  expect(isTransactionAborted(like('transaction-aborted'))).toBe(true)
  expect(isInDoubt(like('in-doubt'))).toBe(true)
  expect(isCommittedWithHazards(like('committed-with-hazards'))).toBe(true)
  expect(new CommittedWithHazards(client.newId(), [])).toMatchObject({ retryable: false, hazards: [] })
})

test('what looks like a part of a transaction and is none is warned of', async () => {
  const codes: unknown[] = []
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation((_, options) => {
    codes.push(Object(options).code)
  })
  try {
    await client.transaction((tx) => buy(tx, 1), { butget: 5 } as TransactionOptions)
    await client.transaction(async () => await client.transaction((tx) => tx.on('payments').balance({})))
    const again = client.newId()
    const submit = (cents: number) =>
      client.submit([client.call('payments').add({ account: 'anna', cents })], { id: again })
    expect([await submit(1), await submit(2)]).toMatchObject([{ replayed: false }, { replayed: true }])
  } finally {
    warned.mockRestore()
  }
  expect(codes).toEqual(['VERDICT_UNKNOWN_OPTION', 'VERDICT_NESTED_TRANSACTION', 'VERDICT_REUSED_ID'])
})

test('code that runs transactions takes a client or a lease', async () => {
  const sell = (running: Running<Services>) => running.transaction((tx) => buy(tx, 1))
  expect(await sell(client)).toMatchObject({ value: 70 })
  await using lease = await client.lock('sale')
  expect(await sell(lease)).toMatchObject({ value: 40 })
})
