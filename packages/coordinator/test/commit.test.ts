import {
  encodeLogOperations,
  isLogBranch,
  logBranch,
  makeKey,
  type Reason,
  type Revision,
  reasonCodes,
  sealList,
  type TransactionId,
  type Vote,
} from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import {
  advanceCommit,
  type Commit,
  type CommitEffect,
  type CommitEvent,
  newCommit,
  wakeAtMs,
} from '../src/core/commit.ts'
import {
  calledList,
  id,
  instance,
  oneShot,
  operations,
  otherDigest,
  p,
  prepared,
  q,
  readOnly,
  refused,
  s,
  sealed,
  token,
  value,
} from './samples.ts'

const timing = { resendMs: 500, maxResendMs: 5_000, goneAfterMs: 1_500 }
const pair = sealed(id(1), calledList(p, q))
const shots = sealed(id(1), sealList([oneShot(p), oneShot(q)]))
const noTrace = { trace: undefined }
const refusal = { code: 'client-aborted', message: 'Given up.', retryable: true }

/** A commit with its clock: every event at the time that `at` set. */
class CommitHarness {
  readonly commit: Commit
  private nowMs = 0

  constructor(hasKeptId = false) {
    this.commit = newCommit(id(1), hasKeptId)
  }

  at(nowMs: number): this {
    this.nowMs = nowMs
    return this
  }

  on(event: CommitEvent): CommitEffect[] {
    return advanceCommit(this.commit, event, this.nowMs, timing)
  }

  request(sealedList = pair, endsAtMs = 10_000): CommitEffect[] {
    return this.on({ kind: 'commitRequested', sealed: sealedList, endsAtMs, begunAtMs: 0, ...noTrace })
  }

  abort(sealedList = pair): CommitEffect[] {
    return this.on({ kind: 'abortRequested', sealed: sealedList, reason: refusal, ...noTrace })
  }

  vote(of: typeof p, vote = prepared(of), digest = this.commit.sealed?.digest ?? pair.digest): CommitEffect[] {
    return this.on({ kind: 'voted', participant: of, digest, vote })
  }

  hold(of: typeof p, sealedList: typeof pair | undefined, digest = pair.digest): CommitEffect[] {
    const holder = { participant: of, digest, token: token(of) }
    return this.on({ kind: 'inquired', holder, list: sealedList?.list, endsAtMs: 5_000, ...noTrace })
  }

  unreachable(of: typeof p, at = instance(of)): CommitEffect[] {
    return this.on({ kind: 'unreachable', participant: of, instance: at })
  }

  wake(): CommitEffect[] {
    return this.on({ kind: 'timer' })
  }
}

function requested(harness: CommitHarness = new CommitHarness(), sealedList = pair): CommitHarness {
  harness.request(sealedList)
  return harness
}

const prepareTo = (of: typeof p, at: ReturnType<typeof instance> | undefined): CommitEffect => ({
  kind: 'prepare',
  participant: of,
  instance: at,
  operations: undefined,
})

function proposed(effects: readonly CommitEffect[]): Extract<CommitEffect, { kind: 'propose' }>['decision'] {
  const [effect, ...rest] = effects
  if (effect?.kind !== 'propose' || rest.length > 0)
    throw new Error(`expected one proposal: ${JSON.stringify(effects)}`)
  return effect.decision
}

