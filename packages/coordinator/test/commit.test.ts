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
class Desk {
  readonly commit: Commit
  private nowMs = 0

  constructor(kept = false) {
    this.commit = newCommit(id(1), kept)
  }

  at(nowMs: number): this {
    this.nowMs = nowMs
    return this
  }

  on(event: CommitEvent): CommitEffect[] {
    return advanceCommit(this.commit, event, this.nowMs, timing)
  }

  ask(what = pair, endsAtMs = 10_000): CommitEffect[] {
    return this.on({ kind: 'asked', sealed: what, endsAtMs, begunAtMs: 0, ...noTrace })
  }

  abort(what = pair): CommitEffect[] {
    return this.on({ kind: 'abortAsked', sealed: what, reason: refusal, ...noTrace })
  }

  vote(of: typeof p, vote = prepared(of), digest = this.commit.sealed?.digest ?? pair.digest): CommitEffect[] {
    return this.on({ kind: 'voted', participant: of, digest, vote })
  }

  hold(of: typeof p, what: typeof pair | undefined, digest = pair.digest): CommitEffect[] {
    const holder = { participant: of, digest, token: token(of) }
    return this.on({ kind: 'held', holder, list: what?.list, endsAtMs: 5_000, ...noTrace })
  }

  unreachable(of: typeof p, at = instance(of)): CommitEffect[] {
    return this.on({ kind: 'unreachable', participant: of, instance: at })
  }

  wake(): CommitEffect[] {
    return this.on({ kind: 'woke' })
  }
}

