import { isTransactionAborted } from '@verdict/client'
import { groupIdOf, makeManifest } from '@verdict/coordinator'
import { type CallTry, type DeferredCallStore, defineParticipant, refuse } from '@verdict/participant'
import {
  type CallEnd,
  type CallKey,
  type CallReport,
  deferOperation,
  encodePayload,
  groupOf,
  maxDeferredInputBytes,
  type ParticipantContract,
  participantName,
  receiveOperation,
} from '@verdict/protocol'
import { encodeRefusal, transactionOfCall } from '@verdict/protocol/internal'
import type { ReplicaId } from '@verdict/raft'
import { systemRandom } from '@verdict/runtime'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { memoryDatabase, memoryResource, startInProcess } from '../src/index.ts'
import { endCall, type OperatorAnswer, requestCalls } from './operator.ts'

/** What the provider of cards does with the next request. */
let provider: 'pays' | 'declines' | 'is down' = 'pays'
/** It replies after that. */
let reply: Promise<void> | undefined
/** The keys of the requests that it has received. */
const chargedKeys: string[] = []
/** The compensations that have run, with their reasons and keys. */
const undone: {
  readonly order: string
  readonly why: string | undefined
  readonly by?: string
  readonly key: string
}[] = []
/** Runs before an attempt or a compensation opens a call. */
let beforeOpen: ((of: CallTry, calls: DeferredCallStore) => Promise<void>) | undefined

/** The calls in the database of the cards. */
let callStore: DeferredCallStore | undefined

const resource = memoryResource(memoryDatabase())
const startResource = resource.start.bind(resource)
resource.start = async (...given) => {
  const facts = await startResource(...given)
  const { calls } = facts
  callStore = calls
  if (calls === undefined) return facts
  const open: DeferredCallStore['open'] = async (of, options) => {
    await beforeOpen?.(of, calls)
    return await calls.open(of, options)
  }
  return { ...facts, calls: { ...calls, open } }
}

const cards = defineParticipant({
  name: 'cards',
  resource,
  operations: {
    async charge(order: string, { table, key }) {
      chargedKeys.push(key)
      await reply
      if (provider === 'is down') throw new Error('no answer')
      if (provider === 'declines') throw refuse('declined', 'The card has expired.')
      await table.put(order, 'paid')
    },
    release(order: string, { key, refusal }) {
      undone.push({ order, why: refusal?.code, key })
    },
  },
})

const orders = defineParticipant({
  name: 'orders',
  resource: memoryResource(memoryDatabase()),
  operations: {
    place: (order: string, { table }) => table.put(order, 'placed'),
    async placeAndCharge(order: string, { table, after }): Promise<void> {
      await table.put(order, 'placed')
      after<typeof cards>('cards', { otherwise: verdict.client.call('orders').cancel(order) }).charge(order)
    },
    async cancel(order: string, { table, key, refusal }) {
      undone.push({ order, why: refusal?.message, ...(refusal?.participant && { by: refusal.participant }), key })
      await table.put(order, 'cancelled')
    },
  },
})

const start = () => startInProcess({ participants: { cards, orders } })
let verdict: Awaited<ReturnType<typeof start>>
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())
beforeEach(() => {
  provider = 'pays'
  reply = undefined
  beforeOpen = undefined
  chargedKeys.length = 0
  undone.length = 0
})

/** Places an order, and charges the card once that is committed. Returns the key of the call. */
async function order(name: string): Promise<string> {
  const { client } = verdict
  const { receipt } = await client.transaction(async (tx) => {
    await tx.on('orders').place(name)
    tx.after('cards', { otherwise: client.call('orders').cancel(name) }).charge(name)
  })
  return `${receipt.id}.1`
}

const queryCards = (request: object): Promise<CallReport> => requestCalls(verdict, 'cards', request)

const by = { by: 'alice', because: 'the provider has no such payment' }

/** The reason that is recorded: with the owner's name under which NATS has let the request in. */
const why = `alice (ops): ${by.because}`

/** Applies the decision of an operator to a call. */
const decide = (key: string, how: CallEnd['how']): Promise<OperatorAnswer> =>
  endCall(verdict.world, 'cards', key, { how, ...by })

/** Stops the attempts of a call. That is refused while an attempt is running. */
const stop = (key: string): Promise<void> =>
  vi.waitFor(async () => expect(await decide(key, 'stopped')).toMatchObject({ ended: true }))

