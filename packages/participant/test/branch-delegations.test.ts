import type { Token } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import type { BranchEffect } from '../src/core/branch.ts'
import {
  answers,
  called,
  debit,
  failed,
  type Harness,
  inbox,
  kinds,
  leftMs,
  list,
  openWithOneCall,
  refusedAs,
  token,
  value,
} from './branch-harness.ts'
import { other, payloadOf, tokenOf } from './names.ts'

const delegationOf = (k: number) => ({ k, called: other, operation: 'book', args: payloadOf(k) })
const range = (from: number, to: number): number[] => Array.from({ length: to - from + 1 }, (_, at) => from + at)

const request = (harness: Harness, k: number, n = 1): BranchEffect[] =>
  harness.on({ kind: 'delegation-requested', n, delegation: delegationOf(k) })

const answer = (harness: Harness, k: number, { n = 1, of = token }: { n?: number; of?: Token } = {}): BranchEffect[] =>
  harness.on({ kind: 'delegation-answered', token: of, n, k, result: value(k) })

const delegations = (effects: readonly BranchEffect[]) => effects.filter((effect) => effect.kind === 'relay')
const numbers = (effects: readonly BranchEffect[]) => delegations(effects).map(({ request: { k } }) => k)
const confirmed = (effects: readonly BranchEffect[]) => delegations(effects).map((effect) => effect.request.confirmed)

/** A branch whose first operation is running, and has made so many calls. */
function withDelegations(count: number): Harness {
  const harness = called()
  harness.on({ kind: 'opened' })
  for (const k of range(1, count)) request(harness, k)
  return harness
}

describe('a call that an operation makes (C1)', () => {
  test('is sent as an interim reply to the running call', () => {
    expect(request(withDelegations(0), 1)).toEqual([
      {
        kind: 'relay',
        replyTo: { inbox, request: 1 },
        n: 1,
        request: { kind: 'relay', confirmed: 0, ...delegationOf(1) },
      },
    ])
  })

  test('is sent without the delegations that are already open', () => {
    expect(numbers(request(withDelegations(2), 3))).toEqual([3])
  })

  test('is sent to the newest request of the client', () => {
    const harness = withDelegations(0)
    harness.firstCall()
    expect(request(harness, 1)).toMatchObject([{ replyTo: { request: 2 } }])
  })

  test('is refused after the operation has returned', () => {
    expect(request(openWithOneCall(), 1)).toEqual([{ kind: 'resume', k: 1, result: refusedAs('unknown-branch') }])
  })

  test('is refused while the branch is checked for writes', () => {
    const harness = openWithOneCall()
    harness.on({ kind: 'end-read-only-requested', token, calls: 1, replyTo: { inbox, request: 9 } })
    expect(kinds(request(harness, 1))).toEqual(['resume'])
    expect(harness.branch.calls[0]?.delegations).toBeUndefined()
  })

  test('is refused with the reason of a branch that was rolled back', () => {
    const harness = withDelegations(0)
    harness.on({ kind: 'dropped', reason: failed })
    expect(request(harness, 1)).toEqual([{ kind: 'resume', k: 1, result: { kind: 'refused', reason: failed } }])
  })
})

describe('the result of a delegation', () => {
  test('resumes the operation once', () => {
    const harness = withDelegations(2)
    expect(answer(harness, 2)).toEqual([{ kind: 'resume', k: 2, result: value(2) }])
    expect(answer(harness, 2)).toEqual([])
    expect(numbers(harness.firstCall())).toEqual([1])
  })

  test('is ignored if it names another opening (C2)', () => {
    const harness = withDelegations(1)
    expect(answer(harness, 1, { of: tokenOf(2) })).toEqual([])
    expect(kinds(answer(harness, 1))).toEqual(['resume'])
  })

  test('is ignored if it names an earlier call (C1)', () => {
    const harness = openWithOneCall()
    harness.call(2)
    request(harness, 1, 2)
    expect(answer(harness, 1, { n: 1 })).toEqual([])
    expect(kinds(answer(harness, 1, { n: 2 }))).toEqual(['resume'])
  })

  test('is ignored if the operation has not made that call', () => {
    expect(answer(withDelegations(0), 1)).toEqual([])
    expect(answer(withDelegations(1), 2)).toEqual([])
  })

  test('is ignored after the branch was rolled back', () => {
    const harness = withDelegations(1)
    harness.on({ kind: 'release-requested', token })
    expect(answer(harness, 1)).toEqual([])
  })
})

