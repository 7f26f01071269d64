import { type Markup, markup } from '../markup.ts'

/** The values of one quantity, the oldest first. An undefined value leaves a gap. */
export interface Series {
  readonly label: string
  readonly color: 'blue' | 'teal' | 'grey' | 'red' | 'amber'
  readonly values: readonly (number | undefined)[]
}

export interface Chart {
  /** Bars are stacked, with the first series at the bottom. */
  readonly kind: 'bars' | 'lines'
  readonly series: readonly Series[]
  /** The number of values that fill the width. Fewer values are drawn at the right end. */
  readonly slots: number
  /** Describes the highest value, which is the top of the chart. */
  readonly describePeak: (peak: number) => string
}

const height = 100

/**
 * Draws a chart of the last 15 minutes. Its labels are HTML, so that they keep their size when the drawing is
 * stretched.
 */
export function drawChart({ kind, series, slots, describePeak }: Chart): Markup {
  const baseOf = (index: number, at: number): number =>
    kind === 'lines' ? 0 : series.slice(0, index).reduce((sum, { values }) => sum + (values[at] ?? 0), 0)
  const tops = series.map(({ values }, index) => values.map((value = 0, at) => baseOf(index, at) + value))
  const peak = Math.max(0, ...tops.flat())
  const y = (value: number): string => (height * (1 - value / peak)).toFixed(1)
  const paths = series.map(({ color, values }, index) => {
    const steps = values.map((value, at) => {
      if (!value) return ''
      const x = slots - values.length + at
      // A line of length zero shows a single value as a dot.
      if (kind === 'lines') return `${values[at - 1] ? 'L' : 'M'}${x + 0.5} ${y(value)}h0`
      const base = baseOf(index, at)
      return `M${x} ${y(base)}V${y(base + value)}h.8V${y(base)}z`
    })
    return markup`<path data-color="${color}"${kind === 'lines' && markup` class="line"`} d="${steps.join('')}"/>`
  })
  const scale = peak === 0 ? 'None' : `Peak: ${describePeak(peak)}`
  const description = `${series.map(({ label }) => label).join(', ')} over time. ${scale}.`
  return markup`<p class="axis" aria-hidden="true">${scale}</p>
<svg class="chart" role="img" aria-label="${description}" viewBox="0 0 ${slots} ${height}" preserveAspectRatio="none">${paths}</svg>
<p class="axis" aria-hidden="true"><span>15 min ago</span><span>now</span></p>`
}