describe('from list to decision', () => {
  test('a commit sends a prepare to the instance of every branch, and proposes committed when all have voted prepared', () => {
    const harness = new CommitHarness()
    expect(harness.request()).toEqual([prepareTo(p, instance(p)), prepareTo(q, instance(q))])
    expect(harness.vote(p)).toEqual([])
    expect(proposed(harness.vote(q))).toEqual({
      id: id(1),
      outcome: 'committed',
      digest: pair.digest,
      branches: [
        { participant: p, vote: 'prepared', instance: instance(p), token: token(p) },
        { participant: q, vote: 'prepared', instance: instance(q), token: token(q) },
      ],
      actor: { kind: 'owner' },
    })
  })

  test('one refusal proposes aborted at once, with the refusing participant and the votes so far', () => {
    const harness = requested()
    harness.vote(p)
    expect(proposed(harness.vote(q, refused(q)))).toMatchObject({
      outcome: 'aborted',
      reason: { code: 'insufficient-funds', participant: q },
      branches: [{ vote: 'prepared' }, { vote: 'refused', instance: instance(q) }],
    })
  })

  test('a decision is proposed once: nothing that comes later proposes again', () => {
    const harness = requested()
    harness.vote(p)
    proposed(harness.vote(q))
    const later = [
      harness.vote(q, refused(q)),
      harness.abort(),
      harness.request(),
      harness.at(99_999).wake(),
      harness.hold(p, pair),
    ]
    expect(later.flat()).toEqual([])
    expect(wakeAtMs(harness.commit)).toBeUndefined()
  })

  test('a repeated request changes nothing', () => {
    const harness = requested()
    expect(harness.at(100).request(pair, 99_999)).toEqual([])
    expect(harness.commit.endsAtMs).toBe(10_000)
  })

  test('prepares to silent branches are resent with growing pauses, alternately to the named instance and to any', () => {
    const harness = requested()
    harness.vote(q)
    const rounds: unknown[] = []
    for (let round = 0; round < 4; round += 1) {
      const atMs = wakeAtMs(harness.commit) ?? 0
      rounds.push([atMs, ...harness.at(atMs).wake()])
    }
    expect(rounds).toEqual([
      [500, prepareTo(p, undefined)],
      [1_500, prepareTo(p, instance(p))],
      [3_500, prepareTo(p, undefined)],
      [7_500, prepareTo(p, instance(p))],
    ])
    expect(wakeAtMs(harness.commit)).toBe(10_000)
  })

  test('a spent budget proposes aborted and names the silent participants', () => {
    const harness = requested()
    harness.vote(p)
    const decision = proposed(harness.at(10_000).wake())
    expect(decision).toMatchObject({ outcome: 'aborted', reason: { code: reasonCodes.budgetSpent, retryable: true } })
    expect(decision.reason?.message).toContain(q)
    expect(decision.reason?.message).not.toContain(p)
  })

  test('a budget of zero expires at once', () => {
    const harness = new CommitHarness().at(7)
    harness.request(pair, 7)
    expect(wakeAtMs(harness.commit)).toBe(7)
    expect(proposed(harness.wake())).toMatchObject({ outcome: 'aborted' })
  })

  test('the owner may abort a transaction whose commit it requested', () => {
    const harness = requested()
    harness.vote(p)
    expect(proposed(harness.abort())).toMatchObject({ outcome: 'aborted', reason: refusal, actor: { kind: 'owner' } })
  })

  test('an abort for an unknown id records the sealed list (R3)', () => {
    expect(proposed(new CommitHarness().abort())).toMatchObject({
      outcome: 'aborted',
      digest: pair.digest,
      branches: [
        { participant: p, vote: 'unknown', instance: instance(p), token: token(p) },
        { participant: q, vote: 'unknown', instance: instance(q), token: token(q) },
      ],
    })
  })
})

describe('R4: a vote counts only for its own list', () => {
  test('a vote with another digest is ignored, whether it is prepared or refused', () => {
    const harness = requested()
    expect(harness.vote(p, prepared(p), otherDigest(id(1)))).toEqual([])
    expect(harness.vote(p, refused(p), otherDigest(id(1)))).toEqual([])
    expect(harness.commit.branches.map(({ vote }) => vote)).toEqual(['awaited', 'awaited'])
  })

  test('a vote of a participant that is not listed is ignored', () => {
    expect(requested().vote(s, refused(s))).toEqual([])
  })

  test('a request with another list sends no prepare and does not abort, but waits for the record', () => {
    const harness = requested()
    const other = sealed(id(1), calledList(p, s))
    expect([...harness.request(other), ...harness.abort(other)]).toEqual([])
    harness.vote(p)
    expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed', digest: pair.digest })
  })
})

