import type { Clock } from '@verdict/runtime'
import type { Effect } from '../core/leader/effect.ts'
import type { Event } from '../core/leader/event.ts'
import { leaderElsewhere, membershipOf, type RaftState } from '../core/leader/state.ts'
import type { LogIndex, ReplicaId } from '../core/log/entry.ts'
import { checkIds, isMember, type Membership, type MembershipChange } from '../core/log/membership.ts'
import { MembershipError, NotLeaderError, type ProposalUncertainError, TransferError } from './errors.ts'
import { Proposals } from './proposals.ts'

/**
 * How long `add` waits for a new replica to catch up. After that the replica stays a learner, and continues to catch
 * up.
 */
const maxCatchUpMs = 10 * 60_000

export type AdministrationEffect = Effect & { readonly kind: 'changeTaken' | 'changeRefused' | 'transferEnded' }

export interface AdministrationPorts {
  readonly state: RaftState
  readonly clock: Clock
  /** Passes an event to the core. */
  readonly enqueue: (event: Event) => void
}

/** Handles operators' requests to a replica: membership changes and leadership transfers. */
export class Administration {
  readonly #ports: AdministrationPorts
  readonly #changes = new Proposals<Membership>()
  readonly #transfers = new Map<number, { resolve: () => void; reject: (error: Error) => void }>()
  #lastTransfer = 0
  #closed = false

  constructor(ports: AdministrationPorts) {
    this.#ports = ports
  }

  /**
   * Adds a learner, waits until it has caught up, and promotes it to voter. If the replica is already a learner, the
   * first step is skipped. If it is removed in the meantime, it is not added again, because its id must not be reused.
   * A learner that does not reply is given `silentFollowerMs`, like any follower.
   */
  async add(replica: ReplicaId): Promise<Membership> {
    const { clock, state } = this.#ports
    const beganMs = clock.nowMs()
    if (!isMember(membershipOf(state), replica)) await this.change({ kind: 'addLearner', replica })
    for (;;) {
      try {
        return await this.change({ kind: 'promote', replica })
      } catch (error) {
        const timeoutMs = error instanceof MembershipError ? this.#timeoutMs(error) : 0
        if (clock.nowMs() - beganMs >= timeoutMs) throw error
        await this.#sleep(state.settings.heartbeatMs)
      }
    }
  }

  /** How long to retry after a refusal for this reason. */
  #timeoutMs({ why }: MembershipError): number {
    if (why === 'notCaughtUp') return maxCatchUpMs
    return why === 'silent' ? this.#ports.state.settings.silentFollowerMs : 0
  }

  /** Makes one change, or rejects at once with the reason. */
  async change(change: MembershipChange): Promise<Membership> {
    checkIds([change.replica])
    if (this.#closed) throw new NotLeaderError(undefined)
    const { proposal, result } = this.#changes.add()
    this.#ports.enqueue({ kind: 'changeProposed', proposal, change })
    return await result
  }

  transfer(to: ReplicaId | undefined): Promise<void> {
    if (this.#closed) return Promise.reject(new NotLeaderError(undefined))
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const transfer = ++this.#lastTransfer
    this.#transfers.set(transfer, { resolve, reject })
    this.#ports.enqueue({ kind: 'transferRequested', transfer, to })
    return promise
  }

  perform(effect: AdministrationEffect): void {
    switch (effect.kind) {
      case 'changeTaken':
        this.#changes.take(effect.proposal, effect.index)
        return
      case 'changeRefused': {
        const { proposal, why } = effect
        this.#changes.refuse(proposal, why === 'notLeader' ? this.#notLeader() : new MembershipError(why))
        return
      }
      case 'transferEnded': {
        const { transfer, outcome } = effect
        const waiter = this.#transfers.get(transfer)
        this.#transfers.delete(transfer)
        if (outcome === 'done') waiter?.resolve()
        else waiter?.reject(outcome === 'notLeader' ? this.#notLeader() : new TransferError(outcome))
        return
      }
    }
  }

  /** Resolves a change that is committed. */
  applied(index: LogIndex, membership: Membership): void {
    this.#changes.applied(index, membership)
  }

  /** Rejects changes in the log whose result is uncertain, because leadership was lost. */
  giveUpTaken(error: ProposalUncertainError): void {
    this.#changes.giveUpTaken(error)
  }

  close(error: ProposalUncertainError): void {
    this.#closed = true
    this.#changes.giveUpTaken(error)
    this.#changes.giveUpUntaken(new NotLeaderError(undefined))
    for (const { reject } of this.#transfers.values()) reject(new NotLeaderError(undefined))
    this.#transfers.clear()
  }

  #sleep(durationMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#ports.clock.after(durationMs, resolve)
    return promise
  }

  #notLeader(): NotLeaderError {
    return new NotLeaderError(leaderElsewhere(this.#ports.state))
  }
}
