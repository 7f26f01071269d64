import type {
  Actor,
  Digest,
  HeldBranch,
  Outcome,
  ParticipantName,
  Reason,
  Unaccounted as Report,
  SweptRow,
  Token,
  TransactionId,
} from '@verdict/protocol'
import { type DecisionRisk, unconfirmedRisks } from '@verdict/protocol/internal'
import { trustedList } from '../core/inquiry.ts'
import type { Applied } from '../core/machine/decisions.ts'
import { mayHaveCommitted } from '../core/machine/forgotten-commits.ts'
import type { StoredRecord } from '../core/machine/records.ts'
import { logTailOutcomes } from '../core/machine/restore-commands.ts'
import { horizonOf, mayHaveForgottenOtherRun } from '../core/machine/retention.ts'
import type { LeaderContext } from './leader-context.ts'

/** Prepared branches with the same list of a transaction. */
interface Held {
  readonly holders: Map<ParticipantName, Token>
  readonly sinceMs: number
  /** All participants, if a holder still has the list. */
  listed: readonly ParticipantName[] | undefined
  mayBeForgotten: boolean
}

/**
 * Branches of transactions that a restored group has no record of (rule R13). The row of a participant that has committed proves a commit:
 * participants send their old rows when they want to delete them. An operator decides what no row proves.
 */
export class Unaccounted {
  readonly #context: LeaderContext
  readonly #held = new Map<TransactionId, Map<Digest, Held>>()
  /** When each participant last reported a commit that the group did not know. */
  readonly #lastUnknownCommitMs = new Map<ParticipantName, number>()

  constructor(context: LeaderContext) {
    this.#context = context
  }

  /** A participant inquires about a branch that it holds. It repeats that until it gets an outcome, also at a new leader. */
  held(participant: ParticipantName, branch: HeldBranch): void {
    const { clock, settings, space } = this.#context
    const { id, digest, token } = branch
    const existing = this.#held.get(id)
    if (existing === undefined && this.#held.size >= settings.maxUnderway) return
    const lists = existing ?? new Map<Digest, Held>()
    const fresh = { holders: new Map(), sinceMs: clock.nowMs(), listed: undefined, mayBeForgotten: false }
    const held: Held = lists.get(digest) ?? fresh
    this.#held.set(id, lists.set(digest, held))
    held.holders.set(participant, token)
    held.listed ??= trustedList(participant, branch)?.map((listed) => listed.participant)
    held.mayBeForgotten ||= mayHaveCommitted(space, participant, id) || mayHaveForgottenOtherRun(space, id)
  }

  /**
   * A participant has committed these. So every participant had voted for them, and all others must commit, however late they return. Rejects when
   * not all of it could be recorded.
   */
  async swept(participant: ParticipantName, rows: readonly SweptRow[]): Promise<void> {
    this.#lastUnknownCommitMs.set(participant, this.#context.clock.nowMs())
    const actor = { kind: 'holder', participant } as const
    await Promise.all(
      rows.map(({ id, digest, token }) => {
        const holders = this.#held.get(id)?.get(digest)?.holders
        return this.#recover(id, digest, new Map(holders).set(participant, token), 'committed', actor)
      }),
    )
  }

  /** Whether a branch has been held for long enough. Before that, a participant that has committed the transaction may not have reported it yet. */
  mayDecide(id: TransactionId, outcome: Outcome): boolean {
    const [held, ...others] = this.#held.get(id)?.values() ?? []
    if (held === undefined || this.#quietMs(held) < this.#context.settings.evidenceMs) return false
    // At most one of several lists may have been committed, and it is not known which.
    return others.length === 0 || outcome === 'aborted'
  }

  /** An operator decides. Undefined when it may not be decided, or not yet. */
  decide(id: TransactionId, outcome: Outcome, actor: Actor, reason: Reason): Promise<Applied> | undefined {
    const [found] = this.#held.get(id) ?? []
    if (found === undefined || !this.mayDecide(id, outcome)) return undefined
    const [digest, held] = found
    return this.#recover(id, digest, held.holders, outcome, actor, reason)
  }

  /** Whether all participants are known, and hold their branches. Otherwise a commit may leave one without its part. */
  isWhole(id: TransactionId): boolean {
    const [held] = this.#held.get(id)?.values() ?? []
    return held?.listed?.every((participant) => held.holders.has(participant)) === true
  }

  /** Whether this outcome has a risk that the operator has not confirmed. */
  isRisky(id: TransactionId, outcome: Outcome, confirmed: readonly DecisionRisk[] | undefined): boolean {
    const lists = [...(this.#held.get(id)?.values() ?? [])]
    return lists.some((held) => unconfirmedRisks(this.#report(id, held), outcome, confirmed).length > 0)
  }

  /** The oldest first. */
  list(limit: number): readonly Report[] {
    const all = [...this.#held].slice(0, limit)
    return all.flatMap(([id, lists]) => [...lists.values()].map((held) => this.#report(id, held))).slice(0, limit)
  }

  #report(id: TransactionId, held: Held): Report {
    const { holders, listed, mayBeForgotten } = held
    const missing = listed?.filter((participant) => !holders.has(participant))
    const ageMs = Math.max(0, Math.round(this.#quietMs(held)))
    const heldBy = [...holders.keys()].toSorted()
    const inLog = logTailOutcomes.get(this.#context.space, id)
    return {
      id,
      heldBy,
      ageMs,
      ...(missing && { missing }),
      ...(mayBeForgotten && { mayBeForgotten }),
      ...(inLog && { inLog }),
    }
  }

  /**
   * How long it has been known without reports of unknown commits from participants that may have committed it. While these go on, it may be in the
   * next report. A participant that holds a prepared branch has not committed it.
   */
  #quietMs({ sinceMs, holders }: Held): number {
    const reportTimes = [...this.#lastUnknownCommitMs].flatMap(([participant, atMs]) =>
      holders.has(participant) ? [] : [atMs],
    )
    return this.#context.clock.nowMs() - Math.max(sinceMs, ...reportTimes)
  }

  async #recover(
    id: TransactionId,
    digest: Digest,
    holders: ReadonlyMap<ParticipantName, Token>,
    outcome: Outcome,
    actor: Actor,
    reason?: Reason,
  ): Promise<Applied> {
    const { clock, propose, observe } = this.#context
    const branches = [...holders].map(([participant, token]) => ({ participant, vote: 'prepared', token }) as const)
    const decidedAtMs = Math.round(clock.wallMs())
    const decision = { id, outcome, digest, branches, actor, decidedAtMs, ...(reason && { reason }) }
    const applied = await propose({ kind: 'recover', decision })
    if (this.#held.delete(id) && applied.kind === 'recorded') {
      observe({ kind: 'recovered', id, outcome: applied.record.outcome })
      if (applied.record.digest === digest) this.#sendOutcome(applied.record, holders, actor)
    }
    return applied
  }

  /** Sends the outcome once, so that the holders need not wait for their next inquiry. A holder that misses it inquires. */
  #sendOutcome(
    { id, digest, outcome }: StoredRecord,
    holders: ReadonlyMap<ParticipantName, Token>,
    actor: Actor,
  ): void {
    const { publisher, space } = this.#context
    for (const [participant, token] of holders) {
      if (actor.kind === 'holder' && actor.participant === participant) continue
      publisher.send(participant, undefined, { type: 'outcome', id, digest, outcome, token, horizon: horizonOf(space) })
    }
  }
}
