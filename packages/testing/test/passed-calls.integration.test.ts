import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { isTransactionAborted } from '@verdict/client'
import { lmdb } from '@verdict/lmdb'
import { defineParticipant, type Observer } from '@verdict/participant'
import {
  type CallReport,
  callsOperation,
  encodePayload,
  type OperationContract,
  type ParticipantContract,
  receiveOperation,
} from '@verdict/protocol'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { memoryDatabase, memoryResource, startInProcess } from '../src/index.ts'
import { requestCalls } from './operator.ts'

const folder = mkdtempSync(join(tmpdir(), 'verdict-pass-'))
const store = lmdb({ path: join(folder, 'orders'), durability: 'weak' })

/** What the mailer has sent, and under which key. */
const sent: { readonly to: string; readonly key: string }[] = []

const mailer = defineParticipant({
  name: 'mailer',
  resource: memoryResource(memoryDatabase()),
  operations: {
    async send(to: string, { table, key }) {
      sent.push({ to, key })
      await table.add('sent', 1)
    },
    count: (_: undefined, { table }) => table.get('sent'),
  },
})
type Mailer = typeof mailer

interface Orders {
  readonly name: 'orders'
  readonly operations: { readonly confirm: OperationContract<string, void> }
}

const orders = defineParticipant({
  name: 'orders',
  resource: store,
  operations: {
    place: (order: string, { store }) => store.put(`order/${order}`, 'placed'),
    async confirm(order: string, { store, after }) {
      await store.put(`order/${order}`, 'confirmed')
      after<Mailer>('mailer').send(order)
    },
    confirmLater: (order: string, { after }) => after<Orders>('orders').confirm(order),
  },
})

let verdict: Awaited<ReturnType<typeof start>>
let serving: Awaited<ReturnType<Mailer['serve']>> | undefined
const start = () => startInProcess({ participants: { orders } })
beforeAll(async () => {
  verdict = await start()
})
afterAll(async () => {
  await verdict.stop()
  rmSync(folder, { recursive: true, force: true })
})
beforeEach(() => {
  sent.length = 0
})
afterEach(async () => {
  await serving?.stop()
  serving = undefined
})

async function startMailer(onEvent?: Observer): Promise<void> {
  serving = await mailer.serve({ ...(onEvent && { onEvent }), settings: { callLookMs: 50 } })
}

/** Calls an operation that services do not define. */
async function callReserved(participant: string, operation: string, input: unknown): Promise<unknown> {
  const { value } = await verdict.client.transaction((tx) =>
    tx.on<ParticipantContract>(participant)[operation]?.(input),
  )
  return value
}

const listed = (participant: string): Promise<CallReport> => requestCalls(verdict, participant)

describe('a call to a service that is down', () => {
  test('is stored in the database of the caller, and runs once the service is back', async () => {
    const { receipt } = await verdict.client.transaction(async (tx) => {
      await tx.local(orders, ({ store }) => store.put('order/1', 'placed'))
      tx.after<Mailer>('mailer').send('ada')
    })
    expect(receipt.participants).toEqual(['orders'])
    await verdict.idle()
    expect(await listed('orders')).toMatchObject({ waiting: 1, calls: [{ operation: 'mailer.send', tries: 0 }] })
    await startMailer()
    await verdict.idle()
    expect(sent).toEqual([{ to: 'ada', key: `${receipt.id}.1.orders` }])
    expect(await listed('orders')).toMatchObject({ waiting: 0 })
  })

  test('is stored although local work has only read', async () => {
    await verdict.client.transaction(async (tx) => {
      await tx.local(orders, ({ store, after }) => {
        after<Mailer>('mailer').send('bea')
        return store.get('order/1')
      })
    })
    await startMailer()
    await verdict.idle()
    expect(sent).toMatchObject([{ to: 'bea' }])
  })

  test('is stored by the operation that defers it, even if that is itself a deferred call', async () => {
    await verdict.client.transaction(async (tx) => {
      await tx.on('orders').confirm('2')
      await tx.on('orders').confirmLater('3')
    })
    await verdict.idle()
    await startMailer()
    await verdict.idle()
    expect(sent.map(({ to }) => to).toSorted()).toEqual(['2', '3'])
    expect(new Set(sent.map(({ key }) => key)).size).toBe(2)
  })

  test('never runs if the transaction aborts', async () => {
    const aborted = verdict.client.transaction(async (tx) => {
      await tx.local(orders, ({ store }) => store.put('order/4', 'placed'))
      tx.after<Mailer>('mailer').send('eve')
      tx.abort()
    })
    await expect(aborted).rejects.toSatisfy(isTransactionAborted)
    await startMailer()
    await verdict.idle()
    expect(sent).toEqual([])
  })
})

