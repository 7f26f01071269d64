import { describeAge } from '@verdict/admin'
import { protocolErrors, reasonCodes } from '@verdict/protocol'
import { type ActivityPeriod, type ClientProgress, type CommitProgress, historyMs } from '@verdict/protocol/internal'
import { count, type Finding } from './finding.ts'
import type { Observation } from './observation.ts'
import { findingsOfService, servicesOf } from './services.ts'

// Health needs recent commits. The codes of the aborts choose only the level of these findings, never whether there is
// one. No code proves that an abort was unintended, so only `--fail-on` lets them change an exit code. Failures have
// their own findings in services.ts.

/** So many aborts in a row are no chance: if every second order is sold out, they happen once in a million. */
const minInRow = 20

/** So many aborts are worth a notice if there is no recent commit beside them. */
const minWithoutCommit = 3

/**
 * A client is silent after this many of its usual pauses, but not before `minSilenceMs`. A busy client reports every 5
 * s.
 */
const missedReports = 6
const minSilenceMs = 30_000

const manual = 'docs/operate/runbooks/nothing-commits.md'

/** What clients have reported in the last 15 minutes. */
export interface TransactionTotals {
  readonly committed: number
  readonly aborted: number
  readonly inDoubt: number
  /** The aborts by their reason. The most frequent comes first. */
  readonly aborts: CommitProgress['uncommitted']
}

export function totalsOf({ logged, onePhase, readOnly, inDoubt, aborts }: ActivityPeriod): TransactionTotals {
  const committed = logged + onePhase + readOnly
  return {
    committed,
    aborted: sum(aborts),
    inDoubt,
    aborts: aborts.map((abort) => ({ code: abort.code, count: abort.count })),
  }
}

export function describeTotals({ committed, aborted, inDoubt, aborts }: TransactionTotals): string {
  const codes = aborted === 0 ? '' : ` (${describeCodes(aborts)})`
  const doubts = inDoubt === 0 ? '' : `, ${inDoubt.toLocaleString('en')} in doubt`
  return `Transactions in the last 15 minutes: ${committed.toLocaleString('en')} committed, ${aborted.toLocaleString('en')} aborted${codes}${doubts}.`
}

function sum(aborts: CommitProgress['uncommitted']): number {
  return aborts.reduce((total, abort) => total + abort.count, 0)
}

/** Codes that fit into a line. */
const maxCodes = 6

function describeCodes(aborts: CommitProgress['uncommitted']): string {
  const listed = aborts.slice(0, maxCodes).map((abort) => `${abort.count.toLocaleString('en')} ${abort.code}`)
  return `${listed.join(', ')}${aborts.length > maxCodes ? ', …' : ''}`
}

/** Clients and services whose transactions have stopped committing, and clients that have fallen silent. */
export function commitFindings(observed: Observation): readonly Finding[] {
  const { clients = [], refusing = [] } = observed.activity ?? {}
  const explained = (servicesOf(observed) ?? []).filter((service) =>
    findingsOfService(service).some(({ level, isLinkSymptom }) => level === 'act' || isLinkSymptom),
  )
  return [
    ...clients.flatMap((client) => uncommitted(`begun by ${client.owner}`, client)),
    ...refusing
      .filter(({ participant }) => explained.every((service) => service.participant !== participant))
      .flatMap((service) =>
        uncommitted(`with ${service.participant}`, service).map((found) => ({
          ...found,
          services: [service.participant],
        })),
      ),
    ...clients.flatMap(silence),
  ]
}

const verdictCodes: ReadonlySet<string> = new Set([
  ...Object.values(reasonCodes),
  ...Object.keys(protocolErrors),
  'in-doubt',
])

/**
 * Whether a service has chosen this code for a refusal. A route has only its status to choose, and 409 is the status of
 * a refusal.
 */
function isOwnRefusal({ code }: { readonly code: string }): boolean {
  return code.startsWith('http-') ? code === 'http-409' : !verdictCodes.has(code)
}

function uncommitted(which: string, { uncommitted: aborts, committedMs, quietMs }: CommitProgress): readonly Finding[] {
  const total = sum(aborts)
  const hasRecentCommit = committedMs !== undefined && committedMs < historyMs
  if (quietMs >= historyMs || total < (hasRecentCommit ? minInRow : minWithoutCommit)) return []
  const verb = aborts.some(({ code }) => code === 'in-doubt') ? 'is known to have committed' : 'committed'
  return [
    {
      key: `no commits ${which}`,
      level: total < minInRow || sum(aborts.filter(isOwnRefusal)) > total / 2 ? 'notice' : 'wait',
      mayBeIntended: true,
      summary: `None of the last ${count(total, 'transaction')} ${which} ${verb} (${describeCodes(aborts)}).`,
      ...(committedMs !== undefined && { sinceMs: committedMs }),
      data: 'Safe. Every transaction has one outcome in all services.',
      blocked: 'Their callers get errors or refusals.',
      recovery: 'This ends with the next commit.',
      action:
        'Unless you expect these aborts, check what was deployed or changed last. The console has examples of each code.',
      manual,
    },
  ]
}

function silence({ owner, quietMs, pauseMs = Infinity }: ClientProgress): readonly Finding[] {
  if (quietMs < Math.max(minSilenceMs, missedReports * pauseMs)) return []
  return [
    {
      key: `silent client ${owner}`,
      level: 'notice',
      summary: `The client ${owner} was active, but has been silent for ${describeAge(quietMs)}.`,
      sinceMs: quietMs,
      blocked: 'Unknown. A client that cannot reach NATS cannot report that its transactions fail.',
      action: `If ${owner} should be busy, check that it runs, gets requests and reaches NATS.`,
      manual,
    },
  ]
}

/** Turns the finding that all is well into a notice, unless a recent commit proves it. */
export function requireCommits(healthy: Finding, { activity }: Observation): Finding {
  const totals = activity && totalsOf(activity.total)
  if (totals !== undefined && totals.committed > 0) return healthy
  const isIdle = totals === undefined || totals.aborted + totals.inDoubt === 0
  return {
    ...healthy,
    key: 'no commits',
    level: 'notice',
    summary: 'No problem was found, but no recent commit is known.',
    ...(!isIdle && { blocked: describeTotals(totals) }),
    action: 'If you expect commits, check the logs of your clients.',
    manual,
  }
}
