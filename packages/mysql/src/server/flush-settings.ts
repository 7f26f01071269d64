// Checks that the server flushes XA PREPARE and commits, so that a vote survives a crash.
import type { Fault } from '@verdict/sql'
import type { ServerKind } from './server-kind.ts'

/** The settings that decide whether a commit outlives a power cut. They may change at any time. */
export interface FlushSettings {
  readonly flushLog: number
  readonly hasBinaryLog: number
  readonly syncBinaryLog: number
}

export const flushSettings =
  '@@innodb_flush_log_at_trx_commit as flushLog, @@log_bin as hasBinaryLog, @@sync_binlog as syncBinaryLog'

/** SQL: whether the server flushes its commits now. */
export const isFlushing = '@@innodb_flush_log_at_trx_commit = 1 and (@@log_bin = 0 or @@sync_binlog = 1)'

/** The command that changes a server setting permanently. A managed server may not allow it. */
export function changing(kind: ServerKind, name: string, value: string): string {
  return kind === 'MySQL'
    ? `Run SET PERSIST ${name} = ${value}, or set it in the parameter group or the flags of a managed server.`
    : `Run SET GLOBAL ${name} = ${value}, and write it into the server's configuration.`
}

/** Why a server does not flush its commits. */
export function unflushed(
  kind: ServerKind,
  { flushLog, hasBinaryLog, syncBinaryLog }: FlushSettings,
): readonly Fault[] {
  const found: Fault[] = []
  if (flushLog !== 1)
    found.push({
      what: `innodb_flush_log_at_trx_commit is ${flushLog}, expected 1: a crash can lose prepared transactions.`,
      cure: changing(kind, 'innodb_flush_log_at_trx_commit', '1'),
    })
  if (hasBinaryLog === 1 && syncBinaryLog !== 1)
    found.push({
      what: `sync_binlog is ${syncBinaryLog}, expected 1: after a power cut, the binary log and the replicas can lack prepared transactions.`,
      cure: changing(kind, 'sync_binlog', '1'),
    })
  return found
}
