import { type GroupId, groupOf, type HeldBranch, maxIdsPerMessage, type TransactionId } from '@verdict/protocol'
import { TimerQueue } from '@verdict/runtime'
import { backoffMs } from '@verdict/runtime/internal'

/**
 * Limit on the list entries in one inquiry. An entry takes at most 130 bytes, so that the message stays below the usual
 * 1 MiB of NATS with its ids and trace contexts.
 */
const maxListedPerInquiry = 4_000

/** A prepared branch whose outcome this instance does not know. */
export type InDoubtBranch = HeldBranch

interface Watched {
  readonly doubt: InDoubtBranch
  readonly group: GroupId
  /** When the branch was prepared, as far as this instance knows. */
  readonly sinceMs: number
  /** Until then no inquiry is sent, since the leader is probably still committing. */
  readonly youngUntilMs: number
  inquireAtMs: number
  inquiryCount: number
}

/** Branches in doubt, and when to inquire about them (rule R6). Plain data, changed by this file only. */
export interface Recovery {
  readonly watched: Map<TransactionId, Watched>
  /** When to inquire about each of them. */
  readonly timers: TimerQueue<TransactionId>
  /** The highest term in which a leader of each group announced itself. */
  readonly terms: Map<GroupId, number>
  /** When the next wave of inquiries may be sent. */
  nextWaveMs: number
}

export interface RecoveryLimits {
  readonly inquireAfterMs: number
  readonly inquiryPauseMs: number
  readonly maxInquiryPauseMs: number
  readonly inquirySpreadMs: number
  readonly inquiryWaveMs: number
  readonly maxDoubts: number
}

/** `fraction` is a random number from [0, 1). */
export type RecoveryEvent =
  /** This instance has prepared the branch. */
  | { readonly kind: 'prepared'; readonly doubt: InDoubtBranch }
  /** The resource listed a prepared branch. `old`: it has been prepared for the minimum age. */
  | { readonly kind: 'found'; readonly doubt: InDoubtBranch; readonly old: boolean; readonly fraction: number }
  /** The branch is no longer prepared. */
  | { readonly kind: 'ended'; readonly id: TransactionId }
  /** A leader announced itself, for the first time in its term or again. */
  | { readonly kind: 'announced'; readonly group: GroupId; readonly term: number; readonly fraction: number }
  /** NATS is connected again. Outcomes that were sent meanwhile are lost. */
  | { readonly kind: 'reconnected'; readonly fraction: number }
  | { readonly kind: 'timer'; readonly fraction: number }

/** One message to one group. */
export interface Inquire {
  readonly group: GroupId
  readonly branches: readonly HeldBranch[]
}

/** How long the oldest branch has been in doubt, as far as this instance knows. 0 if there is none. */
export function oldestDoubtMs({ watched }: Recovery, nowMs: number): number {
  let oldestMs = 0
  for (const { sinceMs } of watched.values()) oldestMs = Math.max(oldestMs, nowMs - sinceMs)
  return oldestMs
}

/** The branches that have been in doubt for at least `limitMs`. */
export function overdue(
  { watched }: Recovery,
  nowMs: number,
  limitMs: number,
): readonly { readonly id: TransactionId; readonly ageMs: number }[] {
  return [...watched.values()].flatMap(({ doubt: { id }, sinceMs }) =>
    nowMs - sinceMs >= limitMs ? [{ id, ageMs: nowMs - sinceMs }] : [],
  )
}

/** The branches that the resource should list, by their age, and does not. */
export function missing(
  { watched }: Recovery,
  listed: readonly { readonly id: TransactionId }[],
  listedAtMs: number,
): readonly InDoubtBranch[] {
  const found = new Set(listed.map(({ id }) => id))
  return [...watched.values()].flatMap(({ doubt, youngUntilMs }) =>
    youngUntilMs <= listedAtMs && !found.has(doubt.id) ? [doubt] : [],
  )
}

export function newRecovery(): Recovery {
  return { watched: new Map(), timers: new TimerQueue(), terms: new Map(), nextWaveMs: Number.NEGATIVE_INFINITY }
}

/** When the next wave of inquiries is due. Undefined if no branch is in doubt. */
export function recoveryWakeAtMs({ timers, nextWaveMs }: Recovery): number | undefined {
  const nextMs = timers.nextMs()
  return nextMs === undefined ? undefined : Math.max(nextMs, nextWaveMs)
}

/**
 * Advances the state in place, and returns the inquiries to send. The same state and event always give the same result.
 */
