import { describeAge } from '@verdict/admin'
import { isOpen, type Outcome, type StatusReport } from '@verdict/protocol'
import { manualFinishWarning } from '../findings/finding.ts'
import { table } from '../terminal/table.ts'
import type { Paint } from '../terminal/terminal.ts'
import { program } from './start-command.ts'

/** Shown when the leader reports only the number of transactions, and no list. */
export const tooLarge =
  'The list is too large for a NATS message. Raise max_payload on the NATS servers, or search the logs for the ids.'

/** After this time a participant that has not acknowledged an outcome is probably down. */
const lateMs = 30_000

/** What `verdict txn list --in-doubt --json` prints. */
export interface InDoubtList {
  readonly group: string
  /** Number of transactions that are decided and not settled; `transactions` has the oldest 50. */
  readonly unsettled: number
  readonly transactions: readonly InDoubtTransaction[]
}

export interface InDoubtTransaction {
  readonly id: string
  /** The label that the client gave the transaction (`about`), or null. */
  readonly about: string | null
  readonly outcome: Outcome
  /** Time of the decision in ISO 8601, by the clock of the leader that proposed it. */
  readonly decidedAt: string
  readonly ageMs: number
  /**
   * Participants that have not acknowledged the outcome. A new leader lists all participants until they acknowledge
   * again.
   */
  readonly waitingFor: readonly string[]
  /** Number of open hazards. */
  readonly hazards: number
}

/** The id of a transaction, with its label. */
export function describeId(id: string, about: string | null): string {
  return about === null ? id : `${id} ("${about}")`
}

/** The unsettled transactions of a leader's report, oldest first. */
export function inDoubtList({ group, unsettled, inDoubt }: StatusReport, nowMs: number): InDoubtList {
  const oldestFirst = inDoubt.toSorted((a, b) => a.decidedAtMs - b.decidedAtMs)
  return {
    group,
    unsettled,
    transactions: oldestFirst.map(({ id, about = null, outcome, decidedAtMs, waitingFor, hazards }) => ({
      id,
      about,
      outcome,
      decidedAt: new Date(decidedAtMs).toISOString(),
      ageMs: Math.max(0, nowMs - decidedAtMs), // the clocks of two machines differ
      waitingFor: [...waitingFor],
      hazards: hazards.filter(isOpen).length,
    })),
  }
}

export function describeInDoubt({ group, unsettled, transactions }: InDoubtList, paint: Paint): string {
  if (unsettled === 0) return `group ${group}: no transaction is in doubt\n`
  if (transactions.length === 0) return `group ${group}: ${unsettled} unsettled. ${tooLarge}\n`
  const shown = transactions.length < unsettled ? `, showing the ${transactions.length} oldest` : ''
  const rows = transactions.map(({ id, about, outcome, ageMs, waitingFor, hazards }) => [
    describeId(id, about),
    outcome,
    describeAge(ageMs),
    waitingFor.join(', ') || '-',
    hazards > 0 ? ({ text: String(hazards), style: 'red' } as const) : '0',
  ])
  const columns = [
    { title: 'TRANSACTION' },
    { title: 'OUTCOME' },
    { title: 'AGE', align: 'right' },
    { title: 'WAITING FOR' },
    { title: 'HAZARDS', align: 'right' },
  ] as const
  return `group ${group}: ${unsettled} unsettled${shown}\n\n${table(columns, rows, paint)}`
}

/** Advice for transactions that have waited for long. */
export function adviseOnInDoubt({ transactions }: InDoubtList): string {
  const late = transactions.filter(({ ageMs, hazards }) => ageMs > lateMs && hazards === 0)
  const awaited = [...new Set(late.flatMap(({ waitingFor }) => waitingFor))].join(', ')
  if (awaited === '') return ''
  return `\nCheck that these services and their databases are running: ${awaited}. The group resends the outcomes every few seconds, so nothing else is needed. If a service cannot start, \`verdict service recover\` frees its rows, and the transactions stay listed.
${manualFinishWarning}
If a database is permanently lost, apply its missing changes manually, then record the repair:
  ${program()} txn resolve ID --participant NAME --gone --by NAME --because TEXT --yes
`
}

/** What `verdict txn list --under-way --json` prints. */
export interface UnderWayList {
  readonly group: string
  /** Number of transactions; `transactions` has the oldest of them. */
  readonly underway: number
  readonly transactions: readonly {
    readonly id: string
    /** The label that the client gave the transaction (`about`), or null. */
    readonly about: string | null
    /** How long the leader has known the transaction. */
    readonly ageMs: number
    /** Participants that have not voted yet. */
    readonly waitingFor: readonly string[]
  }[]
}

/** Transactions for which a leader collects votes, oldest first. */
export function underWayList({ group, underway, collecting = [] }: StatusReport): UnderWayList {
  const transactions = collecting.map(({ id, about = null, ageMs, waitingFor }) => {
    return { id, about, ageMs, waitingFor: [...waitingFor] }
  })
  return { group, underway, transactions }
}

export function describeUnderWay({ group, underway, transactions }: UnderWayList, paint: Paint): string {
  if (underway === 0)
    return `group ${group}: no transaction is collecting votes. Transactions that are still making calls are not listed\n`
  if (transactions.length === 0) return `group ${group}: ${underway} collecting votes. ${tooLarge}\n`
  const shown = transactions.length < underway ? `, showing the ${transactions.length} oldest` : ''
  const rows = transactions.map(({ id, about, ageMs, waitingFor }) => {
    return [describeId(id, about), describeAge(ageMs), waitingFor.join(', ') || '-']
  })
  const columns = [{ title: 'TRANSACTION' }, { title: 'AGE', align: 'right' }, { title: 'WAITING FOR' }] as const
  return `group ${group}: ${underway} collecting votes${shown}\n\n${table(columns, rows, paint)}`
}
