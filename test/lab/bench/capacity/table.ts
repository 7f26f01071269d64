import { median, spreadOf, textOf } from '../common/median.ts'
import type { Restart } from './restart.ts'
import type { Turn } from './turn.ts'

interface Column {
  readonly heading: string
  readonly figure: keyof Turn
  readonly digits?: number
  /** A count is the sum of all turns. Everything else is their median. */
  readonly isCount?: true
}

const columns: readonly Column[] = [
  { heading: 'a second', figure: 'perSecond' },
  { heading: 'p50 ms', figure: 'p50Ms', digits: 1 },
  { heading: 'p99 ms', figure: 'p99Ms', digits: 1 },
  { heading: 'leader', figure: 'leader' },
  { heading: 'its main', figure: 'mainThread' },
  { heading: 'followers', figure: 'followers' },
  { heading: 'NATS', figure: 'nats' },
  { heading: 'sum', figure: 'sum' },
  { heading: 'generator', figure: 'generator' },
  { heading: 'decisions', figure: 'decisions', isCount: true },
  { heading: 'failed', figure: 'failed', isCount: true },
  { heading: 'prepares', figure: 'prepares', isCount: true },
  { heading: 'repeats', figure: 'commits', isCount: true },
]

export function printHeadings(inFlight: number): void {
  console.log(`\n${inFlight} in flight. The columns from "leader" to "generator" are µs of CPU time for a decision.`)
  printCells('', ({ heading }) => heading)
}

export function printRow(name: string, turns: readonly Turn[]): void {
  printCells(name, ({ figure, digits, isCount }) => {
    const values = turns.map((turn) => turn[figure])
    return (isCount ? values.reduce((sum, value) => sum + value, 0) : median(values)).toFixed(digits)
  })
}

/** Prints the median and the range of the ratios between turns of the same round. */
export function printRatios(name: string, ours: readonly Turn[], theirs: readonly Turn[]): void {
  const ratio = (figure: keyof Turn): string =>
    textOf(spreadOf(ours.map((turn, round) => turn[figure] / (theirs[round]?.[figure] ?? Number.NaN))))
  console.log(`${name}: CPU ${ratio('sum')}, rate ${ratio('perSecond')}, p99 ${ratio('p99Ms')}`)
}

export function printRestarts(name: string, restarts: readonly Restart[]): void {
  const times = (figure: keyof Restart): string => {
    const { median: middle, min, max } = spreadOf(restarts.map((restart) => restart[figure]))
    return `${middle.toFixed(0)} ms (${min.toFixed(0)}..${max.toFixed(0)})`
  }
  console.log(`${name} pauses for ${times('pauseMs')} after a kill, and a server starts in ${times('startMs')}.`)
}

function printCells(name: string, cellOf: (column: Column) => string): void {
  const cells = columns.map((column) => cellOf(column).padStart(Math.max(column.heading.length, 6)))
  console.log([name.padEnd(10), ...cells].join('  '))
}
