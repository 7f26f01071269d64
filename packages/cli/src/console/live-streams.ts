import type { ServerResponse } from 'node:http'
import type { Observation } from '../findings/observation.ts'

/** Observes a group while a window is open. */
export interface Observer {
  /** Returns what is known now. */
  look(): Promise<Observation>
  /** Calls the listener with each new observation. Returns a function that unsubscribes it. */
  follow(listener: (observed: Observation) => void): () => void
}

/**
 * A browser allows six connections per host. Beyond this limit the oldest stream is closed, and reconnects after
 * `retryMs`.
 */
const maxStreams = 4

const retryMs = 2_000

/** Bytes that may wait for a window. Beyond it the window hangs, or its tunnel is cut. */
const maxUnsentBytes = 512 * 1024

/** Sends the live part of a page to all open windows, whenever it has changed. */
export class LiveStreams {
  readonly #watch: Observer
  readonly #streams: ServerResponse[] = []

  constructor(watch: Observer) {
    this.#watch = watch
  }

  async open(response: ServerResponse, write: (observed: Observation) => string): Promise<void> {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(`retry: ${retryMs}\n\n`)
    this.#streams.push(response)
    if (this.#streams.length > maxStreams) this.#streams.shift()?.end()
    let last = ''
    const send = (observed: Observation): void => {
      if (response.writableLength > maxUnsentBytes) {
        response.destroy()
        return
      }
      const text = write(observed)
      if (text !== last) response.write(`data: ${text.replaceAll(/\r\n?|\n/g, '\ndata: ')}\n\n`)
      last = text
      response.write('event: beat\ndata:\n\n') // shows that the console still runs
    }
    const stop = this.#watch.follow(send)
    response.once('close', () => {
      stop()
      const index = this.#streams.indexOf(response)
      if (index !== -1) this.#streams.splice(index, 1)
    })
    send(await this.#watch.look())
  }

  close(): void {
    for (const stream of this.#streams.splice(0)) stream.end()
  }
}
