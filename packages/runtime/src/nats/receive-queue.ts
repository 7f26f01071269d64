import { setImmediate } from '../timers.ts'

/**
 * Most messages that handlers get in one turn of the event loop, so that timers and the disk get their turn under any
 * load.
 */
const maxMessagesPerTurn = 256

/**
 * Most messages that wait for later turns. Beyond it the process is too slow for its load, and older messages matter
 * more.
 */
const maxWaitingMessages = 65_536

/** Most bytes that wait: far below the memory of any process that runs a role. */
const maxWaitingBytes = 64 * 1024 * 1024

interface Waiting {
  readonly bytes: number
  readonly deliver: () => void
}

/**
 * Passes incoming messages to their handlers in order. The number in each turn is limited, and so are the number and
 * bytes that wait.
 */
export class ReceiveQueue {
  readonly #fail: (error: unknown) => void
  readonly #onShed: () => void
  #waiting: Waiting[] = []
  #next = 0
  #waitingBytes = 0
  /**
   * It is reset only when a message has to wait, so it may include earlier turns. That saves a callback in every turn.
   */
  #deliveredThisTurn = 0
  #turnPlanned = false

  /**
   * @param onShed called for each message that is dropped because too many wait
   * @param fail receives the errors of handlers
   */
  constructor(onShed: () => void, fail: (error: unknown) => void) {
    this.#onShed = onShed
    this.#fail = fail
  }

  /**
   * Delivers a message now if this turn allows it and none waits, otherwise later in order. If the queue is full, the
   * new message is dropped.
   */
  accept(bytes: number, deliver: () => void): void {
    if (this.#deliveredThisTurn < maxMessagesPerTurn) {
      // No message waits then, because each turn delivers waiting messages first.
      this.#run(deliver)
      return
    }
    this.#planTurn()
    const isFull =
      this.#waiting.length - this.#next >= maxWaitingMessages || this.#waitingBytes + bytes > maxWaitingBytes
    if (isFull) {
      this.#onShed()
      return
    }
    this.#waiting.push({ bytes, deliver })
    this.#waitingBytes += bytes
  }

  /** Calls `callback` when the messages that wait now have been delivered. It is never dropped. */
  afterWaiting(callback: () => void): void {
    if (this.#next < this.#waiting.length) this.#waiting.push({ bytes: 0, deliver: callback })
    else callback()
  }

  #planTurn(): void {
    if (this.#turnPlanned) return
    this.#turnPlanned = true
    setImmediate(() => this.#turn())
  }

  #turn(): void {
    this.#turnPlanned = false
    this.#deliveredThisTurn = 0
    while (this.#next < this.#waiting.length && this.#deliveredThisTurn < maxMessagesPerTurn) {
      const { bytes, deliver } = this.#waiting[this.#next++] as Waiting
      this.#waitingBytes -= bytes
      this.#run(deliver)
    }
    if (this.#next < this.#waiting.length) this.#planTurn()
    if (this.#next * 2 >= this.#waiting.length) {
      this.#waiting = this.#waiting.slice(this.#next)
      this.#next = 0
    }
  }

  #run(deliver: () => void): void {
    this.#deliveredThisTurn++
    try {
      deliver()
    } catch (error) {
      this.#fail(error)
    }
  }
}

/**
 * Throws in a later turn, because a handler's error has to stop the process, not the connection's reader in the middle
 * of a read.
 */
export function throwLater(error: unknown): void {
  setImmediate(() => {
    throw error
  })
}
