import { TimeHeap } from '../time-heap.ts'

/** One run of a process, which events belong to. Events of an ended run are dropped. */
export interface ProcessRun {
  readonly alive: boolean
  /** While the process is paused, its events are collected here in order. */
  readonly held: ScheduledEvent[] | undefined
}

/** An event at a virtual time. */
export interface ScheduledEvent {
  atMs: number
  sequence: number
  readonly run: ProcessRun | undefined
  /** Undefined once it was cancelled. */
  action: (() => void) | undefined
}

/** Most cancelled events in the queue before they are removed, since that costs one pass over all. */
const maxCancelled = 4096

/** The events to come, ordered by virtual time, and by creation if times are equal. A binary heap. */
export class Timeline {
  #nowMs = 0
  #sequence = 0
  #cancelledCount = 0
  readonly #heap = new TimeHeap<ScheduledEvent>()

  /** Virtual milliseconds since the start of the simulation. */
  get nowMs(): number {
    return this.#nowMs
  }

  /** Time of the next event; undefined without one. */
  get nextMs(): number | undefined {
    this.#dropDebris()
    return this.#heap.first?.atMs
  }

  /** Plans `action` in `delayMs`. It is dropped if `run` ends before. */
  plan(delayMs: number, run: ProcessRun | undefined, action: () => void): ScheduledEvent {
    const event = { atMs: this.#nowMs + Math.max(0, delayMs), sequence: this.#sequence++, run, action }
    this.#heap.push(event)
    return event
  }

  /** Cancels an event. Does nothing once it has happened. */
  cancel(event: ScheduledEvent): void {
    if (event.action === undefined) return
    event.action = undefined
    if (++this.#cancelledCount <= maxCancelled || this.#cancelledCount <= this.#heap.size / 2) return
    this.#heap.keep(({ action }) => action !== undefined)
    this.#cancelledCount = 0
  }

  /** Plans collected events for now, in their order. */
  release(held: readonly ScheduledEvent[]): void {
    for (const event of held) {
      event.atMs = this.#nowMs
      event.sequence = this.#sequence++
      this.#heap.push(event)
    }
  }

  /** Runs the next event, and advances the time to it. Returns false when there is none. */
  step(): boolean {
    this.#dropDebris()
    const next = this.#heap.pop()
    if (next?.action === undefined) return false
    this.#nowMs = next.atMs
    const { action } = next
    next.action = undefined
    action()
    return true
  }

  /** Advances the time without an event. */
  advanceTo(ms: number): void {
    if (ms > this.#nowMs) this.#nowMs = ms
  }

  /** Removes cancelled events and those of ended runs from the top, and collects those of paused runs. */
  #dropDebris(): void {
    for (;;) {
      const first = this.#heap.first
      if (first === undefined) return
      const { action, run } = first
      const isDead = run !== undefined && !run.alive
      const isDue = action !== undefined && !isDead && run?.held === undefined
      if (isDue) return
      this.#heap.pop()
      if (action === undefined) this.#cancelledCount = Math.max(0, this.#cancelledCount - 1)
      else if (!isDead) run?.held?.push(first)
    }
  }
}
