import type { CallResult, InstanceId, ParticipantName, Token, TransactionId } from '@verdict/protocol'
import type { DelegationRequest, DelegationResult } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { delegationEnded, newDelegations, readDelegationReply } from '../src/chain/core/delegations.ts'
import { beginCall, newEnlistedBranches, type Opening } from '../src/core/enlisted-branches.ts'
import { value } from './scripted-peers.ts'

const opening = (instance: string, token: string): Opening => ({
  instance: instance as InstanceId,
  token: token as Token,
})
const pinned = opening('one', 'first')
const elsewhere = opening('two', 'second')
const reopened = opening('one', 'third')

const delegation = (k: number, confirmed = 0): DelegationRequest => ({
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
  const delegations = newDelegations()
  const { branch } = beginCall(newEnlistedBranches(), 'stock' as ParticipantName)
  if (n > 1) branch.opening = pinned
  const read = (result: CallResult['result'], from: Pick<CallResult, 'instance' | 'token'> = pinned) =>
    readDelegationReply(delegations, branch, { type: 'result', id: 'x' as TransactionId, n, ...from, result })
  return {
    delegations,
    branch,
    read,
    end: (k: number, result: DelegationResult) => delegationEnded(delegations, k, result),
  }
}

function pinnedCall() {
  const call = openCall()
  call.read(delegation(1))
  return call
}

describe('the opening of a first call (C2)', () => {
  test('is pinned by its first delegation, before the delegated call is made', () => {
    const { branch, read } = openCall()
    expect(read(delegation(1))).toEqual({
      meaning: 'underway',
      effects: [
        { kind: 'pinned', opening: pinned },
        { kind: 'call', request: delegation(1) },
      ],
    })
    expect(branch.opening).toEqual(pinned)
  })

  test('is pinned by a delegation that has overtaken the first one', () => {
    expect(openCall().read(delegation(2)).effects).toEqual([{ kind: 'pinned', opening: pinned }])
  })

  test.each([returned(1), refused, { kind: 'underway' } as const])('is not pinned by the reply $kind', (result) => {
    const { branch, read } = openCall()
    expect(read(result)).toEqual(ordinary)
    expect(branch.opening).toBeUndefined()
  })

  test('is not pinned by a delegation without a token', () => {
    const { branch, read } = openCall()
    expect(read(delegation(1), { instance: pinned.instance })).toEqual(ordinary)
    expect(branch.opening).toBeUndefined()
  })
})

describe('after a first call has delegated (C2)', () => {
  test.each([returned(1), refused])('the reply $kind of the pinned opening counts', (result) => {
    expect(pinnedCall().read(result)).toEqual(ordinary)
  })

  test.each([returned(1), refused, delegation(2)])(
    'a copy at another instance is released on its reply $kind',
    (result) => {
      const { branch, read } = pinnedCall()
      expect(read(result, elsewhere)).toEqual({
        meaning: 'ignored',
        effects: [{ kind: 'release', opening: elsewhere }],
      })
      expect(branch.opening).toEqual(pinned)
    },
  )

  test('a refusal of another instance that has opened no branch is ignored', () => {
    expect(pinnedCall().read(refused, { instance: elsewhere.instance })).toEqual({ meaning: 'ignored', effects: [] })
  })

  test('a refusal of the pinned instance counts, although it names no opening', () => {
    expect(pinnedCall().read(refused, { instance: pinned.instance })).toEqual(ordinary)
  })

  test.each([returned(1), delegation(2)])(
    'the reply $kind of a new opening at that instance fails the call',
    (result) => {
      expect(pinnedCall().read(result, reopened)).toEqual({
        meaning: 'lost',
        effects: [{ kind: 'release', opening: reopened }],
      })
    },
  )
})

describe('a later call', () => {
  test('makes the delegations of its opening, and pins nothing', () => {
    expect(openCall(2).read(delegation(1))).toEqual({
      meaning: 'underway',
      effects: [{ kind: 'call', request: delegation(1) }],
    })
  })

  test('makes no delegation of another opening', () => {
    expect(openCall(2).read(delegation(1), reopened).effects).toEqual([])
  })

  test('is refused by an instance that has another opening by now', () => {
    expect(openCall(2).read(refused, reopened)).toEqual(ordinary)
  })
})

describe('a delegation (C3)', () => {
  test('is not made again while its call is running', () => {
    expect(pinnedCall().read(delegation(1))).toEqual({ meaning: 'underway', effects: [] })
  })

  test('is made without waiting for the result of the one before', () => {
    expect(pinnedCall().read(delegation(2)).effects).toEqual([{ kind: 'call', request: delegation(2) }])
  })

  test('is dropped after a gap, and made when it is repeated in order', () => {
    const { read } = pinnedCall()
    expect(read(delegation(3)).effects).toEqual([])
    expect([2, 3].flatMap((k) => read(delegation(k)).effects)).toEqual([
      { kind: 'call', request: delegation(2) },
      { kind: 'call', request: delegation(3) },
    ])
  })

  test.each([returned(1), refused])('gets its stored result $kind when it is repeated', (result) => {
    const { read, end } = pinnedCall()
    expect(end(1, result)).toEqual([{ kind: 'reply', k: 1, result }])
    expect(read(delegation(1)).effects).toEqual([{ kind: 'reply', k: 1, result }])
  })

  test('deletes the stored results that it confirms, and no others', () => {
    const { delegations, read, end } = pinnedCall()
    for (const k of [2, 3]) read(delegation(k))
    for (const k of [1, 2, 3]) end(k, returned(k))
    read(delegation(4, 2))
    expect([...delegations.results.keys()]).toEqual([3])
  })

  test('is not made again when a late copy arrives after its result was deleted', () => {
    const { read, end } = pinnedCall()
    end(1, returned(1))
    read(delegation(2, 1))
    expect(read(delegation(1)).effects).toEqual([])
  })
})
