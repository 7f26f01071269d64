import {
  type Key,
  maxClaimsOfSession,
  maxPermits,
  maxPlaceBytes,
  type OwnerName,
  type Payload,
  parseKey,
  type Released,
  type Revision,
  type SessionOperation,
  type SessionResult,
} from '@verdict/protocol'
import type { StateSpace } from '@verdict/raft'
import { unsettledUnder } from '../records.ts'
import { type ReadableSpace, StoredValue, unpack } from '../stored-value.ts'
import { nextRevision, revisionText } from './revisions.ts'

/**
 * Sessions in one coordinator group. Each process with locks, leaderships or registrations has one, and sends a message
 * every three seconds. At this limit those messages take a small part of the leader's time.
 */
export const maxSessions = 10_000

/**
 * Sessions of one owner. This is half of the group's limit, so that a client that reconnects in a loop cannot prevent
 * other owners from using locks.
 */
export const maxSessionsOfOwner: number = maxSessions / 2

/** Claims on one key, including those that are waiting. */
export const maxClaimsOfKey: number = maxPermits

/** A client's session, which its claims belong to. */
export interface Session {
  readonly owner: OwnerName
  /** The client's inbox, where probes are sent. */
  readonly inbox: string
  readonly ttlMs: number
  /** The owner's process, for display. */
  readonly process?: string
  /** The number of its last request, and the results. */
  readonly last: number
  readonly done: readonly SessionResult[]
  readonly claims: number
}

/** An entry in the queue of a key. */
export interface Claim {
  readonly token: Revision
  readonly session: Revision
  readonly owner: OwnerName
  /** The process of its session. */
  readonly process?: string
  /** How many claims may hold the key at a time, as set by the first claim. */
  readonly permits: number
  /** When it was made, by the leader's clock, for display. */
  readonly atMs: number
  readonly value?: Payload
  /** It may be ended as soon as its client is disconnected. */
  readonly quick?: true
}

/** A key with claims. */
interface Queue {
  readonly claims: number
  /** Bytes of the values of all its claims. */
  readonly bytes: number
  /** Grows with each change of the queue. */
  readonly version: Revision
}

const sessionPrefix = 'session/'

const storedSessions = new StoredValue<Session, [Revision]>((session) => `${sessionPrefix}${revisionText(session)}`)

const storedClaims = new StoredValue<Claim, [Key, Revision]>(
  (key, token) => `${claimPrefix(key)}${revisionText(token)}`,
)

/** The keys of each session's claims, by session and token. */
const storedSessionClaims = new StoredValue<Key, [Revision, Revision]>(
  (session, token) => `${sessionClaimsPrefix(session)}${revisionText(token)}`,
)

const storedQueues = new StoredValue<Queue, [Key]>((key) => `queue/${key}`)

const storedCounts = new StoredValue<Counts>(() => 'coordination/counts')

/** How many sessions each owner has. */
const storedSessionsOf = new StoredValue<number, [OwnerName]>((owner) => `coordination/sessions/${owner}`)

/** The values of all claims in one coordinator group. Every state image contains them. */
export const maxValueBytes: number = 16 * 1024 * 1024

/** Totals of a group. */
export interface Counts {
  readonly sessions: number
  readonly claims: number
  /** Bytes of the values of all claims. */
  readonly bytes: number
}

export function countsOf(space: ReadableSpace): Counts {
  return storedCounts.get(space) ?? { sessions: 0, claims: 0, bytes: 0 }
}

function count(space: StateSpace, { sessions = 0, claims = 0, bytes = 0 }: Partial<Counts>): void {
  if (sessions === 0 && claims === 0 && bytes === 0) return
  const now = countsOf(space)
  const next = { sessions: now.sessions + sessions, claims: now.claims + claims, bytes: now.bytes + bytes }
  storedCounts.put(space, next)
}

/** How many sessions an owner has. */
function sessionsOf(space: ReadableSpace, owner: OwnerName): number {
  return storedSessionsOf.get(space, owner) ?? 0
}

function countSession(space: StateSpace, owner: OwnerName, more: 1 | -1): void {
  count(space, { sessions: more })
  const now = sessionsOf(space, owner) + more
  if (now === 0) storedSessionsOf.delete(space, owner)
  else storedSessionsOf.put(space, now, owner)
}

/** The space cannot be part of a name, so the prefix matches no other key. */
function claimPrefix(key: Key): string {
  return `claim/${key} `
}

function sessionClaimsPrefix(session: Revision): string {
  return `own/${revisionText(session)}/`
}

export function sessionOf(space: ReadableSpace, session: Revision): Session | undefined {
  return storedSessions.get(space, session)
}

