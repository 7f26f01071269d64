// What a `verdict server` reports of itself. The report is informational and affects no decision.
import { z } from 'zod'
import { note } from '../model/decision-record.ts'
import { index, objectOf } from '../model/schema.ts'
import { type ServerLinks, serverLinkFields } from './reach.ts'

/** The state of the scheduled backups of one server. */
export interface BackupReport {
  /** The planned time between two backups. */
  readonly everyMs: number
  /** The age of its newest complete backup of this group. Absent if it has found none. */
  readonly ageMs?: number
  /** Why the last attempt failed. Absent if it succeeded, or if no backup is due. */
  readonly failure?: string
  /** A backup has been due for longer than one may take. */
  readonly isOverdue?: true
}

/** The links and the backups of one server. */
export interface ServerReport extends ServerLinks {
  /** Absent if it runs without `--backups`. */
  readonly backups?: BackupReport
}

export const serverReport: z.ZodType<ServerReport> = objectOf<ServerReport>()({
  ...serverLinkFields,
  backups: z.exactOptional(
    objectOf<BackupReport>()({
      everyMs: index,
      ageMs: z.exactOptional(index),
      failure: z.exactOptional(note),
      isOverdue: z.exactOptional(z.literal(true)),
    }),
  ),
})

/** Whether the last backup has failed, or the next one is overdue. */
export function isBackupFailing({ failure, isOverdue }: BackupReport): boolean {
  return failure !== undefined || isOverdue === true
}
