import { EventEmitter } from 'node:events'
import { Readable } from 'node:stream'
import { timers } from '@verdict/runtime'
import type { Answer, Callback } from './client-call.ts'

/** What `query` and `execute` return besides calling back, as far as libraries use it: events for each row, and a stream. The rows are there at once. */
export class BranchCommand extends EventEmitter {
  readonly #answer: Promise<Answer>
  #isStreamed = false

  /** @param onUnhandled gets a failure that no callback, listener or stream takes. With the driver's own command, it would end the process. */
  constructor(answer: Promise<Answer>, callback: Callback | undefined, onUnhandled?: (error: unknown) => void) {
    super()
    this.#answer = answer
    void answer.then(
      ([result, fields]) => {
        callback?.(null, result, fields)
        this.emit('fields', fields)
        for (const row of [result].flat()) this.emit('result', row)
        this.emit('end')
      },
      async (error: unknown) => {
        if (callback === undefined) await new Promise(timers.setImmediate) // a refusal comes before the caller can listen
        callback?.(error)
        if (callback === undefined && this.listenerCount('error') > 0) this.emit('error', error)
        else if (callback === undefined && !this.#isStreamed) onUnhandled?.(error)
        this.emit('end')
      },
    )
  }

  stream(): Readable {
    this.#isStreamed = true
    const answer = this.#answer
    async function* rows(): AsyncGenerator<unknown> {
      yield* [(await answer)[0]].flat()
    }
    return Readable.from(rows())
  }
}
