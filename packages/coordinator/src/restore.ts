import type { Epoch, KnownStore, ParticipantName, SessionOperation } from '@verdict/protocol'
import { type Entry, type LogIndex, type LogStore, type ReplicaId, type StateSpace, startReplica } from '@verdict/raft'
import { OverlaySpace } from '@verdict/raft/internal'
import { noopBus, systemClock, systemRandom, timers, type World } from '@verdict/runtime'
import {
  type Command,
  type CommandOf,
  decodeCommand,
  type LogTailDecision,
  maxSettledIds,
} from './core/machine/command.ts'
import { lastRevision } from './core/machine/coordination/revisions.ts'
import { type Applied, currentVersion, decisions } from './core/machine/decisions.ts'
import { formatOf, leftStoresFormat } from './core/machine/format.ts'
import { restoreOwner, storeOf } from './core/machine/participant-stores.ts'
import { epochOf, epochsOfFreshIds } from './core/machine/retention.ts'
import { defaultSettings } from './core/settings.ts'
import type { Manifest } from './manifest.ts'

/** Entries that are searched for the last decision. */
const maxLookedThrough = 1_000

/**
 * Entries of the old log that are proposed together: with the largest settings they stay below what a replica accepts
 * at once.
 */
const proposedAtOnce = 64

/** The only replica of a group need not wait for others before it leads. */
const alone = { electionTimeoutMinMs: 100, electionTimeoutMaxMs: 101 }

const maxIntervalMs = 2 ** 31 - 1

/** No group was restored before this time. A clock with an empty battery shows an earlier one. */
const earliestMs = Date.UTC(2026, 0)

/**
 * The epoch of a restored group: the clock's time in seconds. Since an epoch takes ten seconds, no earlier id has such
 * a late epoch, nor has one of an earlier restore from the same backup.
 */
function epochAt(wallMs: number): number {
  return Math.floor(wallMs / 1_000)
}

/** The earliest time at which an epoch may have begun, for a group that was restored before. */
function timeOf(epoch: Epoch): number {
  return epoch * 1_000
}

/**
 * Restores a group with one replica, whose store came from a backup. Transactions that the backup does not know are
 * unaccounted from then on (rule R13). Afterwards the store is closed, and can be started like any other. `wallMs` is
 * the present time and must be right. `laterEntries` are entries of the old log that the store has not applied. Returns
 * the group's epoch.
 */
export async function restoreGroup(
  manifest: Manifest,
  replica: ReplicaId,
  store: LogStore,
  wallMs: number,
  laterEntries: readonly Entry[] = [],
  moves?: StoreMoves,
): Promise<Epoch> {
  const alive = timers.setInterval(() => undefined, maxIntervalMs)
  const { epochMs } = defaultSettings
  try {
    return await restoreIn(
      { clock: systemClock, random: systemRandom },
      { manifest, replica, store, wallMs, epochMs, laterEntries, moves },
    )
  } finally {
    timers.clearInterval(alive)
  }
}

export interface Restoring {
  readonly manifest: Manifest
  readonly replica: ReplicaId
  readonly store: LogStore
  readonly wallMs: number
  /** The length of an epoch. */
  readonly epochMs: number
  /** The entries that follow in the log of the replica that the store came from. They may have been committed. */
  readonly laterEntries: readonly Entry[]
  readonly moves?: StoreMoves | undefined
}

/** The stores that were restored together with a group, and who has done that. */
export interface StoreMoves {
  readonly stores: ReadonlyMap<ParticipantName, KnownStore>
  readonly by: string
  readonly because: string
}

