import { nowMs } from '../timers.ts'
import type { FailureCallbacks } from './outbox.ts'

/** Most batches that wait for "no responders". */
const maxBatches = 4096

/** The server replies within one round trip or never. Callers may keep everything that they have sent until then. */
const replyMs = 2_000

/** Most reply subjects with a subscription. A role has one or two inboxes. */
const maxReplySubjects = 256

interface SentBatch {
  readonly subject: string
  readonly replyTo: string
  readonly callbacks: readonly FailureCallbacks[]
  readonly sentAtMs: number
}

/**
 * Senders that want to know that a subject had no subscriber. The server reports that on the reply subject, without
 * naming the message. So each batch has a unique reply subject: the plain one with a counter appended.
 */
export class NoResponders {
  readonly #listen: (filter: string) => () => void
  readonly #now: () => number
  /** By their counters. */
  readonly #batches = new Map<number, SentBatch>()
  readonly #subscriptions = new Map<string, () => void>()
  #count = 0
  /** All batches before this one have been dropped. */
  #oldest = 1

  /** @param listen subscribes to a filter, passes its messages to `notice`, and returns a function that ends this */
  constructor(listen: (filter: string) => () => void, now: () => number = nowMs) {
    this.#listen = listen
    this.#now = now
  }

  /** Returns the counted reply subject for a batch that is sent to `subject`. */
  expect(replyTo: string, subject: string, callbacks: readonly FailureCallbacks[]): string {
    if (!this.#subscriptions.has(replyTo)) {
      this.#subscriptions.set(replyTo, this.#listen(`${replyTo}.*`))
      removeOldest(this.#subscriptions, maxReplySubjects)?.()
    }
    const sentAtMs = this.#now()
    this.#batches.set(++this.#count, { subject, replyTo, callbacks, sentAtMs })
    for (; ; this.#oldest += 1) {
      const oldest = this.#batches.get(this.#oldest)
      if (oldest !== undefined && this.#batches.size <= maxBatches && sentAtMs - oldest.sentAtMs <= replyMs) break
      this.#batches.delete(this.#oldest)
    }
    return `${replyTo}.${this.#count}`
  }

  /** Returns the callbacks of the batch with this reply subject, once. */
  notice(counted: string): readonly FailureCallbacks[] {
    const count = Number(counted.slice(counted.lastIndexOf('.') + 1))
    const batch = this.#batches.get(count)
    if (batch === undefined || counted !== `${batch.replyTo}.${count}`) return []
    this.#batches.delete(count)
    return batch.callbacks
  }

  /** Returns the callbacks of all batches for `subject`, because the server does not report which one it refused. */
  refused(subject: string): readonly FailureCallbacks[] {
    const batches = [...this.#batches].filter(([, batch]) => batch.subject === subject)
    return batches.flatMap(([count, { replyTo }]) => this.notice(`${replyTo}.${count}`))
  }
}

function removeOldest<Value>(table: Map<string, Value>, limit: number): Value | undefined {
  if (table.size <= limit) return undefined
  const oldest = table.entries().next()
  if (oldest.done) return undefined
  table.delete(oldest.value[0])
  return oldest.value[1]
}
