// The scheduled backups of the group. Every server with `--backups` makes its own.
import { type BackupReport, isBackupFailing } from '@verdict/protocol/internal'
import { nameOf } from '../replica/replica-id.ts'
import { describeAge } from '../terminal/age.ts'
import type { Finding } from './finding.ts'
import type { Observation } from './observation.ts'

/** The scheduled backups of one server, in the output of `verdict status --json` and `verdict doctor --json`. */
export interface BackupStatus {
  /** The name of the server. */
  readonly server: string
  /** `ok`, `pending` before the first backup, `failed`, `overdue`, `off` without `--backups`, or `unknown` if the server runs release 0.5. */
  readonly state: 'ok' | 'pending' | 'failed' | 'overdue' | 'off' | 'unknown'
  /** The age of the server's newest complete backup; null if none is known. */
  readonly ageMs: number | null
}

/** The backups of each server that has answered. Undefined for a group of `verdict replica` processes. */
export function backupsOf({ replicas }: Observation): readonly BackupStatus[] | undefined {
  const all = replicas.flatMap(({ replica, report }): BackupStatus[] => {
    if (report?.server !== undefined) return [{ server: report.server.name, ...stateOf(report.server.backups) }]
    return report?.isServer ? [{ server: nameOf(replica), state: 'unknown', ageMs: null }] : []
  })
  return all.length === 0 ? undefined : all
}

function stateOf(backups: BackupReport | undefined): Omit<BackupStatus, 'server'> {
  if (backups === undefined) return { state: 'off', ageMs: null }
  const { ageMs = null, failure, isOverdue } = backups
  if (failure !== undefined) return { state: 'failed', ageMs }
  if (isOverdue) return { state: 'overdue', ageMs }
  return { state: ageMs === null ? 'pending' : 'ok', ageMs }
}

/** Describes the backups of one server, as in `last good backup 12 min ago`. */
export function describeBackups(backups: BackupReport | undefined): string {
  return describeState(stateOf(backups))
}

function describeState({ state, ageMs }: Omit<BackupStatus, 'server'>): string {
  if (state === 'off') return 'none, because --backups is not set'
  if (state === 'unknown') return 'unknown, because its release does not report them'
  const age = ageMs === null ? 'no good backup yet' : `last good backup ${describeAge(ageMs)} ago`
  return state === 'failed' || state === 'overdue' ? `${state}, ${age}` : age
}

/** One line for each server. */
export function listBackups(backups: readonly BackupStatus[] = []): readonly string[] {
  return backups.map((each) => `${each.server}: ${describeState(each)}`)
}

/** Servers whose backups fail or are overdue. That can wait as long as another server has a current backup. */
export function backupFindings({ replicas }: Observation): readonly Finding[] {
  const scheduled = replicas.flatMap(({ report }) => {
    const { name, backups } = report?.server ?? {}
    return name === undefined || backups === undefined ? [] : [{ name, ...backups }]
  })
  const current = scheduled.find((each) => each.ageMs !== undefined && !isBackupFailing(each))
  return scheduled.filter(isBackupFailing).map(({ name, ageMs, failure }) => {
    const problem =
      failure === undefined ? `The backup of the server ${name} is overdue.` : `The backups of the server ${name} fail.`
    const age = ageMs === undefined ? 'It has no good backup.' : `Its last good backup is ${describeAge(ageMs)} old.`
    return {
      key: `backups ${name}`,
      level: current === undefined ? 'act' : 'wait',
      summary: `${problem} ${age}`,
      ...(failure !== undefined && { quote: { by: name, text: failure } }),
      data:
        current === undefined
          ? 'Safe while a majority of the volumes exist. No server reports a current backup from which to restore the group.'
          : `Safe. The server ${current.name} has a current backup.`,
      blocked: 'None. Transactions continue.',
      recovery: 'The server tries again within a minute, once it is ready and no earlier attempt hangs.',
      action:
        failure === undefined
          ? `Check that /readyz of ${name} succeeds, and that its folder of --backups responds.`
          : `Fix this error. The folder of --backups must be writable for ${name}, and both it and the volume need free space.`,
      manual: 'docs/operate/runbooks/backup-failing.md',
    }
  })
}