describe('R5: a vote counts only for the opening that the list names', () => {
  test.each([prepared(p, { token: token(p, 1) }), { ...readOnly(p), token: token(p, 1) }])('%o is ignored', (vote) => {
    const harness = requested()
    expect(harness.vote(p, vote)).toEqual([])
    expect(harness.vote(q)).toEqual([])
  })

  test('the first vote of a branch stays', () => {
    const harness = requested()
    harness.vote(p)
    expect(harness.vote(p, refused(p))).toEqual([])
    expect(harness.vote(p, readOnly(p))).toEqual([])
    expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed', branches: [{ vote: 'prepared' }, {}] })
  })

  test('a one-shot keeps token, instance and results of the first vote', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.vote(p, prepared(p, { token: token(p, 7), results: [value('first')] }))
    harness.vote(p, prepared(p, { token: token(p, 7), instance: instance(q), results: [value('second')] }))
    expect(proposed(harness.vote(q))).toMatchObject({ branches: [{ token: token(p, 7), instance: instance(p) }, {}] })
    expect(harness.commit.branches[0]?.results).toEqual([value('first')])
  })

  test('each prepare of a one-shot carries the operations of its branch', () => {
    expect(new CommitHarness().request(shots)).toMatchObject([
      { participant: p, instance: undefined, operations },
      { participant: q, instance: undefined, operations },
    ])
  })

  test('busy does not count as a vote', () => {
    const harness = requested()
    const busy = { kind: 'busy', instance: instance(p, 1), found: 'underway' } as const
    expect(harness.vote(p, busy)).toEqual([])
    expect(harness.vote(p)).toEqual([])
    expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed' })
  })
})

describe('R13: a withdrawn vote', () => {
  const gone = { ...refusal, code: reasonCodes.unknownBranch }

  test('aborts the transaction while other votes are awaited, and names its participant', () => {
    const harness = requested()
    harness.vote(p)
    const reason = { ...gone, participant: p }
    expect(harness.vote(p, { kind: 'refused', instance: instance(p, 2), reason: gone })).toMatchObject([
      { kind: 'propose', decision: { outcome: 'aborted', reason } },
    ])
  })

  test('is detected when a late copy of the one-shot has replaced the prepared branch', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.vote(p)
    const reason = { code: reasonCodes.unknownBranch, participant: p }
    expect(harness.vote(p, prepared(p, { token: token(p, 7) }))).toMatchObject([
      { kind: 'propose', decision: { outcome: 'aborted', reason } },
    ])
  })

  test.each([
    ['another reason', { ...gone, code: reasonCodes.lockTimeout }, pair.digest],
    ['another list', gone, otherDigest(id(1))],
  ])('is not assumed for %s', (_, reason, digest) => {
    const harness = requested()
    harness.vote(p)
    expect(harness.vote(p, { kind: 'refused', instance: instance(p), reason }, digest)).toEqual([])
  })
})

