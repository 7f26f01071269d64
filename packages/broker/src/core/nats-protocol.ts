/** Largest message, headers included: the default of `nats-server`. */
export const maxPayloadBytes: number = 1024 * 1024

/**
 * Longest line of the protocol after its first word, as with `nats-server`. It limits the memory for a line without an
 * end.
 */
const maxLineBytes = 4096

/** Options of a client, with the protocol's names. */
export interface ConnectOptions {
  /** Whether each operation is confirmed by `+OK`. */
  readonly verbose: boolean
  /** Whether subjects of messages are checked. */
  readonly pedantic: boolean
  /** Whether a client's own subscriptions receive its messages. */
  readonly echo: boolean
  readonly headers: boolean
  /** Whether the client wants to know that a subject had no subscriber. */
  readonly no_responders: boolean
}

/** An operation of a client. Subjects have one character for each byte, so that any bytes are returned unchanged. */
export type Operation =
  | { readonly kind: 'connect'; readonly options: Partial<ConnectOptions> }
  | { readonly kind: 'ping' | 'ignored' }
  | { readonly kind: 'subscribe'; readonly subject: string; readonly queue: string | undefined; readonly sid: string }
  /** `most` is the total number of messages after which the subscription ends; 0 ends it at once. */
  | { readonly kind: 'unsubscribe'; readonly sid: string; readonly most: number }
  | Publish
  /** Ends the connection. `error` is the error for the client, if `nats-server` sends one. */
  | { readonly kind: 'unusable'; readonly error: string | undefined }

export interface Publish {
  readonly kind: 'publish'
  readonly subject: string
  readonly replyTo: string | undefined
  /** Undefined in a message without headers. */
  readonly headerBytes: number | undefined
  /** Headers, then payload. */
  readonly content: Uint8Array
}

/** An operation and the start of the next one, or the number of bytes that are needed to read it. */
type Reading = { readonly operation: Operation; readonly end: number } | { readonly needed: number }

/** Reads the operation that begins at `start`. */
export function readOperation(bytes: Buffer, start: number): Reading {
  const lineEnd = bytes.indexOf('\n', start)
  const line = bytes.toString('latin1', start, lineEnd < 0 ? bytes.length : lineEnd).replace(/\r$/, '')
  const end = lineEnd + 1
  const [, verb = '', rest = ''] = /^([a-z+-]*)[ \t]*(.*)$/is.exec(line) ?? []
  if (rest.length > maxLineBytes) return { operation: unusable('maximum control line exceeded'), end }
  if (lineEnd < 0) {
    const isPossible = verbs.some((known) => known.startsWith(line.slice(0, known.length).toUpperCase()))
    return isPossible ? { needed: bytes.length - start + 1 } : { operation: unusable(unknownOperation), end }
  }
  const words = rest.split(/[ \t]+/).filter((word) => word !== '')
  switch (verb.toUpperCase()) {
    case 'PUB':
      return readPublish(bytes, start, end, words.slice(0, -1), undefined, words.at(-1))
    case 'HPUB':
      return readPublish(bytes, start, end, words.slice(0, -2), words.at(-2) ?? '', words.at(-1))
    case 'SUB':
      return { operation: readSubscribe(words), end }
    case 'UNSUB':
      return { operation: readUnsubscribe(words), end }
    case 'CONNECT':
      return { operation: readConnect(rest), end }
    case 'PING':
      return { operation: { kind: 'ping' }, end }
    case 'PONG':
    case 'INFO':
    case '+OK':
      return { operation: { kind: 'ignored' }, end }
    case '-ERR':
      return { operation: unusable(), end }
    default:
      return { operation: unusable(unknownOperation), end }
  }
}

const verbs: readonly string[] = ['PUB', 'HPUB', 'SUB', 'UNSUB', 'CONNECT', 'PING', 'PONG', 'INFO', '+OK', '-ERR']

const unknownOperation = 'Unknown Protocol Operation'

function unusable(error?: string): Operation {
  return { kind: 'unusable', error }
}

function readPublish(
  bytes: Buffer,
  start: number,
  lineEnd: number,
  [subject, replyTo, ...others]: readonly string[],
  headerSize: string | undefined,
  size: string | undefined,
): Reading {
  const headerBytes = headerSize === undefined ? undefined : readSize(headerSize)
  const contentBytes = readSize(size)
  if (subject === undefined || others.length > 0 || !(contentBytes >= (headerBytes ?? 0))) {
    return { operation: unusable(), end: lineEnd }
  }
  if (contentBytes > maxPayloadBytes) return { operation: unusable('Maximum Payload Violation'), end: lineEnd }
  const contentEnd = lineEnd + contentBytes
  const end = contentEnd + 2
  if (end > bytes.length) return { needed: end - start }
  if (bytes.toString('latin1', contentEnd, end) !== '\r\n') return { operation: unusable(unknownOperation), end }
  const content = bytes.subarray(lineEnd, contentEnd)
  return { operation: { kind: 'publish', subject, replyTo, headerBytes, content }, end }
}

/** Returns NaN for an invalid size, so that every comparison with it is false. */
function readSize(word = ''): number {
  return /^\d{1,9}$/.test(word) ? Number(word) : Number.NaN
}

function readSubscribe(words: readonly string[]): Operation {
  const subject = words[0]
  const sid = words.at(-1)
  if (subject === undefined || sid === undefined || words.length < 2 || words.length > 3) return unusable()
  return { kind: 'subscribe', subject, queue: words.length === 3 ? words[1] : undefined, sid }
}

function readUnsubscribe([sid, most, ...others]: readonly string[]): Operation {
  if (sid === undefined || others.length > 0) return unusable()
  return { kind: 'unsubscribe', sid, most: readSize(most) || 0 }
}

function readConnect(json: string): Operation {
  try {
    const parsed: unknown = JSON.parse(json)
    if (typeof parsed !== 'object' || parsed === null) return unusable()
    const flags = Object.entries(parsed).filter(([, value]) => typeof value === 'boolean')
    return { kind: 'connect', options: Object.fromEntries(flags) }
  } catch {
    return unusable()
  }
}
