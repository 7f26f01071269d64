import { execFile } from 'node:child_process'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { messageOf } from '@verdict/protocol/internal'
import type { Log } from '@verdict/telemetry'
import type { StoreLocation } from '../commands/store-location.ts'

/** How often the schedule is checked. After a failure the server tries again this much later. */
const checkMs = 60_000

/** A copy of the largest store ends within this time. */
const saveMs = 30 * 60_000

export interface BackupSchedule {
  readonly folder: string
  readonly everyMs: number
  /** How many backups of this server are kept. */
  readonly kept: number
}

export interface BackupSource extends StoreLocation {
  readonly name: string
  /** The id of the group, but only while the replica is ready, so that it does not lag behind. */
  readonly readyGroup: () => string | undefined
}

/** Saves the group on a schedule. The names of the folders are the only state, so a restart neither skips nor repeats a backup. */
export function scheduleBackups(schedule: BackupSchedule, source: BackupSource, log: Log, signal: AbortSignal): void {
  const check = async (): Promise<void> => {
    const group = source.readyGroup()
    try {
      if (group !== undefined) await saveIfDue(schedule, source, group, log, signal)
    } catch (error) {
      if (!signal.aborted) log.error({ folder: schedule.folder }, `The group could not be saved. ${messageOf(error)}`)
    }
    const pauseMs = Math.min(group === undefined ? 1_000 : checkMs, schedule.everyMs / 4)
    if (!signal.aborted) setTimeout(() => void check(), pauseMs).unref()
  }
  void check()
}

async function saveIfDue(
  { folder, everyMs, kept }: BackupSchedule,
  source: BackupSource,
  group: string,
  log: Log,
  signal: AbortSignal,
): Promise<void> {
  await mkdir(folder, { recursive: true })
  // Several servers may share the folder. The backups of an earlier group are never deleted.
  const prefix = `${group}-${source.name}-`
  const own = (await readdir(folder)).filter((name) => name.startsWith(prefix)).toSorted()
  const saved = own.filter((name) => !Number.isNaN(timeOf(name.slice(prefix.length))))
  if (saved.some((name) => Math.abs(Date.now() - timeOf(name.slice(prefix.length))) < everyMs)) return
  const remove = async (names: readonly string[]): Promise<void> => {
    for (const each of names) await rm(join(folder, each), { recursive: true, force: true })
  }
  // What a crash has left goes first, because it may have filled the disk.
  await remove(own.filter((each) => /^\d{8}T\d{6}Z\.draft-/.test(each.slice(prefix.length))))
  const name = `${prefix}${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}`
  // Another process copies the store, so that commits do not wait for it.
  const command = [
    'group',
    'save',
    '--to',
    join(folder, name),
    '--data-folder',
    source.dataFolder,
    '--group-file',
    source.manifest,
  ]
  await promisify(execFile)(process.execPath, [...process.execArgv, process.argv[1] ?? '', ...command], {
    signal,
    timeout: saveMs,
  })
  log.info({ folder: join(folder, name) }, 'saved the group')
  await remove(saved.slice(0, Math.max(0, saved.length + 1 - kept)))
}

/** Reads a time such as 20260131T120000Z. NaN for any other text. */
function timeOf(text: string): number {
  const parts = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(text)
  return parts === null ? Number.NaN : Date.parse(`${parts.slice(1, 4).join('-')}T${parts.slice(4).join(':')}Z`)
}