describe('R5: a branch whose instance has died', () => {
  const nothing = (number: number): ReturnType<typeof prepared> => ({
    kind: 'busy',
    instance: instance(p, number),
    found: 'nothing',
  })

  /** Sends prepares to the named instance, which is never connected, until it counts as gone. Returns their times. */
  function absent(harness: CommitHarness): number[] {
    const requestedAtMs: number[] = []
    expect(harness.unreachable(p)).toEqual([prepareTo(p, undefined)])
    for (;;) {
      const atMs = wakeAtMs(harness.commit) ?? expect.fail('no prepare is sent any more')
      requestedAtMs.push(atMs)
      expect(harness.at(atMs).wake()).toContainEqual(prepareTo(p, instance(p)))
      if (harness.unreachable(p).length > 0) return requestedAtMs
      expect(harness.vote(p, nothing(1))).toEqual([])
    }
  }

  test('is given up when the named instance is absent for longer than a reconnect takes and another instance found nothing', () => {
    const harness = requested()
    harness.vote(q)
    expect(absent(harness)).toEqual([50, 100, 200, 400, 800, 1_300, 1_500])
    expect(proposed(harness.vote(p, nothing(1)))).toMatchObject({
      outcome: 'aborted',
      reason: { code: reasonCodes.instanceGone, participant: p },
    })
  })

  test('is not given up while the named instance may be switching to another NATS server', () => {
    const harness = requested()
    harness.vote(q)
    expect(harness.unreachable(p)).toEqual([prepareTo(p, undefined)])
    expect(harness.vote(p, nothing(1))).toEqual([])
    expect(harness.at(50).wake()).toEqual([prepareTo(p, instance(p))])
    expect(proposed(harness.vote(p))).toMatchObject({ outcome: 'committed' })
  })

  test('is not given up if the instance was reachable in between, because each absence is measured separately', () => {
    const harness = requested()
    harness.unreachable(p)
    harness.at(50).wake()
    harness.at(5_000).wake()
    expect(harness.vote(p, nothing(1))).toEqual([prepareTo(p, instance(p))])
    expect(harness.unreachable(p)).toEqual([prepareTo(p, undefined)])
    expect(harness.vote(p, nothing(1))).toEqual([])
  })

  test('is given up on time, however often another instance reports that it found nothing', () => {
    const harness = requested()
    harness.vote(q)
    harness.unreachable(p)
    for (const atMs of [50, 100, 200, 400, 800, 1_300]) {
      harness.at(atMs).wake()
      expect(harness.vote(p, nothing(1))).toEqual([prepareTo(p, instance(p))])
      expect(harness.unreachable(p)).toEqual([])
    }
    harness.at(1_500).wake()
    expect(harness.unreachable(p)).toEqual([prepareTo(p, undefined)])
    expect(proposed(harness.vote(p, nothing(1)))).toMatchObject({ outcome: 'aborted' })
  })

  test('is not given up before the named instance is known to be absent, which an immediate prepare checks', () => {
    const harness = requested()
    const wakesAtMs = wakeAtMs(harness.commit)
    expect(harness.vote(p, nothing(1))).toEqual([prepareTo(p, instance(p, 0))])
    expect(wakeAtMs(harness.commit)).toBe(wakesAtMs)
    harness.vote(q)
    absent(harness)
    expect(proposed(harness.vote(p, nothing(1)))).toMatchObject({ outcome: 'aborted' })
  })

  test('is not reported as unreachable while another instance is connected', () => {
    const finalMessage = (isAnotherThere: boolean): string | undefined => {
      const harness = requested()
      harness.vote(q)
      harness.unreachable(p)
      if (!isAnotherThere) harness.on({ kind: 'unreachable', participant: p, instance: undefined })
      harness.at(50).wake()
      harness.unreachable(p)
      return proposed(harness.at(10_000).wake()).reason?.message
    }
    expect(finalMessage(true)).toContain(`${p} did not answer`)
    expect(finalMessage(false)).toContain(`${p} could not be reached: no instance of it was connected`)
  })

  test('is not given up when the named instance itself replies', () => {
    const harness = requested()
    harness.unreachable(p)
    expect(harness.vote(p, nothing(0))).toEqual([])
  })

  test('is not given up when another instance finds a write in progress', () => {
    const harness = requested()
    harness.unreachable(p)
    expect(harness.vote(p, { kind: 'busy', instance: instance(p, 1), found: 'underway' })).toEqual([])
  })

  test('is not given up if it is a one-shot, which any instance may open', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.on({ kind: 'unreachable', participant: p, instance: undefined })
    expect(harness.vote(p, nothing(1))).toEqual([])
  })

  test('is not inferred from a missing receiver at another instance, and a repeated report causes one prepare', () => {
    const harness = requested()
    expect(harness.unreachable(p, instance(p, 1))).toEqual([])
    expect(harness.on({ kind: 'unreachable', participant: p, instance: undefined })).toEqual([])
    expect(harness.unreachable(p)).toHaveLength(1)
    expect(harness.unreachable(p)).toEqual([])
  })

  test('gets further prepares only through the queue group', () => {
    const harness = requested()
    harness.vote(q)
    absent(harness)
    for (let round = 0; round < 2; round += 1)
      expect(harness.at(wakeAtMs(harness.commit) ?? 0).wake()).toEqual([prepareTo(p, undefined)])
  })
})

