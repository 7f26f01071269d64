// An abort does not undo this, and Verdict cannot know every client:
//   await verdict.transaction(() => mailer.sendMail(receipt))
// But nearly all clients write to a socket, and do so in the asynchronous context of their caller.
import { Socket } from 'node:net'
import { currentContext, currentUnit, runsInSnapshot } from '../current.ts'
import { knownSocket } from '../known-socket.ts'
import { type CallSite, callSiteOf } from './call-sites.ts'
import { lockNames, type Protocol, protocols, readUnknown, type Sent, soundsLikeRead } from './protocols.ts'
import { reportEscape } from './report.ts'
import { currentTrail, isRecent, type Trail, tick } from './trails.ts'

/** How much of one write is read. */
const maxBytes = 65_536

/** Logs, metrics and rate limits are meant to outlive an abort. */
const intendedPackages = /\b(?:sys|gray)?log(?!i)|pino|winston|bunyan|gelf|statsd|metrics|rate-?limit/
const intendedMethods = /(?:^|\.)(?:log|trace|debug|info|warn|error|fatal)$/i

const remedy =
  'An abort does not undo that, and a retry repeats it. Move the call into afterCommit(() => …), or use tx.after if it must not be lost. If it only reads, or may outlive an abort, wrap it in outside(() => …).'
const lockRemedy =
  'That looks like a lock, which protects nothing if it is released before the commit. Acquire it before the transaction, and release it afterwards. If it may outlive an abort, wrap the call in outside(() => …).'

/** A pool of MySQL pings a connection for its next user, whose query then has the context of the socket. */
const mysqlPing = Buffer.from([1, 0, 0, 0, 14])
const pingedBy = new WeakMap<Socket, Trail | undefined>()
const protocolOf = new WeakMap<Socket, Protocol>()
let lastOutside = 0

/** Notes a call of `outside`, whose commands a client may add to a write that a transaction has scheduled. */
export function noteOutside(): void {
  lastOutside = tick()
}

/** Calls `check` before a method of any socket, until the returned function is called. */
export function wrapSockets(method: 'write' | 'end', check: (socket: Socket, chunk: unknown) => void): () => void {
  const { prototype } = Socket
  const original = Reflect.get(prototype, method)
  const wasOwn = Object.hasOwn(prototype, method)
  let isOn = true
  function watched(this: Socket, ...args: unknown[]): unknown {
    if (isOn) check(this, args[0])
    return Reflect.apply(original, this, args)
  }
  Reflect.set(prototype, method, watched)
  return () => {
    isOn = false
    if (!Object.is(Reflect.get(prototype, method), watched)) return // a later wrapper must stay
    if (wasOwn) Reflect.set(prototype, method, original)
    else Reflect.deleteProperty(prototype, method)
  }
}

/** Reports a write by which a transaction may change something. */
export function checkWrite(socket: Socket, chunk: unknown): void {
  if (knownSocket in socket || 'fd' in socket) return // standard output has an fd
  const trail = trailOfWrite(socket, chunk)
  const sent = trail && read(socket, textOf(chunk))
  if (trail === undefined || sent === undefined) return
  const site = callSiteOf(trail)
  if (site.time > trail.time) throw new Error('Broken invariant: a write comes before the call that has caused it.')
  if (kindOfWrite(socket, sent, site) !== 'escape') return
  const { lines, packages } = site
  const client = packages.findLast((name) => name !== 'verdict' && !/opentelemetry|dd-trace/.test(name)) ?? 'a socket'
  reportEscape(
    `A transaction sent ${sent.what} through ${client} at ${lines}. ${sent.isLock || lockNames.test(client) ? lockRemedy : remedy}`,
    [...packages, String(socket.remotePort)],
  )
}

/** Returns the trail of the transaction that has caused a write. The write after a ping has the trail of that ping. */
function trailOfWrite(socket: Socket, chunk: unknown): Trail | undefined {
  const isPing = Buffer.isBuffer(chunk) && mysqlPing.equals(chunk)
  const trail = pingedBy.has(socket) && !isPing ? pingedBy.get(socket) : trailInTransaction()
  if (isPing) pingedBy.set(socket, trail)
  else pingedBy.delete(socket)
  return trail
}

function kindOfWrite(
  socket: Socket,
  sent: Sent,
  { lines, packages, method, time }: CallSite,
): 'shared-with-outside' | 'of-a-library' | 'read' | 'intended' | 'escape' {
  const isBatch = sent.isLater || (socket.writableCorked > 0 && socket.writableLength > 0)
  if (isBatch && lastOutside > time) return 'shared-with-outside'
  if (lines === '') return 'of-a-library'
  if (sent.mayRead && soundsLikeRead(method)) return 'read'
  return intendedMethods.test(method) || packages.some((name) => intendedPackages.test(name)) ? 'intended' : 'escape'
}

/** A deferred call runs after the commit, and a snapshot has nothing to undo. */
function trailInTransaction(): Trail | undefined {
  const unit = currentUnit()
  const isWatched = unit && isRecent(unit) && !currentContext().operation?.isDeferred && !runsInSnapshot()
  return isWatched ? currentTrail() : undefined
}

function read(socket: Socket, text: string): Sent | undefined {
  if (text === '') return undefined
  const http: { readonly _header?: string } | undefined = Reflect.get(socket, '_httpMessage')
  const isEvent = /^content-type: text\/event-stream/im.test(http?._header ?? '') && /^data:/m.test(text)
  if (http) return isEvent ? { what: 'an event' } : undefined
  const protocol = protocolOf.get(socket) ?? protocols.find((one) => one.matches(text))
  // A socket without a port is usually the input of a child process.
  if (protocol === undefined) return socket.connecting || socket.remotePort ? readUnknown(text) : undefined
  protocolOf.set(socket, protocol)
  return protocol.read(text)
}

function textOf(chunk: unknown): string {
  const bytes = typeof chunk === 'string' ? Buffer.from(chunk.slice(0, maxBytes)) : chunk
  if (!ArrayBuffer.isView(bytes)) return ''
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('latin1', 0, maxBytes)
}
