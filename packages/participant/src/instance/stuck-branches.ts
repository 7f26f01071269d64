import {
  cutText,
  type GroupId,
  groupOf,
  maxIdsPerMessage,
  type TransactionId,
  type TroubleCode,
  type TroubleKind,
  type TroubleReport,
} from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import type { Timer, World } from '@verdict/runtime'
import type { Observer } from '../core/observer-event.ts'
import type { ParticipantSettings } from '../core/settings.ts'
import type { Publisher } from './publisher.ts'

interface StuckBranch {
  readonly kind: TroubleKind
  readonly code: TroubleCode | undefined
  readonly note: string
  readonly sinceMs: number
  /** When to stop reporting the branch. The same cause may start the reports again. */
  readonly untilMs: number
}

export interface StuckBranchesPorts {
  readonly world: World
  readonly settings: ParticipantSettings
  readonly publisher: Publisher
  readonly emit: Observer
}

/**
 * Branches that this instance cannot end (rule R16). They are reported once to the observer, and periodically to their
 * groups, so that `status` shows them. The reports do not affect any outcome.
 */
export class StuckBranches {
  readonly #ports: StuckBranchesPorts
  readonly #branches = new Map<TransactionId, StuckBranch>()
  #timer: Timer | undefined
  #stopped = false

  constructor(ports: StuckBranchesPorts) {
    this.#ports = ports
  }

  /** Starts reporting a branch that has been stuck for `ageMs`. If it is already being reported, updates the cause. */
  begin(id: TransactionId, kind: TroubleKind, note: string, ageMs = 0, code?: TroubleCode): void {
    const { world, settings, emit } = this.#ports
    const before = this.#branches.get(id)
    if (before?.kind === kind) this.#branches.set(id, { ...before, note: cutText(note), code })
    // A known cause is more useful than `overdue`.
    if (before !== undefined && (before.kind === kind || kind === 'overdue')) return
    if (before === undefined && this.#branches.size >= settings.maxTroubles) return
    const nowMs = world.clock.nowMs()
    const untilMs = kind === 'poisoned' ? nowMs + settings.poisonedMs : Number.POSITIVE_INFINITY
    this.#branches.set(id, { kind, code, note: cutText(note), sinceMs: nowMs - ageMs, untilMs })
    emit({ kind: 'trouble', id, trouble: kind, note })
    this.#arm(0)
  }

  /** Reports a transaction whose handling threw. Other transactions are not affected. */
  poisoned(id: TransactionId, error: unknown): void {
    this.begin(id, 'poisoned', messageOf(error))
  }

  /** Called when the branch has ended, or is no longer at this instance. */
  ended(id: TransactionId): void {
    this.#branches.delete(id)
  }

  count(kind: TroubleKind): number {
    let count = 0
    for (const branch of this.#branches.values()) if (branch.kind === kind) count += 1
    return count
  }

  stop(): void {
    this.#stopped = true
    this.#timer?.cancel()
  }

  #arm(afterMs: number): void {
    const { world, settings } = this.#ports
    if (this.#stopped || this.#branches.size === 0) return
    if (afterMs === 0) this.#timer?.cancel()
    this.#timer = world.clock.after(afterMs, () => {
      this.#report()
      this.#arm(settings.troubleReportMs)
    })
  }

  #report(): void {
    const { world, publisher } = this.#ports
    const nowMs = world.clock.nowMs()
    const byGroup = new Map<GroupId, TroubleReport['branches'][number][]>()
    for (const [id, { kind, code, note, sinceMs, untilMs }] of this.#branches) {
      if (untilMs <= nowMs) {
        this.#branches.delete(id)
        continue
      }
      const branches = byGroup.getOrInsert(groupOf(id), [])
      const ageMs = Math.max(0, Math.round(nowMs - sinceMs))
      branches.push({ id, kind, ...(code === undefined ? {} : { code }), note, ageMs })
    }
    for (const [group, branches] of byGroup) {
      for (let from = 0; from < branches.length; from += maxIdsPerMessage) {
        publisher.stuckBranches(group, branches.slice(from, from + maxIdsPerMessage))
      }
    }
  }
}
