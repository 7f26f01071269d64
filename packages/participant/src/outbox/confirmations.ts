import { groupOf, type TransactionId } from '@verdict/protocol'
import { BoundedMap, backoffMs, inRootContext, invariant, withTimeLimit } from '@verdict/runtime/internal'
import type { OutboxHost } from './host.ts'

/** How long jobs wait for other services. An email must still leave while one of them is down. */
export const confirmWithinMs = 5_000

/** How long jobs wait in memory for their own database. It is below the lease of a new job. */
const maxWaitMs = 12_000

/** The pause before a question is repeated, and the longest wait of a stopping instance. */
const repeatMs = 500

/** The first pause between two lists of the prepared branches. */
const firstPauseMs = 10

/** For this long after a wait has timed out, further jobs of the same transaction do not wait again. */
const timedOutForMs = 30_000

/** Far more branches than a database can hold prepared. */
const maxListed = 1_000_000

const unconfirmed =
  'The group has not confirmed that every service has applied this commit. Its deferred call starts anyway, and may read old data in other services. Run `verdict status`.'

/** The wait that the jobs of one transaction share. */
export interface Wait {
  readonly beganAtMs: number
  // The packed declarations include this type, and `PromiseWithResolvers` would not compile for targets before ES2024.
  readonly ended: { readonly promise: Promise<void>; readonly resolve: () => void }
}

/** Finds out whether the branches of a transaction have applied its commit, so that its jobs may start (rule R39). */
export class Confirmations {
  readonly #host: OutboxHost
  readonly #groups: ReadonlySet<string>
  readonly #waits = new Map<TransactionId, Wait>()
  /** The result of each recent wait: a confirmation, or the time at which the wait timed out. */
  readonly #results: BoundedMap<TransactionId, 'confirmed' | number>
  /** The waits that have ended, until a job of their transaction starts. */
  readonly #untraced: BoundedMap<TransactionId, readonly [beganAtMs: number, endedAtMs: number]>
  #lastList: Promise<unknown> = Promise.resolve()
  #nextList: Promise<ReadonlySet<TransactionId> | undefined> | undefined
  /** Whether a wait has timed out since the last reply of a leader. */
  isSilent = false
  isDraining = false

  /** @param groups those that the instance knows. An operator may have moved a job from a group that is gone. */
  constructor(host: OutboxHost, groups: ReadonlySet<string>) {
    this.#host = host
    this.#groups = groups
    this.#results = new BoundedMap(host.settings.maxNotes)
    this.#untraced = new BoundedMap(host.settings.maxNotes)
  }

  /**
   * Begins or joins the wait for a transaction. Returns undefined if its jobs need not wait, or if there is no room.
   */
  wait(id: TransactionId): Wait | undefined {
    const nowMs = this.#host.world.clock.nowMs()
    const result = this.#results.get(id) ?? -Infinity
    if (result === 'confirmed' || nowMs < result + timedOutForMs) return undefined
    if (this.#waits.has(id) || this.#waits.size >= this.#host.settings.maxNotes) return this.#waits.get(id)
    const wait = { beganAtMs: nowMs, ended: Promise.withResolvers<void>() }
    this.#waits.set(id, wait)
    void inRootContext(() => this.#watch(id, wait))
    return wait
  }

  confirm(id: TransactionId): void {
    this.#results.set(id, 'confirmed')
    this.#end(id)
  }

  /** The last check before an attempt. It counts a job that starts without a confirmation. */
  async mayStart(id: TransactionId): Promise<boolean> {
    const isConfirmed = (): boolean => this.#results.get(id) === 'confirmed'
    if (!isConfirmed() && (await this.#mayBePreparedHere(id))) return isConfirmed()
    if (!isConfirmed() && this.#groups.has(groupOf(id))) this.#host.stoppedWaiting(id, 'deferred call', unconfirmed)
    return true
  }

  /** Adds the wait for a transaction to the active span, which is that of its first job. */
  traceWait(id: TransactionId): void {
    const times = this.#untraced.get(id)
    this.#untraced.delete(id)
    if (times !== undefined) this.#host.instrumentation.waited('deferring-commit', ...times)
  }

  stop(): void {
    for (const id of this.#waits.keys()) this.#timeOut(id)
  }

  /** Never throws, because nothing awaits `#watch`, and `stop` must end the waits of the other transactions too. */
  #timeOut(id: TransactionId): void {
    this.#end(id)
    try {
      invariant(this.#results.get(id) !== 'confirmed', 'a confirmation is final')
      this.#results.set(id, this.#host.world.clock.nowMs())
    } catch (error) {
      this.#host.emit({ kind: 'failed', id, what: 'waiting for the commit of a deferred call', error })
    }
  }

  #end(id: TransactionId): void {
    const wait = this.#waits.get(id)
    if (wait !== undefined) this.#untraced.set(id, [wait.beganAtMs, this.#host.world.clock.nowMs()])
    wait?.ended.resolve()
    this.#waits.delete(id)
  }

  /** Asks the leader until it replies. Without a reply, waits at least for the branch in this database. */
  async #watch(id: TransactionId, { beganAtMs, ended }: Wait): Promise<void> {
    const { clock } = this.#host.world
    const pause = (ms: number) => withTimeLimit(clock, ms, () => ended.promise)
    const lasts = (limitMs: number): boolean =>
      this.#waits.has(id) && clock.nowMs() < beganAtMs + (this.isDraining ? repeatMs / 2 : limitMs)
    while (lasts(confirmWithinMs) && this.#groups.has(groupOf(id))) {
      this.#host.askVisible(id)
      await pause(repeatMs)
    }
    for (let looks = 0; lasts(maxWaitMs); looks += 1) {
      if (await this.#mayBePreparedHere(id)) await pause(backoffMs(firstPauseMs, looks, repeatMs))
      else if (this.#groups.has(groupOf(id))) break
      else this.confirm(id)
    }
    if (!this.#waits.has(id)) return
    this.isSilent = true
    this.#timeOut(id)
  }

  /** Callers share the next list, because one that is already being read may be older than their branch. */
  async #mayBePreparedHere(id: TransactionId): Promise<boolean> {
    const { world, resource } = this.#host
    const list = async () => new Set((await resource.inDoubt(0, maxListed)).map((row) => row.id))
    this.#nextList ??= this.#lastList.then(() => {
      this.#nextList = undefined
      // The sweep for branches in doubt runs the same query, and reports its errors.
      return withTimeLimit(world.clock, confirmWithinMs, list).catch(() => undefined)
    })
    this.#lastList = this.#nextList
    return (await this.#nextList)?.has(id) !== false
  }
}