export function advanceRecovery(
  recovery: Recovery,
  event: RecoveryEvent,
  nowMs: number,
  limits: RecoveryLimits,
): readonly Inquire[] {
  switch (event.kind) {
    case 'prepared':
      watch(recovery, event.doubt, nowMs, nowMs + limits.inquireAfterMs, nowMs + limits.inquireAfterMs)
      return []
    case 'found':
      found(recovery, event, nowMs, limits)
      return []
    case 'ended':
      recovery.watched.delete(event.id)
      recovery.timers.set(event.id, undefined)
      return []
    case 'announced':
      announced(recovery, event, nowMs, limits)
      return []
    case 'reconnected':
      reconnected(recovery, event.fraction, nowMs, limits)
      return []
    case 'timer':
      return nextInquiries(recovery, event.fraction, nowMs, limits)
  }
}

function watch(
  recovery: Recovery,
  doubt: InDoubtBranch,
  sinceMs: number,
  youngUntilMs: number,
  inquireAtMs: number,
): void {
  recovery.watched.set(doubt.id, {
    doubt,
    group: groupOf(doubt.id),
    sinceMs,
    youngUntilMs,
    inquireAtMs,
    inquiryCount: 0,
  })
  recovery.timers.set(doubt.id, inquireAtMs)
}

function found(
  recovery: Recovery,
  { doubt, old, fraction }: Extract<RecoveryEvent, { kind: 'found' }>,
  nowMs: number,
  { inquireAfterMs, inquirySpreadMs, maxDoubts }: RecoveryLimits,
): void {
  const existing = recovery.watched.get(doubt.id)
  const isKnown = existing?.doubt.digest === doubt.digest && existing.doubt.token === doubt.token
  if (isKnown && (existing.doubt.list !== undefined || doubt.list === undefined)) return
  if (existing === undefined && recovery.watched.size >= maxDoubts) return
  const youngUntilMs = old ? nowMs : nowMs + inquireAfterMs
  const sinceMs = existing?.sinceMs ?? youngUntilMs - inquireAfterMs
  watch(
    recovery,
    doubt,
    sinceMs,
    youngUntilMs,
    isKnown ? existing.inquireAtMs : youngUntilMs + fraction * inquirySpreadMs,
  )
}

function announced(
  recovery: Recovery,
  { group, term, fraction }: Extract<RecoveryEvent, { kind: 'announced' }>,
  nowMs: number,
  { inquirySpreadMs }: RecoveryLimits,
): void {
  // A repeated announcement brings no new knowledge. The next inquiry is sent at its usual time.
  if (term <= (recovery.terms.get(group) ?? -1)) return
  recovery.terms.set(group, term)
  const inquireAtMs = nowMs + fraction * inquirySpreadMs
  for (const entry of recovery.watched.values()) {
    if (entry.group !== group) continue
    entry.inquiryCount = 0
    entry.inquireAtMs = Math.max(entry.youngUntilMs, Math.min(entry.inquireAtMs, inquireAtMs))
    recovery.timers.set(entry.doubt.id, entry.inquireAtMs)
  }
}

/**
 * Inquires about all branches soon, the young ones too: other transactions wait for their locks, and time out within
 * seconds.
 */
function reconnected(recovery: Recovery, fraction: number, nowMs: number, { inquiryWaveMs }: RecoveryLimits): void {
  for (const entry of recovery.watched.values()) {
    entry.inquiryCount = 0
    entry.inquireAtMs = Math.min(entry.inquireAtMs, nowMs + fraction * inquiryWaveMs)
    recovery.timers.set(entry.doubt.id, entry.inquireAtMs)
  }
}

/**
 * Makes one wave of inquiries: as many as one message carries. The rest follows in later waves, so that a group is not
 * flooded after an outage.
 */
function nextInquiries(
  recovery: Recovery,
  fraction: number,
  nowMs: number,
  limits: RecoveryLimits,
): readonly Inquire[] {
  const { watched, timers } = recovery
  if (nowMs < recovery.nextWaveMs) return []
  const byGroup = new Map<GroupId, HeldBranch[]>()
  let listed = 0
  for (const id of timers.takeDue(nowMs, maxIdsPerMessage)) {
    const entry = watched.get(id)
    if (entry === undefined) continue
    const { group, doubt } = entry
    listed += doubt.list?.length ?? 0
    if (listed > maxListedPerInquiry) {
      timers.set(id, entry.inquireAtMs)
      continue
    }
    const branches = byGroup.getOrInsertComputed(group, () => [])
    branches.push(doubt)
    const pauseMs = backoffMs(limits.inquiryPauseMs, entry.inquiryCount, limits.maxInquiryPauseMs)
    // Between half and all of the pause, so that the instances of a participant do not inquire at the same moment.
    entry.inquireAtMs = nowMs + pauseMs * (0.5 + fraction / 2)
    entry.inquiryCount += 1
    timers.set(id, entry.inquireAtMs)
  }
  if (byGroup.size > 0) recovery.nextWaveMs = nowMs + limits.inquiryWaveMs
  return [...byGroup].map(([group, branches]) => ({ group, branches }))
}
