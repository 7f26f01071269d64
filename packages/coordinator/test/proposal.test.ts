import { type BranchList, maxBranches, maxTextLength, sealList } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { advanceCommit, type CommitEvent, newCommit } from '../src/core/commit.ts'
import {
  called,
  calledList,
  id,
  instance,
  oneShot,
  p,
  participant,
  prepared,
  q,
  refused,
  s,
  sealed,
  token,
} from './samples.ts'

const timing = { resendMs: 500, maxResendMs: 5_000, goneAfterMs: 1_500 }

test('the reason of the largest transaction is no longer than a reason may be', () => {
  const names = Array.from({ length: maxBranches }, (_, number) => participant(`${'p'.repeat(26)}-${100 + number}`))
  const all = sealed(id(1), sealList(names.map((name) => called(name))))
  const commit = newCommit(id(1), false)
  advanceCommit(
    commit,
    { kind: 'commitRequested', sealed: all, endsAtMs: 10, begunAtMs: 0, trace: undefined },
    0,
    timing,
  )
  const [effect] = advanceCommit(commit, { kind: 'timer' }, 10, timing)
  const length = effect?.kind === 'propose' ? effect.decision.reason?.message.length : undefined
  expect(length).toBeGreaterThan(0)
  expect(length).toBeLessThanOrEqual(maxTextLength)
})

/** Why a transaction is aborted at the end of its time, after these events. */
function whySpent(events: readonly CommitEvent[], atMs = 2_000): string | undefined {
  const commit = newCommit(id(1), false)
  for (const event of events) advanceCommit(commit, event, 0, timing)
  const [effect] = advanceCommit(commit, { kind: 'timer' }, atMs, timing)
  return effect?.kind === 'propose' ? effect.decision.reason?.message : undefined
}

function commitRequested(list: BranchList, ordered = false): CommitEvent {
  const sealedList = { ...sealed(id(1), list), ordered }
  return { kind: 'commitRequested', sealed: sealedList, endsAtMs: 2_000, begunAtMs: -500, trace: undefined }
}

describe('the reason of a timeout has the budget and the state of the silent participants, and', () => {
  test('names the unfinished operations, but not the participants that voted', () => {
    const shots = sealList([oneShot(p), oneShot(q)])
    const { digest } = sealed(id(1), shots)
    expect(whySpent([commitRequested(shots), { kind: 'voted', participant: p, digest, vote: prepared(p) }])).toBe(
      `Not all have voted within the budget of 2500 ms (budgetMs): ${q} was not done with debit.`,
    )
  })

  test('has the age of the transaction if the request arrived after the end of a budget that the group does not know', () => {
    const late = { ...commitRequested(calledList(p)), endsAtMs: 0 } as CommitEvent
    expect(whySpent([late], 10)).toBe(
      `Not all have voted within the budget (budgetMs), which was over when the group was asked for the commit, 510 ms after the transaction began: ${p} did not answer.`,
    )
  })

  test('mentions a lock timeout, which an earlier copy may have caused', () => {
    const shots = sealList([oneShot(p), oneShot(q)])
    const { digest } = sealed(id(1), shots)
    const events: CommitEvent[] = [commitRequested(shots), { kind: 'timer' }, { kind: 'timer' }]
    const refusal: CommitEvent = { kind: 'voted', participant: p, digest, vote: refused(p, 'lock-timeout') }
    const commit = newCommit(id(1), false)
    for (const [nowMs, event] of [...events, refusal].entries()) advanceCommit(commit, event, nowMs * 600, timing)
    const [effect] = advanceCommit(commit, { kind: 'timer' }, 2_000, timing)
    const message = effect?.kind === 'propose' ? effect.decision.reason?.message : undefined
    expect(message).toContain(`${p} was not done with debit, which had waited in vain for a lock; ${q}`)
  })

  test('distinguishes unreachable participants from those that did not reply', () => {
    const none: CommitEvent = { kind: 'unreachable', participant: p, instance: undefined }
    const named: CommitEvent = { ...none, instance: instance(p) }
    expect(whySpent([commitRequested(calledList(p, q)), named, none])).toMatch(
      new RegExp(`: ${p} could not be reached: .*; ${q} did not answer`),
    )
    // It was found by its own name.
    expect(whySpent([commitRequested(calledList(p, q)), none])).toContain(`: ${p} did not answer; ${q} did not answer`)
  })

  test('names participants that got no prepare because earlier ones had not voted', () => {
    const ordered = commitRequested(sealList([oneShot(p), oneShot(q), oneShot(s)]), true)
    expect(whySpent([ordered])).toMatch(/not done with debit; .* was not asked yet; .* was not asked yet\./)
  })

  test('names the fixed time limit for a transaction that its client has abandoned', () => {
    const list = calledList(p, q)
    const holder = { participant: p, digest: sealed(id(1), list).digest, token: token(p) }
    const held: CommitEvent = { kind: 'inquired', holder, list: undefined, endsAtMs: 2_000, trace: undefined }
    expect(whySpent([held])).toContain('within the time of 2000 ms in which a group ends what a client has left')
    expect(whySpent([held, { ...held, list }])).toContain('within the time of 2000 ms')
    expect(whySpent([held, commitRequested(list)])).toContain('within the budget of 2500 ms (budgetMs)')
  })
})

test.each([
  [[p], p],
  [[p, q], undefined],
])('the reason of a timeout without the votes of %s has the field waitingFor %s', (silent, waitingFor) => {
  const commit = newCommit(id(1), false)
  advanceCommit(commit, commitRequested(calledList(...silent)), 0, timing)
  const [effect] = advanceCommit(commit, { kind: 'timer' }, 2_000, timing)
  expect(effect?.kind === 'propose' && effect.decision.reason?.waitingFor).toBe(waitingFor)
})
