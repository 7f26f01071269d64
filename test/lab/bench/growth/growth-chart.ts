/** What one thing costs as another grows. */
export interface Curve {
  readonly title: string
  /** What grows, as it is written at its axis. */
  readonly along: string
  readonly points: readonly { readonly size: number; readonly ms: number }[]
}

const [width, height, gap] = [360, 220, 12]
const frame = { left: 52, right: 14, top: 34, bottom: 34 } as const

/**
 * The curves as an SVG, two in a row, with both axes logarithmic: there a straight grey line is what grows as its cause
 * does, and whatever is flatter grows more slowly.
 */
export function chartOf(curves: readonly Curve[]): string {
  const rows = Math.ceil(curves.length / 2)
  const [whole, high] = [2 * width + gap, rows * (height + gap)]
  const drawn = curves.map((curve, index) =>
    draw(curve, (index % 2) * (width + gap), Math.floor(index / 2) * (height + gap)),
  )
  return `<svg xmlns="http://www.w3.org/2000/svg" width="${whole}" height="${high}" viewBox="0 0 ${whole} ${high}" font-family="sans-serif" font-size="11">
<title>What a transaction costs as things grow</title>
<rect width="${whole}" height="${high}" fill="#fff"/>
${drawn.join('\n')}
</svg>
`
}

function draw({ title, along, points }: Curve, x0: number, y0: number): string {
  const sizes = points.map(({ size }) => Math.max(1, size))
  const costs = points.map(({ ms }) => ms)
  const [least, most] = [Math.min(...sizes), Math.max(...sizes)]
  // Room for a decade more than there is, so that little is not drawn as much.
  const [low, high] = [
    10 ** Math.floor(Math.log10(Math.min(...costs))),
    10 ** Math.ceil(Math.log10(Math.max(...costs))),
  ]
  const x = (size: number): number => x0 + frame.left + share(size, least, most) * (width - frame.left - frame.right)
  const y = (ms: number): number =>
    y0 + height - frame.bottom - share(ms, low, high) * (height - frame.top - frame.bottom)
  const line = points.map(({ ms }, index) => `${x(sizes[index] ?? 1).toFixed(1)},${y(ms).toFixed(1)}`).join(' ')
  const [first = low] = costs
  const asCause = Math.min(most, (least * high) / first)
  const text = (at: readonly [number, number], anchor: string, content: string): string =>
    `<text x="${at[0].toFixed(1)}" y="${at[1].toFixed(1)}" text-anchor="${anchor}" fill="#444">${content}</text>`
  return `<g><text x="${x0 + frame.left}" y="${y0 + 16}" font-size="12">${title}</text>
<path d="M${x(least)} ${y(high)}V${y(low)}H${x(most)}" fill="none" stroke="#999"/>
<line x1="${x(least)}" y1="${y(first)}" x2="${x(asCause)}" y2="${y((first * asCause) / least)}" stroke="#bbb" stroke-dasharray="4 3"/>
<polyline points="${line}" fill="none" stroke="#1f6fb2" stroke-width="2"/>
${text([x(least) - 6, y(low) + 4], 'end', `${low} ms`)}
${text([x(least) - 6, y(high) + 4], 'end', `${high} ms`)}
${text([x(least), y(low) + 16], 'start', (points[0]?.size ?? 0).toLocaleString('en-US'))}
${text([x(most), y(low) + 16], 'end', most.toLocaleString('en-US'))}
${text([(x(least) + x(most)) / 2, y(low) + 28], 'middle', along)}</g>`
}

/** Where a value lies between two others, on a logarithmic scale. */
function share(value: number, from: number, to: number): number {
  return from === to ? 0 : Math.log(value / from) / Math.log(to / from)
}
