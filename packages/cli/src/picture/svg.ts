import { type Markup, markup } from '../markup.ts'
import { escapeControlCharacters } from '../terminal/control-characters.ts'
import {
  isLost,
  type Lane,
  longestPauseMs,
  type MessageEvent,
  type MomentEvent,
  type Picture,
  type PictureEvent,
  type Row,
  rowsOf,
  textOf,
  type WorkEvent,
} from './picture.ts'
import { fileColours, pictureStyle } from './style.ts'
import { describeUncertainty } from './text.ts'

// All in pixels.
const left = 64
/** The label of an arrow fits between two lanes. */
const minLaneWidth = 164
/** The font is unknown, so this is generous. */
const characterWidth = 8.5
const top = 44
const rowHeight = 34
/** An arrow falls by this much, so that what follows from it has its words right below. */
const arrowFall = 9
const pauseHeight = 34
/** Room for the words of the last lane. */
const right = 150

/**
 * Draws a picture as an `svg` element. Its colours are those of `pictureStyle`: the element has classes, and neither a
 * style nor a script.
 */
export function drawSvg(drawn: Picture): Markup {
  const picture = escapeControlCharacters(drawn)
  const { lanes, events, scale } = picture
  const rows = rowsOf(picture)
  const placed = placeRows(rows, scale)
  const begin = rows[0]?.[0].at ?? 0
  const laneWidth = Math.max(minLaneWidth, ...lanes.map(headingWidth))
  const width = left + laneWidth * lanes.length + right
  const bottom = (placed.at(-1)?.y ?? top) + 34
  const x = (name: string | undefined): number | undefined => {
    const index = lanes.findIndex((lane) => lane.name === name)
    return index < 0 ? undefined : left + laneWidth * (index + 0.5)
  }
  const y = (at: number): number => rounded(yAt(placed, at))

  const drawLane = ({ name, title = name, uncertainMs = 0 }: Lane): Markup => {
    const parts = livesOf(name, events).map(
      ({ from, until }) =>
        markup`<line class="lane" x1="${x(name)}" x2="${x(name)}" y1="${from === undefined ? 32 : y(from)}" y2="${until === undefined ? bottom : y(until)}"/>`,
    )
    const uncertain = uncertainMs !== 0 && markup`<tspan> ${describeUncertainty(uncertainMs)}</tspan>`
    return markup`<text class="name" x="${x(name)}" y="20">${title}${uncertain}</text>${parts}`
  }

  const drawLocks = ({ lane, at, until, text }: WorkEvent): Markup =>
    markup`<rect class="locks" x="${(x(lane) ?? 0) - 5}" y="${y(at)}" width="10" height="${rounded(y(until) - y(at))}" rx="5"><title>${lane} ${text}</title></rect>`

  const drawArrow = (event: MessageEvent, from: number, isFirst: boolean): Markup => {
    const start = x(event.from) ?? 0
    const end = x(event.to) ?? start + laneWidth * 0.4
    const sign = end > start ? 1 : -1
    const lost = isLost(event)
    const to = from + arrowFall
    const tip = end - sign * 6
    const line = markup`<path class="${lost ? 'arrow lost' : 'arrow'}" d="M${start + sign * 6} ${from} L${tip} ${to}"/>`
    const head = lost
      ? markup`<text class="lost" x="${end}" y="${to + 4}">✕</text>`
      : markup`<path class="tip" d="M${tip + sign * 3} ${to} l${-sign * 8} -4 v8z"/>`
    const words = markup`<text class="${sign < 0 ? 'words end' : 'words'}" x="${start + sign * 12}" y="${from - 5}">${textOf(event)}</text>`
    return markup`${line}${head}${isFirst && words}`
  }

  const drawMark = (event: WorkEvent | MomentEvent, at: number): Markup => {
    if (event.kind === 'moment' && event.what === 'decided')
      return markup`<line class="decided" x1="${left}" x2="${width - right}" y1="${at}" y2="${at}"/><text class="decided" x="${left + 8}" y="${at - 6}">${event.text}</text>`
    const center = x(event.lane) ?? 0
    const shape =
      event.kind === 'work'
        ? markup`<rect class="${event.what}" x="${center - 6}" y="${at - 4}" width="12" height="8" rx="2"/>`
        : markup`<circle class="${event.what}" cx="${center}" cy="${at}" r="5"/>`
    return markup`${shape}<text class="words" x="${center + 12}" y="${at + 4}">${event.text}</text>`
  }

  const drawRow = (row: Row, index: number): Markup => {
    const [first] = row
    const at = placed[index]?.y ?? top
    const time =
      scale === 'ms' &&
      markup`<text class="time" x="${left - 14}" y="${at + 4}">${(first.at - begin).toFixed(1)}</text>`
    const shapes =
      first.kind === 'message'
        ? row.map((event, position) => event.kind === 'message' && drawArrow(event, at, position === 0))
        : drawMark(first, at)
    return markup`<g class="${toneOf(first)}">${time}${shapes}</g>`
  }

  const pauses = placed.map(
    ({ y: at, pauseMs }) =>
      pauseMs !== undefined &&
      markup`<text class="time" x="${left - 14}" y="${at - 30}">⋮</text><text class="pause" x="${left + 8}" y="${at - 30}">${pauseMs.toFixed(0)} ms pass</text>`,
  )
  const locks = events.map((event) => event.kind === 'work' && event.what === 'locks' && drawLocks(event))
  return markup`<svg class="picture" viewBox="0 0 ${width} ${bottom + 6}" width="${width}" height="${bottom + 6}" role="img" aria-label="${picture.title}">${lanes.map(drawLane)}${locks}${pauses}${rows.map(drawRow)}</svg>`
}

