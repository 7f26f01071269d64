import { execFile } from 'node:child_process'
import { mkdir, readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { cutText } from '@verdict/protocol'
import { type BackupReport, messageOf } from '@verdict/protocol/internal'
import type { Log } from '@verdict/telemetry'
import { answer, type ProcessState } from '../replica/health.ts'
import type { StoreLocation } from '../store/store-location.ts'

/** How often the schedule is checked. After a failure the server tries again this much later. */
const checkMs = 60_000

/** A copy of the largest store ends within this time. A backup that has been due for longer is overdue. */
const saveMs = 30 * 60_000

/** A server that has started has this long to make up for a backup that it has missed, or to make its first. */
const startMs = 5 * 60_000

/**
 * A supervisor that signals all processes of a server may reach NATS or a backup this much earlier than the server.
 * Only then is their end reported.
 */
export const signalDelayMs = 500

export interface BackupSchedule {
  readonly folder: string
  readonly everyMs: number
  /** How many backups of this server are kept. */
  readonly kept: number
}

export interface BackupSource extends StoreLocation {
  readonly name: string
  readonly state: () => ProcessState
}

/**
 * Saves the group on a schedule. The names of the folders are the only stored state, so a restart neither skips nor
 * repeats a backup, nor resets its age.
 */
export class ScheduledBackups {
  readonly #schedule: BackupSchedule
  readonly #source: BackupSource
  readonly #log: Log
  readonly #signal: AbortSignal
  /** When this server made the backups that were in the folder at the last check. */
  #savedAtMs: readonly number[] = []
  /** When this process first had a replica to save. */
  #servingSinceMs: number | undefined
  #failure: string | undefined

  constructor(schedule: BackupSchedule, source: BackupSource, log: Log, signal: AbortSignal) {
    this.#schedule = schedule
    this.#source = source
    this.#log = log
    this.#signal = signal
  }

  /** Runs the schedule until the signal aborts. */
  start(): void {
    void this.#check()
  }

  /** The state for operators. It never reads the folder, which may hang. */
  get report(): BackupReport {
    const { everyMs } = this.#schedule
    const ageMs = this.#ageMs
    const isStarting = this.#servingSinceMs === undefined || performance.now() - this.#servingSinceMs < startMs
    return {
      everyMs: Math.min(Math.ceil(everyMs), Number.MAX_SAFE_INTEGER),
      ...(Number.isFinite(ageMs) && { ageMs }),
      ...(this.#failure !== undefined && { failure: this.#failure }),
      ...(ageMs > everyMs + saveMs && !isStarting && { isOverdue: true }),
    }
  }

  /**
   * Infinite without a backup. The distance counts, so that a backup that a wrong clock has dated in the future does
   * not stop the schedule.
   */
  get #ageMs(): number {
    return this.#savedAtMs.reduce((least, atMs) => Math.min(least, Math.abs(Date.now() - atMs)), Infinity)
  }

  async #check(): Promise<void> {
    const { folder, everyMs } = this.#schedule
    const state = this.#source.state()
    // A new group has a leader a moment before it has applied its first entry.
    const hasData = state.phase === 'serving' && state.coordinator.status().appliedIndex > 0
    const isReady = hasData && answer('GET', '/readyz', state).code === 200
    try {
      if (state.phase === 'serving') await this.#saveIfDue(state.coordinator.status().group, isReady)
    } catch (error) {
      await new Promise((resolve) => setTimeout(resolve, signalDelayMs).unref())
      if (this.#signal.aborted) return
      const failure = describeFailure(error)
      this.#failure = cutText(failure)
      // A server that is not ready checks every second.
      if (isReady) this.#log.error({ folder }, `The group could not be saved. ${failure}`)
    }
    const pauseMs = Math.min(isReady ? checkMs : 1_000, everyMs / 4)
    if (!this.#signal.aborted) setTimeout(() => void this.#check(), pauseMs).unref()
  }

  /** A replica that is not ready may lag behind, so its server only reads the age of its backups. */
  async #saveIfDue(group: string, isReady: boolean): Promise<void> {
    const { folder, everyMs, kept } = this.#schedule
    this.#servingSinceMs ??= performance.now()
    await mkdir(folder, { recursive: true })
    // Several servers may share the folder. The backups of an earlier group are never deleted.
    const prefix = `${group}-${this.#source.name}-`
    const own = (await readdir(folder)).filter((name) => name.startsWith(prefix)).toSorted()
    const timeIn = (name: string): number => timeOf(name.slice(prefix.length))
    const saved = own.filter((name) => !Number.isNaN(timeIn(name)))
    this.#savedAtMs = saved.map(timeIn)
    if (this.#ageMs < everyMs) this.#failure = undefined
    if (this.#ageMs < everyMs || !isReady) return
    // What a crash has left goes first, because it may have filled the disk.
    await this.#remove(own.filter((each) => /^\d{8}T\d{6}Z\.draft-/.test(each.slice(prefix.length))))
    const name = `${prefix}${new Date().toISOString().replaceAll(/[-:]|\.\d+/g, '')}`
    await this.#save(join(folder, name))
    this.#savedAtMs = [timeIn(name)]
    this.#failure = undefined
    this.#log.info({ folder: join(folder, name) }, 'saved the group')
    await this.#remove(saved.slice(0, Math.max(0, saved.length + 1 - kept)))
  }

  /** Another process copies the store, so that commits do not wait for it. */
  async #save(to: string): Promise<void> {
    const { dataFolder, manifest } = this.#source
    const command = ['group', 'save', '--to', to, '--data-folder', dataFolder, '--group-file', manifest]
    await promisify(execFile)(process.execPath, [...process.execArgv, process.argv[1] ?? '', ...command], {
      signal: this.#signal,
      timeout: saveMs,
    })
  }

  async #remove(names: readonly string[]): Promise<void> {
    for (const name of names) await rm(join(this.#schedule.folder, name), { recursive: true, force: true })
  }
}

/**
 * The error of a child process begins with its whole command line, which would leave no room for the cause in a report.
 */
function describeFailure(error: unknown): string {
  const { killed, signal, stderr }: Partial<Record<'killed' | 'signal' | 'stderr', unknown>> = Object(error)
  if (killed === true) return `Copying the store took longer than ${saveMs / 60_000} minutes.`
  if (typeof signal === 'string') return `The process that copies the store was ended by ${signal}.`
  return (typeof stderr === 'string' && stderr.trim()) || messageOf(error)
}

/** Reads a time such as 20260131T120000Z. NaN for any other text. */
function timeOf(text: string): number {
  const parts = /^(\d{4})(\d\d)(\d\d)T(\d\d)(\d\d)(\d\d)Z$/.exec(text)
  return parts === null ? Number.NaN : Date.parse(`${parts.slice(1, 4).join('-')}T${parts.slice(4).join(':')}Z`)
}
