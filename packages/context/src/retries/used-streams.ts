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

/** The stream that was last piped into each duplex stream. */
const sources = new WeakMap<object, WeakRef<Readable>>()

/** Ends the search for a source if pipes form a circle. */
const maxPipes = 32

/** Called when the running code adds a listener for `data` or `readable`, as every consumer of a stream does. */
export function checkNodeStream(stream: Readable): void {
  const attempt = currentAttempt()
  if (attempt === undefined) return
  if (isRequest(stream) && !stream.readableEnded) attempt.noteUpload('body')
  if (stream.constructor?.name === 'FileStream') attempt.noteUpload('file')
  if (carriesReplies(stream) || !hasEarlierReader(attempt, stream)) return
  if (stream.readableDidRead || !stream.readable) refuse(attempt, stream)
}

/** Notices if an attempt reads this request without adding a listener, for example through an older iterator. */
export function watchReads(request: Readable): void {
  if (Object.hasOwn(request, 'read')) return
  const read = Reflect.get(request, 'read')
  function watched(this: Readable, size?: number): unknown {
    if (!this.readableEnded) currentAttempt()?.noteUpload('body')
    return read.call(this, size)
  }
  Object.defineProperty(request, 'read', { value: watched, writable: true, configurable: true })
}

export function notePipe(source: Readable, destination: object): void {
  if (destination instanceof Duplex) sources.set(destination, new WeakRef(source))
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

/**
 * Whether each attempt may ask a question and get its own answer here, as from a socket, a child process, or a parser
 * behind one of them.
 */
function carriesReplies(stream: Readable, pipes = 0): boolean {
  if (stream instanceof Socket) return stream.readable
  if (!(stream instanceof Duplex && stream.writable && stream.readable)) return false
  const source = sources.get(stream)?.deref()
  return source === undefined || pipes === maxPipes || carriesReplies(source, pipes + 1)
}

/** Records a reader, and returns whether a lost attempt of the same transaction came first. */
function hasEarlierReader(attempt: Attempt, stream: object): boolean {
  const firstReaders = readers.getOrInsertComputed(attempt.series, () => new WeakMap<object, Attempt>())
  return firstReaders.getOrInsert(stream, attempt) !== attempt
}

function refuse(attempt: Attempt, stream: object): void {
  const what = isRequest(stream) ? "the request's body" : `a stream (${stream.constructor?.name || 'Readable'})`
  attempt.refuse(withLine(`It has read ${what}, which the lost attempt had consumed. ${remedy}`))
}