describe('a call with a compensation', () => {
  test('is compensated at another service, with a separate key, if it is refused permanently', async () => {
    provider = 'declines'
    const key = await order('7')
    await verdict.idle()
    expect(undone).toMatchObject([{ order: '7', why: 'The card has expired.', by: 'cards' }])
    expect([chargedKeys, undone[0]?.key === key]).toEqual([[key], false])
    expect(await queryCards({})).toMatchObject({ waiting: 0, failed: 0 })
  })

  test('is not compensated if it succeeds', async () => {
    await order('8')
    await verdict.idle()
    expect([resource.value('8'), undone]).toEqual(['paid', []])
  })

  test('is forwarded together with its compensation if another database has stored it', async () => {
    provider = 'declines'
    const { receipt } = await verdict.client.transaction((tx) => tx.on('orders').placeAndCharge('16'))
    expect(receipt.participants).toEqual(['orders'])
    await verdict.idle()
    expect(undone).toMatchObject([{ order: '16', why: 'The card has expired.' }])
    expect([chargedKeys.length, chargedKeys[0]?.endsWith('.orders'), undone[0]?.key.endsWith('.cards')]).toEqual([
      1,
      true,
      true,
    ])
  })

  test('may have several compensating calls, including calls to its own service', async () => {
    provider = 'declines'
    const { client } = verdict
    const otherwise = [client.call('cards').release('9'), client.call('orders').cancel('9')]
    await client.transaction((tx) => tx.after('cards', { otherwise }).charge('9'))
    await verdict.idle()
    expect(new Set(undone.map(({ why }) => why))).toEqual(new Set(['The card has expired.', 'declined']))
    expect(new Set(undone.map(({ key }) => key)).size).toBe(2)
  })

  // The first process is refused. Before it can write the compensation, another process retries, charges the card, and
  // dies before its commit.
  test('is never compensated by a refused attempt once another process has retried it', async () => {
    provider = 'declines'
    let opened = 0
    beforeOpen = async (of, calls) => {
      opened += 1
      if (opened !== 2) return
      const group = groupOf(transactionOfCall(of.key))
      await calls.settle(of, {
        state: 'waiting',
        pauseMs: 0,
        reason: { code: 'lease-ended', message: '', retryable: true },
      })
      const claiming = { groups: [group], operations: ['charge'], isInterrupted: false, leaseMs: 0 }
      expect(await calls.claim(claiming)).toMatchObject({ tries: 2, isCounted: true })
      provider = 'pays'
    }
    await order('10')
    await verdict.idle()
    expect([resource.value('10'), undone]).toEqual(['paid', []])
  })
})

describe('an invalid compensation', () => {
  test.each([
    ['a direct call', (tx: Tx) => tx.on('orders').place('11'), 'a Promise'],
    ['a call that is deferred', (tx: Tx) => tx.after('orders').cancel('11'), 'undefined'],
    ['a text', () => 'orders.cancel', "the text 'orders.cancel'"],
    ['an empty list', () => [], '0 calls'],
  ])('is refused with a message that describes it: %s', async (_, otherwise, named) => {
    const aborted = verdict.client.transaction((tx) =>
      tx.after('cards', { otherwise: otherwise(tx) as never }).charge('11'),
    )
    await expect(aborted).rejects.toThrow(`otherwise ${named === '0 calls' ? 'has' : 'is'} ${named}`)
    await verdict.idle()
    expect([chargedKeys, undone]).toEqual([[], []])
  })

  test('aborts the transaction if the operation is misspelt', async () => {
    const { client } = verdict
    const otherwise = client.call<ParticipantContract>('cards')['relaese']?.('12')
    const aborted = client.transaction((tx) => tx.after('cards', { otherwise: otherwise as never }).charge('12'))
    await expect(aborted).rejects.toSatisfy(isTransactionAborted)
    await expect(aborted).rejects.toThrow(/relaese/)
  })

  const refusal = { code: 'declined', message: 'The card has expired.', retryable: false }

  test('that claims a refusal by cards names the client that sent it', async () => {
    const { client } = verdict
    const undo = encodeRefusal(refusal, participantName('cards'))
    const call = { key: `${client.newId()}.1`, operation: 'cancel', input: encodePayload('19', 'an input'), undo }
    await client.transaction((tx) => tx.on<ParticipantContract>('orders')[receiveOperation]?.([call]))
    await verdict.idle()
    expect(undone).toMatchObject([{ order: '19', by: 'test' }])
  })

  test('with a refusal that no service has given is refused', async () => {
    const undo = encodeRefusal(refusal, participantName('cards'))
    const call = { n: 1, operation: 'cancel', input: encodePayload('12', 'an input'), undo }
    const aborted = verdict.client.transaction((tx) => tx.on<ParticipantContract>('orders')[deferOperation]?.([call]))
    await expect(aborted).rejects.toThrow(/as if the original call had been refused/)
  })

  test('aborts the transaction if it exceeds the input limit together with the call', async () => {
    const { client } = verdict
    const half = 'x'.repeat(maxDeferredInputBytes / 2)
    const aborted = client.transaction((tx) =>
      tx.after('cards', { otherwise: client.call('cards').release(half) }).charge(half),
    )
    await expect(aborted).rejects.toThrow(/cards\.charge, including its compensation, takes \d+ bytes/)
  })
})
type Tx = Parameters<Parameters<typeof verdict.client.transaction>[0]>[0]

