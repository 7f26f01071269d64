import { OrderedMap } from '@js-sdsl/ordered-map'
import type {
  CallBacklog,
  CallQueue,
  ClaimOptions,
  Destination,
  DueCalls,
  DueOptions,
  DueTime,
  FoundDestination,
  TakeOptions,
} from '@verdict/participant'
import { dueTimeOf } from '@verdict/participant/internal'
import type { CallKey, GroupId } from '@verdict/protocol'
import { type CallStatus, summarizeQueues } from './job-rows.ts'

/** The position of a call in a sorted set. */
interface Position {
  readonly atMs: number
  /** Orders calls with equal times by their arrival. */
  readonly sequence: number
}

type SortedCalls = OrderedMap<Position, CallKey>

/** Sorted sets of calls, each with a label that describes its calls. A set exists only while it has calls. */
class SortedSets<Label> {
  readonly #sets = new Map<string, { readonly label: Label; readonly calls: SortedCalls }>()
  readonly #nameOf: (label: Label) => string

  constructor(nameOf: (label: Label) => string) {
    this.#nameOf = nameOf
  }

  get(label: Label): SortedCalls | undefined {
    return this.#sets.get(this.#nameOf(label))?.calls
  }

  labels(): readonly Label[] {
    return Array.from(this.#sets.values(), ({ label }) => label)
  }

  add(label: Label, position: Position, key: CallKey): void {
    const name = this.#nameOf(label)
    const set = this.#sets.getOrInsertComputed(name, () => ({
      label,
      calls: new OrderedMap<Position, CallKey>([], byPosition),
    }))
    set.calls.setElement(position, key)
  }

  remove(label: Label, position: Position): void {
    const calls = this.get(label)
    calls?.eraseElementByKey(position)
    if (calls?.empty()) this.#sets.delete(this.#nameOf(label))
  }
}

function byPosition(one: Position, other: Position): number {
  return one.atMs - other.atMs || one.sequence - other.sequence
}

type Queue = Pick<CallQueue, 'operation' | 'group'>

const queueName = ({ group, operation }: Queue): string => `${group} ${operation}`

/**
 * The status of every call of a store, with the indexes that a SQL store has. A query reads only the start of the
 * sorted sets that it needs and skips the locked calls there, so its cost does not depend on calls that cannot run. The
 * results are those of the functions in `job-rows.ts`, which scan all calls.
 */
export class CallIndex implements Iterable<readonly [CallKey, CallStatus]> {
  readonly #calls = new Map<CallKey, { readonly status: CallStatus; readonly sequence: number }>()
  readonly #isLocked: (key: CallKey) => boolean
  /** Waiting calls without an unfinished attempt, by due time. */
  readonly #ready = new SortedSets(queueName)
  /** Waiting calls with an unfinished attempt, by the end of their lease. */
  readonly #begun = new SortedSets(queueName)
  /** Waiting calls for other participants, by due time. */
  readonly #outgoing = new SortedSets(({ group, called }: Destination) => `${group} ${called}`)
  /** Failed runs of each schedule, by scheduled time. */
  readonly #failedRuns = new SortedSets((operation: string) => operation)
  readonly #failedCounts = new Map<GroupId, number>()
  #sequence = 0

  constructor(isLocked: (key: CallKey) => boolean) {
    this.#isLocked = isLocked
  }

