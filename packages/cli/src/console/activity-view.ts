import { type ActivityPeriod, type ActivitySummary, historyMs } from '@verdict/protocol/internal'
import { leaderReport, type Observation } from '../findings/observation.ts'
import { type Markup, markup } from '../markup.ts'
import { type Chart, drawChart, type Series } from './chart.ts'
import { age, amount, milliseconds, writeTable } from './elements.ts'
import { linkToAborts } from './transactions-page.ts'

/** One series of a chart, and how to read it from a period. */
interface Measure extends Omit<Series, 'values'> {
  readonly read: (period: ActivityPeriod) => number | undefined
  /** The abort reasons that the value consists of. */
  readonly reasons?: (period: ActivityPeriod) => ActivityPeriod['aborts']
}

interface Card {
  readonly title: string
  readonly kind: Chart['kind']
  readonly measures: readonly Measure[]
}

/** Abort reasons of each kind below the chart. The table lists all of them. */
const maxReasons = 3

function aborts(label: string, color: Series['color'], isFailure: boolean): Measure {
  const reasons = (period: ActivityPeriod) => period.aborts.filter((abort) => abort.isFailure === isFailure)
  return { label, color, reasons, read: (period) => reasons(period).reduce((sum, { count }) => sum + count, 0) }
}

const cards: readonly Card[] = [
  {
    title: 'Commits',
    kind: 'bars',
    measures: [
      { label: 'Two-phase', color: 'blue', read: ({ logged }) => logged },
      { label: 'One-phase', color: 'teal', read: ({ onePhase }) => onePhase },
      { label: 'Read-only', color: 'grey', read: ({ readOnly }) => readOnly },
    ],
  },
  {
    title: 'Aborted or in doubt',
    kind: 'bars',
    measures: [
      aborts('Failures', 'red', true),
      { label: 'In doubt', color: 'amber', read: ({ inDoubt }) => inDoubt },
      aborts('Ended by the application', 'grey', false),
    ],
  },
  {
    title: 'Commit latency',
    kind: 'lines',
    measures: [
      { label: 'p50', color: 'blue', read: ({ p50Ms }) => p50Ms },
      { label: 'p99', color: 'teal', read: ({ p99Ms }) => p99Ms },
    ],
  },
]

const measures = cards.flatMap((card) => card.measures)

/** Writes the commits, aborts and latencies of the last 15 minutes. */
export function writeActivity(observed: Observation): Markup {
  return markup`<section aria-labelledby="activity" id="numbers"><h2 id="activity">Transactions in the last 15 minutes</h2>${writeNumbers(observed)}</section>`
}

function writeNumbers(observed: Observation): Markup {
  if (leaderReport(observed) === undefined)
    return writeBlank('Unknown', 'No leader answers, so the numbers are unknown.')
  const { activity } = observed
  if (activity === undefined) return writeBlank('Unknown', 'The leader has not sent the numbers.')
  const { periodMs, periods, total } = activity
  const coveredMs = periods.length * periodMs
  const start = coveredMs < historyMs ? `These numbers cover only about ${age(coveredMs)}. ` : ''
  if (measures.every(({ read }) => !read(total)))
    return writeBlank('No data', `No service has reported a transaction. ${start}`)
  return markup`<div class="charts">${cards.map((card) => writeCard(card, activity))}</div>
<p class="counts">${start}<a href="transaction">Show the latest transactions</a></p>
<details class="counts"><summary>As a table</summary>${writeReasons(total)}${writePeriods(activity)}</details>`
}

function writeBlank(value: string, why: string): Markup {
  const blank = cards.map(({ title }) => markup`<div><h3>${title}</h3><p class="total">${value}</p></div>`)
  return markup`<div class="charts">${blank}</div><p class="counts">${why}</p>`
}

function writeCard(card: Card, { periodMs, periods, total }: ActivitySummary): Markup {
  const { title, kind } = card
  const format = kind === 'lines' ? milliseconds : amount
  const chart = drawChart({
    kind,
    series: card.measures.map(({ label, color, read }) => ({ label, color, values: periods.map(read) })),
    slots: historyMs / periodMs,
    describePeak: kind === 'lines' ? milliseconds : (peak) => `${amount(peak)} in ${age(periodMs)}`,
  })
  const legend = card.measures.map(({ label, color, read, reasons }) => [
    markup`<li data-color="${color}"><bdi>${label}</bdi> <span>${format(read(total))}</span></li>`,
    (reasons?.(total) ?? [])
      .slice(0, maxReasons)
      .map(
        ({ code, count }) =>
          markup`<li class="reason"><bdi>${linkToAborts(code)}</bdi> <span>${amount(count)}</span></li>`,
      ),
  ])
  const headline = kind === 'lines' ? total.p50Ms : card.measures.reduce((sum, { read }) => sum + (read(total) ?? 0), 0)
  return markup`<div><h3>${title}</h3><p class="total">${format(headline)}${kind === 'lines' && markup` <small>p50</small>`}</p>${chart}<ul class="legend">${legend}</ul></div>`
}

function writeReasons(total: ActivityPeriod): Markup | false {
  const rows = total.aborts.map(({ code, count, isFailure }) => [
    linkToAborts(code),
    isFailure ? 'Failure' : 'Ended by the application',
    amount(count),
  ])
  return rows.length > 0 && writeTable(['Abort reason', 'Kind', 'Transactions'], rows)
}

/** The values of the charts, the newest first. */
function writePeriods({ periodMs, periods }: ActivitySummary): Markup {
  const rows = periods
    .toReversed()
    .map((period, at) => [String((at * periodMs) / 1_000), ...measures.map(({ read }) => amount(read(period)))])
  const titles = cards.flatMap((card) =>
    card.measures.map(({ label }) => (card.kind === 'lines' ? `${label} (ms)` : label)),
  )
  return writeTable(['Seconds ago', ...titles], rows)
}