/** A one-shot without votes: all instances were queried, none had a copy, and another one was sent. */
function sentAgain(): CommitHarness {
  const harness = requested(new CommitHarness(), shots)
  harness.at(500).wake()
  harness.at(700).wake()
  return harness
}

describe('R5: before another copy of a one-shot is sent, all instances are queried', () => {
  const busy = (number: number, found: 'nothing' | 'underway', atWork?: boolean): Vote => ({
    kind: 'busy',
    instance: instance(p, number),
    found,
    ...(atWork && { atWork }),
  })
  const toP = (effects: readonly CommitEffect[]) =>
    effects.flatMap((effect) => (effect.kind === 'prepare' && effect.participant === p ? [effect] : []))
  const question = { ...prepareTo(p, undefined), instance: 'all' }
  const copyTo = (at: ReturnType<typeof instance> | undefined) => ({ ...prepareTo(p, at), operations })

  test('any instance may get the next copy if none replies', () => {
    const harness = requested(new CommitHarness(), shots)
    expect(toP(harness.at(500).wake())).toEqual([question])
    expect(toP(harness.at(699).wake())).toEqual([])
    expect(toP(harness.at(700).wake())).toEqual([copyTo(undefined)])
  })

  test('an instance that has offered to run it gets the next copy', () => {
    const harness = requested(new CommitHarness(), shots)
    expect(harness.vote(p, busy(3, 'nothing'))).toEqual([]) // this arrives before the query
    harness.at(500).wake()
    expect(harness.vote(p, busy(1, 'nothing'))).toEqual([])
    expect(toP(harness.at(700).wake())).toEqual([copyTo(instance(p, 1))])
  })

  test('no copy is sent while an instance runs it, and the query is repeated once a second', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.vote(q)
    const requestedAtMs: number[] = []
    for (let round = 0; round < 4; round += 1) {
      const atMs = wakeAtMs(harness.commit) ?? 0
      requestedAtMs.push(atMs)
      expect(harness.at(atMs).wake()).toEqual([question])
      expect(harness.vote(p, busy(1, 'nothing'))).toEqual([])
      expect(harness.vote(p, busy(2, 'underway', true))).toEqual([])
    }
    // The first query announces the rank that the vote of the other branch has raised.
    expect(requestedAtMs).toEqual([25, 525, 1_525, 2_525])
  })

  test('a lock timeout is not a refusal while another instance runs it', () => {
    const harness = sentAgain()
    for (const atMs of [2_000, 4_000]) {
      harness.at(atMs).wake()
      harness.vote(p, busy(2, 'underway', true))
      expect(harness.vote(p, refused(p, reasonCodes.lockTimeout))).toEqual([])
    }
  })

  test('the query is repeated if an instance that offered to run it is now stopping', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.at(500).wake()
    harness.vote(p, { kind: 'busy', instance: instance(p), found: 'nothing' })
    harness.at(700).wake()
    expect(harness.vote(p, refused(p, reasonCodes.draining))).toEqual([question])
  })

  test('a draining refusal counts if it comes from any other instance or from an operation', () => {
    expect(proposed(sentAgain().vote(p, refused(p, reasonCodes.draining)))).toMatchObject({ outcome: 'aborted' })
  })

  test('the query is repeated if the instance that offered to run it is gone', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.at(500).wake()
    harness.vote(p, busy(1, 'nothing'))
    harness.at(700).wake()
    expect(harness.at(710).unreachable(p, instance(p, 1))).toEqual([question])
  })
})

