import { type Epoch, type GroupId, groupOf, parseId, type SweepAnswer, type TransactionId } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime/internal'
import type { BranchKey, Collected } from './row.ts'

/**
 * Limit on the groups whose floors are tracked. A namespace has few. Rows of further groups are never deleted, since
 * their age is unknown.
 */
const maxGroups = 1_024

/** The floor of one group, and the progress of deleting the rows below it. */
interface GroupCleanup {
  /** The highest horizon received. No branch is opened for ids at or below it. */
  horizon: Epoch
  /** The highest durable floor that this instance knows of. */
  floor: Epoch
  /**
   * The step of the present round. A round raises the floor, then reads the rows below it page by page. For each page
   * it asks the group which committed rows it has deleted, and deletes those here, too. `idle`: between two rounds.
   */
  step: 'idle' | 'raise' | 'collect' | 'sweep' | 'forget'
  /**
   * When the next round begins, or the step is retried. Undefined while there is nothing to do, or the resource is
   * working.
   */
  atMs: number | undefined
  /** How often the step was tried in a row. */
  tries: number
  /** How many rounds in a row left rows that their group still needs. */
  retainingRounds: number
  /** Whether the present round leaves any such rows. */
  retainsRows: boolean
  /** The last row of the page before. Undefined for the first page. */
  after: TransactionId | undefined
  /** Rows of the page for which the group has not answered yet. */
  readonly unanswered: Map<TransactionId, BranchKey>
  /** Rows of the page that the group has deleted. */
  forgotten: readonly TransactionId[]
}

/** The state of the cleanup, by group (rule R12). Plain data, changed by this file only. */
export type CleanupState = Map<GroupId, GroupCleanup>

export interface CleanupLimits {
  readonly collectSpreadMs: number
  readonly maxCollectPauseMs: number
  readonly inquiryPauseMs: number
  readonly maxInquiryPauseMs: number
}

export type CleanupEvent =
  /** The resource's floors at the start. An earlier run of the process may have left rows below them. */
  | { readonly kind: 'started'; readonly floors: ReadonlyMap<GroupId, Epoch> }
  | { readonly kind: 'horizon-seen'; readonly group: GroupId; readonly horizon: Epoch }
  | { readonly kind: 'raised'; readonly group: GroupId; readonly floor: Epoch; readonly result: 'raised' | 'stood' }
  | { readonly kind: 'collected'; readonly group: GroupId; readonly collected: Collected }
  | { readonly kind: 'answered'; readonly group: GroupId; readonly answers: SweepAnswer['answers'] }
  | { readonly kind: 'forgot'; readonly group: GroupId }
  /** The resource failed to perform an effect. */
  | { readonly kind: 'failed'; readonly group: GroupId }
  | { readonly kind: 'timer' }

export type CleanupEffect =
  | { readonly kind: 'raise'; readonly group: GroupId; readonly floor: Epoch }
  | { readonly kind: 'collect'; readonly group: GroupId; readonly after: TransactionId | undefined }
  | { readonly kind: 'sweep'; readonly group: GroupId; readonly rows: readonly BranchKey[] }
  | { readonly kind: 'forget'; readonly group: GroupId; readonly ids: readonly TransactionId[] }

/** The time of an event, and a random number from [0, 1). */
export interface EventTime {
  readonly nowMs: number
  readonly fraction: number
}

/** Whether the id is too old for a new branch at this participant. */
export function isExpired(state: CleanupState, id: TransactionId): boolean {
  const cleanup = state.get(groupOf(id))
  return cleanup !== undefined && parseId(id).epoch <= cleanup.horizon
}

/** The highest horizon received from a group, or its floor. 0 if neither is known. */
export function knownHorizon(state: CleanupState, group: GroupId): number {
  return state.get(group)?.horizon ?? 0
}

/** When to send the event `timer`. */
export function cleanupWakeAtMs(state: CleanupState): number | undefined {
  const times = [...state.values()].flatMap(({ atMs }) => atMs ?? [])
  return times.length === 0 ? undefined : Math.min(...times)
}

/**
 * Advances the state in place, and returns the effects to perform. The same state, event and time always give the same
 * result.
 */
export function advanceCleanup(
  state: CleanupState,
  event: CleanupEvent,
  moment: EventTime,
  limits: CleanupLimits,
): readonly CleanupEffect[] {
  switch (event.kind) {
    case 'started':
      for (const [group, floor] of event.floors) {
        const left = { retainingRounds: 1, ...soon(moment, limits) }
        state.set(group, { ...blank, horizon: floor, floor, unanswered: new Map(), ...left })
      }
      return []
    case 'timer':
      return [...state].flatMap(([group, cleanup]) =>
        cleanup.atMs !== undefined && cleanup.atMs <= moment.nowMs ? perform(group, cleanup, moment, limits) : [],
      )
    case 'horizon-seen':
      horizonSeen(state, event, moment, limits)
      return []
    default: {
      const cleanup = state.get(event.group)
      return cleanup === undefined ? [] : stepped(cleanup, event, moment, limits)
    }
  }
}

