// The scheduled backups of the group. Every server with `--backups` makes its own.

import { describeAge } from '@verdict/admin'
import { isBackupFailing } from '@verdict/protocol/internal'
import { type BackupStatus, backupStateOf, describeBackupState, nameOf } from '@verdict/server'
import type { Finding } from './finding.ts'
import type { Observation } from './observation.ts'

/** The backups of each server that has answered. Undefined for a group of `verdict replica` processes. */
export function backupsOf({ replicas }: Observation): readonly BackupStatus[] | undefined {
  const all = replicas.flatMap(({ replica, report }): BackupStatus[] => {
    if (report?.server !== undefined) return [{ server: report.server.name, ...backupStateOf(report.server.backups) }]
    return report?.isServer ? [{ server: nameOf(replica), state: 'unknown', ageMs: null }] : []
  })
  return all.length === 0 ? undefined : all
}

/** One line for each server. */
export function listBackups(backups: readonly BackupStatus[] = []): readonly string[] {
  return backups.map((each) => `${each.server}: ${describeBackupState(each)}`)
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
