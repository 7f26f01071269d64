import { describe, expect, test } from 'vitest'
import type { BranchEvent } from '../src/core/branch.ts'
import { branchWakeAtMs } from '../src/core/branch.ts'
import {
  answers,
  called,
  debit,
  failed,
  type Harness,
  inbox,
  kinds,
  leftMs,
  limits,
  list,
  oneShot,
  openWithOneCall,
  refusedAs,
  seal,
  token,
  value,
  votes,
} from './branch-harness.ts'
import { calledList, instanceOf, nonceOf, oneShotList, payloadOf, tokenOf } from './names.ts'

describe('calls', () => {
  test('a first call opens, runs and is answered', () => {
    const harness = called()
    expect(kinds(harness.effects)).toEqual(['open'])
    expect(harness.on({ kind: 'opened' })).toMatchObject([{ kind: 'run', n: 1, leftMs }])
    expect(harness.ran(1)).toMatchObject([{ kind: 'answer', n: 1, replyTo: { request: 1 }, result: value(1) }])
  })

  test('a repeated first call gets the cached result, and does not run again', () => {
    expect(openWithOneCall().firstCall()).toMatchObject([
      { kind: 'answer', n: 1, replyTo: { request: 2 }, result: value(1) },
    ])
  })

  test('a first call that is repeated while it runs is joined: one run, one reply', () => {
    const harness = called()
    harness.on({ kind: 'opened' })
    expect(harness.firstCall()).toEqual([])
    expect(harness.ran(1)).toMatchObject([{ kind: 'answer', replyTo: { request: 2 } }])
  })

  test.each(['open', 'prepared', 'uncertain'] as const)(
    'a first call with another nonce gets busy while the branch is %s',
    (stage) => {
      const harness = openWithOneCall()
      if (stage !== 'open') {
        harness.prepare(list(1))
        harness.prepared(stage === 'prepared' ? 'prepared' : 'busy')
      }
      expect(harness.branch.stage).toBe(stage)
      expect(answers(harness.firstCall(nonceOf(2)))).toEqual([{ kind: 'busy' }])
    },
  )

  test('later calls run in order, one at a time', () => {
    const harness = openWithOneCall()
    expect(harness.call(2)).toMatchObject([{ kind: 'run', n: 2 }])
    expect(harness.call(3)).toEqual([])
    expect(harness.ran(2)).toMatchObject([
      { kind: 'answer', n: 2 },
      { kind: 'run', n: 3 },
    ])
  })

  test('a gap is refused, and the missing call may still come', () => {
    const harness = openWithOneCall()
    expect(answers(harness.call(3))).toEqual([refusedAs('unknown-branch')])
    expect(harness.call(2)).toMatchObject([{ kind: 'run', n: 2 }])
  })

  test('a wrong token is refused, and changes nothing', () => {
    const harness = openWithOneCall()
    expect(answers(harness.call(2, tokenOf(9)))).toEqual([refusedAs('unknown-branch')])
    expect(harness.branch.stage).toBe('open')
  })

  test('a failed call ends the branch: it is rolled back at once, and waiting callers get the reason', () => {
    const harness = openWithOneCall()
    harness.call(2)
    harness.call(3)
    const effects = harness.on({ kind: 'ran', n: 2, result: { kind: 'refused', reason: failed } })
    expect(kinds(effects)).toEqual(['rollback', 'answer', 'answer'])
    expect(answers(effects)).toEqual([refusedAs('insufficient-funds'), refusedAs('insufficient-funds')])
    expect(answers(harness.call(4))).toEqual([refusedAs('insufficient-funds')])
    expect(votes(harness.prepare(list(1)))).toEqual([refusedAs('insufficient-funds')])
  })

  test('calls beyond the limit on waiting calls are refused', () => {
    const harness = openWithOneCall()
    for (let n = 2; n <= 2 + limits.maxWaitingCalls; n += 1) expect(answers(harness.call(n))).toEqual([])
    expect(answers(harness.call(3 + limits.maxWaitingCalls))).toEqual([refusedAs('overloaded')])
  })

  test('values beyond the limit are dropped, oldest first, and never run again', () => {
    const harness = openWithOneCall()
    harness.call(2)
    harness.ran(2, 'x'.repeat(limits.maxKeptBytes - 2))
    expect(harness.call(1)).toEqual([])
    expect(answers(harness.call(2))).toHaveLength(1)
  })

  test('no call is accepted after commit was requested', () => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    expect(answers(harness.call(2))).toEqual([refusedAs('unknown-branch')])
  })
})