describe('an operator', () => {
  test('compensates a call that fails without a refusal, and only once', async () => {
    provider = 'is down'
    const key = await order('13')
    await verdict.idle()
    expect(undone).toEqual([])
    expect((await queryCards({ show: key })).shown?.reason).toContain('no answer')
    await stop(key)
    expect(await decide(key, 'undone')).toMatchObject({
      ended: true,
      shown: { state: 'failed', reason: why, undo: ['orders.cancel'] },
    })
    await verdict.idle()
    expect(undone).toMatchObject([{ order: '13', why }])
    const again = await decide(key, 'undone')
    expect([again.shown, again.ended]).toEqual([undefined, undefined])
  })

  test('discards a call, which neither a compensation nor a retry starts again', async () => {
    provider = 'is down'
    const key = await order('14')
    await verdict.idle()
    await stop(key)
    expect(await decide(key, 'discarded')).toMatchObject({ ended: true })
    const tries = chargedKeys.length
    for (const how of ['stopped', 'undone', 'discarded'] as const)
      expect(await decide(key, how)).toMatchObject({ ended: false, shown: { state: 'discarded', reason: why } })
    expect(await queryCards({ retry: 'all' })).toMatchObject({ retried: 0 })
    await verdict.idle({ upTo: new Date(Date.now() + 60_000) })
    expect([chargedKeys.length, undone]).toEqual([tries, []])
  })

  // While the operator looks at the provider, another attempt charges the card, and its reply is lost.
  test('cannot end a call that may be retried after the operator has checked for its effect', async () => {
    provider = 'is down'
    const key = await order('17')
    await verdict.idle()
    const { shown } = await queryCards({ show: key })
    await verdict.idle({ upTo: new Date(Date.now() + 60_000) })
    expect(chargedKeys.length).toBeGreaterThan(shown?.tries ?? 0)
    for (const how of ['undone', 'discarded'] as const) expect(await decide(key, how)).toMatchObject({ ended: false })
    await stop(key)
    const tries = chargedKeys.length
    provider = 'pays'
    await verdict.idle({ upTo: new Date(Date.now() + 60_000) })
    expect([chargedKeys.length, undone]).toEqual([tries, []])
    expect(await queryCards({ retry: [key] })).toMatchObject({ retried: 1 })
    await verdict.idle()
    expect([resource.value('17'), undone]).toEqual(['paid', []])
  })

  test('changes nothing while the call is running', async () => {
    const gate = Promise.withResolvers<void>()
    reply = gate.promise
    const key = await order('15')
    await vi.waitFor(() => expect(chargedKeys).toEqual([key]))
    const ended: unknown[] = []
    for (const how of ['stopped', 'undone', 'discarded'] as const) ended.push((await decide(key, how)).ended)
    gate.resolve()
    await verdict.idle()
    expect([ended, resource.value('15'), undone]).toEqual([[false, false, false], 'paid', []])
  })

  test('compensates a call of a group that no longer exists', async () => {
    provider = 'is down'
    const { client } = verdict
    const otherwise = [client.call('cards').release('18'), client.call('orders').cancel('18')]
    const { receipt } = await client.transaction((tx) => tx.after('cards', { otherwise }).charge('18'))
    const key = `${receipt.id}.1` as CallKey
    await verdict.idle()
    const gone = groupIdOf(makeManifest('gone', ['only' as ReplicaId], systemRandom))
    await vi.waitFor(async () => expect(await callStore?.retry([key], gone)).toBe(1))
    expect(await queryCards({})).toMatchObject({ foreign: 1 })
    await stop(key)
    expect(await decide(key, 'undone')).toMatchObject({ ended: true, shown: { group: gone } })
    await verdict.idle()
    expect(undone.map(({ order }) => order)).toEqual(['18', '18'])
  })
})
