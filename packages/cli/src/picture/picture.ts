/**
 * What happened to one transaction: lanes from left to right, time from top to bottom. `drawText` and `drawSvg` draw
 * it.
 */
export interface Picture {
  readonly title: string
  /** `ms`: the times are milliseconds of one clock. `order`: they only give the order, as in a transcript. */
  readonly scale: 'ms' | 'order'
  readonly lanes: readonly Lane[]
  /** In the order of `at`. */
  readonly events: readonly PictureEvent[]
}

/** A process, or the whole log. */
export interface Lane {
  readonly name: string
  /** What an SVG shows instead of the name. */
  readonly title?: string
  readonly kind: LaneKind
  /**
   * The times of this lane may be off by so much, since its clock was fitted to another one. Null if nothing bounds
   * that.
   */
  readonly uncertainMs?: number | null
}

export type LaneKind = 'client' | 'participant' | 'replica'

export type PictureEvent = MessageEvent | WorkEvent | MomentEvent

export interface MessageEvent {
  readonly kind: 'message'
  readonly at: number
  /** Absent if the message was lost. */
  readonly arrived?: number
  /** What is known instead of its arrival. Default: `lost`. */
  readonly missing?: string
  readonly from: string
  /** Absent if the message was lost before it had a receiver. */
  readonly to?: string
  readonly text: string
}

/** Something that takes time on one lane. `locks` lasts from the first call of a branch until its end. */
export interface WorkEvent {
  readonly kind: 'work'
  readonly at: number
  readonly until: number
  readonly lane: string
  readonly what: 'locks' | 'flush' | 'wait'
  readonly text: string
}

export interface MomentEvent {
  readonly kind: 'moment'
  readonly at: number
  readonly lane: string
  readonly what: 'decided' | 'died' | 'started' | 'note'
  readonly text: string
}

/** The order of the lanes from left to right, which keeps most arrows short. */
const laneKinds: readonly LaneKind[] = ['client', 'participant', 'replica']

/** Pauses longer than this are cut out of a picture, and their length is written there. */
export const longestPauseMs = 20

/** Messages that one process sends to several within this time are drawn in one row. */
const oneRowMs = 0.5

/** Makes a picture of events in any order. Lanes that `kindOf` does not know are left out. */
export function makePicture(
  title: string,
  scale: Picture['scale'],
  unordered: readonly PictureEvent[],
  kindOf: (lane: string) => LaneKind | undefined,
): Picture {
  const events = orderEvents(unordered)
  const names = new Set(events.flatMap(lanesOf))
  const lanes = [...names].flatMap((name): Lane[] => {
    const kind = kindOf(name)
    return kind === undefined ? [] : [{ name, kind }]
  })
  return { title, scale, lanes: orderLanes(lanes), events }
}

/** A decision comes before what the leader sends at the same moment. */
function orderEvents(events: readonly PictureEvent[]): readonly PictureEvent[] {
  const isDecision = (event: PictureEvent): number => Number(event.kind === 'moment' && event.what === 'decided')
  return events.toSorted((one, other) => one.at - other.at || isDecision(other) - isDecision(one))
}

function orderLanes(lanes: readonly Lane[]): readonly Lane[] {
  return lanes.toSorted((one, other) => laneKinds.indexOf(one.kind) - laneKinds.indexOf(other.kind))
}

/**
 * Draws a message that is repeated only once, with its count. A series ends when something happens for the first time,
 * other than a message that is lost.
 */
export function foldRepeats(picture: Picture): Picture {
  const known = new Set<string>()
  const series = new Map<string, { count: number }>()
  const folded: { readonly event: PictureEvent; count: number }[] = []
  for (const event of picture.events) {
    const key = JSON.stringify([event.kind, lanesOf(event), textOf(event)])
    if (!known.has(key) && !(event.kind === 'message' && isLost(event))) series.clear()
    known.add(key)
    const earlier = series.get(key)
    const first = { event, count: 1 }
    if (earlier !== undefined) earlier.count += 1
    else folded.push(first)
    if (event.kind === 'message') series.set(key, earlier ?? first)
  }
  const events = folded.map(({ event, count }) => (count > 1 ? { ...event, text: `${event.text} ×${count}` } : event))
  return { ...picture, events }
}

/** The lanes that an event touches. */
export function lanesOf(event: PictureEvent): readonly string[] {
  if (event.kind !== 'message') return [event.lane]
  return event.to === undefined ? [event.from] : [event.from, event.to]
}

/**
 * A row of the picture: one event, or the same message to several receivers. Locks are drawn on their lanes, and have
 * no row.
 */
export type Row = readonly [PictureEvent, ...PictureEvent[]]

export function rowsOf({ events, scale }: Picture): readonly Row[] {
  const within = scale === 'ms' ? oneRowMs : 1
  const rows: [PictureEvent, ...PictureEvent[]][] = []
  for (const event of events) {
    if (event.kind === 'work' && event.what === 'locks') continue
    const row = event.kind === 'message' ? rows.slice(-4).find((one) => belongsTo(one, event, within)) : undefined
    if (row === undefined) rows.push([event])
    else row.push(event)
  }
  return rows
}

function belongsTo(row: Row, event: MessageEvent, within: number): boolean {
  const [first] = row
  return (
    first.kind === 'message' &&
    first.from === event.from &&
    first.text === event.text &&
    isLost(first) === isLost(event) &&
    event.at - first.at <= within &&
    !row.some((one) => one.kind === 'message' && one.to === event.to)
  )
}

export function isLost(event: MessageEvent): boolean {
  return event.arrived === undefined || event.to === undefined
}

/** What is written beside an event. */
export function textOf(event: PictureEvent): string {
  return event.kind === 'message' && isLost(event) ? `${event.text} (${event.missing ?? 'lost'})` : event.text
}
