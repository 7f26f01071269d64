import { checkBooks } from '../books.ts'
import { reportRatios } from '../checkout.ts'
import type { Delays } from '../delays/delays.ts'
import type { Figures, System } from '../system.ts'
import { printHeadings, printRows } from '../table.ts'
import { chooseRows, legends, type Row, type RowOptions, startRow } from './rows.ts'
import { shopStore } from './shop-store.ts'

interface HttpOptions extends RowOptions {
  readonly levels: readonly number[]
  readonly measureMs: number
  readonly rounds: number
  readonly warmUp: number
  readonly json: boolean
  readonly delays: Delays | undefined
}

/** The pairs of rows whose ratios are printed, if both were measured. */
const comparisons = [
  ['verdict', 'floor'],
  ['verdict', 'before'],
  ['before', 'saga'],
  ['verdict', 'saga'],
  ['single', 'saga'],
  ['servers', 'saga'],
] as const

/**
 * Measures the README's example in turns without a transaction, as a saga and with Verdict, and prints the results.
 * @throws Error if a measured order fails, or the books do not balance
 */
export async function benchHttp(options: HttpOptions): Promise<void> {
  const { levels, measureMs, rounds, warmUp, json, delays, before } = options
  const rows = chooseRows(options)
  await using stack = new AsyncDisposableStack()
  const systems: (readonly [Row, System])[] = []
  for (const row of rows) {
    const { system } = await startRow(stack, row, before, delays?.environment)
    await delays?.check(system)
    await system.warmUp(warmUp)
    systems.push([row, system])
  }
  if (!json) printHeadings(rows.map((row) => `${row}: ${legends[row]}.`).join('\n'), shopStore.kind)
  for (const inFlight of levels) {
    const measured = new Map<Row, Figures[]>(rows.map((row) => [row, []]))
    for (let round = 0; round < rounds; round += 1) {
      for (const [row, system] of round % 2 === 0 ? systems : systems.toReversed()) {
        const figures = await system.measure(inFlight, measureMs)
        if (figures.refused > 0) throw new Error(`${figures.refused} orders of ${row} failed.`)
        measured.get(row)?.push(figures)
      }
    }
    printRows(inFlight, measured, json)
    for (const [row, other] of comparisons) {
      const [ours, theirs] = [measured.get(row), measured.get(other)]
      if (ours && theirs) reportRatios({ system: row, inFlight, json }, ours, theirs, other)
    }
  }
  for (const [row, system] of systems) await checkBooks(row, system, shopStore)
}
