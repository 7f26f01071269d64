import { median } from '../bench/common/median.ts'
import type { Watched } from './sample.ts'

/** The last quarter may show so much more than the half before it: garbage collectors are not that even. */
export const maxGrowthShare = 0.15
/** Less than this is no growth, whatever share it is. */
const noise = { bytes: 16 * 1024 * 1024, rows: 2_000 } as const
/** With fewer samples a quarter is no measure. */
const minSamples = 16

/**
 * The trend of a gauge, without its warm-up: the median in the half before the last quarter of the run, and the minimum
 * in that quarter. The minimum, because memory rises until the next garbage collection. The median, because other work
 * on the machine makes the load dip, and one collection may free much at once.
 */
export interface Growth {
  readonly name: string
  readonly unit: 'bytes' | 'rows'
  readonly before: number
  readonly last: number
  /** Of the last quarter over the half before it. */
  readonly share: number
  readonly isGrowing: boolean
}

/** @throws Error if the run was too short to show a trend. */
export function growthOf({ gauges, samples }: Watched): readonly Growth[] {
  if (samples.length < minSamples)
    throw new Error(`${samples.length} samples do not show whether anything grows: expected at least ${minSamples}.`)
  const end = samples.at(-1)?.at ?? 0
  const shown = (from: number, to: number, index: number): readonly number[] =>
    samples.flatMap(({ at, values }) => (at > from * end && at <= to * end ? [values[index] ?? 0] : []))
  return gauges.map(({ name, unit }, index) => {
    const before = median(shown(0.25, 0.75, index))
    const last = Math.min(...shown(0.75, 1, index))
    const share = before === 0 ? 0 : last / before - 1
    return { name, unit, before, last, share, isGrowing: last - before > noise[unit] && share > maxGrowthShare }
  })
}