function asked(desk: Desk = new Desk(), what = pair): Desk {
  desk.ask(what)
  return desk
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
    const desk = new Desk()
    expect(desk.ask()).toEqual([prepareTo(p, instance(p)), prepareTo(q, instance(q))])
    expect(desk.vote(p)).toEqual([])
    expect(proposed(desk.vote(q))).toEqual({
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
    const desk = asked()
    desk.vote(p)
    expect(proposed(desk.vote(q, refused(q)))).toMatchObject({
      outcome: 'aborted',
      reason: { code: 'insufficient-funds', participant: q },
      branches: [{ vote: 'prepared' }, { vote: 'refused', instance: instance(q) }],
    })
  })

  test('a decision is proposed once: nothing that comes later proposes again', () => {
    const desk = asked()
    desk.vote(p)
    proposed(desk.vote(q))
    const later = [desk.vote(q, refused(q)), desk.abort(), desk.ask(), desk.at(99_999).wake(), desk.hold(p, pair)]
    expect(later.flat()).toEqual([])
    expect(wakeAtMs(desk.commit)).toBeUndefined()
  })

  test('a repeated request changes nothing', () => {
    const desk = asked()
    expect(desk.at(100).ask(pair, 99_999)).toEqual([])
    expect(desk.commit.endsAtMs).toBe(10_000)
  })

  test('prepares to silent branches are resent with growing pauses, alternately to the named instance and to any', () => {
    const desk = asked()
    desk.vote(q)
    const rounds: unknown[] = []
    for (let round = 0; round < 4; round += 1) {
      const atMs = wakeAtMs(desk.commit) ?? 0
      rounds.push([atMs, ...desk.at(atMs).wake()])
    }
    expect(rounds).toEqual([
      [500, prepareTo(p, undefined)],
      [1_500, prepareTo(p, instance(p))],
      [3_500, prepareTo(p, undefined)],
      [7_500, prepareTo(p, instance(p))],
    ])
    expect(wakeAtMs(desk.commit)).toBe(10_000)
  })

  test('a spent budget proposes aborted and names the silent participants', () => {
    const desk = asked()
    desk.vote(p)
    const decision = proposed(desk.at(10_000).wake())
    expect(decision).toMatchObject({ outcome: 'aborted', reason: { code: reasonCodes.budgetSpent, retryable: true } })
    expect(decision.reason?.message).toContain(q)
    expect(decision.reason?.message).not.toContain(p)
  })

  test('a budget of zero expires at once', () => {
    const desk = new Desk().at(7)
    desk.ask(pair, 7)
    expect(wakeAtMs(desk.commit)).toBe(7)
    expect(proposed(desk.wake())).toMatchObject({ outcome: 'aborted' })
  })

  test('the owner may abort a transaction whose commit it requested', () => {
    const desk = asked()
    desk.vote(p)
    expect(proposed(desk.abort())).toMatchObject({ outcome: 'aborted', reason: refusal, actor: { kind: 'owner' } })
  })

  test('an abort for an unknown id records the sealed list (R3)', () => {
    expect(proposed(new Desk().abort())).toMatchObject({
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
    const desk = asked()
    expect(desk.vote(p, prepared(p), otherDigest(id(1)))).toEqual([])
    expect(desk.vote(p, refused(p), otherDigest(id(1)))).toEqual([])
    expect(desk.commit.branches.map(({ vote }) => vote)).toEqual(['awaited', 'awaited'])
  })

  test('a vote of a participant that is not listed is ignored', () => {
    expect(asked().vote(s, refused(s))).toEqual([])
  })

  test('a request with another list sends no prepare and does not abort, but waits for the record', () => {
    const desk = asked()
    const other = sealed(id(1), calledList(p, s))
    expect([...desk.ask(other), ...desk.abort(other)]).toEqual([])
    desk.vote(p)
    expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed', digest: pair.digest })
  })
})

describe('R5: a vote counts only for the opening that the list names', () => {
  test.each([prepared(p, { token: token(p, 1) }), { ...readOnly(p), token: token(p, 1) }])('%o is ignored', (vote) => {
    const desk = asked()
    expect(desk.vote(p, vote)).toEqual([])
    expect(desk.vote(q)).toEqual([])
  })

  test('the first vote of a branch stays', () => {
    const desk = asked()
    desk.vote(p)
    expect(desk.vote(p, refused(p))).toEqual([])
    expect(desk.vote(p, readOnly(p))).toEqual([])
    expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed', branches: [{ vote: 'prepared' }, {}] })
  })

  test('a one-shot keeps token, instance and results of the first vote', () => {
    const desk = asked(new Desk(), shots)
    desk.vote(p, prepared(p, { token: token(p, 7), results: [value('first')] }))
    desk.vote(p, prepared(p, { token: token(p, 7), instance: instance(q), results: [value('second')] }))
    expect(proposed(desk.vote(q))).toMatchObject({ branches: [{ token: token(p, 7), instance: instance(p) }, {}] })
    expect(desk.commit.branches[0]?.results).toEqual([value('first')])
  })

  test('each prepare of a one-shot carries the operations of its branch', () => {
    expect(new Desk().ask(shots)).toMatchObject([
      { participant: p, instance: undefined, operations },
      { participant: q, instance: undefined, operations },
    ])
  })

  test('busy does not count as a vote', () => {
    const desk = asked()
    const busy = { kind: 'busy', instance: instance(p, 1), found: 'underway' } as const
    expect(desk.vote(p, busy)).toEqual([])
    expect(desk.vote(p)).toEqual([])
    expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed' })
  })
})

describe('R13: a withdrawn vote', () => {
  const gone = { ...refusal, code: reasonCodes.unknownBranch }

  test('aborts the transaction while other votes are awaited, and names its participant', () => {
    const desk = asked()
    desk.vote(p)
    const reason = { ...gone, participant: p }
    expect(desk.vote(p, { kind: 'refused', instance: instance(p, 2), reason: gone })).toMatchObject([
      { kind: 'propose', decision: { outcome: 'aborted', reason } },
    ])
  })

  test('is detected when a late copy of the one-shot has replaced the prepared branch', () => {
    const desk = asked(new Desk(), shots)
    desk.vote(p)
    const reason = { code: reasonCodes.unknownBranch, participant: p }
    expect(desk.vote(p, prepared(p, { token: token(p, 7) }))).toMatchObject([
      { kind: 'propose', decision: { outcome: 'aborted', reason } },
    ])
  })

  test.each([
    ['another reason', { ...gone, code: reasonCodes.lockTimeout }, pair.digest],
    ['another list', gone, otherDigest(id(1))],
  ])('is not assumed for %s', (_, reason, digest) => {
    const desk = asked()
    desk.vote(p)
    expect(desk.vote(p, { kind: 'refused', instance: instance(p), reason }, digest)).toEqual([])
  })
})

describe('R5: a branch whose instance has died', () => {
  const nothing = (number: number): ReturnType<typeof prepared> => ({
    kind: 'busy',
    instance: instance(p, number),
    found: 'nothing',
  })

  /** The named instance is asked again and again, and never listens, until it counts as gone. Returns when it was asked. */
  function absent(desk: Desk): number[] {
    const askedAtMs: number[] = []
    expect(desk.unreachable(p)).toEqual([prepareTo(p, undefined)])
    for (;;) {
      const atMs = wakeAtMs(desk.commit) ?? expect.fail('no prepare is sent any more')
      askedAtMs.push(atMs)
      expect(desk.at(atMs).wake()).toContainEqual(prepareTo(p, instance(p)))
      if (desk.unreachable(p).length > 0) return askedAtMs
      expect(desk.vote(p, nothing(1))).toEqual([])
    }
  }

  test('is given up when the named instance is absent for longer than a reconnect takes and another instance found nothing', () => {
    const desk = asked()
    desk.vote(q)
    expect(absent(desk)).toEqual([50, 100, 200, 400, 800, 1_300, 1_500])
    expect(proposed(desk.vote(p, nothing(1)))).toMatchObject({
      outcome: 'aborted',
      reason: { code: reasonCodes.instanceGone, participant: p },
    })
  })

  test('is not given up while the named instance may be switching to another NATS server', () => {
    const desk = asked()
    desk.vote(q)
    expect(desk.unreachable(p)).toEqual([prepareTo(p, undefined)])
    expect(desk.vote(p, nothing(1))).toEqual([])
    expect(desk.at(50).wake()).toEqual([prepareTo(p, instance(p))])
    expect(proposed(desk.vote(p))).toMatchObject({ outcome: 'committed' })
  })

  test('is not given up if the instance was reachable in between, because each absence is measured separately', () => {
    const desk = asked()
    desk.unreachable(p)
    desk.at(50).wake()
    desk.at(5_000).wake()
    expect(desk.vote(p, nothing(1))).toEqual([prepareTo(p, instance(p))])
    expect(desk.unreachable(p)).toEqual([prepareTo(p, undefined)])
    expect(desk.vote(p, nothing(1))).toEqual([])
  })

  test('is given up on time, however often another instance reports that it found nothing', () => {
    const desk = asked()
    desk.vote(q)
    desk.unreachable(p)
    for (const atMs of [50, 100, 200, 400, 800, 1_300]) {
      desk.at(atMs).wake()
      expect(desk.vote(p, nothing(1))).toEqual([prepareTo(p, instance(p))])
      expect(desk.unreachable(p)).toEqual([])
    }
    desk.at(1_500).wake()
    expect(desk.unreachable(p)).toEqual([prepareTo(p, undefined)])
    expect(proposed(desk.vote(p, nothing(1)))).toMatchObject({ outcome: 'aborted' })
  })

  test('is not given up before the named instance is known to be absent, which an immediate prepare checks', () => {
    const desk = asked()
    const wakesAtMs = wakeAtMs(desk.commit)
    expect(desk.vote(p, nothing(1))).toEqual([prepareTo(p, instance(p, 0))])
    expect(wakeAtMs(desk.commit)).toBe(wakesAtMs)
    desk.vote(q)
    absent(desk)
    expect(proposed(desk.vote(p, nothing(1)))).toMatchObject({ outcome: 'aborted' })
  })

  test('is not reported as unreachable while another instance is connected', () => {
    const toldAtTheEnd = (isAnotherThere: boolean): string | undefined => {
      const desk = asked()
      desk.vote(q)
      desk.unreachable(p)
      if (!isAnotherThere) desk.on({ kind: 'unreachable', participant: p, instance: undefined })
      desk.at(50).wake()
      desk.unreachable(p)
      return proposed(desk.at(10_000).wake()).reason?.message
    }
    expect(toldAtTheEnd(true)).toContain(`${p} did not answer`)
    expect(toldAtTheEnd(false)).toContain(`${p} could not be reached: no instance of it was connected`)
  })

  test('is not given up when the named instance itself replies', () => {
    const desk = asked()
    desk.unreachable(p)
    expect(desk.vote(p, nothing(0))).toEqual([])
  })

  test('is not given up when another instance finds a write in progress', () => {
    const desk = asked()
    desk.unreachable(p)
    expect(desk.vote(p, { kind: 'busy', instance: instance(p, 1), found: 'underway' })).toEqual([])
  })

  test('is not given up if it is a one-shot, which any instance may open', () => {
    const desk = asked(new Desk(), shots)
    desk.on({ kind: 'unreachable', participant: p, instance: undefined })
    expect(desk.vote(p, nothing(1))).toEqual([])
  })

  test('is not inferred from a missing receiver at another instance, and a repeated report causes one prepare', () => {
    const desk = asked()
    expect(desk.unreachable(p, instance(p, 1))).toEqual([])
    expect(desk.on({ kind: 'unreachable', participant: p, instance: undefined })).toEqual([])
    expect(desk.unreachable(p)).toHaveLength(1)
    expect(desk.unreachable(p)).toEqual([])
  })

  test('gets further prepares only through the queue group', () => {
    const desk = asked()
    desk.vote(q)
    absent(desk)
    for (let round = 0; round < 2; round += 1)
      expect(desk.at(wakeAtMs(desk.commit) ?? 0).wake()).toEqual([prepareTo(p, undefined)])
  })
})

/** A one-shot without votes: all instances were asked, none had a copy, and another one was sent. */
function sentAgain(): Desk {
  const desk = asked(new Desk(), shots)
  desk.at(500).wake()
  desk.at(700).wake()
  return desk
}

describe('R5: before another copy of a one-shot is sent, all instances are queried', () => {
  const busy = (place: number, found: 'nothing' | 'underway', atWork?: boolean): Vote => ({
    kind: 'busy',
    instance: instance(p, place),
    found,
    ...(atWork && { atWork }),
  })
  const toP = (effects: readonly CommitEffect[]) =>
    effects.flatMap((effect) => (effect.kind === 'prepare' && effect.participant === p ? [effect] : []))
  const question = { ...prepareTo(p, undefined), instance: 'all' }
  const copyTo = (at: ReturnType<typeof instance> | undefined) => ({ ...prepareTo(p, at), operations })

  test('any instance may get the next copy if none replies', () => {
    const desk = asked(new Desk(), shots)
    expect(toP(desk.at(500).wake())).toEqual([question])
    expect(toP(desk.at(699).wake())).toEqual([])
    expect(toP(desk.at(700).wake())).toEqual([copyTo(undefined)])
  })

  test('an instance that has offered to run it gets the next copy', () => {
    const desk = asked(new Desk(), shots)
    expect(desk.vote(p, busy(3, 'nothing'))).toEqual([]) // that was before they were asked
    desk.at(500).wake()
    expect(desk.vote(p, busy(1, 'nothing'))).toEqual([])
    expect(toP(desk.at(700).wake())).toEqual([copyTo(instance(p, 1))])
  })

  test('no copy is sent while an instance runs it, and the query is repeated once a second', () => {
    const desk = asked(new Desk(), shots)
    desk.vote(q)
    const askedAtMs: number[] = []
    for (let round = 0; round < 4; round += 1) {
      const atMs = wakeAtMs(desk.commit) ?? 0
      askedAtMs.push(atMs)
      expect(desk.at(atMs).wake()).toEqual([question])
      expect(desk.vote(p, busy(1, 'nothing'))).toEqual([])
      expect(desk.vote(p, busy(2, 'underway', true))).toEqual([])
    }
    expect(askedAtMs).toEqual([500, 1_500, 2_500, 3_500])
  })

  test('a lock timeout is not a refusal while another instance runs it', () => {
    const desk = sentAgain()
    for (const atMs of [2_000, 4_000]) {
      desk.at(atMs).wake()
      desk.vote(p, busy(2, 'underway', true))
      expect(desk.vote(p, refused(p, reasonCodes.lockTimeout))).toEqual([])
    }
  })

  test('the query is repeated if an instance that offered to run it is now stopping', () => {
    const desk = asked(new Desk(), shots)
    desk.at(500).wake()
    desk.vote(p, { kind: 'busy', instance: instance(p), found: 'nothing' })
    desk.at(700).wake()
    expect(desk.vote(p, refused(p, reasonCodes.draining))).toEqual([question])
  })

  test('a draining refusal counts if it comes from any other instance or from an operation', () => {
    expect(proposed(sentAgain().vote(p, refused(p, reasonCodes.draining)))).toMatchObject({ outcome: 'aborted' })
  })

  test('the query is repeated if the instance that offered to run it is gone', () => {
    const desk = asked(new Desk(), shots)
    desk.at(500).wake()
    desk.vote(p, busy(1, 'nothing'))
    desk.at(700).wake()
    expect(desk.at(710).unreachable(p, instance(p, 1))).toEqual([question])
  })
})

describe('R5: a lock timeout of a resent one-shot', () => {
  const lockTimeout = refused(p, reasonCodes.lockTimeout)

  test('is not a refusal if the copy may have waited for another copy', () => {
    const desk = sentAgain()
    expect(desk.vote(p, lockTimeout)).toEqual([])
    desk.vote(p)
    expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed' })
  })

  test('is not a refusal if an earlier leader sent the copies, until the same instance reports it again', () => {
    const desk = new Desk()
    desk.hold(q, shots, shots.digest)
    expect(desk.vote(p, lockTimeout)).toEqual([])
    expect(proposed(desk.vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })

  test('may leave another copy prepared, which must receive the abort', () => {
    const votes = (desk: Desk) => proposed(desk.vote(p, refused(p))).branches.map(({ vote }) => vote)
    expect([votes(asked(new Desk(), shots)), votes(sentAgain())]).toEqual([
      ['refused', 'unknown'],
      ['unknown', 'unknown'],
    ])
  })

  test('is a refusal when every copy has timed out', () => {
    const desk = sentAgain()
    desk.vote(p, lockTimeout)
    expect(proposed(desk.vote(p, { ...lockTimeout, instance: instance(q) }))).toMatchObject({ outcome: 'aborted' })
  })

  test('is a refusal when the same instance reports it twice, even if more copies were sent', () => {
    const desk = sentAgain()
    desk.at(1_700).wake()
    desk.at(1_900).wake()
    expect(desk.vote(p, lockTimeout)).toEqual([])
    expect(proposed(desk.vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })

  test('is a refusal at once if other transactions hold the locks, but not if this transaction or an unknown holder does', () => {
    const told = (...holders: (TransactionId | undefined)[]): boolean => {
      const heldBy = holders.map((holder) => ({
        what: 'k',
        ...(holder ? { transaction: holder } : { other: 'a session' }),
      }))
      const reason: Reason = { code: reasonCodes.lockTimeout, message: 'No.', retryable: true, heldBy }
      const vote: Vote = { kind: 'refused', instance: instance(p), reason }
      return sentAgain().vote(p, vote).length > 0
    }
    const [own, other] = [id(1), id(99)]
    expect([told(other), told(other, other)]).toEqual([true, true])
    expect([told(own), told(other, undefined), told(other, own)]).toEqual([false, false, false])
    expect(told(other, other, other, other)).toBe(false)
  })

  test('is a refusal when only one copy was sent', () => {
    expect(proposed(asked(new Desk(), shots).vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })

  test('is the only exception: any other reason is a refusal, however many copies were sent', () => {
    expect(proposed(sentAgain().vote(p, refused(p)))).toMatchObject({ outcome: 'aborted' })
  })

  test('does not apply to a called branch, which is never run again, so its lock timeout is a refusal', () => {
    const desk = asked()
    desk.at(500).wake()
    expect(proposed(desk.vote(p, lockTimeout))).toMatchObject({ outcome: 'aborted' })
  })
})

describe('R10, R17: read-only transactions', () => {
  test('nothing is proposed when every called branch only read', () => {
    const desk = asked()
    desk.vote(p, readOnly(p))
    expect(desk.vote(q, readOnly(q))).toEqual([{ kind: 'readOnly' }])
    expect(desk.abort()).toEqual([])
  })

  test('all branches are recorded if one of them wrote', () => {
    const desk = asked()
    desk.vote(p, readOnly(p))
    expect(proposed(desk.vote(q))).toMatchObject({
      outcome: 'committed',
      branches: [{ vote: 'read-only', token: token(p) }, { vote: 'prepared' }],
    })
  })

  test('a one-shot is recorded, because it may write when it is executed again', () => {
    const desk = asked(new Desk(), shots)
    desk.vote(p, readOnly(p))
    expect(proposed(desk.vote(q, readOnly(q)))).toMatchObject({ outcome: 'committed' })
  })

  test('a transaction with an idempotency key is always recorded', () => {
    const desk = asked(new Desk(true))
    desk.vote(p, readOnly(p))
    expect(proposed(desk.vote(q, readOnly(q)))).toMatchObject({ outcome: 'committed' })
  })
})

describe('R6: resuming a transaction after an inquiry', () => {
  test('prepares are sent to all branches if the inquiry has the list, and the votes decide', () => {
    const desk = new Desk()
    expect(desk.hold(p, pair)).toEqual([prepareTo(p, instance(p)), prepareTo(q, instance(q))])
    desk.vote(p)
    expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed', actor: { kind: 'holder', participant: p } })
  })

  test('no prepare is sent without a list, and nothing is proposed until the budget is spent', () => {
    const desk = new Desk()
    expect(desk.hold(p, undefined)).toEqual([])
    expect(desk.vote(p)).toEqual([])
    expect(wakeAtMs(desk.commit)).toBe(5_000)
    expect(desk.at(4_999).wake()).toEqual([])
    expect(proposed(desk.at(5_000).wake())).toEqual({
      id: id(1),
      outcome: 'aborted',
      digest: pair.digest,
      branches: [{ participant: p, vote: 'unknown', token: token(p) }],
      actor: { kind: 'holder', participant: p },
      reason: expect.objectContaining({ code: reasonCodes.listLost }),
    })
  })

  test('a repeated inquiry does not extend the budget', () => {
    const desk = new Desk()
    desk.hold(p, undefined)
    desk.at(4_000).on({
      kind: 'held',
      holder: { participant: p, digest: pair.digest, token: token(p) },
      list: undefined,
      endsAtMs: 9_000,
      ...noTrace,
    })
    expect(wakeAtMs(desk.commit)).toBe(5_000)
  })

  test('the list comes from another holder, or from the owner', () => {
    for (const bring of [(desk: Desk) => desk.hold(q, pair), (desk: Desk) => desk.ask()]) {
      const desk = new Desk()
      desk.hold(p, undefined)
      expect(bring(desk)).toHaveLength(2)
      desk.vote(p)
      expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed' })
    }
  })

  test('an owner that returns supplies its budget and the operations', () => {
    const desk = new Desk()
    desk.hold(p, shots, shots.digest)
    desk.vote(p)
    expect(desk.at(100).ask(shots, 9_000)).toMatchObject([{ participant: q, operations }])
    expect(desk.commit.endsAtMs).toBe(9_000)
    expect(proposed(desk.vote(q))).toMatchObject({ outcome: 'committed', actor: { kind: 'owner' } })
  })

  test('an inquiry does not change a commit in progress', () => {
    const desk = asked()
    expect(desk.hold(s, sealed(id(1), calledList(p, s)), otherDigest(id(1)))).toEqual([])
    expect(desk.commit).toMatchObject({ actor: { kind: 'owner' }, endsAtMs: 10_000, sealed: { digest: pair.digest } })
  })
})

describe('R20: the branch of log operations', () => {
  const steps = encodeLogOperations([{ kind: 'hold', place: makeKey('lock', 'stock'), token: 7 as Revision }])
  const list = sealList([...calledList(p, q), logBranch('called', steps)])
  const under = { ...sealed(id(1), list), steps }

  test('gets no prepare, and commits when all other branches have voted', () => {
    const desk = new Desk()
    expect(desk.ask(under)).toHaveLength(2)
    desk.vote(p)
    const { outcome, branches } = proposed(desk.vote(q))
    expect([outcome, branches.find(isLogBranch)?.vote]).toEqual(['committed', 'read-only'])
  })

  test('is known only to the owner, so a leader that has the list from an inquiry waits for it and finally aborts', () => {
    const held = (): Desk => {
      const desk = new Desk()
      desk.hold(p, under, under.digest)
      expect([...desk.vote(p), ...desk.vote(q)]).toEqual([])
      return desk
    }
    expect(proposed(held().ask(under))).toMatchObject({ outcome: 'committed', actor: { kind: 'owner' } })
    expect(proposed(held().at(5_000).wake())).toMatchObject({ outcome: 'aborted', reason: { code: 'steps-lost' } })
  })
})
