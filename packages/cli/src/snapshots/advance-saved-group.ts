import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { CommandError } from '@verdict/admin'
import { lastDecidedAtMs } from '@verdict/coordinator'
import { type ReplayResult, replayLog } from '@verdict/coordinator/internal'
import type { LogPosition } from '@verdict/protocol/internal'
import { identifyLmdbStore, type LogStore, openLmdbStore } from '@verdict/raft'
import { copyUncheckedLmdbStore, inspectLmdbStore, openLmdbCopy } from '@verdict/raft/internal'
import { timers } from '@verdict/runtime'
import { type SavedReplica, saveGroup, storeFolder, toIsoTime } from '../commands/backup.ts'

// A group that is saved before the snapshot lacks settings that belong to the dumps, and one that is saved after it has
// commits and settings that the dumps lack. A store cannot be taken back, and copying it takes too long to hold commits
// meanwhile. So the group is saved before the snapshot, and a second copy supplies the log entries up to the snapshot's
// position. This works however often settings change.
//
// The replica must still have those entries when it makes the second copy. A check of a large store takes long, so the
// saved store is checked only at the end. Of the second copy only the log is read, which has its own checksums.

/** How often the store is copied again while its replica is behind. */
const maxCopies = 6

/** The pause before the next copy is this long, times the number of copies so far: 7.5 s in total. */
const pauseMs = 500

const failures: Record<Exclude<ReplayResult, 'replayed'>, string> = {
  behind:
    'has not reached the moment of the snapshot, so it is stopped or lags behind its group. Check it with `verdict status`, or run the command on the machine of another replica.',
  diverged:
    'has log entries that the running group has not committed. Check with `verdict status` that it is a current replica, and try again.',
  compacted:
    'has already deleted the log entries from just before the snapshot. Try again when the group is less busy, or on a replica that does not lag behind.',
  reconfigured:
    "has recorded a change of the group's replicas during the backup. Try again when that change is complete.",
}

/** Saves the group before a snapshot. The result is not checked until `advanceSavedGroup` has completed it. */
export async function saveEarlierGroup(replica: SavedReplica, folder: string, sinceMs?: number): Promise<void> {
  await saveGroup(replica, folder, sinceMs, copyUncheckedLmdbStore)
}

/**
 * Brings the group that was saved in a folder to the log position of a snapshot, and checks it. Returns the time of its
 * last decision.
 * @throws CommandError, or StoreError if the saved store is damaged
 */
export async function advanceSavedGroup(
  replica: SavedReplica,
  folder: string,
  position: LogPosition,
  signal: AbortSignal,
): Promise<string | null> {
  for (let copies = 1; ; copies += 1) {
    signal.throwIfAborted()
    const result = await replayFromNewCopy(folder, replica, position)
    if (result === 'replayed')
      return await withSaved(folder, openLmdbStore, (saved) => toIsoTime(lastDecidedAtMs(saved)))
    if (result !== 'behind' || copies === maxCopies)
      throw new CommandError(
        'unsafe',
        `No backup was made, because the replica in ${replica.dataFolder} ${failures[result]}`,
      )
    await new Promise<void>((resolve) => timers.setTimeout(resolve, copies * pauseMs))
  }
}

async function replayFromNewCopy(folder: string, replica: SavedReplica, position: LogPosition): Promise<ReplayResult> {
  const laterFolder = `${folder}.later`
  await saveGroup(replica, laterFolder, undefined, copyUncheckedLmdbStore)
  try {
    return await withSaved(folder, openLmdbCopy, (saved) =>
      withSaved(laterFolder, inspectLmdbStore, (later) => replayLog(saved, later, position)),
    )
  } finally {
    await rm(laterFolder, { recursive: true })
  }
}

async function withSaved<T>(
  folder: string,
  open: typeof openLmdbStore,
  use: (store: LogStore) => T | Promise<T>,
): Promise<T> {
  const path = join(folder, storeFolder)
  const identity = await identifyLmdbStore(path)
  if (identity === undefined) throw new Error('broken invariant: a saved group has a store')
  const store = await open({ path, ...identity })
  try {
    return await use(store)
  } finally {
    await store.close()
  }
}
