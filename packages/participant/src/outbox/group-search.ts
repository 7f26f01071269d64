import { type GroupId, parseGroupId } from '@verdict/protocol'
import type { Timer } from '@verdict/runtime'
import type { DeferredCallStore } from '../contract/deferred-call-store.ts'
import type { OutboxContext } from './host.ts'

/** The delay before the first repeated request. It doubles with each request. */
const firstDelayMs = 2_000

/** The longest delay between two requests, and so the longest that work waits after its group has become reachable. */
const maxDelayMs = 30_000

/**
 * How long a group may be silent before that is logged. An election, or the start of a coordinator next to the service,
 * takes less.
 */
const reportAfterMs = 10_000

/**
 * Limit on the queues that one check reads. A group whose jobs are in none of them is found when it sends its next
 * message.
 */
const maxQueues = 64

export interface GroupSearchOptions {
  /** The groups from which the instance has received a message. */
  readonly groups: () => ReadonlySet<GroupId>
  readonly queryGroups: () => void
  readonly hasSchedules: boolean
}

/**
 * Keeps asking for the coordinator groups that schedules and stored jobs are waiting for. An instance runs only the
 * jobs of groups from which it has received a message (rule R32). It asks once when it starts, but that request can be
 * lost, and an idle group sends nothing by itself.
 */
export class GroupSearch {
  readonly #context: OutboxContext
  readonly #options: GroupSearchOptions
  #timer: Timer | undefined
  #waitedMs = 0
  #isStopped = false

  constructor(context: OutboxContext, options: GroupSearchOptions) {
    this.#context = context
    this.#options = options
  }

  start(): void {
    const { calls, store } = this.#context.facts
    // A store that ends with its process has no jobs from before the start, and its schedules need no group.
    if (calls !== undefined && !store?.endsWithProcess) this.#checkAfter(calls, firstDelayMs)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #checkAfter(store: DeferredCallStore, delayMs: number): void {
    this.#waitedMs += delayMs
    this.#timer = this.#context.world.clock.after(delayMs, () => void this.#check(store, delayMs))
  }

  async #check(store: DeferredCallStore, delayMs: number): Promise<void> {
    const { groups, queryGroups, hasSchedules } = this.#options
    // The worker polls the same store, and reports its errors.
    const found = await store.look({ groups: [...groups()], operations: [] }, maxQueues).catch(() => undefined)
    if (this.#isStopped) return
    // A group that was created again has replaced its earlier incarnation, which will never reply.
    const names = new Set([...groups()].map((group) => parseGroupId(group).name))
    const hasUnknownGroup = found?.queues?.some(({ group }) => !names.has(parseGroupId(group).name))
    if (names.size > 0 && found !== undefined && !hasUnknownGroup) return
    queryGroups()
    const hasWork = hasSchedules || found?.isEmpty === false
    if (names.size === 0 && hasWork && this.#waitedMs > reportAfterMs) this.#report()
    this.#checkAfter(store, Math.min(2 * delayMs, maxDelayMs))
  }

  #report(): void {
    const { participant, emit } = this.#context
    const error = new Error(
      `No coordinator group has replied to ${participant} since it started, so its schedules and stored deferred calls are waiting. They run as soon as a group replies. Run \`verdict status\`, and check that the service uses the same NATS servers and namespace as the coordinators.`,
    )
    emit({ kind: 'failed', what: 'waiting for a coordinator group', error })
  }
}
