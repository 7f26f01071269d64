import { groupOf, type TransactionId } from '@verdict/protocol'
import type { HeldCall } from '@verdict/protocol/internal'
import { BoundedMap, inRootContext, withTimeLimit } from '@verdict/runtime/internal'
import type { OutboxHost } from './host.ts'

/** How long jobs wait in memory, before they wait in their rows. It is below the lease of a new job. */
const inMemoryMs = 5_000

/** The pause before a question is repeated. It is also the whole wait of a job that returns from its row. */
const repeatMs = 500

/** A transaction is no longer reported if none of its jobs has waited for this long. They may have been discarded. */
const forgetAfterMs = 60_000

/** Far more branches than a database can hold prepared. */
const maxListed = 1_000_000

/** The wait that the jobs of one transaction share. */
export interface Wait {
  /** When the first wait for this transaction began. */
  readonly beganAtMs: number
  // The packed declarations include this type, and `PromiseWithResolvers` would not compile for targets before ES2024.
  readonly ended: { readonly promise: Promise<void>; readonly resolve: () => void }
}

/** Finds out whether the branches of a transaction have applied its commit, so that its jobs may start (rule R39). */
export class Confirmations {
  readonly #host: OutboxHost
  readonly #groups: ReadonlySet<string>
  readonly #waits = new Map<TransactionId, Wait>()
  readonly #confirmed: BoundedMap<TransactionId, true>
  /** The transactions whose waits have ended without a confirmation, the oldest first. */
  readonly #overdue = new Map<TransactionId, { readonly beganAtMs: number; readonly endedAtMs: number }>()
  /** The waits that have ended, until a job of their transaction starts. */
  readonly #untraced: BoundedMap<TransactionId, readonly [beganAtMs: number, endedAtMs: number]>
  isDraining = false

  /** @param groups those that the instance knows. An operator may have moved a job from a group that is gone. */
  constructor(host: OutboxHost, groups: ReadonlySet<string>) {
    this.#host = host
    this.#groups = groups
    this.#confirmed = new BoundedMap(host.settings.maxNotes)
    this.#untraced = new BoundedMap(host.settings.maxNotes)
  }

  /** The transaction whose jobs have waited longest in their rows. */
  get oldestOverdue(): HeldCall | undefined {
    const nowMs = this.#host.world.clock.nowMs()
    for (const [id, { beganAtMs, endedAtMs }] of this.#overdue) {
      if (nowMs - endedAtMs < forgetAfterMs && this.#canConfirm(id))
        return { id, heldMs: Math.round(nowMs - beganAtMs) }
      this.#overdue.delete(id)
    }
    return undefined
  }

  /** When the oldest of the waits in memory began. */
  get waitsSinceMs(): number {
    return this.#waits.values().next().value?.beganAtMs ?? Infinity
  }

  /**
   * Begins or joins the wait for a transaction. Returns undefined if a wait would be useless, or if there is no room.
   */
  wait(id: TransactionId): Wait | undefined {
    if (this.#confirmed.has(id) || !this.#canConfirm(id)) return undefined
    if (this.#waits.has(id) || this.#waits.size >= this.#host.settings.maxNotes) return this.#waits.get(id)
    const nowMs = this.#host.world.clock.nowMs()
    const overdue = this.#overdue.get(id)
    const wait = { beganAtMs: overdue?.beganAtMs ?? nowMs, ended: Promise.withResolvers<void>() }
    this.#waits.set(id, wait)
    void inRootContext(() => this.#watch(id, wait, nowMs + (overdue ? repeatMs : inMemoryMs)))
    return wait
  }

  confirm(id: TransactionId): void {
    this.#confirmed.set(id, true)
    this.#overdue.delete(id)
    this.#end(id)
  }

  /** The last check before an attempt. If no confirmation can come, the job's own database must show the commit. */
  async mayStart(id: TransactionId): Promise<boolean> {
    if (this.#confirmed.has(id)) return true
    if (this.#canConfirm(id)) return false
    const { world, resource } = this.#host
    // The sweep for branches in doubt runs the same query, and reports its errors.
    const listing = withTimeLimit(world.clock, inMemoryMs, () => resource.inDoubt(0, maxListed))
    return (await listing.catch(() => undefined))?.every((row) => row.id !== id) === true
  }

  /** Adds the wait for a transaction to the active span, which is that of its first job. */
  traceWait(id: TransactionId): void {
    const times = this.#untraced.get(id)
    this.#untraced.delete(id)
    if (times !== undefined) this.#host.instrumentation.waited('deferring-commit', ...times)
  }

  stop(): void {
    for (const id of this.#waits.keys()) this.#end(id)
  }

  #canConfirm(id: TransactionId): boolean {
    return this.#groups.has(groupOf(id)) && !this.#host.isOfLostGroup(id)
  }

  #end(id: TransactionId): void {
    const wait = this.#waits.get(id)
    if (wait !== undefined) this.#untraced.set(id, [wait.beganAtMs, this.#host.world.clock.nowMs()])
    wait?.ended.resolve()
    this.#waits.delete(id)
  }

  /** Asks the leader until it replies. It may also reply later, and the next claim of the job then finds that. */
  async #watch(id: TransactionId, { beganAtMs, ended }: Wait, untilMs: number): Promise<void> {
    const { world, settings, askVisible } = this.#host
    do {
      askVisible(id)
      await withTimeLimit(world.clock, repeatMs, () => ended.promise)
      if (!this.#waits.has(id)) return
    } while (world.clock.nowMs() < untilMs && !this.isDraining)
    if (this.#overdue.has(id) || this.#overdue.size < settings.maxNotes)
      this.#overdue.set(id, { beganAtMs, endedAtMs: world.clock.nowMs() })
    this.#end(id)
  }
}
