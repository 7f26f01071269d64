/**
 * The contended workload of `npm run lab -- bench`: transfers in both directions between a few accounts, which deadlock
 * across the two banks.
 */
import type { Work } from '../common/generator-process.ts'
import { median, spreadOf, textOf } from '../common/median.ts'
import type { Measurement, System } from './system.ts'

/** Each kind of transaction, as it is usually written and in an order that cannot deadlock. */
const kinds = [
  { kind: 'interactive', crossing: 'crossing', ordered: 'in-order' },
  { kind: 'one-shot', crossing: 'crossing-one-shot', ordered: 'in-order-one-shot' },
] as const satisfies readonly { kind: string; crossing: Work; ordered: Work }[]

export interface ContentionOptions {
  /** The numbers of accounts per bank that the transfers use. */
  readonly accounts: readonly number[]
  readonly levels: readonly number[]
  readonly measureMs: number
  readonly rounds: number
  readonly json: boolean
}

const headings = 'in flight  accounts  kind         in order/s  any order/s  share (min..max)     p99 ms  failed'

/**
 * Prints the rate of transfers that deadlock as a share of the rate of those that cannot. Each ratio is of two turns
 * that follow each other.
 */
export async function measureContention(system: System, options: ContentionOptions): Promise<void> {
  const { levels, measureMs, rounds, json } = options
  if (!json) console.log(headings)
  for (const inFlight of levels)
    for (const accounts of options.accounts)
      for (const { kind, crossing, ordered } of kinds) {
        const measure = (work: Work) => system.measure(inFlight, measureMs, { work, accounts, wait: 'visible' })
        const turns: (readonly [ordered: Measurement, crossing: Measurement])[] = []
        for (let round = 0; round < rounds; round += 1) turns.push([await measure(ordered), await measure(crossing)])
        const row = {
          orderedPerSecond: median(turns.map(([{ perSecond }]) => perSecond)),
          perSecond: median(turns.map(([, { perSecond }]) => perSecond)),
          share: spreadOf(turns.map(([baseline, { perSecond }]) => perSecond / baseline.perSecond)),
          p99Ms: median(turns.map(([, { p99Ms }]) => p99Ms)),
          failed: turns.flat().reduce((sum, { refused }) => sum + refused, 0),
        }
        const columns = [
          String(inFlight).padStart(9),
          String(accounts).padStart(8),
          kind.padEnd(11),
          row.orderedPerSecond.toFixed(0).padStart(10),
          row.perSecond.toFixed(0).padStart(11),
          textOf(row.share),
          row.p99Ms.toFixed(0).padStart(7),
          String(row.failed).padStart(6),
        ]
        console.log(json ? JSON.stringify({ inFlight, accounts, kind, ...row }) : columns.join('  '))
      }
}