/** All sessions, for a new leader. */
export function sessionsIn(space: ReadableSpace): readonly (readonly [session: Revision, state: Session])[] {
  return space
    .list(sessionPrefix, maxSessions)
    .map(([key, value]) => [Number(key.slice(sessionPrefix.length)) as Revision, unpack<Session>(value)])
}

/** All claims of a session: their keys and tokens. */
export function claimsOfSession(space: ReadableSpace, session: Revision): readonly Released[] {
  const prefix = sessionClaimsPrefix(session)
  return space.list(prefix, maxClaimsOfSession).map(([storedKey, value]) => ({
    place: unpack<Key>(value),
    token: Number(storedKey.slice(prefix.length)) as Revision,
  }))
}

export function claimOf(space: ReadableSpace, key: Key, token: Revision): Claim | undefined {
  return storedClaims.get(space, key, token)
}

/** The queue of a key, from its beginning. */
export function claimsOf(space: ReadableSpace, key: Key, limit: number = maxClaimsOfKey): readonly Claim[] {
  return space.list(claimPrefix(key), limit).map(([, value]) => unpack<Claim>(value))
}

/** The claims that hold a key: as many from the beginning of its queue as the first one permits (rule R19). */
export function holdersOf(space: ReadableSpace, key: Key): readonly Claim[] {
  const [first] = claimsOf(space, key, 1)
  if (first === undefined || first.permits === 1) return first === undefined ? [] : [first]
  return claimsOf(space, key, first.permits)
}

/** Grows with each change of the queue; 0 when it is empty. */
export function versionOf(space: ReadableSpace, key: Key): Revision {
  return queueOf(space, key).version
}

/** Keys of a kind with claims, from behind `after`. */
export function claimedKeys(space: ReadableSpace, kind: string, limit: number, after: Key | undefined): readonly Key[] {
  const prefix = `queue/${kind}/`
  return space.list(prefix, limit, after && storedQueues.keyOf(after)).map(([key]) => key.slice('queue/'.length) as Key)
}

/** Creates a session; undefined when there are too many, or too many of this owner. */
export function createSession(
  space: StateSpace,
  { owner, inbox, ttlMs, process }: Pick<Session, 'owner' | 'inbox' | 'ttlMs' | 'process'>,
  clockUs: number,
): Revision | undefined {
  if (countsOf(space).sessions >= maxSessions || sessionsOf(space, owner) >= maxSessionsOfOwner) return undefined
  const session = nextRevision(space, clockUs)
  countSession(space, owner, 1)
  putSession(space, session, { owner, inbox, ttlMs, ...(process && { process }), last: 0, done: [], claims: 0 })
  return session
}

export function putSession(space: StateSpace, session: Revision, state: Session): void {
  storedSessions.put(space, state, session)
}

/** The result of one operation on a claim. */
export interface ClaimResult {
  readonly result: SessionResult
  /** By how many the claims of its session have grown; undefined when nothing has changed. */
  readonly more?: number
}

/** A session with its name. */
export type SessionWithId = Session & { readonly id: Revision }

/** Adds a claim to the queue of a key, releases it, or changes its value. */
export function applyClaimOperation(
  space: StateSpace,
  session: SessionWithId,
  operation: Exclude<SessionOperation, { kind: 'set' }>,
  clockUs: number,
): ClaimResult {
  const { place: key } = operation
  if (operation.kind === 'claim') {
    if (session.claims >= maxClaimsOfSession)
      return { result: tooMany(`A client has at most ${maxClaimsOfSession} claims (fixed)`) }
    const result = claim(space, session, operation, clockUs)
    return result.token === undefined ? { result } : { result, more: 1 }
  }
  const existing = claimOf(space, key, operation.token)
  if (existing?.session !== session.id) return { result: {} }
  if (operation.kind === 'release') {
    remove(space, key, operation.token, session.id, clockUs)
    return { result: {}, more: -1 }
  }
  const more = operation.value.length - bytesOf(existing)
  if (hasTooManyBytes(space, key, more)) return { result: tooManyBytes(key) }
  storedClaims.put(space, { ...existing, value: operation.value }, key, operation.token)
  queueChanged(space, key, { claims: 0, bytes: more }, clockUs)
  return { result: {}, more: 0 }
}

function hasTooManyBytes(space: ReadableSpace, key: Key, more: number): boolean {
  if (more <= 0) return false
  return queueOf(space, key).bytes + more > maxPlaceBytes || countsOf(space).bytes + more > maxValueBytes
}

