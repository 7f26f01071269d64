import { type Epoch, type GroupId, maxIdsPerMessage, type SweepAnswer, type TransactionId } from '@verdict/protocol'
import { WakeTimer } from '@verdict/runtime/internal'
import {
  advanceCleanup,
  type CleanupEffect,
  type CleanupEvent,
  type CleanupState,
  cleanupWakeAtMs,
  isExpired,
  knownHorizon,
} from '../core/journal-cleanup.ts'
import type { InstanceContext } from './instance-context.ts'

/**
 * Deletes old rows of the journal. Drives `core/journal-cleanup.ts`: raises the floors of the resource to the groups'
 * horizons, and deletes rows below them.
 */
export class JournalCleanup {
  readonly #context: InstanceContext
  readonly #state: CleanupState = new Map()
  readonly #timer: WakeTimer
  #stopped = false

  /** @param floors the resource's floors when the instance starts */
  constructor(context: InstanceContext, floors: ReadonlyMap<GroupId, Epoch>) {
    this.#context = context
    this.#timer = new WakeTimer(context.world.clock, () => this.#apply({ kind: 'timer' }))
    this.#apply({ kind: 'started', floors })
  }

  /** Whether the id is too old for a new branch (rule R12). */
  isExpired(id: TransactionId): boolean {
    return isExpired(this.#state, id)
  }

  /** Records a group's horizon, which every message of the group carries. */
  horizonSeen(group: GroupId, horizon: Epoch): void {
    if (horizon > knownHorizon(this.#state, group)) this.#apply({ kind: 'horizon-seen', group, horizon })
  }

  answered(group: GroupId, answers: SweepAnswer['answers']): void {
    this.#apply({ kind: 'answered', group, answers })
  }

  stop(): void {
    this.#stopped = true
    this.#timer.cancel()
  }

  #apply(event: CleanupEvent): void {
    if (this.#stopped) return
    const { world, settings } = this.#context
    const moment = { nowMs: world.clock.nowMs(), fraction: world.random.fraction() }
    for (const effect of advanceCleanup(this.#state, event, moment, settings)) void this.#perform(effect)
    this.#timer.setTo(cleanupWakeAtMs(this.#state))
  }

  async #perform(effect: CleanupEffect): Promise<void> {
    const { publisher, emit } = this.#context
    const { group } = effect
    if (effect.kind === 'sweep') {
      publisher.sweep(group, effect.rows)
      return
    }
    try {
      this.#apply(await this.#callResource(effect))
    } catch (error) {
      emit({ kind: 'failed', what: 'deleting old rows of the journal', error })
      this.#apply({ kind: 'failed', group })
    }
  }

  async #callResource(effect: Exclude<CleanupEffect, { kind: 'sweep' }>): Promise<CleanupEvent> {
    const { resource, emit } = this.#context
    const { group } = effect
    switch (effect.kind) {
      case 'raise': {
        const { floor } = effect
        return { kind: 'raised', group, floor, result: await resource.raiseFloor(group, floor) }
      }
      case 'collect': {
        const collected = await resource.collect(group, maxIdsPerMessage, effect.after)
        emit({ kind: 'forgot', group, rows: collected.deleted })
        return { kind: 'collected', group, collected }
      }
      case 'forget':
        await resource.forget(effect.ids)
        emit({ kind: 'forgot', group, rows: effect.ids.length })
        return { kind: 'forgot', group }
    }
  }
}