  *[Symbol.iterator](): Iterator<readonly [CallKey, CallStatus]> {
    for (const [key, { status }] of this.#calls) yield [key, status]
  }

  get(key: CallKey): CallStatus | undefined {
    return this.#calls.get(key)?.status
  }

  set(key: CallKey, status: CallStatus): void {
    const existing = this.#calls.get(key)
    const sequence = existing?.sequence ?? this.#sequence++
    if (existing) this.#update('remove', key, existing.status, sequence)
    this.#calls.set(key, { status, sequence })
    this.#update('add', key, status, sequence)
  }

  delete(key: CallKey): void {
    const existing = this.#calls.get(key)
    if (existing) this.#update('remove', key, existing.status, existing.sequence)
    this.#calls.delete(key)
  }

  /** The result of a poll. */
  countDue(of: DueOptions, nowMs: number, limit: number): DueCalls & CallBacklog {
    const all = new Map([...this.#ready.labels(), ...this.#begun.labels()].map((queue) => [queueName(queue), queue]))
    const queues = Array.from(all.values(), (queue) => {
      const isRequested = of.groups.includes(queue.group) && of.operations.includes(queue.operation)
      return this.#describe(queue, nowMs, isRequested ? limit : 0)
    })
    const failed = [...new Set(of.groups)].reduce((sum, group) => sum + (this.#failedCounts.get(group) ?? 0), 0)
    return { ...summarizeQueues(queues, of, limit), isEmpty: this.#calls.size === 0, failed }
  }

  /** The call that has been due for the longest time. */
  firstDue(
    { groups, operations, isInterrupted }: Omit<ClaimOptions, 'leaseMs'>,
    nowMs: number,
  ): readonly [CallKey, CallStatus] | undefined {
    const sets = isInterrupted ? this.#begun : this.#ready
    const [first] = groups
      .flatMap((group) => operations.flatMap((operation) => this.#first(sets.get({ group, operation }), 1, nowMs)))
      .sort(byPosition)
    return first && [first.key, this.#status(first.key)]
  }

  /** The participants for which calls are due to be forwarded. Those that have waited longest come first. */
  destinations(groups: readonly GroupId[], nowMs: number, limit: number): readonly FoundDestination[] {
    return this.#outgoing
      .labels()
      .filter(({ group }) => groups.includes(group))
      .flatMap((to) =>
        this.#first(this.#outgoing.get(to), 1, nowMs).map(({ atMs }) => ({ ...to, dueForMs: nowMs - atMs })),
      )
      .sort((one, other) => other.dueForMs - one.dueForMs)
      .slice(0, limit)
  }

  /** The keys of the first due calls for another participant. */
  firstForOthers(of: TakeOptions, nowMs: number): readonly CallKey[] {
    const first = this.#first(this.#outgoing.get(of), of.skip + of.limit, nowMs)
    return first.slice(of.skip).map(({ key }) => key)
  }

  /**
   * The oldest failed runs of a schedule, as far as there are more than `maxFailed`. Locked runs are left for the next
   * time.
   */
  oldFailures({ call, maxFailed }: DueTime): readonly CallKey[] {
    const runs = this.#failedRuns.get(call.operation)
    const excess = Math.max(0, (runs?.size() ?? 0) - maxFailed)
    const oldest: CallKey[] = []
    for (const { key } of inOrder(runs)) {
      if (oldest.length >= excess) break
      oldest.push(key)
    }
    return oldest.filter((key) => !this.#isLocked(key))
  }

  #describe(queue: Queue, nowMs: number, limit: number): CallQueue {
    const ready = this.#ready.get(queue)
    const [first] = this.#first(ready, 1, Number.POSITIVE_INFINITY)
    const interrupted = this.#first(this.#begun.get(queue), 1, nowMs).map(({ key }) => {
      const { tries, forgiven } = this.#status(key)
      return { key, tries: tries - forgiven }
    })[0]
    return {
      ...queue,
      count: this.#first(ready, limit, nowMs).length,
      ...(first && { first: { key: first.key, dueForMs: nowMs - first.atMs } }),
      ...(interrupted && { interrupted }),
    }
  }

  /** Up to `limit` unlocked calls from the start of a set, whose times are not after `untilMs`. */
  #first(calls: SortedCalls | undefined, limit: number, untilMs: number): readonly PlacedCall[] {
    const found: PlacedCall[] = []
    for (const call of inOrder(calls)) {
      if (found.length >= limit || call.atMs > untilMs) break
      if (!this.#isLocked(call.key)) found.push(call)
    }
    return found
  }

  /** Adds a call to the indexes to which its status belongs, or removes it from them. */
  #update(action: 'add' | 'remove', key: CallKey, status: CallStatus, sequence: number): void {
    const { state, called, operation, group, begun, dueMs } = status
    if (state === 'waiting') {
      const position = { atMs: dueMs, sequence }
      if (called !== undefined) this.#outgoing[action]({ called, group }, position, key)
      else if (begun) this.#begun[action]({ operation, group }, position, key)
      else this.#ready[action]({ operation, group }, position, key)
    } else if (state === 'failed') {
      const count = (this.#failedCounts.get(group) ?? 0) + (action === 'add' ? 1 : -1)
      if (count > 0) this.#failedCounts.set(group, count)
      else this.#failedCounts.delete(group)
      const time = called === undefined ? dueTimeOf(key) : undefined
      if (time) this.#failedRuns[action](operation, { atMs: time.getTime(), sequence }, key)
    }
  }

  #status(key: CallKey): CallStatus {
    const status = this.get(key)
    if (status === undefined) throw new Error(`broken invariant: ${key} is in an index, but is not stored`)
    return status
  }
}

interface PlacedCall extends Position {
  readonly key: CallKey
}

/** Iterates over a set lazily. The library's own iterator would copy the whole set first. */
function* inOrder(calls: SortedCalls | undefined): Generator<PlacedCall> {
  if (calls === undefined) return
  const end = calls.end()
  for (const cursor = calls.begin(); !cursor.equals(end); cursor.next()) {
    const { pointer } = cursor
    yield { ...pointer[0], key: pointer[1] }
  }
}
