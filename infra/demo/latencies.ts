import type { Period } from './ledger.ts'

/** Separates the orders that were in flight at any moment of an outage from the other orders. */
export function splitByOutages(
  waits: readonly Period[],
  outages: readonly Period[],
): Record<'during' | 'between', Period[]> {
  const { during = [], between = [] } = Object.groupBy(waits, ({ fromMs, toMs }) =>
    outages.some((outage) => fromMs < outage.toMs && toMs > outage.fromMs) ? 'during' : 'between',
  )
  return { during, between }
}

/** The lines of a table with one row for each group that has orders. */
export function latencyTable(groups: Readonly<Record<string, readonly Period[]>>): string[] {
  const width = Math.max(...Object.keys(groups).map((label) => label.length))
  const row = (label: string, ...cells: string[]): string =>
    label.padEnd(width) + cells.map((cell) => cell.padStart(11)).join('')
  const rows = Object.entries(groups).flatMap(([label, waits]) => {
    const sortedMs = waits.map(({ fromMs, toMs }) => Math.round(toMs - fromMs)).sort((a, b) => a - b)
    const at = (position: number): string => `${sortedMs.at(position)?.toLocaleString('en')} ms`
    return waits.length === 0 ? [] : [row(label, String(waits.length), at(Math.floor(waits.length / 2)), at(-1))]
  })
  return [row('', 'orders', 'median', 'slowest'), ...rows]
}
