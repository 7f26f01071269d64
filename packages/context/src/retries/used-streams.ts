// A stream gives its data only once, so a retry of this callback would commit an empty import:
//   await verdict.transaction(async () => { for await (const row of rows) await insert(row) }, { retry: 'contention' })
import { IncomingMessage } from 'node:http'
import { Socket } from 'node:net'
import { Duplex, Readable } from 'node:stream'
import { sharedValue } from '@verdict/protocol/internal'
import { currentAttempt } from '../current.ts'
import { withLine } from '../escapes/switch.ts'
import type { Attempt } from './attempt.ts'

const remedy = 'Read the stream before the transaction, or open it inside the callback.'

/** Every consumer of a web stream begins with one of these methods, or keeps the stream locked. */
const webMethods = ['getReader', 'pipeThrough', 'pipeTo', 'values', Symbol.asyncIterator]

const webStreams = sharedValue('watch of web streams', () => ({ isWatched: false }))

/** For each series of attempts, the first attempt that has read each stream. */
const readers = new WeakMap<object, WeakMap<object, Attempt>>()

/** Called when the running code adds a listener for `data` or `readable`, as every consumer of a stream does. */
export function checkNodeStream(stream: Readable): void {
  const attempt = currentAttempt()
  if (attempt === undefined) return
  if (isRequest(stream) && !stream.readableEnded) attempt.noteUpload('body')
  if (stream.constructor?.name === 'FileStream') attempt.noteUpload('file')
  if (carriesReplies(stream) || !hasEarlierReader(attempt, stream)) return
  if (stream.readableDidRead || !stream.readable) refuse(attempt, stream)
}

/**
 * Called when a request calls a listener that other code has added. The event has the context of an attempt if that
 * attempt reads the body indirectly, for example through an iterator that was started before the transaction.
 */
export function noteRequestEvent(request: Readable): void {
  if (request.readableDidRead) currentAttempt()?.noteUpload('body')
}

/** Whether a stream is the body of a request to a server. A response has no method. */
export function isRequest(stream: object): boolean {
  const isMessage = stream instanceof IncomingMessage || stream.constructor?.name === 'Http2ServerRequest'
  return isMessage && Boolean(Reflect.get(stream, 'method'))
}

/** Applies the same rule to web streams from now on. Idempotent. */
export function watchWebStreams(): void {
  if (webStreams.isWatched || typeof ReadableStream !== 'function') return
  webStreams.isWatched = true
  for (const name of webMethods) {
    const original: (...args: unknown[]) => unknown = Reflect.get(ReadableStream.prototype, name)
    function watched(this: ReadableStream, ...args: unknown[]): unknown {
      const attempt = currentAttempt()
      // Node's types leave out web streams, which `isDisturbed` accepts.
      if (attempt && hasEarlierReader(attempt, this) && Readable.isDisturbed(this as never)) refuse(attempt, this)
      return Reflect.apply(original, this, args)
    }
    Reflect.set(ReadableStream.prototype, name, watched)
  }
}

/** Whether each attempt may ask a question and get its own answer here, as from a socket or a child process. */
function carriesReplies(stream: Readable): boolean {
  if (stream instanceof Socket) return stream.readable
  // A stream into which another one is piped has a listener for `unpipe`.
  return stream instanceof Duplex && stream.writable && stream.listenerCount('unpipe') === 0
}

/** Records a reader, and returns whether a lost attempt of the same transaction came first. */
function hasEarlierReader(attempt: Attempt, stream: object): boolean {
  const firstReaders = readers.get(attempt.series) ?? new WeakMap<object, Attempt>()
  readers.set(attempt.series, firstReaders)
  if (!firstReaders.has(stream)) firstReaders.set(stream, attempt)
  return firstReaders.get(stream) !== attempt
}

function refuse(attempt: Attempt, stream: object): void {
  const what = isRequest(stream) ? "the request's body" : `a stream (${stream.constructor?.name})`
  attempt.refuse(withLine(`It has read ${what}, which the lost attempt had consumed. ${remedy}`))
}
