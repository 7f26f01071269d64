import { setImmediate as turn } from 'node:timers/promises'
import { afterCommit, isInDoubt, isTransactionAborted, outside, type Transaction } from '@verdict/client'
import { currentCallbacks } from '@verdict/context'
import { defineParticipant, type ParticipantEvent, refuse } from '@verdict/participant'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { startInProcess } from '../src/in-process.ts'
import { memoryResource } from '../src/index.ts'
import { AmbientStore } from './ambient-store.ts'

const ran: string[] = []
const note = (what: string) => () => void ran.push(what)
const orders = new AmbientStore()
const events: ParticipantEvent[] = []
const shop = defineParticipant({ name: 'shop', resource: orders.resource })
const quiet = { ...shop, serve: () => shop.serve({ onEvent: (event) => void events.push(event) }) }
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource({ tea: 3 }),
  operations: {
    reserve(pieces: number, { table }) {
      afterCommit(note('stock'))
      return table.add('tea', -pieces)
    },
    look(_: undefined, { table }) {
      afterCommit(note('stock'))
      return table.get('tea')
    },
    refuse(): number {
      afterCommit(note('never'))
      throw refuse('sold-out', 'No tea is left.', { retryable: true })
    },
    busy(): number {
      throw refuse('lock-timeout', 'It was locked.', { retryable: true })
    },
  },
})
type Tx = Transaction<{ shop: typeof shop; stock: typeof stock }>
let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: { shop: quiet, stock } })
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())
beforeEach(() => {
  ran.length = 0
  events.length = 0
})

test('afterCommit in a transaction callback runs once the own database shows the commit, before the caller continues', async () => {
  const had = orders.value('orders')
  orders.on.finishing = async () => {
    for (let turns = 0; turns < 100; turns += 1) await turn() // the client knows the decision long before
    ran.push('applied')
  }
  const work = async (tx: Tx) => {
    await orders.add('orders')
    await tx.on('stock').look()
    afterCommit(async () => {
      await turn()
      ran.push(`${orders.value('orders') - had} order`)
    })
    await tx.local(shop, () => afterCommit(note('local')))
  }
  await verdict.client.transaction(work, { wait: 'decided' }).finally(() => delete orders.on.finishing)
  expect(ran.filter((one) => one !== 'stock')).toEqual(['applied', '1 order', 'local'])
})

test.each<[string, (tx: Tx) => Promise<unknown>]>([
  ['an operation that writes', (tx) => tx.on('stock').reserve(0)],
  ['an operation that reads', (tx) => tx.on('stock').look()],
  ['a writing operation beside other branches', (tx) => Promise.all([orders.add('orders'), tx.on('stock').reserve(0)])],
  ['a reading operation beside other branches', (tx) => Promise.all([orders.add('orders'), tx.on('stock').look()])],
])('the callbacks of %s run after its commit', async (_, work) => {
  await verdict.client.transaction(work)
  await vi.waitFor(() => expect(ran).toEqual(['stock']))
})

test.each<[string, (tx: Tx) => Promise<unknown>]>([
  ['the transaction callback throws', () => Promise.reject(new Error('no'))],
  ['a service refuses', (tx) => tx.on('stock').refuse()],
])('no afterCommit callback runs if %s', async (_, fail) => {
  const work = async (tx: Tx) => {
    afterCommit(note('function'))
    await orders.add('orders')
    await tx.on('stock').reserve(0)
    await fail(tx)
  }
  await expect(verdict.client.transaction(work)).rejects.toSatisfy(isTransactionAborted)
  await verdict.client.transaction((tx) => tx.on('stock').look()) // waits for the locks of the aborted branch
  await vi.waitFor(() => expect(ran).toEqual(['stock']))
})

test('the callbacks of an attempt that lost a lock are dropped', async () => {
  let attempt = 0
  const work = async (tx: Tx) => {
    attempt += 1
    afterCommit(note(`attempt ${attempt}`))
    if (outside(() => attempt === 1)) await tx.on('stock').busy()
  }
  await verdict.client.transaction(work, { retry: 'contention' })
  expect(ran).toEqual(['attempt 2'])
})

test('callbacks registered after a savepoint are dropped when it is rolled back', async () => {
  await verdict.client.transaction(() => {
    afterCommit(note('before'))
    const savepoint = currentCallbacks()?.openSavepoint(() => () => true)
    afterCommit(note('inside'))
    savepoint?.rollBack()
    afterCommit(note('after'))
  })
  expect(ran).toEqual(['before', 'after'])
})

test('no callback runs if the outcome is in doubt', async () => {
  const giving = new AbortController()
  const gaveUp = Promise.withResolvers<void>()
  orders.on.ending = () => {
    giving.abort()
    return gaveUp.promise
  }
  const work = async () => {
    afterCommit(note('function'))
    await orders.add('orders')
  }
  const run = verdict.client.transaction(work, { signal: giving.signal }).finally(() => delete orders.on.ending)
  await expect(run).rejects.toSatisfy(isInDoubt)
  gaveUp.resolve()
  await verdict.client.transaction(() => orders.add('orders')) // waits for the row, and so for the commit
  expect(ran).toEqual([])
})

test('a callback that throws is reported, and does not change the outcome', async () => {
  const wrong = new Error('no mail')
  const { outcome } = await verdict.client.transaction(async () => {
    await orders.add('orders')
    afterCommit(() => Promise.reject(wrong))
    afterCommit(note('next'))
  })
  expect([outcome, ...ran]).toEqual(['committed', 'next'])
  expect(events).toContainEqual(
    expect.objectContaining({ kind: 'failed', what: expect.stringContaining('afterCommit'), error: wrong }),
  )
})

test('outside a transaction a callback runs at once, and its failure causes a warning', async () => {
  using warned = collectWarnings()
  afterCommit(note('free'))
  afterCommit(() => Promise.reject(new Error('no mail')))
  await verdict.client.transaction(() => {
    outside(() => afterCommit(note('outside')))
    ran.push('function')
  })
  expect(ran).toEqual(['free', 'outside', 'function'])
  expect(warned.mock.calls).toEqual([
    [expect.stringContaining('no mail'), expect.objectContaining({ code: 'VERDICT_AFTER_COMMIT' })],
  ])
})

test('a callback can begin transactions and write, like any other code', async () => {
  await verdict.client.transaction(() => {
    afterCommit(() => verdict.client.transaction(() => orders.add('other')))
    afterCommit(() => orders.add('alone'))
  })
  expect([orders.value('other'), orders.alone]).toEqual([1, ['alone']])
})

test('a promise instead of a callback is refused with a message that explains the fix', () => {
  expect(() => afterCommit(Promise.resolve() as never)).toThrow(/given a Promise.*: expected a function/)
})
