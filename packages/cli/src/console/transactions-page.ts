import { ownerOf } from '@verdict/protocol'
import { type ListedTransaction, otherAborts } from '@verdict/protocol/internal'
import {
  describeServices,
  explainAbort,
  listReported,
  type ReportedTransaction,
  servicesIn,
} from '../findings/abort-reasons.ts'
import { leaderReport, type Observation } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { shortId } from '../requests/typed-ids.ts'
import { age, amount, milliseconds, time, writeFacts, writeFilter, writeTable } from './elements.ts'
import { type Page, pathOf, writeText } from './page.ts'

/** A transaction that a coordinator in this process has decided. */
export type DecidedTransaction = Pick<ListedTransaction, 'id' | 'outcome' | 'atMs'>

const outcomes = { committed: 'Committed', aborted: 'Aborted', 'in-doubt': 'In doubt' } as const

const unknownRecent = markup`<p>The recent transactions are unknown, because the leader has not sent them.</p>`

/** Links an abort code to its transactions. */
export function linkToAborts(code: string): Markup {
  const query = code === otherAborts ? '' : `?${new URLSearchParams({ code }).toString()}`
  return markup`<a href="aborts${query}">${code}</a>`
}

/** Lists the unfinished transactions, and the recent ones that match the `service`, `outcome` and `code` of a query. */
export function transactionsPage(
  observed: Observation,
  query: URLSearchParams,
  decided: readonly DecidedTransaction[] = [],
): Page {
  const filter = new URLSearchParams([...query].filter(([name]) => ['service', 'outcome', 'code'].includes(name)))
  const isKnown = observed.activity !== undefined || decided.length > 0
  const body =
    leaderReport(observed) === undefined
      ? markup`<p>Transactions cannot be listed, because the group has no leader or does not answer.</p>`
      : [writeUnfinished(observed), isKnown ? writeRecent(listReported(observed, decided), filter) : unknownRecent]
  const main = markup`<main class="subject"><h1>Transactions</h1>${body}</main>`
  return { title: 'Transactions', at: '/transaction', main }
}

function writeRecent(all: readonly ReportedTransaction[], filter: URLSearchParams): Markup {
  const { service, outcome, code } = Object.fromEntries(filter)
  const rows = all
    .filter((each) => !service || servicesIn(each).includes(service))
    .filter((each) => (!outcome || each.outcome === outcome) && (!code || each.code === code))
    .map((each) => [
      time(each.atMs, 'seconds'),
      milliseconds(each.durationMs),
      ownerOf(each.id),
      markup`${linkTo(each.id, each.about ?? each.route)}${each.about && markup`<small>${each.route}</small>`}`,
      describeServices(each, 1),
      markup`${writeOutcome(each)}${each.code && markup`<small>${explainAbort(each)[0]}</small>`}`,
    ])
  const services = [...new Set([...all.flatMap(servicesIn), ...(service ? [service] : [])])].toSorted()
  const titles = ['Time', 'Duration', 'Caller', 'Label or route', 'Other services', 'Outcome']
  return markup`<div class="filters">${writeFilter('transaction', filter, 'Outcome', Object.entries(outcomes))}
${writeFilter(
  'transaction',
  filter,
  'Service',
  services.map((name) => [name, name]),
)}${code && writeFilter('transaction', filter, 'Code', [[code, code]])}</div>
<div class="transactions">${rows.length > 0 ? writeTable(titles, rows) : markup`<p>No recent transaction ${all.length > 0 ? 'matches this filter' : 'has been reported'}.</p>`}</div>
<p class="counts">Services report their latest transactions every 5 seconds. Under load this list is a sample, so use the search to find a particular one.</p>`
}

/** The transactions that have waited for longest, of which a report has 50 of each kind. */
function writeUnfinished(observed: Observation): Markup {
  const { inDoubt = [], collecting = [], unsettled, underway } = leaderReport(observed) ?? {}
  const rows = [
    ...inDoubt.map((each) => ({ ...each, ageMs: observed.atMs - each.decidedAtMs })),
    ...collecting.map((each) => ({ ...each, outcome: 'not decided' })),
  ].map(({ id, about, ageMs, outcome, waitingFor }) => [
    age(ageMs),
    ownerOf(id),
    linkTo(id, about),
    waitingFor.join(', '),
    outcome,
  ])
  const isPartial = rows.length < (underway ?? 0) + (unsettled ?? 0)
  return markup`<details class="counts"><summary>${amount(underway)} in progress · ${amount(unsettled)} decided, not yet applied everywhere</summary>
${writeTable(['Age', 'Caller', 'Transaction', 'Waiting for', 'Outcome'], rows)}${isPartial && markup`<p>Only the transactions that have waited longest are listed.</p>`}</details>`
}

function linkTo(id: string, text = shortId(id)): Markup {
  return markup`<a href="${pathOf({ kind: 'transaction', name: id })}"><bdi>${text}</bdi></a>`
}

function writeOutcome({ outcome }: ReportedTransaction): Markup {
  return markup`<span class="health ${outcome}">${outcomes[outcome]}</span>`
}

/** Shows the latest attempt that a client has reported of a transaction. Most aborts leave no record in the group. */
export function writeReported(observed: Observation, id: string): Markup | undefined {
  const found = listReported(observed).find((each) => each.id === id)
  if (found === undefined) return undefined
  const [cause, remedy] = found.code === undefined ? [] : explainAbort(found)
  const advice = found.outcome === 'in-doubt' ? 'It may have committed. Call `verdict.outcome(error.doubt)`.' : remedy
  return markup`<h2>Attempt reported by ${ownerOf(found.id)}</h2>${writeFacts({
    Result: writeOutcome(found),
    Cause: cause && markup`${cause} <code>${found.code}</code>`,
    Details: found.details,
    'What to do': advice && markup`${writeText(advice)}`,
    Label: found.about,
    Route: found.route,
    Services: describeServices(found),
    Time: time(found.atMs),
    Duration: found.durationMs === undefined ? 'Unknown' : milliseconds(found.durationMs),
  })}`
}
