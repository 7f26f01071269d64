import { EventEmitter } from 'node:events'
import { Readable, type ReadableOptions } from 'node:stream'
import { timers } from '@verdict/runtime'
import type { Answer, Callback } from './client-call.ts'

/** The client that has sent a command. */
interface Sender {
  /**
   * Gets a failure that no callback, listener or stream takes. With the driver's own command, it would end the process.
   */
  onUnhandled(error: unknown): void
  /** Resolves when the client is resumed. Undefined if it is not paused. */
  resumed(): Promise<void> | undefined
}

/**
 * The object that `query` and `execute` of the callback API return. It emits an event for each row and offers a stream,
 * but unlike the driver's command it first loads all rows into memory.
 */
export class BranchCommand extends EventEmitter {
  readonly #answer: Promise<Answer>
  readonly #sender: Sender | undefined
  #isStreamed = false

  constructor(answer: Promise<Answer>, callback: Callback | undefined, sender?: Sender) {
    super()
    this.#answer = answer
    this.#sender = sender
    void answer.then(
      (result) => this.#deliver(this.#succeed(result, callback)),
      async (error: unknown) => {
        // Verdict may refuse a statement at once, so the caller needs time to add its error listener.
        if (callback === undefined) await new Promise(timers.setImmediate)
        await this.#deliver([() => this.#fail(error, callback)])
      },
    )
  }

  stream(options?: ReadableOptions): Readable {
    this.#isStreamed = true
    const answer = this.#answer
    async function* rows(): AsyncGenerator<unknown> {
      for (const [result] of resultSetsOf(await answer)) yield* [result].flat()
    }
    const stream = Readable.from(rows(), { ...options, objectMode: true })
    for (const event of ['fields', 'result']) this.on(event, (...args) => stream.emit(event, ...args))
    return stream
  }

  /** Calls the application, one step at a time while the client is not paused. */
  async #deliver(steps: Iterable<() => unknown>): Promise<void> {
    for (const step of [...steps, () => this.emit('end')]) {
      while (this.#sender?.resumed()) await this.#sender.resumed()
      step()
    }
  }

  *#succeed(answer: Answer, callback: Callback | undefined): Generator<() => unknown> {
    yield () => callback?.(null, ...answer)
    if (this.listenerCount('fields') + this.listenerCount('result') === 0) return
    for (const [index, [result, fields]] of resultSetsOf(answer).entries()) {
      yield () => this.emit('fields', fields)
      for (const row of [result].flat()) yield () => this.emit('result', row, index)
    }
  }

  #fail(error: unknown, callback: Callback | undefined): void {
    if (callback) callback(error)
    else if (this.listenerCount('error') > 0) this.emit('error', error)
    else if (!this.#isStreamed) this.#sender?.onUnhandled(error)
  }
}

/** A procedure has a list of results, and a list of columns for each. */
function resultSetsOf(answer: Answer): readonly Answer[] {
  const [results, fields] = answer
  if (!Array.isArray(results) || !Array.isArray(fields) || !Array.isArray(fields[0])) return [answer]
  return results.map((result, at) => [result, fields[at]])
}