test('an instance that stops forwards the calls that it has just stored', async () => {
  const shop = defineParticipant({
    name: 'shop',
    resource: memoryResource(memoryDatabase()),
    operations: {},
  })
  await startMailer()
  const selling = await shop.serve()
  await verdict.client.transaction(async (tx) => {
    await tx.local(shop, ({ table }) => table.add('sold', 1))
    tx.after<Mailer>('mailer').send('eve')
  })
  await selling.stop()
  await verdict.idle()
  expect(sent).toMatchObject([{ to: 'eve' }])
})

test('a delayed call is forwarded at once, and waits at the service that runs it', async () => {
  await startMailer()
  await verdict.client.transaction(async (tx) => {
    await tx.local(orders, ({ store }) => store.put('order/5', 'placed'))
    tx.after<Mailer>('mailer', { delayMs: 3_600_000 }).send('fay')
  })
  await verdict.idle()
  expect([sent, (await listed('orders')).waiting, (await listed('mailer')).waiting]).toEqual([[], 0, 1])
  await verdict.idle({ upTo: new Date(Date.now() + 3_700_000) })
  expect(sent).toMatchObject([{ to: 'fay' }])
})

test('the called service stores the call if it takes part anyway, or if the caller has no database', async () => {
  await startMailer()
  const both = await verdict.client.transaction(async (tx) => {
    await tx.local(orders, ({ store }) => store.put('order/6', 'placed'))
    await tx.on<Mailer>('mailer').count()
    tx.after<Mailer>('mailer').send('gil')
  })
  const alone = await verdict.client.transaction((tx) => tx.after<Mailer>('mailer').send('hal'))
  expect([both, alone].map(({ receipt }) => receipt.participants)).toEqual([['mailer', 'orders'], ['mailer']])
  await verdict.idle()
  expect(sent.map(({ key }) => key).toSorted()).toEqual([`${both.receipt.id}.1`, `${alone.receipt.id}.1`].toSorted())
})

test('a client can neither make a participant store a call for another participant, nor reuse the key of a call', async () => {
  await startMailer()
  const key = `${verdict.client.newId()}.1`
  const call = { key, operation: 'send', input: encodePayload('ivo', 'an input') }
  const forAnother = callReserved('mailer', receiveOperation, [{ ...call, called: 'orders' }])
  await expect(forAnother).rejects.toMatchObject({ reason: { message: expect.stringMatching(/called/) } })
  for (const other of ['any.1', `${verdict.client.newId()}.2026-01-01T03:00:00.000Z`]) {
    const misnamed = callReserved('mailer', receiveOperation, [{ ...call, key: other }])
    await expect(misnamed).rejects.toMatchObject({
      reason: { message: expect.stringMatching(/the key of a deferred call/) },
    })
  }
  await callReserved('mailer', receiveOperation, [call])
  await verdict.idle()
  expect(sent).toEqual([{ to: 'ivo', key: `${key}.test` }])
})

test('a call that the receiver holds cannot be withdrawn, as by a sender that was restored from a backup', async () => {
  await startMailer()
  const [key, other] = [1, 2].map((n) => `${verdict.client.newId()}.${n}`)
  const at = new Date(Date.now() + 3_600_000)
  await callReserved('mailer', receiveOperation, [
    { key, operation: 'send', input: encodePayload('jo', 'an input'), at },
  ])
  expect(await callReserved('mailer', callsOperation, { withdraw: key })).toEqual({ isWithdrawn: false })
  expect(await callReserved('mailer', callsOperation, { withdraw: other })).toEqual({ isWithdrawn: true })
  await verdict.idle({ upTo: at })
  expect(sent).toEqual([{ to: 'jo', key: `${key}.test` }])
})

test('hundreds of calls are forwarded, and each runs once', async () => {
  const all = Array.from({ length: 300 }, (_, n) => `order ${n}`)
  await verdict.client.transaction(async (tx) => {
    await tx.local(orders, ({ store }) => store.put('order/7', 'placed'))
    for (const each of all) tx.after<Mailer>('mailer').send(each)
  })
  await startMailer()
  await verdict.idle()
  expect(sent.map(({ to }) => to).toSorted()).toEqual(all.toSorted())
})

test('a misspelt operation is reported once by each instance of its service, even if the call is already waiting there', async () => {
  const errors: unknown[] = []
  const onEvent: Observer = (event) => void (event.kind === 'failed' && errors.push(String(event.error)))
  const misspelt = () =>
    verdict.client.transaction(async (tx) => {
      await tx.local(orders, ({ store }) => store.put('order/4', 'placed'))
      // @ts-expect-error there is no such operation
      tx.after<Mailer>('mailer').sned('never')
    })
  await startMailer(onEvent)
  await misspelt()
  await misspelt()
  await verdict.idle()
  expect(errors).toEqual([expect.stringContaining('There is no operation mailer.sned')])
  expect(errors[0]).toContain('Did you mean send?')
  await serving?.stop()
  await startMailer(onEvent)
  await verdict.client.transaction((tx) => tx.on<Mailer>('mailer').count())
  await vi.waitFor(() => expect(errors).toEqual([errors[0], errors[0]]))
})
