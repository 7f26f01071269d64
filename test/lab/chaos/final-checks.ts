import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { promisify } from 'node:util'
import { openingCents } from './bank.ts'
import { readStore } from './books.ts'
import type { Supervised } from './supervised.ts'
import type { System } from './system.ts'
import type { TransferTotals } from './transfer-totals.ts'

/**
 * Once faults have stopped everything is settled within this: longer than any pause between two inquiries of a
 * participant.
 */
export const idleDeadlineMs = 120_000
const pollMs = 200
const patientMs = 15_000 // for the answer of a database on a machine that is busy with other things

const openInPostgres = `select gid as what from pg_prepared_xacts
  union all select 'open: ' || query from pg_stat_activity where state like 'idle in transaction%'
  union all select 'deferred call, ' || state || ': ' || key from verdict.call where participant <> '(received)'`

/** Prepared ones too, and those that XA RECOVER no longer lists though they hold their locks. */
const openInMysql = `select concat('transaction of session ', trx_mysql_thread_id, ' since ', trx_started) as what
  from information_schema.innodb_trx where trx_mysql_thread_id <> connection_id()`

/**
 * Waits until the system commits again and all transactions have ended. Returns what is still open after the time
 * limit, or is wrong.
 */
export async function waitUntilIdle(system: System, totals: TransferTotals): Promise<readonly string[]> {
  const endsAtMs = performance.now() + idleDeadlineMs
  const left = (): number => Math.max(1, endsAtMs - performance.now())
  const starting = Promise.all(system.programs.map((program) => program.start()))
  await Promise.race([starting, pause(left(), undefined, { ref: false })])
  const down = system.programs.filter(({ serves }) => !serves)
  if (down.length > 0) return down.map(({ name }) => `${name} does not serve again`)
  if (!(await getsOn(system, totals, left))) return ['everything serves, and yet transfers and audits do not get on']
  const callers: readonly Supervised[] = [...system.clients, ...system.auditors]
  const obeyed = await Promise.all(callers.map((program) => program.stop(left())))
  const late = callers.filter((_, index) => !obeyed[index])
  if (late.length > 0)
    return late.map(({ name }) => `${name} did not get the outcome of every transaction that it began`)
  for (;;) {
    const open = await whatIsOpen(system)
    if (open.length === 0) return []
    if (left() <= 1) return open
    await pause(pollMs)
  }
}

/** Whether, once nothing is broken, transfers are committed and the total can be read, with locks and by snapshot. */
async function getsOn(system: System, totals: TransferTotals, left: () => number): Promise<boolean> {
  totals.poll()
  const { committed, audited } = totals
  const snapshots = totals.snapshotsRead()
  const hasAudited = (): boolean => totals.audited > audited && totals.snapshotsRead() > snapshots
  while (totals.committed === committed || (system.auditors.length > 0 && !hasAudited())) {
    if (left() <= 1) return false
    await pause(pollMs)
    totals.poll()
  }
  return true
}

async function whatIsOpen(system: System): Promise<readonly string[]> {
  const open = [...(await system.groupProblems())]
  const leader = await system.leader()
  if (leader === undefined) open.push('there is no leader')
  else {
    const { unsettled, underway, hazardous } = leader.status
    if (unsettled + underway + hazardous > 0)
      open.push(`the leader waits: ${unsettled} unsettled, ${underway} under way, ${hazardous} with hazards`)
  }
  for (const database of system.databases) {
    const rows = await database
      .query(database.kind === 'PostgreSQL' ? openInPostgres : openInMysql, patientMs)
      .catch(() => [{ what: 'it does not answer' }])
    open.push(...rows.map(({ what }) => `the database of ${database.name}: ${String(what)}`))
  }
  const { prepared, waiting } = await readStore('vault', system.vaultFolder, 0, 0)
  return [...open, ...[...prepared, ...waiting].map((what) => `vault: ${what}`)]
}

/** Runs the audit as a separate program, which shares no code with what it audits. */
export async function auditIndependently(
  system: System,
  accounts: number,
): Promise<{ readonly balanced: boolean; readonly text: string }> {
  const storeArguments = system.banks.map((name) => {
    const database = system.databases.find((one) => one.name === name)
    return `${name}=${database?.ourUrl ?? system.vaultFolder}`
  })
  const args = [
    '--ledgers',
    system.folder,
    '--accounts',
    String(accounts),
    '--opening',
    String(openingCents),
    ...storeArguments,
  ]
  try {
    const { stdout } = await promisify(execFile)(process.execPath, [join(import.meta.dirname, 'audit.ts'), ...args], {
      maxBuffer: 64 * 1024 * 1024,
    })
    return { balanced: true, text: stdout }
  } catch (error) {
    const { stdout, stderr } = error as { readonly stdout: string; readonly stderr: string }
    return { balanced: false, text: `${stdout}${stderr}` }
  }
}
