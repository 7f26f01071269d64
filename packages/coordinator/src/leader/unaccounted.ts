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

/** The prepared branches of one transaction that have the same branch list. */
interface Held {
  readonly holders: Map<ParticipantName, Token>
  readonly sinceMs: number
  /** All participants of the transaction, if some holder still has the branch list. */
  listed: readonly ParticipantName[] | undefined
  mayBeForgotten: boolean
}

/**
 * Tracks the branches of transactions for which a restored group has no record (rule R13). A committed journal row at
 * any participant proves that the transaction committed, and participants send their old rows when they want to delete
 * them. If no row proves a commit, an operator decides.
 */
export class Unaccounted {
  readonly #context: LeaderContext
  readonly #held = new Map<TransactionId, Map<Digest, Held>>()
  /** When each participant last reported a commit that the group did not know. */
  readonly #lastUnknownCommitMs = new Map<ParticipantName, number>()

  constructor(context: LeaderContext) {
    this.#context = context
  }

  /**
   * Records a participant's inquiry about a branch that it holds. The participant repeats the inquiry until it gets an
   * outcome, so a new leader learns of the branch too.
   */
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
   * Records the commits that a participant's rows prove. Every participant must have voted for these transactions, so
   * all the others must commit too, however late they return. Rejects if not all commits could be recorded.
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

  /**
   * Whether an operator may decide this outcome. A branch must have been held for `evidenceMs`, because before that a
   * participant that committed the transaction may not have reported it yet.
   */
  mayDecide(id: TransactionId, outcome: Outcome): boolean {
    const [held, ...others] = this.#held.get(id)?.values() ?? []
    if (held === undefined || this.#quietMs(held) < this.#context.settings.evidenceMs) return false
    // At most one of several lists may have been committed, and it is not known which.
    return others.length === 0 || outcome === 'aborted'
  }

  /** Records an operator's decision. Returns undefined if the transaction may not be decided, or not yet. */
  decide(id: TransactionId, outcome: Outcome, actor: Actor, reason: Reason): Promise<Applied> | undefined {
    const [found] = this.#held.get(id) ?? []
    if (found === undefined || !this.mayDecide(id, outcome)) return undefined
    const [digest, held] = found
    return this.#recover(id, digest, held.holders, outcome, actor, reason)
  }

  /**
   * Whether all participants are known and all hold their branches. Otherwise a commit may lack the changes of one of
   * them.
   */
  isWhole(id: TransactionId): boolean {
    const [held] = this.#held.get(id)?.values() ?? []
    return held?.listed?.every((participant) => held.holders.has(participant)) === true
  }

  /** Whether this outcome has a risk that the operator has not confirmed. */
  isRisky(id: TransactionId, outcome: Outcome, confirmed: readonly DecisionRisk[] | undefined): boolean {
    const lists = [...(this.#held.get(id)?.values() ?? [])]
    return lists.some((held) => unconfirmedRisks(this.#report(id, held), outcome, confirmed).length > 0)
  }

  /** Lists the transactions, oldest first. */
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
   * Returns how long the transaction has been known without a report of an unknown commit from any participant that may
   * have committed it. As long as such reports keep arriving, the next one may contain this transaction. Holders of a
   * prepared branch are ignored, because they have not committed it.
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

  /**
   * Sends the outcome once, so that the holders need not wait for their next inquiry. A holder that misses it inquires.
   */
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
