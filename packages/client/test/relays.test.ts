import type { CallResult, InstanceId, ParticipantName, Token, TransactionId } from '@verdict/protocol'
import type { RelayRequest, RelayResult } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { newRelays, readRelayReply, relayEnded } from '../src/chain/core/relays.ts'
import { beginCall, newEnlistedBranches, type Opening } from '../src/core/enlisted-branches.ts'
import { value } from './scripted-peers.ts'

const opening = (instance: string, token: string): Opening => ({
  instance: instance as InstanceId,
  token: token as Token,
})
const pinned = opening('one', 'first')
const elsewhere = opening('two', 'second')
const reopened = opening('one', 'third')

const relay = (k: number, confirmed = 0): RelayRequest => ({
  kind: 'relay',
  k,
  confirmed,
  called: 'ledger' as ParticipantName,
  operation: 'book',
  args: value(k),
})
const returned = (of: unknown) => ({ kind: 'value', value: value(of) }) as const
const refused = { kind: 'refused', reason: { code: 'no', message: 'No.', retryable: false } } as const
const ordinary = { meaning: 'ordinary', effects: [] }

/** Call `n` of a branch, which is waiting for its reply. */
function openCall(n = 1) {
  const relays = newRelays()
  const { branch } = beginCall(newEnlistedBranches(), 'stock' as ParticipantName)
  if (n > 1) branch.opening = pinned
  const read = (result: CallResult['result'], from: Pick<CallResult, 'instance' | 'token'> = pinned) =>
    readRelayReply(relays, branch, { type: 'result', id: 'x' as TransactionId, n, ...from, result })
  return { relays, branch, read, end: (k: number, result: RelayResult) => relayEnded(relays, k, result) }
}

function pinnedCall() {
  const call = openCall()
  call.read(relay(1))
  return call
}

describe('the opening of a first call (C2)', () => {
  test('is pinned by its first relay, before the relayed call is made', () => {
    const { branch, read } = openCall()
    expect(read(relay(1))).toEqual({
      meaning: 'underway',
      effects: [
        { kind: 'pinned', opening: pinned },
        { kind: 'call', request: relay(1) },
      ],
    })
    expect(branch.opening).toEqual(pinned)
  })

  test('is pinned by a relay that has overtaken the first one', () => {
    expect(openCall().read(relay(2)).effects).toEqual([{ kind: 'pinned', opening: pinned }])
  })

  test.each([returned(1), refused, { kind: 'underway' } as const])('is not pinned by the reply $kind', (result) => {
    const { branch, read } = openCall()
    expect(read(result)).toEqual(ordinary)
    expect(branch.opening).toBeUndefined()
  })

  test('is not pinned by a relay without a token', () => {
    const { branch, read } = openCall()
    expect(read(relay(1), { instance: pinned.instance })).toEqual(ordinary)
    expect(branch.opening).toBeUndefined()
  })
})

describe('after a first call has relayed (C2)', () => {
  test.each([returned(1), refused])('the reply $kind of the pinned opening counts', (result) => {
    expect(pinnedCall().read(result)).toEqual(ordinary)
  })

  test.each([returned(1), refused, relay(2)])('a copy at another instance is released on its reply $kind', (result) => {
    const { branch, read } = pinnedCall()
    expect(read(result, elsewhere)).toEqual({ meaning: 'ignored', effects: [{ kind: 'release', opening: elsewhere }] })
    expect(branch.opening).toEqual(pinned)
  })

  test('a refusal of another instance that has opened no branch is ignored', () => {
    expect(pinnedCall().read(refused, { instance: elsewhere.instance })).toEqual({ meaning: 'ignored', effects: [] })
  })

  test('a refusal of the pinned instance counts, although it names no opening', () => {
    expect(pinnedCall().read(refused, { instance: pinned.instance })).toEqual(ordinary)
  })

  test.each([returned(1), relay(2)])('the reply $kind of a new opening at that instance fails the call', (result) => {
    expect(pinnedCall().read(result, reopened)).toEqual({
      meaning: 'lost',
      effects: [{ kind: 'release', opening: reopened }],
    })
  })
})

describe('a later call', () => {
  test('makes the relays of its opening, and pins nothing', () => {
    expect(openCall(2).read(relay(1))).toEqual({ meaning: 'underway', effects: [{ kind: 'call', request: relay(1) }] })
  })

  test('makes no relay of another opening', () => {
    expect(openCall(2).read(relay(1), reopened).effects).toEqual([])
  })

  test('is refused by an instance that has another opening by now', () => {
    expect(openCall(2).read(refused, reopened)).toEqual(ordinary)
  })
})

describe('a relay (C3)', () => {
  test('is not made again while its call is running', () => {
    expect(pinnedCall().read(relay(1))).toEqual({ meaning: 'underway', effects: [] })
  })

  test('is made without waiting for the result of the one before', () => {
    expect(pinnedCall().read(relay(2)).effects).toEqual([{ kind: 'call', request: relay(2) }])
  })

  test('is dropped after a gap, and made when it is repeated in order', () => {
    const { read } = pinnedCall()
    expect(read(relay(3)).effects).toEqual([])
    expect([2, 3].flatMap((k) => read(relay(k)).effects)).toEqual([
      { kind: 'call', request: relay(2) },
      { kind: 'call', request: relay(3) },
    ])
  })

  test.each([returned(1), refused])('gets its stored result $kind when it is repeated', (result) => {
    const { read, end } = pinnedCall()
    expect(end(1, result)).toEqual([{ kind: 'reply', k: 1, result }])
    expect(read(relay(1)).effects).toEqual([{ kind: 'reply', k: 1, result }])
  })

  test('deletes the stored results that it confirms, and no others', () => {
    const { relays, read, end } = pinnedCall()
    for (const k of [2, 3]) read(relay(k))
    for (const k of [1, 2, 3]) end(k, returned(k))
    read(relay(4, 2))
    expect([...relays.results.keys()]).toEqual([3])
  })

  test('is not made again when a late copy arrives after its result was deleted', () => {
    const { read, end } = pinnedCall()
    end(1, returned(1))
    read(relay(2, 1))
    expect(read(relay(1)).effects).toEqual([])
  })
})
