import { type InjectedFault, seconds } from './fault-injector.ts'
import { type FaultKind, faultKinds } from './plan.ts'
import type { Fall, Supervised } from './supervised.ts'
import type { TransferTotals } from './transfer-totals.ts'

/** A process whose disk is full may end by itself, a little later. */
const fallGraceMs = 3_000

/** Processes that ended by themselves, without a full disk as their reason. */
export function unexplainedFalls(programs: readonly Supervised[], faults: readonly InjectedFault[]): readonly Fall[] {
  const disks = faults.filter(({ kind }) => kind === 'fill disk')
  return programs
    .flatMap(({ falls }) => falls)
    .filter(
      ({ name, atMs }) =>
        !disks.some(
          ({ target, fromMs, toMs }) => target.endsWith(name) && atMs >= fromMs && atMs <= toMs + fallGraceMs,
        ),
    )
}

/** What happened, by numbers. */
export function report({
  totals,
  faults,
  startedMs,
  faultsOverMs,
}: {
  readonly totals: TransferTotals
  readonly faults: readonly InjectedFault[]
  readonly startedMs: number
  readonly faultsOverMs: number
}): string {
  const { begun, committed, aborted, unknown, hazards, doubts, aborts, audits, audited, open } = totals
  const reasons = [...aborts].toSorted((a, b) => b[1] - a[1]).map(([code, count]) => `${code} ${count}`)
  const unavailable = totals.snapshots.filter(({ what }) => what === 'unavailable').length
  const spent = seconds(totals.longestPauseMs(startedMs, faultsOverMs)).trim()
  return [
    `Transfers: ${begun} begun, ${committed} committed, ${aborted} aborted, ${unknown} not known to their clients, ${hazards} with hazards, ${open.size} open`,
    `Committed on the short path: ${totals.committedOnShortPath}`,
    `Aborted because of: ${reasons.join(', ') || 'nothing'}`,
    `In doubt ${doubts} times, and retried`,
    `Audits: ${audited} read the total, ${audits.length - audited} were aborted or in doubt`,
    `Snapshots: ${totals.snapshotsRead()} read the total, ${totals.snapshotsRead(startedMs, faultsOverMs)} of them in the time of the faults, and ${unavailable} were unavailable`,
    `Longest pause without a commit: ${spent}`,
    'Faults, and what became of the transfers that were in flight:',
    ...faultKinds.flatMap((kind) => lineOf(kind, faults, totals)),
  ].join('\n')
}

function lineOf(kind: FaultKind, faults: readonly InjectedFault[], { outcomes }: TransferTotals): readonly string[] {
  const faultsOfKind = faults.filter((fault) => fault.kind === kind)
  if (faultsOfKind.length === 0) return [`  ${kind.padEnd(22)} never`]
  const affected = faultsOfKind.flatMap(({ inFlight }) => inFlight)
  const ended = (what: string): number => affected.filter((transfer) => outcomes.get(transfer) === what).length
  const inVain = faultsOfKind.filter(({ inFlight }) => inFlight.length === 0).length
  const counts = `${String(faultsOfKind.length).padStart(4)} times, ${inVain} in vain; hit ${affected.length}: `
  return [`  ${kind.padEnd(22)} ${counts}${ended('committed')} committed, ${ended('aborted')} aborted`]
}