const blank = {
  step: 'idle',
  atMs: undefined,
  tries: 0,
  retainingRounds: 0,
  retainsRows: false,
  after: undefined,
  forgotten: [],
} as const

/**
 * A random delay before a round. Of all instances that receive a horizon, the first one deletes the rows, and the
 * others find the floor raised.
 */
function soon({ nowMs, fraction }: EventTime, { collectSpreadMs }: CleanupLimits): { readonly atMs: number } {
  return { atMs: nowMs + fraction * collectSpreadMs }
}

function horizonSeen(
  state: CleanupState,
  { group, horizon }: Extract<CleanupEvent, { kind: 'horizon-seen' }>,
  moment: EventTime,
  limits: CleanupLimits,
): void {
  const existing = state.get(group)
  if (horizon <= (existing?.horizon ?? 0) || (existing === undefined && state.size >= maxGroups)) return
  const cleanup = existing ?? { ...blank, horizon, floor: 0 as Epoch, unanswered: new Map() }
  cleanup.horizon = horizon
  state.set(group, cleanup)
  if (cleanup.step === 'idle') cleanup.atMs ??= soon(moment, limits).atMs
}

type Stepped = Exclude<CleanupEvent, { kind: 'started' | 'timer' | 'horizon-seen' }>

function stepped(
  cleanup: GroupCleanup,
  event: Stepped,
  moment: EventTime,
  limits: CleanupLimits,
): readonly CleanupEffect[] {
  const { group } = event
  const startStep = (step: GroupCleanup['step']): readonly CleanupEffect[] => {
    cleanup.step = step
    cleanup.tries = 0
    return perform(group, cleanup, moment, limits)
  }
  const continueRound = (): readonly CleanupEffect[] => {
    if (cleanup.unanswered.size > 0) return startStep('sweep')
    if (cleanup.after !== undefined) return startStep('collect')
    cleanup.retainingRounds = cleanup.retainsRows ? cleanup.retainingRounds + 1 : 0
    endRound(cleanup, moment, limits)
    return []
  }
  switch (event.kind) {
    case 'raised':
      cleanup.floor = event.floor
      if (event.result === 'raised') return startStep('collect')
      cleanup.retainingRounds = 0
      endRound(cleanup, moment, limits)
      return []
    case 'collected': {
      const { last, logged } = event.collected
      cleanup.after = last
      for (const row of logged) cleanup.unanswered.set(row.id, row)
      return continueRound()
    }
    case 'answered': {
      if (cleanup.step !== 'sweep') return []
      const answers = event.answers.filter(({ id }) => cleanup.unanswered.delete(id))
      cleanup.forgotten = answers.filter(({ answer }) => answer === 'forgotten').map(({ id }) => id)
      cleanup.retainsRows ||= cleanup.forgotten.length < answers.length
      if (cleanup.forgotten.length > 0) return startStep('forget')
      return answers.length > 0 ? continueRound() : []
    }
    case 'forgot':
      return continueRound()
    case 'failed':
      cleanup.atMs = moment.nowMs + pauseMs(cleanup.tries, limits.maxInquiryPauseMs, moment, limits)
      return []
  }
}

/**
 * Ends a round. The next one starts with a higher horizon. If rows were left behind, it starts after a pause: their
 * group may need thousands of them for as long as one participant is down.
 */
function endRound(cleanup: GroupCleanup, moment: EventTime, limits: CleanupLimits): void {
  const { retainingRounds, horizon, floor } = cleanup
  cleanup.step = 'idle'
  cleanup.tries = 0
  cleanup.after = undefined
  cleanup.retainsRows = false
  if (retainingRounds > 0)
    cleanup.atMs = moment.nowMs + pauseMs(retainingRounds, limits.maxCollectPauseMs, moment, limits)
  else cleanup.atMs = horizon > floor ? soon(moment, limits).atMs : undefined
}

function perform(
  group: GroupId,
  cleanup: GroupCleanup,
  moment: EventTime,
  limits: CleanupLimits,
): readonly CleanupEffect[] {
  cleanup.tries += 1
  cleanup.atMs = undefined
  if (cleanup.step === 'idle') cleanup.step = cleanup.horizon > cleanup.floor ? 'raise' : 'collect'
  switch (cleanup.step) {
    case 'raise':
      return [{ kind: 'raise', group, floor: cleanup.horizon }]
    case 'collect':
      return [{ kind: 'collect', group, after: cleanup.after }]
    case 'sweep':
      // The answer may be lost, or the group may have no leader.
      cleanup.atMs = moment.nowMs + pauseMs(cleanup.tries, limits.maxInquiryPauseMs, moment, limits)
      return [{ kind: 'sweep', group, rows: [...cleanup.unanswered.values()] }]
    case 'forget':
      return [{ kind: 'forget', group, ids: cleanup.forgotten }]
  }
}

/**
 * The pause before a retry: between half and all of the doubled pause, so that the instances of a participant do not
 * retry at the same moment.
 */
function pauseMs(times: number, maxMs: number, { fraction }: EventTime, { inquiryPauseMs }: CleanupLimits): number {
  return backoffMs(inquiryPauseMs, times - 1, maxMs) * (0.5 + fraction / 2)
}