describe('R5: a lock timeout of a resent one-shot', () => {
  const lockTimeout = refused(p, reasonCodes.lockTimeout)

  test('is not a refusal if the copy may have waited for another copy', () => {
    const harness = sentAgain()
    expect(harness.vote(p, lockTimeout)).toEqual([])
    harness.vote(p)
    expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed' })
  })

  test('is not a refusal if an earlier leader sent the copies, until the same instance reports it again', () => {
    const harness = new CommitHarness()
    harness.hold(q, shots, shots.digest)
    expect(harness.vote(p, lockTimeout)).toEqual([])
    expect(proposed(harness.vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })

  test('may leave another copy prepared, which must receive the abort', () => {
    const votes = (harness: CommitHarness) => proposed(harness.vote(p, refused(p))).branches.map(({ vote }) => vote)
    expect([votes(requested(new CommitHarness(), shots)), votes(sentAgain())]).toEqual([
      ['refused', 'unknown'],
      ['unknown', 'unknown'],
    ])
  })

  test('is a refusal when every copy has timed out', () => {
    const harness = sentAgain()
    harness.vote(p, lockTimeout)
    expect(proposed(harness.vote(p, { ...lockTimeout, instance: instance(q) }))).toMatchObject({ outcome: 'aborted' })
  })

  test('is a refusal when the same instance reports it twice, even if more copies were sent', () => {
    const harness = sentAgain()
    harness.at(1_700).wake()
    harness.at(1_900).wake()
    expect(harness.vote(p, lockTimeout)).toEqual([])
    expect(proposed(harness.vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })

  test('is a refusal at once if other transactions hold the locks, but not if this transaction or an unknown holder does', () => {
    const isRefusal = (...holders: (TransactionId | undefined)[]): boolean => {
      const heldBy = holders.map((holder) => ({
        what: 'k',
        ...(holder ? { transaction: holder } : { other: 'a session' }),
      }))
      const reason: Reason = { code: reasonCodes.lockTimeout, message: 'No.', retryable: true, heldBy }
      const vote: Vote = { kind: 'refused', instance: instance(p), reason }
      return sentAgain().vote(p, vote).length > 0
    }
    const [own, other] = [id(1), id(99)]
    expect([isRefusal(other), isRefusal(other, other)]).toEqual([true, true])
    expect([isRefusal(own), isRefusal(other, undefined), isRefusal(other, own)]).toEqual([false, false, false])
    expect(isRefusal(other, other, other, other)).toBe(false)
  })

  test('is a refusal when only one copy was sent', () => {
    expect(proposed(requested(new CommitHarness(), shots).vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })

  test('is the only exception: any other reason is a refusal, however many copies were sent', () => {
    expect(proposed(sentAgain().vote(p, refused(p)))).toMatchObject({ outcome: 'aborted' })
  })

  test('does not apply to a called branch, which is never run again, so its lock timeout is a refusal', () => {
    const harness = requested()
    harness.at(500).wake()
    expect(proposed(harness.vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })
})

describe('R10, R17: read-only transactions', () => {
  test('nothing is proposed when every called branch only read', () => {
    const harness = requested()
    harness.vote(p, readOnly(p))
    expect(harness.vote(q, readOnly(q))).toEqual([{ kind: 'readOnly' }])
    expect(harness.abort()).toEqual([])
  })

  test('all branches are recorded if one of them wrote', () => {
    const harness = requested()
    harness.vote(p, readOnly(p))
    expect(proposed(harness.vote(q))).toMatchObject({
      outcome: 'committed',
      branches: [{ vote: 'read-only', token: token(p) }, { vote: 'prepared' }],
    })
  })

  test('a one-shot is recorded, because it may write when it is executed again', () => {
    const harness = requested(new CommitHarness(), shots)
    harness.vote(p, readOnly(p))
    expect(proposed(harness.vote(q, readOnly(q)))).toMatchObject({ outcome: 'committed' })
  })

  test('a transaction with a kept id is always recorded', () => {
    const harness = requested(new CommitHarness(true))
    harness.vote(p, readOnly(p))
    expect(proposed(harness.vote(q, readOnly(q)))).toMatchObject({ outcome: 'committed' })
  })
})

describe('R6: resuming a transaction after an inquiry', () => {
  test('prepares are sent to all branches if the inquiry has the list, and the votes decide', () => {
    const harness = new CommitHarness()
    expect(harness.hold(p, pair)).toEqual([prepareTo(p, instance(p)), prepareTo(q, instance(q))])
    harness.vote(p)
    expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed', actor: { kind: 'holder', participant: p } })
  })

  test('no prepare is sent without a list, and nothing is proposed until the budget is spent', () => {
    const harness = new CommitHarness()
    expect(harness.hold(p, undefined)).toEqual([])
    expect(harness.vote(p)).toEqual([])
    expect(wakeAtMs(harness.commit)).toBe(5_000)
    expect(harness.at(4_999).wake()).toEqual([])
    expect(proposed(harness.at(5_000).wake())).toEqual({
      id: id(1),
      outcome: 'aborted',
      digest: pair.digest,
      branches: [{ participant: p, vote: 'unknown', token: token(p) }],
      actor: { kind: 'holder', participant: p },
      reason: expect.objectContaining({ code: reasonCodes.listLost }),
    })
  })

  test('a repeated inquiry does not extend the budget', () => {
    const harness = new CommitHarness()
    harness.hold(p, undefined)
    harness.at(4_000).on({
      kind: 'inquired',
      holder: { participant: p, digest: pair.digest, token: token(p) },
      list: undefined,
      endsAtMs: 9_000,
      ...noTrace,
    })
    expect(wakeAtMs(harness.commit)).toBe(5_000)
  })

  test('the list comes from another holder, or from the owner', () => {
    for (const bring of [
      (harness: CommitHarness) => harness.hold(q, pair),
      (harness: CommitHarness) => harness.request(),
    ]) {
      const harness = new CommitHarness()
      harness.hold(p, undefined)
      expect(bring(harness)).toHaveLength(2)
      harness.vote(p)
      expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed' })
    }
  })

  test('an owner that returns supplies its budget and the operations', () => {
    const harness = new CommitHarness()
    harness.hold(p, shots, shots.digest)
    harness.vote(p)
    expect(harness.at(100).request(shots, 9_000)).toMatchObject([{ participant: q, operations }])
    expect(harness.commit.endsAtMs).toBe(9_000)
    expect(proposed(harness.vote(q))).toMatchObject({ outcome: 'committed', actor: { kind: 'owner' } })
  })

  test('an inquiry does not change a commit in progress', () => {
    const harness = requested()
    expect(harness.hold(s, sealed(id(1), calledList(p, s)), otherDigest(id(1)))).toEqual([])
    expect(harness.commit).toMatchObject({
      actor: { kind: 'owner' },
      endsAtMs: 10_000,
      sealed: { digest: pair.digest },
    })
  })
})

describe('R20: the branch of log operations', () => {
  const logOperations = encodeLogOperations([{ kind: 'hold', place: makeKey('lock', 'stock'), token: 7 as Revision }])
  const list = sealList([...calledList(p, q), logBranch('called', logOperations)])
  const under = { ...sealed(id(1), list), logOperations }

  test('gets no prepare, and commits when all other branches have voted', () => {
    const harness = new CommitHarness()
    expect(harness.request(under)).toHaveLength(2)
    harness.vote(p)
    const { outcome, branches } = proposed(harness.vote(q))
    expect([outcome, branches.find(isLogBranch)?.vote]).toEqual(['committed', 'read-only'])
  })

  test('is known only to the owner, so a leader that has the list from an inquiry waits for it and finally aborts', () => {
    const held = (): CommitHarness => {
      const harness = new CommitHarness()
      harness.hold(p, under, under.digest)
      expect([...harness.vote(p), ...harness.vote(q)]).toEqual([])
      return harness
    }
    expect(proposed(held().request(under))).toMatchObject({ outcome: 'committed', actor: { kind: 'owner' } })
    expect(proposed(held().at(5_000).wake())).toMatchObject({ outcome: 'aborted', reason: { code: 'steps-lost' } })
  })
})