describe('preparing', () => {
  test('with the right token and number of calls, the branch is prepared and votes', () => {
    const harness = openWithOneCall()
    expect(harness.prepare(list(1))).toMatchObject([{ kind: 'prepare', sealed: seal(list(1)), results: undefined }])
    const effects = harness.prepared()
    expect(kinds(effects)).toEqual(['track-in-doubt', 'vote'])
    expect(votes(effects)).toEqual([{ kind: 'prepared', token }])
  })

  test('a repeated request reads the row: only the resource knows whether the branch is still prepared', () => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    harness.prepared()
    expect(harness.prepare(list(1))).toMatchObject([
      { kind: 'vote-from-journal', otherwise: { kind: 'refused', reason: { code: 'unknown-branch' } } },
    ])
    expect(harness.branch.stage).toBe('prepared')
  })

  test.each([1, 3])('a list with %i calls is refused and ends a branch that executed 2', (calls) => {
    const harness = openWithOneCall()
    harness.call(2)
    harness.ran(2)
    const effects = harness.prepare(list(calls))
    expect(kinds(effects)).toEqual(['rollback', 'vote'])
    expect(votes(effects)).toEqual([refusedAs('unknown-branch')])
    expect(votes(harness.prepare(list(2)))).toEqual([refusedAs('unknown-branch')])
  })

  test('the vote is refused while a call still runs, because the list was sealed before its reply', () => {
    const harness = openWithOneCall()
    harness.call(2)
    expect(votes(harness.prepare(list(2)))).toEqual([refusedAs('unknown-branch')])
    expect(harness.branch.stage).toBe('rolled-back')
  })

  test('a list with another token gets a vote from the journal, and the branch stays open', () => {
    const harness = openWithOneCall()
    expect(harness.prepare(list(1, tokenOf(9)))).toMatchObject([
      { kind: 'vote-from-journal', otherwise: { kind: 'refused', reason: { code: 'unknown-branch' } } },
    ])
    expect(harness.branch.stage).toBe('open')
  })

  test('a list that names another instance is never refused here', () => {
    const elsewhere = calledList(instanceOf(2), tokenOf(2), 1)
    expect(openWithOneCall().prepare(elsewhere)).toMatchObject([
      { kind: 'vote-from-journal', otherwise: { kind: 'busy', found: 'nothing' } },
    ])
  })

  test('a repeated request while preparing gets the vote that follows', () => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    expect(harness.prepare(list(1))).toEqual([])
    expect(votes(harness.prepare(calledList(instanceOf(2), tokenOf(2), 1)))).toEqual([
      { kind: 'busy', found: 'underway' },
    ])
  })

  test('a branch that only read repeats its vote', () => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    expect(votes(harness.prepared('read-only'))).toEqual([{ kind: 'read-only', token }])
    expect(votes(harness.prepare(list(1)))).toEqual([{ kind: 'read-only', token }])
  })

  test('a refusal of the resource becomes the vote', () => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    expect(votes(harness.on({ kind: 'prepare-ended', result: { kind: 'refused', reason: failed } }))).toEqual([
      refusedAs('insufficient-funds'),
    ])
  })

  test('an existing journal row determines the vote', () => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    expect(harness.prepared('exists')).toMatchObject([{ kind: 'vote-from-journal' }])
  })
})

describe('when it is unknown whether preparing succeeded', () => {
  function uncertain(): Harness {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    expect(votes(harness.prepared('busy'))).toEqual([{ kind: 'busy', found: 'underway' }])
    return harness
  }

  test('nothing is rolled back, and no vote refuses what the resource may show later', () => {
    expect(uncertain().prepare(list(1))).toMatchObject([
      { kind: 'vote-from-journal', otherwise: { kind: 'busy', found: 'underway' } },
    ])
  })

  test('the branch reads its row after a delay, and is prepared if the row exists', () => {
    const harness = uncertain()
    harness.nowMs = limits.inquireAfterMs
    expect(kinds(harness.on({ kind: 'timer' }))).toEqual(['read-row'])
    const { digest } = seal(list(1))
    expect(kinds(harness.on({ kind: 'row-read', row: { state: 'prepared', digest, token, history: 'same' } }))).toEqual(
      ['track-in-doubt'],
    )
    expect(harness.branch.stage).toBe('prepared')
  })

  test('a row of another opening does not make this branch prepared', () => {
    const harness = uncertain()
    harness.nowMs = limits.inquireAfterMs
    harness.on({ kind: 'timer' })
    const { digest } = seal(list(1))
    const row = { state: 'prepared', digest, token: tokenOf(9), history: 'same' } as const
    expect(harness.on({ kind: 'row-read', row })).toEqual([])
    expect(harness.branch.stage).toBe('released')
  })

  test('the branch is dropped if there is no row', () => {
    const harness = uncertain()
    harness.on({ kind: 'row-read', row: { state: 'nothing' } })
    expect(harness.branch.stage).toBe('released')
  })
})

