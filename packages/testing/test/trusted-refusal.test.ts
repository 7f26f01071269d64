import { connect, type Verdict } from '@verdict/client'
import { type DeferredCallContext, defineParticipant, refuse } from '@verdict/participant'
import {
  type CallRefusal,
  deferOperation,
  encodePayload,
  maxDeferredInputBytes,
  type ParticipantContract,
  receiveOperation,
} from '@verdict/protocol'
import { passedInParts } from '@verdict/protocol/internal'
import { afterAll, beforeAll, beforeEach, describe, expect, test, vi } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'
import { endCall, requestCalls } from './operator.ts'

/** The orders that the `cancel` of the manual has cancelled. */
const cancelled: number[] = []
/** The refusals that `cancel` has received. */
const refusals: (CallRefusal | undefined)[] = []

const orders = defineParticipant({
  name: 'orders',
  resource: memoryResource(),
  operations: {
    // The check is that of examples/outbox/cancel.ts. The test of the guide compares them.
    cancel(order: number, { refusal }: DeferredCallContext): void {
      refusals.push(refusal)
      const isTrusted = refusal?.participant === 'cards' || refusal?.participant === 'checkout'
      if (!isTrusted || refusal.operation !== 'charge' || refusal.deferredBy !== 'checkout') {
        throw refuse('not-allowed', 'Only a failed charge that checkout has deferred can cancel an order.')
      }
      cancelled.push(order)
    },
  },
})

const cancelling = (order: number) => verdict.client.call<typeof orders>('orders').cancel(order)

/** A service that declines every charge, and that can defer a charge to another service. */
function service<Name extends string>(name: Name) {
  return defineParticipant({
    name,
    resource: memoryResource(),
    operations: {
      charge: (): Promise<void> => Promise.reject(refuse('declined', 'The card has expired.')),
      forgetCard: (): Promise<void> => Promise.reject(refuse('operator-aborted')),
      pay(at: string, { after }): void {
        after<ParticipantContract>(at, { otherwise: cancelling(1) })['charge']?.(undefined)
      },
    },
  })
}

const gateway = 'payment-gateway-service-eu'
const shop = 'the-checkout-of-the-web-shop'
const participants = { orders, cards: service('cards'), checkout: service('checkout') }
const start = () =>
  startInProcess({ participants: { ...participants, [gateway]: service(gateway), [shop]: service(shop) } })
let verdict: Awaited<ReturnType<typeof start>>
let checkout: Verdict
let support: Verdict

beforeAll(async () => {
  verdict = await start()
  checkout = await connect({ owner: 'checkout', world: verdict.world })
  support = await connect({ owner: 'support', world: verdict.world })
})
afterAll(async () => {
  await Promise.all([checkout.close(), support.close()])
  await verdict.stop()
})
beforeEach(() => {
  cancelled.length = 0
  refusals.length = 0
})

async function send(client: Verdict, to: string, operation: string, input: unknown): Promise<unknown> {
  const { value } = await client.transaction((tx) => tx.on<ParticipantContract>(to)[operation]?.(input))
  await verdict.idle()
  return value
}

async function defer(client: Verdict, to: string, operation: string): Promise<string> {
  const { receipt } = await client.transaction((tx) =>
    tx.after<ParticipantContract>(to, { otherwise: cancelling(1) })[operation]?.(undefined),
  )
  await verdict.idle()
  return `${receipt.id}.1`
}

const declined = { code: 'declined', message: 'The card has expired.', retryable: false }
const genuine = { ...declined, participant: 'cards', operation: 'charge', deferredBy: 'checkout', byOperator: false }

