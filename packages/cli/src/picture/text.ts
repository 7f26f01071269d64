import { escapeControlCharacters } from '../terminal/control-characters.ts'
import {
  isLost,
  type Lane,
  lanesOf,
  longestPauseMs,
  type MessageEvent,
  type Picture,
  type PictureEvent,
  type Row,
  rowsOf,
  textOf,
} from './picture.ts'

const timeWidth = 9
/** Columns for the words at the right. */
const wordsWidth = 36
const widestLane = 10
/** Narrower lanes have no room for a name. */
const narrowestLane = 5

const moments = { decided: '●', died: '✕', started: '○', note: '●' } as const

/**
 * Draws a picture for a terminal, a line for each event: lanes at the left, words at the right. Names and words of
 * others stay text: control characters are escaped. If there are more lanes than fit into `columns`, those with the
 * fewest events are left out, and named below.
 */
export function drawText(drawn: Picture, columns = 100): string {
  const picture = escapeControlCharacters(drawn)
  const { events } = picture
  const left = picture.scale === 'ms' ? timeWidth : 0
  const room = columns - left - wordsWidth
  const { lanes, others } = busiest(picture, Math.max(2, Math.floor(room / narrowestLane)))
  const width = Math.min(widestLane, Math.floor(room / Math.max(1, lanes.length)))
  const rows = rowsOf({
    ...picture,
    events: events.filter((event) => lanesOf(event).every((lane) => lanes.some(({ name }) => name === lane))),
  })
  const begin = rows[0]?.[0].at ?? 0
  const dead = new Set<string>()
  const column = (lane: string): number => lanes.findIndex(({ name }) => name === lane) * width + Math.floor(width / 2)

  const empty = (at: number): string[] => {
    const cells = Array.from({ length: lanes.length * width }, () => ' ')
    for (const { name } of lanes) {
      if (holdsLocks(events, name, at)) cells[column(name)] = '┃'
      else if (!dead.has(name)) cells[column(name)] = '│'
    }
    return cells
  }

  let before = begin
  const lines = rows.flatMap((row) => {
    const [first] = row
    const pauseMs = first.at - before
    before = first.at
    const pause =
      left > 0 && pauseMs > longestPauseMs
        ? [
            `${' '.repeat(left)}${empty(first.at).join('').replaceAll('│', '┊').replaceAll('┃', '┇')} ${pauseMs.toFixed(0)} ms pass`,
          ]
        : []
    const cells = empty(first.at)
    if (first.kind === 'message') drawArrows(cells, column(first.from), first, arrowEnds(row, column))
    else cells[column(first.lane)] = first.kind === 'work' ? '◆' : moments[first.what]
    if (first.kind === 'moment' && first.what === 'died') dead.add(first.lane)
    if (first.kind === 'moment' && first.what === 'started') dead.delete(first.lane)
    const time = left > 0 ? `${(first.at - begin).toFixed(1).padStart(left - 2)}  ` : ''
    return [...pause, `${time}${cells.join('')} ${textOf(first)}`]
  })
  const head = `${left > 0 ? 'ms'.padStart(left - 2).padEnd(left) : ''}${lanes.map((lane) => title(lane, width)).join('')}`
  const notes = [...uncertain(lanes), ...(others.length > 0 ? [`Left out: ${others.join(', ')}`] : [])]
  return [picture.title, '', head, ...lines, ...(notes.length > 0 ? ['', ...notes] : []), '']
    .map((line) => cut(line.trimEnd(), columns))
    .join('\n')
}

/** If a name such as `orders (client)` is too long, its role remains, because another lane has the name `orders`. */
function title({ name }: Lane, width: number): string {
  const label = name.length < width ? name : (/ \((client|leader)\)$/.exec(name)?.[1] ?? name)
  const short = label.length < width ? label : `${label.slice(0, width - 2)}…`
  return short.padStart(Math.floor((width + short.length) / 2)).padEnd(width)
}

/** How exact the times of each lane are, where its clock was fitted to another one. */
function uncertain(lanes: readonly Lane[]): readonly string[] {
  const fitted = lanes.filter(({ uncertainMs = 0 }) => uncertainMs !== 0)
  if (fitted.length === 0) return []
  const each = fitted.map(({ name, uncertainMs = 0 }) => `${name} ${describeUncertainty(uncertainMs)}`)
  return [`Clocks, in ms: ${each.join(', ')}`]
}

/** `±0.5`, or `±?` if nothing bounds it. */
export function describeUncertainty(uncertainMs: number | null): string {
  return `±${uncertainMs?.toFixed(1) ?? '?'}`
}

function busiest({ lanes, events }: Picture, most: number): { lanes: readonly Lane[]; others: readonly string[] } {
  if (lanes.length <= most) return { lanes, others: [] }
  const counts = new Map<string, number>()
  for (const lane of events.flatMap(lanesOf)) counts.set(lane, (counts.get(lane) ?? 0) + 1)
  const visible = new Set(
    lanes.toSorted((one, other) => (counts.get(other.name) ?? 0) - (counts.get(one.name) ?? 0)).slice(0, most),
  )
  return {
    lanes: lanes.filter((lane) => visible.has(lane)),
    others: lanes.filter((lane) => !visible.has(lane)).map(({ name }) => name),
  }
}

function arrowEnds(row: Row, column: (lane: string) => number): readonly number[] {
  return row.flatMap((event) => (event.kind === 'message' && event.to !== undefined ? [column(event.to)] : []))
}

/** Draws one message to several receivers. If there is none, a short arrow ends beside the sender. */
function drawArrows(cells: string[], from: number, message: MessageEvent, receivers: readonly number[]): void {
  const ends = receivers.length > 0 ? receivers : [from + 3 < cells.length ? from + 3 : from - 3]
  const low = Math.min(from, ...ends)
  const high = Math.max(from, ...ends)
  for (let at = low; at <= high; at += 1) cells[at] = '─'
  for (const end of ends) cells[end] = isLost(message) ? '✕' : end > from ? '▶' : '◀'
  cells[from] = from === low ? '├' : from === high ? '┤' : '┼'
}

function holdsLocks(events: readonly PictureEvent[], lane: string, at: number): boolean {
  return events.some(
    (event) =>
      event.kind === 'work' && event.what === 'locks' && event.lane === lane && event.at <= at && event.until > at,
  )
}

function cut(line: string, columns: number): string {
  return line.length <= columns ? line : `${line.slice(0, columns - 1).toWellFormed()}…`
}
