import type { StoreFinding } from '@verdict/protocol'
import { changing } from './flush-settings.ts'
import type { ServerKind } from './server-kind.ts'

const variable = 'rpl_semi_sync_master_wait_point'

export const waitPointVariables: readonly string[] = ['rpl_semi_sync_master_enabled', variable]

/** With its default wait point, MariaDB confirms XA PREPARE before a semi-synchronous replica has it (rule R13). */
export function findingsOfWaitPoint(kind: ServerKind, variables: ReadonlyMap<string, string>): readonly StoreFinding[] {
  const isSemiSynchronous = kind === 'MariaDB' && variables.get('rpl_semi_sync_master_enabled') === 'ON'
  if (!isSemiSynchronous || variables.get(variable) === 'AFTER_SYNC') return []
  const what = `${variable} is ${variables.get(variable)}, expected AFTER_SYNC: a failover to the replica can lose this service's part of a committed transaction.`
  return [{ severity: 'warning', isUrgent: true, what, cure: changing(kind, variable, 'AFTER_SYNC') }]
}
