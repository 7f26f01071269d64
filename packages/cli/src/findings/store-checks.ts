import { describeAge } from '@verdict/admin'
import type { RunningInstance, StoreCondition } from '@verdict/protocol'
import { nameOf, showClaims } from '../terminal/keys.ts'
import { describeAffectedByDatabase } from './affected-instances.ts'
import type { Examination } from './check.ts'
import { copyAdvice, count, type Finding, urgentBranchMs, urgentCallMs, urgentLockMs } from './finding.ts'
import { leaderReport } from './observation.ts'

/** A lock is rarely meant to be held for longer while others wait. */
const longLockMs = 3_600_000

/** Calls are due at most some seconds before an instance makes them. */
const lateCallMs = 5 * 60_000

/** What each service, and each given database, reports of its store. */
export function checkDatabases(examination: Examination): readonly Finding[] | undefined {
  const conditions = conditionsOf(examination)
  if (conditions.length === 0) return undefined
  const found = new Map<string, Finding>()
  for (const { name, condition } of conditions)
    for (const { severity, what, cure, isUrgent } of condition.findings) {
      // Instances of one service find the same, with other numbers.
      const key = `database ${name} ${cure}`
      const instances = examination.instances?.filter(({ participant }) => participant === name) ?? []
      const summary = `${name}: ${what}${describeAffectedByDatabase(instances, cure)}`
      found.set(key, {
        key,
        level: severity === 'error' || isUrgent ? 'act' : 'wait',
        summary,
        action: cure,
        ...(isUrgent && { services: [name] }),
      })
    }
  return [...found.values()]
}

/** No database has prepared transactions of a group that is no more. */
export function checkOrphans(examination: Examination): readonly Finding[] | undefined {
  const group = leaderReport(examination)?.group
  const conditions = conditionsOf(examination)
  if (group === undefined || conditions.length === 0) return undefined
  const found = new Map<string, Finding>()
  for (const { name, condition } of conditions)
    for (const old of condition.old ?? []) {
      if (old.group === group) continue
      const key = `orphans ${old.group} ${old.name}`
      found.set(key, {
        key,
        level: old.oldestMs > urgentBranchMs ? 'act' : 'wait',
        summary: `${name}: ${count(old.count, 'transaction')} of the group ${old.group} ${old.count === 1 ? 'has' : 'have'} been prepared for ${describeAge(old.oldestMs)}, and ${old.count === 1 ? 'locks' : 'lock'} rows. This group is ${group}.`,
        action:
          `${copyAdvice} Otherwise start that group, so that it can finish ${old.count === 1 ? 'it' : 'them'}. If the group is permanently lost, ` +
          `run \`verdict group reconcile --apply\`. If that finds no proof, check whether the other databases have committed their part, then commit or roll back ${old.name} to match.`,
      })
    }
  return [...found.values()]
}

/** No process has waited long for a lock, and no deferred call has failed or is overdue. */
export function checkWaiting({ locks, instances }: Examination): readonly Finding[] | undefined {
  if (locks === undefined && instances === undefined) return undefined
  return [...(locks ?? []).flatMap(longLock), ...lateCalls(instances ?? [])]
}

function longLock(lock: Parameters<typeof showClaims>[0]): readonly Finding[] {
  const { holders, waiting } = showClaims(lock)
  const [holder] = holders
  if (holder === undefined || waiting === 0 || holder.ageMs < longLockMs) return []
  const name = nameOf(lock.place)
  const isUrgent = holder.ageMs > urgentLockMs
  return [
    {
      key: `lock ${name}`,
      level: isUrgent ? 'act' : 'wait',
      summary: `${holder.owner} has held the lock ${name} for ${describeAge(holder.ageMs)}, and ${waiting === 1 ? 'another process waits' : `${waiting} processes wait`} for it.`,
      action: `Check what ${holder.process ?? 'it'} is doing. If it hangs, release the lock with \`verdict lock end ${name} --by NAME --because TEXT\`.${isUrgent ? ' If it is meant to hold the lock for as long as it runs, use leader election instead of a lock.' : ''}`,
    },
  ]
}

/** Deferred calls that have failed permanently or are overdue. */
export function lateCalls(instances: readonly RunningInstance[]): readonly Finding[] {
  const found = new Map<string, Finding>()
  // Instances poll at different times, so their reports differ. The longest wait is sorted last, so that its finding
  // overwrites the others of the same service.
  const byWait = instances.toSorted((one, other) => (one.calls?.dueForMs ?? 0) - (other.calls?.dueForMs ?? 0))
  for (const { participant, calls } of byWait) {
    if (calls === undefined) continue
    const { failed, dueForMs } = calls
    const action = `Run \`verdict call list ${participant}\` to see why.`
    if (failed > 0)
      found.set(`failed ${participant}`, {
        key: `failed calls ${participant}`,
        level: 'act',
        summary: `${participant}: ${count(failed, 'deferred call')} ${failed === 1 ? 'has failed permanently or was' : 'have failed permanently or were'} stopped.`,
        action,
      })
    const isUrgent = dueForMs > urgentCallMs
    if (dueForMs > lateCallMs)
      found.set(`late ${participant}`, {
        key: `late calls ${participant}`,
        level: isUrgent ? 'act' : 'wait',
        summary: `${participant}: a deferred call has been overdue for ${describeAge(dueForMs)}.`,
        action: isUrgent
          ? `${action} Then deploy the missing operation, start the called service, or run more instances, as docs/operate/runbooks/calls-waiting.md explains.`
          : action,
      })
  }
  return [...found.values()]
}

/** The conditions that instances have reported, and those of `--database`. */
export function conditionsOf({
  instances = [],
  databases = [],
}: Examination): readonly { readonly name: string; readonly condition: StoreCondition }[] {
  return [
    ...instances.flatMap(({ participant, condition }) =>
      condition === undefined ? [] : [{ name: participant as string, condition }],
    ),
    ...databases.map(({ variable, condition }) => ({ name: variable, condition })),
  ]
}
