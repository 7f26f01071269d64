import type { WireError } from '../model/protocol-error.ts'
import { cutText, type Reason } from '../model/reason.ts'

/** Senders that are remembered. Beyond this the oldest are deleted. */
const maxSenders = 100

interface DecodeFailure<Sender> {
  readonly sender: Sender
  readonly atMs: number
  readonly reason: Reason
}

/**
 * The last unreadable message of each sender, and why it could not be read. A reply that seems to be missing may have
 * arrived unreadable: then the error reports that, instead of "no reply".
 */
export class DecodeErrors<Sender> {
  readonly #last = new Map<string, DecodeFailure<Sender>>()

  /** Stores an unreadable message of a sender. Returns the reason to show to those that wait for its reply. */
  note(sender: Sender, name: string, error: Pick<WireError, 'code' | 'message' | 'request'>, atMs: number): Reason {
    const reason = {
      code: error.code,
      message: cutText(`${name} answered, and the answer cannot be read: ${error.message}`),
      // Damage on the way may not happen again. A message of another version, or of a faulty program, will be the same
      // again.
      retryable: error.request === undefined,
      participant: name,
    }
    this.#last.delete(name)
    this.#last.set(name, { sender, atMs, reason })
    const [oldest] = this.#last.keys()
    if (this.#last.size > maxSenders && oldest !== undefined) this.#last.delete(oldest)
    return reason
  }

  /**
   * Why a reply is missing: the unreadable message of one of the requested senders that arrived since then, if there is
   * one.
   */
  since(sinceMs: number, isAwaited: (sender: Sender) => boolean): Reason | undefined {
    for (const { sender, atMs, reason } of this.#last.values()) if (atMs >= sinceMs && isAwaited(sender)) return reason
    return undefined
  }
}