/** Draws a picture as an SVG file, with its colours in it, for light and dark pages. */
export function drawSvgFile(picture: Picture): string {
  const { text } = drawSvg(picture)
  const style = `<style>${fileColours}${pictureStyle}</style>`
  return `${text.replace('<svg ', '<svg xmlns="http://www.w3.org/2000/svg" ').replace('>', `>${style}`)}\n`
}

function headingWidth({ name, title = name, uncertainMs = 0 }: Lane): number {
  const heading = uncertainMs === 0 ? title : `${title} ${describeUncertainty(uncertainMs)}`
  return Math.ceil((heading.length + 1) * characterWidth)
}

interface Life {
  /** Undefined if the process ran before the picture begins. */
  readonly from: number | undefined
  readonly until: number | undefined
}

/** When the process of a lane ran. */
function livesOf(name: string, events: readonly PictureEvent[]): readonly Life[] {
  const lives: Life[] = [{ from: undefined, until: undefined }]
  for (const event of events) {
    if (event.kind !== 'moment' || event.lane !== name) continue
    const last = lives.at(-1)
    if (event.what === 'died' && last?.until === undefined) lives.splice(-1, 1, { from: last?.from, until: event.at })
    if (event.what === 'started' && last?.until !== undefined) lives.push({ from: event.at, until: undefined })
  }
  return lives
}

interface PlacedRow {
  readonly at: number
  readonly y: number
  /** The pause before it, if that is cut out. */
  readonly pauseMs?: number
}

/** Stretches time so that each row has room for its words. A long pause takes no more than a short one. */
function placeRows(rows: readonly Row[], scale: Picture['scale']): readonly PlacedRow[] {
  const placed: PlacedRow[] = []
  for (const [{ at }] of rows) {
    const before = placed.at(-1)
    const gap = before === undefined ? 0 : at - before.at
    const isPause = scale === 'ms' && gap > longestPauseMs
    const step = rowHeight + (isPause ? pauseHeight : scale === 'ms' ? Math.min(10, 4 * gap) : 0)
    placed.push({ at, y: before === undefined ? top + 14 : rounded(before.y + step), ...(isPause && { pauseMs: gap }) })
  }
  return placed
}

/** The height of a time, between the rows before and after it. */
function yAt(rows: readonly PlacedRow[], at: number): number {
  const next = rows.findIndex((row) => row.at > at)
  const after = rows[next]
  const before = next < 0 ? rows.at(-1) : rows[next - 1]
  if (before === undefined) return after?.y ?? top
  if (after === undefined) return before.y + Math.min(16, 20 * (at - before.at))
  return before.y + ((at - before.at) / (after.at - before.at)) * (after.y - before.y)
}

/** Rounds to tenths of a pixel. */
function rounded(pixels: number): number {
  return Math.round(pixels * 10) / 10
}

function toneOf(event: PictureEvent): string {
  if (event.kind === 'message' && isLost(event)) return 'bad'
  // It has the names of services and operations, such as payroll.
  if (event.text.startsWith('called earlier: ')) return 'plain'
  if (/refused|abort|hazard|roll/i.test(event.text)) return 'bad'
  return /committed/i.test(event.text) ? 'good' : 'plain'
}