/** As `restoreGroup`, with any clock and random numbers. */
export async function restoreIn(
  world: Pick<World, 'clock' | 'random'>,
  { manifest, replica, store, wallMs, epochMs, laterEntries, moves }: Restoring,
): Promise<Epoch> {
  const decidedAtMs = lastDecidedAtMs(store) ?? earliestMs
  const { promise: leading, resolve, reject } = Promise.withResolvers<void>()
  const running = await startReplica<Applied>({
    sharesMemory: true,
    id: replica,
    store,
    settings: alone,
    machine: currentVersion.machine,
    world: { ...world, bus: noopBus },
    subject: (from, to) => `raft.${from}.${to}`,
    onEvent: (event) => {
      if (event.kind === 'becameLeader') resolve()
      if (event.kind === 'failed') reject(event.error)
    },
  })
  const propose = (command: Command): Promise<Applied> =>
    running.propose(currentVersion.encode(command, formatOf(running.space)))
  try {
    await leading
    const { decided: later, ofSessions } = replayLogTail(new OverlaySpace(running.space), laterEntries)
    // A higher format is left to the operator, so that the previous release can still run the restored group.
    await propose({ kind: 'upgrade', to: leftStoresFormat })
    // Settings get the values that clients have received. One whose change was never committed is in doubt, and may
    // take effect at any time. Locks end with the restore.
    for (let from = 0; from < ofSessions.length; from += proposedAtOnce)
      await Promise.all(ofSessions.slice(from, from + proposedAtOnce).map(propose))
    const epoch = epochOf(running.space)
    const skippedEpochs = epochAt(wallMs) - epoch
    if (wallMs < decidedAtMs || skippedEpochs <= 0) throw wrongClock(wallMs, Math.max(decidedAtMs, timeOf(epoch)))
    const { keptEpochs } = manifest
    // Half of the time for which every record and row is certainly retained, because clocks differ.
    const rowsSinceMs = wallMs - (guaranteedEpochs(keptEpochs) * epochMs) / 2
    const restore = { kind: 'restore', keptEpochs, rowsSinceMs } as const
    await propose({ ...restore, skippedEpochs, later: later.slice(0, maxSettledIds) })
    for (let from = maxSettledIds; from < later.length; from += maxSettledIds)
      await propose({ ...restore, skippedEpochs: 0, later: later.slice(from, from + maxSettledIds) })
    for (const [participant, known] of moves?.stores ?? []) {
      const from = storeOf(running.space, participant)?.mark
      if (moves === undefined || from === undefined || from === known.mark) continue
      const resolution = { by: moves.by, as: restoreOwner, because: moves.because, atMs: Math.round(wallMs) }
      await propose({ kind: 'leave', participant, from, resolution })
      await propose({ kind: 'stand', participant, store: known })
    }
    return epochOf(running.space)
  } finally {
    await running.stop()
  }
}

/** An id may be one epoch old when its transaction is decided, and the present epoch may be nearly over. */
function guaranteedEpochs(keptEpochs: number): number {
  return keptEpochs - epochsOfFreshIds - 1
}

function wrongClock(wallMs: number, knownMs: number): Error {
  const [now, known] = [wallMs, knownMs].map((ms) => new Date(ms).toISOString())
  return new Error(
    `This machine's clock says ${now}, but it was already ${known} before the group was lost. Correct the clock and restore again, because the ids of all later ` +
      'transactions depend on it.',
  )
}

/** When the last decision in a store was made, by the leader's clock; undefined when its log has none any more. */
export function lastDecidedAtMs(store: LogStore): number | undefined {
  const { state, base } = store
  const from = Math.max(base.index + 1, state.appliedIndex - maxLookedThrough) as LogIndex
  if (from > state.appliedIndex) return undefined
  const entries = store.read(from, state.appliedIndex - from + 1, Number.POSITIVE_INFINITY)
  const times = entries.flatMap(({ kind, command }) => {
    const decoded = kind === 'command' ? decodeCommand(command) : undefined
    return decoded?.kind === 'decide' || decoded?.kind === 'decideUnder' ? [decoded.decision.decidedAtMs] : []
  })
  return times.at(-1)
}

/** The content of entries that follow the applied ones of a space. */
interface LogTail {
  readonly decided: readonly LogTailDecision[]
  /**
   * The requests of sessions, to be applied again without the transactions between them. They lead to the results that
   * clients have received, and to the same revisions, which identify sessions and changes.
   */
  readonly ofSessions: readonly Command[]
}

/** Reads such entries. It changes the space as if all of them were committed. */
function replayLogTail(space: StateSpace, entries: readonly Entry[]): LogTail {
  const decided: LogTailDecision[] = []
  const ofSessions: Command[] = []
  for (const { kind, index, command: bytes } of entries) {
    if (kind !== 'command') continue
    const command = decodeCommand(bytes)
    const nextRevision = lastRevision(space) + 1
    const applied = decisions.apply(space, index, bytes)
    if (isOfSession(command)) {
      const again = { ...command, clockUs: Math.max(command.clockUs, nextRevision) }
      ofSessions.push(again.kind === 'act' ? { ...again, deeds: doneOf(again.deeds, applied) } : again)
    }
    if (applied.kind !== 'recorded' || applied.record.index !== index) continue
    const { id, outcome } = applied.record
    decided.push({ id, outcome })
  }
  return { decided, ofSessions }
}

/**
 * The successful operations of a request. Refused changes of settings are left out. Successful ones are repeated
 * without the revision that they expected, since that may be the change of a transaction.
 */
function doneOf(operations: readonly SessionOperation[], applied: Applied): readonly SessionOperation[] {
  const done = applied.kind === 'acted' && applied.acted.kind === 'done' ? applied.acted.done : []
  return operations.flatMap((operation, position): readonly SessionOperation[] => {
    if (operation.kind !== 'set') return [operation]
    const { expect: _, ...change } = operation
    return done[position]?.revision === undefined ? [] : [change]
  })
}

function isOfSession(command: Command): command is CommandOf<'enter' | 'act' | 'end' | 'dismiss'> {
  return ['enter', 'act', 'end', 'dismiss'].includes(command.kind)
}
