import type { CallKey, GroupId } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import type { DeferredCallStore } from '../contract/deferred-call-store.ts'
import type { CallBacklog, DueCalls } from '../core/job-types.ts'
import { isRunnable, type Runnable } from './core/poll.ts'
import type { OutboxHost } from './host.ts'

/** The most operations and groups that are reported. The names of operations come from callers. */
const maxReported = 1_000

/** How long an instance waits for a message from a group before it reports that group's jobs. */
const silentGroupMs = 60_000

type Host = Pick<OutboxHost, 'participant' | 'operations' | 'world' | 'emit' | 'describeUnknown'>

/**
 * Reports jobs that this instance cannot run, once for each operation that it lacks and for each group from which it
 * has received no message. Such jobs keep waiting, because their transactions have committed.
 */
export class StrandedJobs {
  readonly #host: Host
  readonly #reported = new Set<string>()
  readonly #startedMs: number
  #hasListed = false
  /** How long the oldest such job had been due at the last poll, in ms. 0 if there was none. */
  dueForMs = 0

  constructor(host: Host) {
    this.#host = host
    this.#startedMs = host.world.clock.nowMs()
  }

  /** Checks the operations of the participant's own jobs. */
  checkOperations(jobs: readonly { readonly key: CallKey; readonly operation: string }[]): void {
    const { participant, operations, describeUnknown } = this.#host
    for (const { key, operation } of jobs) {
      if (Object.hasOwn(operations, operation)) continue
      const message = `${describeUnknown(operation)} The call waits until such an instance is running.`
      this.#report(key, `a deferred call of ${participant}.${operation}`, message)
    }
  }

  /** Checks what a poll has found. */
  async checkPoll(found: DueCalls & CallBacklog, runnable: Runnable, store: DeferredCallStore): Promise<void> {
    if (found.queues === undefined) {
      if (found.dueForMs > 0 && found.count === 0 && !found.hasInterrupted) await this.#checkList(runnable, store)
      return
    }
    const stranded = found.queues.filter((queue) => !isRunnable(queue, runnable))
    this.dueForMs = Math.max(0, ...stranded.map(({ first }) => first?.dueForMs ?? 0))
    for (const { operation, group, first, interrupted } of stranded) {
      const key = (interrupted ?? first)?.key
      if (key === undefined) continue
      if (runnable.groups.includes(group)) this.checkOperations([{ key, operation }])
      else if (interrupted !== undefined || (first?.dueForMs ?? 0) > 0) this.#checkGroup(key, group)
    }
  }

  #checkGroup(key: CallKey, group: GroupId): void {
    const { participant, world } = this.#host
    if (world.clock.nowMs() - this.#startedMs < silentGroupMs) return
    const message = `Deferred calls are due, but this instance has received no message from the coordinator group that committed them, so it does not run them. If the group is down, start it. If the group was replaced, or this database is a copy, run \`verdict call list ${participant}\` and decide whether the calls should run here.`
    this.#report(key, `deferred calls of the group ${group}`, message)
  }

  /**
   * Reports the stored calls whose operation this instance lacks, by reading the whole list once. It is the fallback
   * for a store whose polls do not report queues, because such a poll shows only that calls are due and none can run.
   * The list also has the calls that were stored before the instance started.
   */
  async #checkList({ groups }: Runnable, store: DeferredCallStore): Promise<void> {
    if (this.#hasListed) return
    this.#hasListed = true
    for (const group of groups) {
      const { calls } = await store.list(group)
      // The name of a call for another participant has a dot.
      this.checkOperations(calls.filter((call) => call.group === group && !call.operation.includes('.')))
    }
  }

  #report(key: CallKey, what: string, message: string): void {
    if (this.#reported.has(what) || this.#reported.size >= maxReported) return
    this.#reported.add(what)
    this.#host.emit({ kind: 'failed', id: transactionOfCall(key), call: key, what, error: new Error(message) })
  }
}
