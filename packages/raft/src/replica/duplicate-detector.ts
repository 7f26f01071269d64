import type { HeartbeatReply, Message } from '../core/leader/message.ts'
import type { LogIndex, ReplicaId, Term } from '../core/log/entry.ts'
import { StoreError } from '../core/log/errors.ts'

/** Interval of the probes after the first time, in case a copy could not be reached then. */
const repeatMs = 5_000

/**
 * Finds another process that runs on a copy of the same store. Both have the same id and store age, and vote and acknowledge independently,
 * so that a majority could decide twice. Therefore a replica sends probes to its own subject, and replies to those of other runs. If two
 * runs receive each other's messages, the later one stops before an election can end in which both vote.
 */
export class DuplicateDetector {
  readonly #id: ReplicaId
  readonly #run: number
  readonly #watchfulMs: number
  #runsMs = 0
  #sinceProbeMs = 0

  /** @param run identifies this run; an earlier run has a lower number @param watchfulMs how long it sends a probe at each tick at first */
  constructor(id: ReplicaId, run: number, watchfulMs: number) {
    this.#id = id
    this.#run = run
    this.#watchfulMs = watchfulMs
  }

  /** The message that a replica sends to itself. */
  get probe(): HeartbeatReply {
    return this.#answerTo(0)
  }

  /** Uses term 0, like a greeting, so that receivers ignore it as a message of Raft. It has the number of this run, and of the run that it replies to. */
  #answerTo(run: number): HeartbeatReply {
    const none = 0 as LogIndex
    return {
      kind: 'heartbeatReply',
      term: 0 as Term,
      round: this.#run,
      sentIndex: run as LogIndex,
      receivedIndex: none,
      matchIndex: none,
    }
  }

  /** Advances the timer, and returns whether to send a probe now. */
  isDue(elapsedMs: number): boolean {
    this.#runsMs += elapsedMs
    this.#sinceProbeMs += elapsedMs
    if (this.#runsMs > this.#watchfulMs && this.#sinceProbeMs < repeatMs) return false
    this.#sinceProbeMs = 0
    return true
  }

  /**
   * Processes a message with this replica's own id, and returns the reply if another run sent it. Only a run that replies is known to live:
   * messages of an earlier process may arrive late, for example through a link that was broken.
   * @throws StoreError `in-use` when the other run lives, and began earlier
   */
  receive(message: Message): HeartbeatReply | undefined {
    if (message.kind !== 'heartbeatReply' || message.round === this.#run) return undefined
    if (message.round > this.#run || message.sentIndex !== this.#run) return this.#answerTo(message.round)
    throw new StoreError(
      'in-use',
      `Another process runs as ${this.#id}, on a copy of its store, and started earlier. Together they could vote twice in a term. Stop this process permanently, ` +
        'or stop the other process first.',
    )
  }
}