function tooManyBytes(key: Key): SessionResult {
  const { kind, name } = parseKey(key)
  const message = `All that the claims of the ${kind} ${name} say has at most ${maxPlaceBytes} bytes, and those of a group ${maxValueBytes} (fixed): say less, and where the rest is.`
  return { refused: { code: 'overloaded', message } }
}

function bytesOf({ value }: Pick<Claim, 'value'>): number {
  return value?.length ?? 0
}

function tooMany(limit: string): SessionResult {
  return { refused: { code: 'overloaded', message: `${limit}: release some first.` } }
}

function claim(
  space: StateSpace,
  { id, owner, process }: SessionWithId,
  { place: key, permits, value, quick }: Extract<SessionOperation, { kind: 'claim' }>,
  clockUs: number,
): SessionResult {
  const [first] = claimsOf(space, key, 1)
  const { kind, name } = parseKey(key)
  if (first !== undefined && first.permits !== permits) {
    const message = `The ${kind} ${name} has ${first.permits} permits as long as somebody claims it, and ${permits} were asked for: give all who use it the same number.`
    return { refused: { code: 'other-permits', message } }
  }
  const { claims } = queueOf(space, key)
  const more = value?.length ?? 0
  if (claims >= maxClaimsOfKey) return tooMany(`The ${kind} ${name} has ${claims} claims, as many as it may (fixed)`)
  if (hasTooManyBytes(space, key, more)) return tooManyBytes(key)
  const token = queueChanged(space, key, { claims: 1, bytes: more }, clockUs)
  const newClaim: Claim = {
    token,
    session: id,
    owner,
    permits,
    atMs: Math.round(clockUs / 1_000),
    ...(process && { process }),
    ...(value && { value }),
    ...(quick && { quick }),
  }
  storedClaims.put(space, newClaim, key, token)
  storedSessionClaims.put(space, key, id, token)
  // A claim that holds its key continues to do so, so a late copy of this reply is true as well.
  const holds = claims < permits && (permits > 1 || unsettledUnder(space, key) === undefined)
  return { token, ...(holds && { holds }) }
}

function queueOf(space: ReadableSpace, key: Key): Queue {
  return storedQueues.get(space, key) ?? { claims: 0, bytes: 0, version: 0 as Revision }
}

/** Updates the queue of a key after a change. `more` is what it has gained. */
function queueChanged(space: StateSpace, key: Key, more: Pick<Queue, 'claims' | 'bytes'>, clockUs: number): Revision {
  const version = nextRevision(space, clockUs)
  count(space, more)
  const before = queueOf(space, key)
  const claims = before.claims + more.claims
  const bytes = before.bytes + more.bytes
  if (claims === 0) storedQueues.delete(space, key)
  else storedQueues.put(space, { claims, bytes, version }, key)
  return version
}

function remove(space: StateSpace, key: Key, token: Revision, session: Revision, clockUs: number): void {
  const claim = claimOf(space, key, token)
  storedClaims.delete(space, key, token)
  storedSessionClaims.delete(space, session, token)
  queueChanged(space, key, { claims: -1, bytes: claim === undefined ? 0 : -bytesOf(claim) }, clockUs)
}

/**
 * Ends all sessions of a group that was restored, since it is unknown what their clients have done since the backup
 * (rule R13).
 */
export function endAllSessions(space: StateSpace): void {
  for (;;) {
    const sessions = space
      .list(sessionPrefix, maxSessions)
      .map(([key]) => Number(key.slice(sessionPrefix.length)) as Revision)
    if (sessions.length === 0) return
    endSessions(space, sessions, [], 0)
  }
}

/** Ends sessions with all their claims, and single claims. Returns the keys that may have new holders. */
export function endSessions(
  space: StateSpace,
  sessions: readonly Revision[],
  claims: readonly Released[],
  clockUs: number,
): readonly Key[] {
  const changed = new Set<Key>()
  for (const { place: key, token } of claims) if (revokeClaim(space, key, token, clockUs)) changed.add(key)
  for (const id of sessions) {
    const session = sessionOf(space, id)
    if (session === undefined) continue
    for (const { place: key, token } of claimsOfSession(space, id)) {
      remove(space, key, token, id, clockUs)
      changed.add(key)
    }
    storedSessions.delete(space, id)
    countSession(space, session.owner, -1)
  }
  return [...changed]
}

/** Ends one claim of any session. */
export function revokeClaim(space: StateSpace, key: Key, token: Revision, clockUs: number): boolean {
  const claimed = claimOf(space, key, token)
  const session = claimed && sessionOf(space, claimed.session)
  if (claimed === undefined || session === undefined) return false
  remove(space, key, token, claimed.session, clockUs)
  putSession(space, claimed.session, { ...session, claims: session.claims - 1 })
  return true
}
