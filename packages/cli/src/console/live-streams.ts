import type { ServerResponse } from 'node:http'
import { systemClock } from '@verdict/runtime'
import type { Observation } from '../findings/observation.ts'
import type { Markup } from '../markup.ts'
import { writeGroupState } from './overview-page.ts'
import type { Page } from './page.ts'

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

/** The shortest pause before a page that sends its own requests is read again. */
const slowPauseMs = 3_000

/** The pause is also this many times as long as the last read, so that a large outbox is not counted constantly. */
const pausePerRead = 3

/** Sends each open window its page, whenever that has changed. */
export class LiveStreams {
  readonly #watch: Observer
  readonly #streams: ServerResponse[] = []

  constructor(watch: Observer) {
    this.#watch = watch
  }

  open(response: ServerResponse, read: (observed?: Observation) => Promise<Page>): void {
    response.writeHead(200, { 'content-type': 'text/event-stream' }).write(`retry: ${retryMs}\n\n`)
    this.#streams.push(response)
    if (this.#streams.length > maxStreams) this.#streams.shift()?.end()
    const sent = new Map<string, string>()
    const writeChanged = (event: string, { text }: Markup): void => {
      if (text !== sent.get(event)) write(`event: ${event}\ndata: ${text.replaceAll(/\r\n?|\n/g, '\ndata: ')}`)
      sent.set(event, text)
    }
    let nextReadMs = -Infinity
    const update = async (observed?: Observation): Promise<void> => {
      // The state of the group does not wait for a page that is read slowly.
      if (observed !== undefined) writeChanged('state', writeGroupState(observed))
      const startMs = systemClock.nowMs()
      if (startMs < nextReadMs) return
      nextReadMs = Infinity
      const { main, refresh } = await read(observed)
      const endMs = systemClock.nowMs()
      nextReadMs = refresh === 'slowly' ? endMs + Math.max(slowPauseMs, pausePerRead * (endMs - startMs)) : endMs
      writeChanged('message', main)
      write('event: read\ndata:')
    }
    const write = (event: string): void => {
      if (response.writableLength > maxUnsentBytes) response.destroy()
      else if (!response.writableEnded) response.write(`${event}\n\n`)
    }
    const send = (observed?: Observation): void => {
      write('event: beat\ndata:') // shows that the console still runs
      update(observed).catch(() => response.destroy()) // the browser connects again, and shows the page's age meanwhile
    }
    const stop = this.#watch.follow(send)
    response.once('close', () => {
      stop()
      const index = this.#streams.indexOf(response)
      if (index !== -1) this.#streams.splice(index, 1)
    })
    send()
  }

  close(): void {
    for (const stream of this.#streams.splice(0)) stream.end()
  }
}