describe('the open delegations (C3)', () => {
  test('are repeated in order with a first call', () => {
    const harness = withDelegations(3)
    answer(harness, 2)
    expect(harness.firstCall()).toMatchObject(
      [1, 3].map((k) => ({ replyTo: { request: 2 }, request: delegationOf(k) })),
    )
  })

  test('are repeated with a later call', () => {
    const harness = openWithOneCall()
    harness.call(2)
    request(harness, 1, 2)
    expect(harness.call(2)).toMatchObject([{ kind: 'relay', n: 2, request: delegationOf(1) }])
  })

  test('are repeated when all instances are asked for the call', () => {
    const replyTo = { inbox, request: 9 }
    const effects = withDelegations(2).on({
      kind: 'locate-requested',
      call: { n: 1, operation: debit, leftMs, replyTo },
    })
    expect(effects).toMatchObject([
      { kind: 'answer', replyTo, result: { kind: 'underway' } },
      { kind: 'relay', replyTo, request: delegationOf(1) },
      { kind: 'relay', replyTo, request: delegationOf(2) },
    ])
  })

  test('confirm the results before the oldest open delegation, and no later ones', () => {
    const harness = withDelegations(4)
    for (const k of [1, 3]) answer(harness, k)
    expect(confirmed(harness.firstCall())).toEqual([1, 1])
    for (const k of [2, 4]) answer(harness, k)
    expect(confirmed(request(harness, 5))).toEqual([4])
  })

  test('are sent and repeated up to 32 from the oldest one', () => {
    const harness = withDelegations(0)
    expect(numbers(range(1, 40).flatMap((k) => request(harness, k)))).toEqual(range(1, 32))
    expect(numbers(harness.firstCall())).toEqual(range(1, 32))
  })

  test('are sent and repeated up to 1 MiB of arguments', () => {
    const harness = withDelegations(0)
    const args = Object.assign(new Uint8Array(400 * 1024), { __brand: 'Payload' as const })
    const large = (k: number) =>
      harness.on({ kind: 'delegation-requested', n: 1, delegation: { ...delegationOf(k), args } })
    expect(numbers(range(1, 4).flatMap(large))).toEqual([1, 2])
    expect(numbers(request(harness, 5))).toEqual([]) // a small one does not overtake
    expect(numbers(harness.firstCall())).toEqual([1, 2])
    expect(numbers(answer(harness, 2))).toEqual([3])
    expect(numbers(answer(harness, 1))).toEqual([4, 5])
  })

  test('that have waited are sent once, when the oldest one has its result', () => {
    const harness = withDelegations(40)
    expect(numbers([2, 3].flatMap((k) => answer(harness, k)))).toEqual([])
    expect(numbers(answer(harness, 1))).toEqual([33, 34, 35])
    expect(numbers(answer(harness, 4))).toEqual([36])
  })
})

describe('an operation that returns (C6)', () => {
  test('has its value sent if all of its delegations have results', () => {
    const harness = withDelegations(1)
    answer(harness, 1)
    expect(answers(harness.ran(1))).toEqual([value(1)])
  })

  test('ends its branch if a delegation is open', () => {
    const harness = withDelegations(2)
    answer(harness, 2)
    const effects = harness.ran(1)
    expect(kinds(effects)).toEqual(['rollback', 'answer'])
    expect(answers(effects)).toEqual([refusedAs('nested-call')])
    expect(kinds(harness.prepare(list(1)))).not.toContain('prepare')
  })
})

describe('an HTTP response with an error status (H2)', () => {
  const refusal = { kind: 'refused', reason: failed } as const
  const response = payloadOf('HTTP/1.1 409 Conflict')

  test('ends the branch, and is sent with the refusal', () => {
    const harness = withDelegations(0)
    const effects = harness.on({ kind: 'ran', n: 1, result: { ...refusal, response } })
    expect(kinds(effects)).toEqual(['rollback', 'answer'])
    expect(answers(effects)).toEqual([{ ...refusal, response }])
    expect(harness.branch.stage).toBe('rolled-back')
  })

  test('is not sent with a repeated refusal, or to a call that was waiting', () => {
    const harness = withDelegations(0)
    harness.call(2)
    const effects = harness.on({ kind: 'ran', n: 1, result: { ...refusal, response } })
    expect(answers(effects.filter((effect) => 'n' in effect && effect.n === 2))).toEqual([refusal])
    expect(answers(harness.firstCall())).toEqual([refusal])
  })
})
