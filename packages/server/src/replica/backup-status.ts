import { describeAge } from '@verdict/admin'
import type { BackupReport } from '@verdict/protocol/internal'

/** The scheduled backups of one server, in the output of `verdict status --json` and `verdict doctor --json`. */
export interface BackupStatus {
  /** The name of the server. */
  readonly server: string
  /**
   * `ok`, `pending` before the first backup, `failed`, `overdue`, `off` without `--backups`, or `unknown` if the server
   * is still starting.
   */
  readonly state: 'ok' | 'pending' | 'failed' | 'overdue' | 'off' | 'unknown'
  /** The age of the server's newest complete backup; null if none is known. */
  readonly ageMs: number | null
}

/** Returns the state that a server's report amounts to. */
export function backupStateOf(backups: BackupReport | undefined): Omit<BackupStatus, 'server'> {
  if (backups === undefined) return { state: 'off', ageMs: null }
  const { ageMs = null, failure, isOverdue } = backups
  if (failure !== undefined) return { state: 'failed', ageMs }
  if (isOverdue) return { state: 'overdue', ageMs }
  return { state: ageMs === null ? 'pending' : 'ok', ageMs }
}

/** Describes a state in the words of `verdict status`. */
export function describeBackupState({ state, ageMs }: Omit<BackupStatus, 'server'>): string {
  if (state === 'off') return 'none, because --backups is not set'
  if (state === 'unknown') return 'unknown, because the server is still starting'
  const age = ageMs === null ? 'no good backup yet' : `last good backup ${describeAge(ageMs)} ago`
  return state === 'failed' || state === 'overdue' ? `${state}, ${age}` : age
}
