import {
  type BranchList,
  type Digest,
  type GroupId,
  groupOf,
  type HeldBranch,
  maxIdsPerMessage,
  type Token,
  type TraceContext,
  type TransactionId,
} from '@verdict/protocol'
import { TimerQueue } from '@verdict/runtime'
import { backoffMs } from '@verdict/runtime/internal'

/**
 * Limit on the list entries in one inquiry. An entry takes at most 130 bytes, so that the message stays below the usual 1 MiB of NATS with
 * its ids and trace contexts.
 */
const maxListedPerInquiry = 4_000

/** A prepared branch whose outcome this instance does not know. */
export interface InDoubtBranch {
  readonly id: TransactionId
  readonly digest: Digest
  readonly token: Token
  /** The branch list, if this instance was asked to prepare under it. */
  readonly list?: BranchList
  readonly trace?: TraceContext
}

interface Watched {
  readonly doubt: InDoubtBranch
  readonly group: GroupId
  /** When the branch was prepared, as far as this instance knows. */
  readonly sinceMs: number
  /** Until then no inquiry is sent, since the leader is probably still committing. */
  readonly youngUntilMs: number
  askAtMs: number
  asked: number
}

/** Branches in doubt, and when to inquire about them (rule R6). Plain data, changed by this file only. */
export interface Recovery {
  readonly watched: Map<TransactionId, Watched>
  /** When to inquire about each of them. */
  readonly schedule: TimerQueue<TransactionId>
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
  | { readonly kind: 'held'; readonly doubt: InDoubtBranch }
  /** The resource listed a prepared branch. `old`: it has been prepared for the minimum age. */
  | { readonly kind: 'found'; readonly doubt: InDoubtBranch; readonly old: boolean; readonly fraction: number }
  /** The branch is no longer prepared. */
  | { readonly kind: 'ended'; readonly id: TransactionId }
  /** A leader announced itself, for the first time in its term or again. */
  | { readonly kind: 'announced'; readonly group: GroupId; readonly term: number; readonly fraction: number }
  /** NATS is connected again. Outcomes that were sent meanwhile are lost. */
  | { readonly kind: 'regained'; readonly fraction: number }
  | { readonly kind: 'woke'; readonly fraction: number }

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
  askedAtMs: number,
): readonly InDoubtBranch[] {
  const found = new Set(listed.map(({ id }) => id))
  return [...watched.values()].flatMap(({ doubt, youngUntilMs }) =>
    youngUntilMs <= askedAtMs && !found.has(doubt.id) ? [doubt] : [],
  )
}

export function newRecovery(): Recovery {
  return { watched: new Map(), schedule: new TimerQueue(), terms: new Map(), nextWaveMs: Number.NEGATIVE_INFINITY }
}

/** When the next wave of inquiries is due. Undefined if no branch is in doubt. */
export function recoveryWakeAtMs({ schedule, nextWaveMs }: Recovery): number | undefined {
  const nextMs = schedule.nextMs()
  return nextMs === undefined ? undefined : Math.max(nextMs, nextWaveMs)
}

/** Advances the state in place, and returns the inquiries to send. The same state and event always give the same result. */
export function advanceRecovery(
  recovery: Recovery,
  event: RecoveryEvent,
  nowMs: number,
  limits: RecoveryLimits,
): readonly Inquire[] {
  switch (event.kind) {
    case 'held':
      watch(recovery, event.doubt, nowMs, nowMs + limits.inquireAfterMs, nowMs + limits.inquireAfterMs)
      return []
    case 'found':
      found(recovery, event, nowMs, limits)
      return []
    case 'ended':
      recovery.watched.delete(event.id)
      recovery.schedule.set(event.id, undefined)
      return []
    case 'announced':
      announced(recovery, event, nowMs, limits)
      return []
    case 'regained':
      regained(recovery, event.fraction, nowMs, limits)
      return []
    case 'woke':
      return ask(recovery, event.fraction, nowMs, limits)
  }
}

function watch(recovery: Recovery, doubt: InDoubtBranch, sinceMs: number, youngUntilMs: number, askAtMs: number): void {
  recovery.watched.set(doubt.id, { doubt, group: groupOf(doubt.id), sinceMs, youngUntilMs, askAtMs, asked: 0 })
  recovery.schedule.set(doubt.id, askAtMs)
}

function found(
  recovery: Recovery,
  { doubt, old, fraction }: Extract<RecoveryEvent, { kind: 'found' }>,
  nowMs: number,
  { inquireAfterMs, inquirySpreadMs, maxDoubts }: RecoveryLimits,
): void {
  const known = recovery.watched.get(doubt.id)
  const isKnown = known?.doubt.digest === doubt.digest && known.doubt.token === doubt.token
  if (isKnown && (known.doubt.list !== undefined || doubt.list === undefined)) return
  if (known === undefined && recovery.watched.size >= maxDoubts) return
  const youngUntilMs = old ? nowMs : nowMs + inquireAfterMs
  const sinceMs = known?.sinceMs ?? youngUntilMs - inquireAfterMs
  watch(recovery, doubt, sinceMs, youngUntilMs, isKnown ? known.askAtMs : youngUntilMs + fraction * inquirySpreadMs)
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
  const askAtMs = nowMs + fraction * inquirySpreadMs
  for (const entry of recovery.watched.values()) {
    if (entry.group !== group) continue
    entry.asked = 0
    entry.askAtMs = Math.max(entry.youngUntilMs, Math.min(entry.askAtMs, askAtMs))
    recovery.schedule.set(entry.doubt.id, entry.askAtMs)
  }
}

/** Inquires about all branches soon, the young ones too: other transactions wait for their locks, and time out within seconds. */
function regained(recovery: Recovery, fraction: number, nowMs: number, { inquiryWaveMs }: RecoveryLimits): void {
  for (const entry of recovery.watched.values()) {
    entry.asked = 0
    entry.askAtMs = Math.min(entry.askAtMs, nowMs + fraction * inquiryWaveMs)
    recovery.schedule.set(entry.doubt.id, entry.askAtMs)
  }
}

/**
 * Makes one wave of inquiries: as many as one message carries. The rest follows in later waves, so that a group is not flooded after an
 * outage.
 */
function ask(recovery: Recovery, fraction: number, nowMs: number, limits: RecoveryLimits): readonly Inquire[] {
  const { watched, schedule } = recovery
  if (nowMs < recovery.nextWaveMs) return []
  const asked = new Map<GroupId, HeldBranch[]>()
  let listed = 0
  for (const id of schedule.takeDue(nowMs, maxIdsPerMessage)) {
    const entry = watched.get(id)
    if (entry === undefined) continue
    const { group, doubt } = entry
    listed += doubt.list?.length ?? 0
    if (listed > maxListedPerInquiry) {
      schedule.set(id, entry.askAtMs)
      continue
    }
    const branches = asked.get(group) ?? []
    asked.set(group, branches)
    branches.push(doubt)
    const pauseMs = backoffMs(limits.inquiryPauseMs, entry.asked, limits.maxInquiryPauseMs)
    // Between half and all of the pause, so that the instances of a participant do not inquire at the same moment.
    entry.askAtMs = nowMs + pauseMs * (0.5 + fraction / 2)
    entry.asked += 1
    schedule.set(id, entry.askAtMs)
  }
  if (asked.size > 0) recovery.nextWaveMs = nowMs + limits.inquiryWaveMs
  return [...asked].map(([group, branches]) => ({ group, branches }))
}
