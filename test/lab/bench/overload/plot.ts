import type { Variant } from './shop.ts'

/** Both numbers are per second. */
export interface Point {
  readonly variant: Variant
  readonly offered: number
  readonly commits: number
}

const styles: Readonly<Record<Variant, readonly [label: string, color: string, dashes: string]>> = {
  default: ['Verdict', '#0072b2', 'none'],
  option: ['Verdict with queue option', '#009e73', 'none'],
  limit: ['Verdict behind a limit', '#d55e00', '5 4'],
  plain: ['Without Verdict', '#777', '2 4'],
}

/** Round numbers from 0 to at least the largest value. */
function ticksOf(values: readonly number[]): readonly number[] {
  const max = Math.max(6, ...values)
  const unit = 10 ** Math.floor(Math.log10(max / 6))
  const step = unit * ([1, 2, 5].find((factor) => 6 * factor * unit >= max) ?? 10)
  return Array.from({ length: Math.ceil(max / step) + 1 }, (_, index) => index * step)
}

/** Draws the commits against the offered load as SVG. */
export function plot(points: readonly Point[]): string {
  const xTicks = ticksOf(points.map(({ offered }) => offered))
  const yTicks = ticksOf(points.map(({ commits }) => commits))
  const x = (value: number): number => Math.round(55 + (420 * value) / Math.max(...xTicks))
  const y = (value: number): number => Math.round(270 - (230 * value) / Math.max(...yTicks))
  const text = (left: number, top: number, anchor: string, content: string | number): string =>
    `<text x="${left}" y="${top}" text-anchor="${anchor}">${content.toLocaleString('en')}</text>`
  const sorted = points.toSorted((a, b) => a.offered - b.offered)
  const lines = [...Map.groupBy(sorted, ({ variant }) => variant)].flatMap(([variant, line], index) => {
    const [label, color, dashes] = styles[variant]
    const path = `M${line.map(({ offered, commits }) => `${x(offered)},${y(commits)}`).join(' ')} M495,${50 + 22 * index}h24`
    return [
      `<path d="${path}" fill="none" stroke="${color}" stroke-width="2" stroke-dasharray="${dashes}"/>`,
      ...line.map(({ offered, commits }) => `<circle cx="${x(offered)}" cy="${y(commits)}" r="3" fill="${color}"/>`),
      text(526, 54 + 22 * index, 'start', label),
    ]
  })
  return [
    '<svg xmlns="http://www.w3.org/2000/svg" width="700" height="320" viewBox="0 0 700 320" font-family="sans-serif" font-size="12">',
    '<title>Commits against the offered load</title>',
    '<rect width="700" height="320" fill="#fff"/>',
    ...yTicks.map((tick) => `<path d="M55,${y(tick)}h420" stroke="#ddd"/>${text(47, y(tick) + 4, 'end', tick)}`),
    ...xTicks.map((tick) => text(x(tick), 288, 'middle', tick)),
    text(15, 22, 'start', 'Commits per second'),
    text(265, 310, 'middle', 'Orders offered per second'),
    ...lines,
    '</svg>\n',
  ].join('\n')
}