describe('a one-shot', () => {
  test('runs its operations in order, prepares with their values, and votes with them', () => {
    const harness = oneShot(2)
    expect(harness.on({ kind: 'opened' })).toMatchObject([{ kind: 'run', n: 1 }])
    expect(harness.ran(1, 'a')).toMatchObject([{ kind: 'run', n: 2 }])
    const results = [payloadOf('a'), payloadOf('b')]
    expect(harness.ran(2, 'b')).toMatchObject([{ kind: 'prepare', results }])
    expect(votes(harness.prepared())).toEqual([{ kind: 'prepared', token, results }])
  })

  test('a repeated request while it runs is joined', () => {
    const harness = oneShot(1)
    harness.on({ kind: 'opened' })
    expect(harness.prepare(oneShotList([debit]))).toEqual([])
    expect(votes(harness.prepare(oneShotList([debit, debit])))).toEqual([{ kind: 'busy', found: 'underway' }])
  })

  test('that fails reads the row first: another copy may be prepared, and hold the lock that this one waited for', () => {
    const harness = oneShot(1)
    harness.on({ kind: 'opened' })
    expect(harness.on({ kind: 'ran', n: 1, result: { kind: 'refused', reason: failed } })).toMatchObject([
      { kind: 'rollback' },
      { kind: 'vote-from-journal', otherwise: refusedAs('insufficient-funds') },
    ])
    expect(harness.prepare(oneShotList([debit]))).toMatchObject([
      { kind: 'vote-from-journal', otherwise: refusedAs('insufficient-funds') },
    ])
  })
})

describe('ending a branch without a vote', () => {
  test('the budget and its grace end a branch, also while a call runs', () => {
    const harness = called()
    harness.on({ kind: 'opened' })
    harness.nowMs = leftMs + limits.graceMs - 1
    expect(harness.on({ kind: 'timer' })).toEqual([])
    harness.nowMs += 1
    const effects = harness.on({ kind: 'timer' })
    expect(kinds(effects)).toEqual(['rollback', 'answer'])
    expect(answers(effects)).toEqual([refusedAs('budget-spent')])
  })

  test('without a call for `idleMs` a branch ends, though budget is left (R7)', () => {
    const harness = openWithOneCall()
    harness.on({
      kind: 'called',
      token,
      call: { n: 2, operation: debit, leftMs: 100_000, replyTo: { inbox, request: 9 } },
    })
    harness.nowMs = 40_000
    expect(harness.on({ kind: 'timer' })).toEqual([])
    harness.ran(2)
    harness.nowMs += limits.idleMs - 1
    expect(harness.on({ kind: 'timer' })).toEqual([])
    harness.nowMs += 1
    expect(kinds(harness.on({ kind: 'timer' }))).toEqual(['rollback'])
  })

  test('a release rolls back its own opening only', () => {
    const harness = openWithOneCall()
    expect(harness.on({ kind: 'release-requested', token: tokenOf(9) })).toEqual([])
    expect(kinds(harness.on({ kind: 'release-requested', token }))).toEqual(['rollback'])
  })

  test('a branch whose id another run has prepared or ended replies busy to its callers, and is released', () => {
    const harness = called()
    expect(harness.on({ kind: 'journal-row-found' })).toMatchObject([
      { kind: 'answer', n: 1, result: { kind: 'busy' } },
    ])
    expect(harness.branch.stage).toBe('released')
  })

  test('a branch that is released while it opens is rolled back once it is open', () => {
    const harness = called()
    expect(kinds(harness.on({ kind: 'release-requested', token }))).toEqual(['answer'])
    expect(kinds(harness.on({ kind: 'opened' }))).toEqual(['rollback'])
  })

  test.each<BranchEvent>([
    { kind: 'release-requested', token },
    { kind: 'dropped', reason: failed },
    { kind: 'timer' },
  ])('a prepared branch ignores the event $kind', (event) => {
    const harness = openWithOneCall()
    harness.prepare(list(1))
    harness.prepared()
    harness.nowMs = 1e9
    expect(harness.on(event)).toEqual([])
    expect(harness.branch.stage).toBe('prepared')
    expect(branchWakeAtMs(harness.branch, limits)).toBeUndefined()
  })
})