describe('a compensation', () => {
  test('receives which call was refused, by which service, and which client deferred it', async () => {
    const key = await defer(checkout, 'cards', 'charge')
    expect([refusals, cancelled]).toEqual([[{ ...genuine, key }], [1]])
  })

  test.each([
    ['checkout', 'cards'],
    ['cards', 'cards'],
    [shop, gateway],
  ])('receives the full names if an operation of %s defers a call that %s refuses', async (deferredBy, participant) => {
    await send(support, deferredBy, 'pay', participant)
    expect(refusals).toMatchObject([{ participant, deferredBy, operation: 'charge' }])
  })

  test('sees that an operator started it, and passes the check, if the call was never forwarded', async () => {
    await send(support, 'checkout', 'pay', 'down')
    const { calls } = await requestCalls(verdict, 'checkout')
    const key = calls[0]?.key ?? ''
    for (const how of ['stopped', 'undone'] as const) {
      // It cannot confirm that it lacks the call.
      const order = { how, by: 'alice', because: 'it is gone', isReceiverGone: true } as const
      const end = () => endCall(verdict.world, 'checkout', key, order)
      await vi.waitFor(async () => expect(await end()).toMatchObject({ ended: true }))
    }
    await verdict.idle()
    expect(refusals).toMatchObject([{ participant: 'checkout', operation: 'charge', key, byOperator: true }])
    expect(cancelled).toEqual([1])
  })

  test('is not marked as started by an operator if an operation merely uses that code', async () => {
    await defer(checkout, 'cards', 'forgetCard')
    expect(refusals).toMatchObject([{ code: 'operator-aborted', byOperator: false }])
  })

  test('from 0.3.0 runs without the new fields, and stays in the outbox if the check refuses it', async () => {
    await using cards = await connect({ owner: 'cards', world: verdict.world })
    const refusal = { ...declined, participant: 'cards' }
    const call = job(cards, 'cancel', { refusal })
    await send(cards, 'orders', receiveOperation, [call])
    expect([refusals, cancelled]).toEqual([[refusal], []])
    const report = await requestCalls(verdict, 'orders', { show: `${call.key}.cards` })
    expect(report).toMatchObject({ shown: { state: 'failed' } })
  })

  test('fits into one message with the largest input, refusal and trace', () => {
    const wide = (length: number): string => '€'.repeat(length)
    const names = { participant: 'p'.repeat(30), deferredBy: 'd'.repeat(30), key: 'k'.repeat(225) }
    const refusal = { ...genuine, ...names, code: wide(64), message: wide(300), operation: wide(64) }
    const call = {
      key: 'k'.repeat(200),
      operation: wide(64),
      input: new Uint8Array(maxDeferredInputBytes),
      trace: { traceparent: 't'.repeat(55), tracestate: wide(512) },
      undo: encodePayload({ refusal }, 'a note'),
    }
    expect(passedInParts([call as never]).map((part) => encodePayload(part, 'a part'))).toHaveLength(1)
  })
})

/** A job as the relay sends it, under an id of the client. */
function job(client: Verdict, operation: string, note: object) {
  const input = encodePayload(1, 'an input')
  return { key: `${client.newId()}.1`, operation, input, undo: encodePayload(note, 'a note') }
}

describe('the check in the manual refuses a client that', () => {
  const forged = (key: string, note: object = { calls: [cancelling(1)] }) => [{ ...job(checkout, 'charge', note), key }]

  test('calls the compensation directly', async () => {
    await expect(send(support, 'orders', 'cancel', 1)).rejects.toThrow(/Only a failed charge/)
    expect([refusals, cancelled]).toEqual([[undefined], []])
  })

  test.each<[string, () => Promise<unknown>, object]>([
    [
      'attaches it to a charge that it defers itself',
      () => defer(support, 'cards', 'charge'),
      { deferredBy: 'support' },
    ],
    ['attaches it to another operation', () => defer(checkout, 'cards', 'forgetCard'), { operation: 'forgetCard' }],
    [
      'attaches it to a call to the trusted service',
      () => defer(support, 'checkout', 'charge'),
      { deferredBy: 'support' },
    ],
    [
      'relays a charge under the transaction id of another client',
      () => send(support, 'cards', receiveOperation, forged(`${checkout.newId()}.1`)),
      { participant: 'cards', deferredBy: 'support' },
    ],
    [
      'relays a charge whose key names another storing participant',
      () => send(support, 'cards', receiveOperation, forged(`${checkout.newId()}.1.checkout`)),
      { participant: 'cards', deferredBy: 'support' },
    ],
    [
      'relays a charge whose compensation names another storing participant',
      () => {
        const note = { calls: [{ ...cancelling(1), keeper: 'checkout' }] }
        return send(support, 'cards', receiveOperation, forged(`${checkout.newId()}.1`, note))
      },
      { participant: 'cards', deferredBy: 'support' },
    ],
    [
      'relays the compensation with a forged refusal',
      () => send(support, 'orders', receiveOperation, [job(checkout, 'cancel', { refusal: genuine })]),
      { participant: 'support' },
    ],
  ])('%s', async (_, attempt, refusal) => {
    await attempt()
    expect(refusals).toMatchObject([refusal])
    expect(cancelled).toEqual([])
  })

  test('defers the compensation with a forged refusal', async () => {
    const { key: _key, ...call } = job(checkout, 'cancel', { refusal: genuine })
    await expect(send(support, 'orders', deferOperation, [{ ...call, n: 1 }])).rejects.toThrow(/as if the original/)
    expect(refusals).toEqual([])
  })

  test('lets cards relay a forged refusal as the compensation of a charge', async () => {
    const input = [job(checkout, 'cancel', { refusal: genuine })]
    const otherwise = support.call<ParticipantContract>('orders')[receiveOperation]?.(input) as never
    await support.transaction((tx) => tx.after<ParticipantContract>('cards', { otherwise })['charge']?.(undefined))
    await verdict.idle()
    const { calls } = await requestCalls(verdict, 'orders')
    expect([calls.some(({ operation }) => operation === receiveOperation), refusals]).toEqual([true, []])
  })

  test('has a name that is only a short prefix of the service that it claims to be', async () => {
    await using card = await connect({ owner: 'card', world: verdict.world })
    await send(card, 'orders', receiveOperation, [job(card, 'cancel', { refusal: genuine })])
    expect([refusals, cancelled]).toEqual([[{ ...declined, participant: 'card' }], []])
  })
})
