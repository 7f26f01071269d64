import type { HeartbeatReply, Message } from '../core/leader/message.ts'
import type { LogIndex, ReplicaId, Term } from '../core/log/entry.ts'
import { StoreError } from '../core/log/errors.ts'

/**
 * The interval between probes after the startup period. They continue in case a duplicate was unreachable at startup.
 */
const repeatMs = 5_000

/**
 * Detects another process that runs on a copy of the same store. Both processes have the same id and store age, but
 * vote and acknowledge independently, so a majority could decide twice. A replica therefore sends probes to its own
 * subject, and replies to the probes of other runs. If two runs receive each other's messages, the later run stops
 * before an election in which both vote can finish.
 */
export class DuplicateDetector {
  readonly #id: ReplicaId
  readonly #run: number
  readonly #startupMs: number
  #uptimeMs = 0
  #sinceProbeMs = 0

  /**
   * @param run identifies this run; an earlier run has a lower number
   * @param startupMs for how long after the start a probe is sent at every tick
   */
  constructor(id: ReplicaId, run: number, startupMs: number) {
    this.#id = id
    this.#run = run
    this.#startupMs = startupMs
  }

  /** The message that a replica sends to itself. */
  get probe(): HeartbeatReply {
    return this.#answerTo(0)
  }

  /**
   * Builds a probe or a reply, which carries the number of this run and of the run that it answers. Like a greeting, it
   * has term 0, so that the consensus algorithm ignores it.
   */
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
    this.#uptimeMs += elapsedMs
    this.#sinceProbeMs += elapsedMs
    if (this.#uptimeMs > this.#startupMs && this.#sinceProbeMs < repeatMs) return false
    this.#sinceProbeMs = 0
    return true
  }

  /**
   * Handles a message with this replica's own id, and returns a reply if another run sent it. Another run is known to
   * be alive only once it replies, because messages from an earlier process may arrive late, for example over a link
   * that was broken.
   * @throws StoreError `in-use` if the other run is alive and started earlier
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
