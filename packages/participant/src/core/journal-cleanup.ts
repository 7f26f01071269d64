import { type Epoch, type GroupId, groupOf, parseId, type SweepAnswer, type TransactionId } from '@verdict/protocol'
import { backoffMs } from '@verdict/runtime/internal'
import type { BranchKey, Collected } from './row.ts'

/** Limit on the groups whose floors are kept. A namespace has few. Rows of further groups are never deleted, since their age is unknown. */
const maxGroups = 1_024

/** The floor of one group, and the progress of deleting the rows below it. */
interface GroupCleanup {
  /** The highest horizon received. No branch is opened for ids at or below it. */
  horizon: Epoch
  /** The highest durable floor that this instance knows of. */
  floor: Epoch
  /**
   * The step of the present round. A round raises the floor, then reads the rows below it page by page. For each page it asks the group
   * which committed rows it has deleted, and deletes those here, too. `rest`: between two rounds.
   */
  step: 'rest' | 'raise' | 'collect' | 'ask' | 'forget'
  /** When the next round begins, or the step is retried. Undefined while there is nothing to do, or the resource is working. */
  atMs: number | undefined
  /** How often the step was tried in a row. */
  tries: number
  /** How many rounds in a row left rows that their group still needs. */
  leavingRounds: number
  /** Whether the present round leaves any such rows. */
  leaves: boolean
  /** The last row of the page before. Undefined for the first page. */
  after: TransactionId | undefined
  /** Rows of the page for which the group has not answered yet. */
  readonly asked: Map<TransactionId, BranchKey>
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
  | { readonly kind: 'heard'; readonly group: GroupId; readonly horizon: Epoch }
  | { readonly kind: 'raised'; readonly group: GroupId; readonly floor: Epoch; readonly came: 'raised' | 'stood' }
  | { readonly kind: 'collected'; readonly group: GroupId; readonly collected: Collected }
  | { readonly kind: 'answered'; readonly group: GroupId; readonly answers: SweepAnswer['answers'] }
  | { readonly kind: 'forgot'; readonly group: GroupId }
  /** The resource failed to perform an effect. */
  | { readonly kind: 'failed'; readonly group: GroupId }
  | { readonly kind: 'woke' }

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
export function isExpired(forgetting: CleanupState, id: TransactionId): boolean {
  const memory = forgetting.get(groupOf(id))
  return memory !== undefined && parseId(id).epoch <= memory.horizon
}

/** The highest horizon received from a group, or its floor. 0 if neither is known. */
export function knownHorizon(forgetting: CleanupState, group: GroupId): number {
  return forgetting.get(group)?.horizon ?? 0
}

/** When to send the event `woke`. */
export function cleanupWakeAtMs(forgetting: CleanupState): number | undefined {
  const times = [...forgetting.values()].flatMap(({ atMs }) => atMs ?? [])
  return times.length === 0 ? undefined : Math.min(...times)
}

/** Advances the state in place, and returns the effects to perform. The same state, event and time always give the same result. */
export function advanceCleanup(
  forgetting: CleanupState,
  event: CleanupEvent,
  moment: EventTime,
  limits: CleanupLimits,
): readonly CleanupEffect[] {
  switch (event.kind) {
    case 'started':
      for (const [group, floor] of event.floors) {
        const left = { leavingRounds: 1, ...soon(moment, limits) }
        forgetting.set(group, { ...blank, horizon: floor, floor, asked: new Map(), ...left })
      }
      return []
    case 'woke':
      return [...forgetting].flatMap(([group, memory]) =>
        memory.atMs !== undefined && memory.atMs <= moment.nowMs ? perform(group, memory, moment, limits) : [],
      )
    case 'heard':
      heard(forgetting, event, moment, limits)
      return []
    default: {
      const memory = forgetting.get(event.group)
      return memory === undefined ? [] : stepped(memory, event, moment, limits)
    }
  }
}

const blank = {
  step: 'rest',
  atMs: undefined,
  tries: 0,
  leavingRounds: 0,
  leaves: false,
  after: undefined,
  forgotten: [],
} as const

/**
 * A random delay before a round. Of all instances that receive a horizon, the first one deletes the rows, and the others find the floor
 * raised.
 */
function soon({ nowMs, fraction }: EventTime, { collectSpreadMs }: CleanupLimits): { readonly atMs: number } {
  return { atMs: nowMs + fraction * collectSpreadMs }
}

function heard(
  forgetting: CleanupState,
  { group, horizon }: Extract<CleanupEvent, { kind: 'heard' }>,
  moment: EventTime,
  limits: CleanupLimits,
): void {
  const known = forgetting.get(group)
  if (horizon <= (known?.horizon ?? 0) || (known === undefined && forgetting.size >= maxGroups)) return
  const memory = known ?? { ...blank, horizon, floor: 0 as Epoch, asked: new Map() }
  memory.horizon = horizon
  forgetting.set(group, memory)
  if (memory.step === 'rest') memory.atMs ??= soon(moment, limits).atMs
}

type Stepped = Exclude<CleanupEvent, { kind: 'started' | 'woke' | 'heard' }>

function stepped(
  memory: GroupCleanup,
  event: Stepped,
  moment: EventTime,
  limits: CleanupLimits,
): readonly CleanupEffect[] {
  const { group } = event
  const go = (step: GroupCleanup['step']): readonly CleanupEffect[] => {
    memory.step = step
    memory.tries = 0
    return perform(group, memory, moment, limits)
  }
  const goOn = (): readonly CleanupEffect[] => {
    if (memory.asked.size > 0) return go('ask')
    if (memory.after !== undefined) return go('collect')
    memory.leavingRounds = memory.leaves ? memory.leavingRounds + 1 : 0
    rest(memory, moment, limits)
    return []
  }
  switch (event.kind) {
    case 'raised':
      memory.floor = event.floor
      if (event.came === 'raised') return go('collect')
      memory.leavingRounds = 0
      rest(memory, moment, limits)
      return []
    case 'collected': {
      const { last, logged } = event.collected
      memory.after = last
      for (const row of logged) memory.asked.set(row.id, row)
      return goOn()
    }
    case 'answered': {
      if (memory.step !== 'ask') return []
      const answers = event.answers.filter(({ id }) => memory.asked.delete(id))
      memory.forgotten = answers.filter(({ answer }) => answer === 'forgotten').map(({ id }) => id)
      memory.leaves ||= memory.forgotten.length < answers.length
      if (memory.forgotten.length > 0) return go('forget')
      return answers.length > 0 ? goOn() : []
    }
    case 'forgot':
      return goOn()
    case 'failed':
      memory.atMs = moment.nowMs + pauseMs(memory.tries, limits.maxInquiryPauseMs, moment, limits)
      return []
  }
}

/**
 * Ends a round. The next one starts with a higher horizon. If rows were left behind, it starts after a pause: their group may need
 * thousands of them for as long as one participant is down.
 */
function rest(memory: GroupCleanup, moment: EventTime, limits: CleanupLimits): void {
  const { leavingRounds, horizon, floor } = memory
  memory.step = 'rest'
  memory.tries = 0
  memory.after = undefined
  memory.leaves = false
  if (leavingRounds > 0) memory.atMs = moment.nowMs + pauseMs(leavingRounds, limits.maxCollectPauseMs, moment, limits)
  else memory.atMs = horizon > floor ? soon(moment, limits).atMs : undefined
}

function perform(
  group: GroupId,
  memory: GroupCleanup,
  moment: EventTime,
  limits: CleanupLimits,
): readonly CleanupEffect[] {
  memory.tries += 1
  memory.atMs = undefined
  if (memory.step === 'rest') memory.step = memory.horizon > memory.floor ? 'raise' : 'collect'
  switch (memory.step) {
    case 'raise':
      return [{ kind: 'raise', group, floor: memory.horizon }]
    case 'collect':
      return [{ kind: 'collect', group, after: memory.after }]
    case 'ask':
      // The answer may be lost, or the group may have no leader.
      memory.atMs = moment.nowMs + pauseMs(memory.tries, limits.maxInquiryPauseMs, moment, limits)
      return [{ kind: 'sweep', group, rows: [...memory.asked.values()] }]
    case 'forget':
      return [{ kind: 'forget', group, ids: memory.forgotten }]
  }
}

/**
 * The pause before a retry: between half and all of the doubled pause, so that the instances of a participant do not retry at the same
 * moment.
 */
function pauseMs(times: number, maxMs: number, { fraction }: EventTime, { inquiryPauseMs }: CleanupLimits): number {
  return backoffMs(inquiryPauseMs, times - 1, maxMs) * (0.5 + fraction / 2)
}
