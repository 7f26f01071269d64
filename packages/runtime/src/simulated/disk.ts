import type { SeededRandom } from './random.ts'
import type { ProcessRun, Timeline } from './timeline.ts'
import type { Trace } from './trace.ts'

/** The changes of one commit: a new value for each key, or undefined to remove it. */
export type DiskChanges = ReadonlyMap<string, Uint8Array | undefined>

/** The disk of a process: keys with values, whose commits are atomic, and durable once their promise resolves. */
export interface Disk {
  /** Returns the durable value of a key; undefined when there is none. Changes in progress are not visible. */
  get(key: string): Uint8Array | undefined
  /** Returns durable entries whose keys begin with `prefix`, sorted by key. */
  list(prefix?: string): readonly (readonly [key: string, value: Uint8Array])[]
  /**
   * Makes changes durable, all or none, after those of earlier calls. Resolves when they are. If the process dies
   * before, they may have been written or not.
   */
  commit(changes: DiskChanges): Promise<void>
}

export interface DiskConditions {
  /** Duration of a flush, drawn evenly between the two. Commits that wait meanwhile share the next one. */
  minFlushMs: number
  maxFlushMs: number
}

interface Batch {
  readonly changes: DiskChanges
  readonly run: ProcessRun
  readonly resolve: () => void
}

/** The part of a process that survives its death: durable contents, and the speed of the device. */
export class SimulatedDisk {
  readonly name: string
  readonly conditions: DiskConditions = { minFlushMs: 0.1, maxFlushMs: 0.5 }
  readonly #timeline: Timeline
  readonly #random: SeededRandom
  readonly #trace: Trace
  #contents = new Map<string, Uint8Array>()
  #revision = 0
  #underWay: readonly Batch[] = []
  #waiting: Batch[] = []

  constructor(name: string, timeline: Timeline, random: SeededRandom, trace: Trace) {
    this.name = name
    this.#timeline = timeline
    this.#random = random
    this.#trace = trace
  }

  /** The durable contents, for tests. */
  get contents(): ReadonlyMap<string, Uint8Array> {
    return this.#contents
  }

  /** Grows with each change of the durable contents, for tests. */
  get revision(): number {
    return this.#revision
  }

  /** Loses everything, like a replaced device. */
  wipe(): void {
    this.crash()
    this.#contents = new Map()
    this.#revision += 1
  }

  /** Returns a copy of the durable contents, for `restore`. */
  snapshot(): ReadonlyMap<string, Uint8Array> {
    return new Map(this.#contents)
  }

  restore(contents: ReadonlyMap<string, Uint8Array>): void {
    this.crash()
    this.#contents = new Map(contents)
    this.#revision += 1
  }

  /** Opens the disk for one run of the process. */
  open(run: ProcessRun): Disk {
    return {
      get: (key) => this.#contents.get(key)?.slice(),
      list: (prefix = '') => this.#list(prefix),
      commit: (changes) => new Promise((resolve) => this.#enqueue({ changes: copyOf(changes), run, resolve })),
    }
  }

  /**
   * Simulates a power cut, or the death of the writing process. Of the commits that are being flushed, the first ones
   * may be durable, in order. All others are lost.
   */
  crash(): void {
    const landed = this.#random.integer(0, this.#underWay.length)
    for (const batch of this.#underWay.slice(0, landed)) this.#apply(batch.changes)
    this.#underWay = []
    this.#waiting = []
  }

  #list(prefix: string): readonly (readonly [string, Uint8Array])[] {
    const keys = [...this.#contents.keys()].filter((key) => key.startsWith(prefix)).sort()
    return keys.map((key) => [key, (this.#contents.get(key) as Uint8Array).slice()])
  }

  #enqueue(batch: Batch): void {
    if (!batch.run.alive) return
    this.#waiting.push(batch)
    if (this.#underWay.length === 0) this.#flush()
  }

  #flush(): void {
    const batches = this.#waiting
    if (batches.length === 0) return
    this.#waiting = []
    this.#underWay = batches
    const sentMs = this.#timeline.nowMs
    const delayMs = this.#random.between(this.conditions.minFlushMs, this.conditions.maxFlushMs)
    this.#timeline.plan(delayMs, undefined, () => {
      if (this.#underWay !== batches) return // a crash came first
      this.#underWay = []
      for (const { changes } of batches) this.#apply(changes)
      this.#trace.record({
        atMs: this.#timeline.nowMs,
        kind: 'flush',
        from: this.name,
        text: `${batches.length} commits`,
        sentMs,
      })
      for (const { run, resolve } of batches) this.#timeline.plan(0, run, resolve)
      this.#flush()
    })
  }

  #apply(changes: DiskChanges): void {
    this.#revision += 1
    for (const [key, value] of changes) {
      if (value === undefined) this.#contents.delete(key)
      else this.#contents.set(key, value)
    }
  }
}

function copyOf(changes: DiskChanges): DiskChanges {
  return new Map([...changes].map(([key, value]) => [key, value?.slice()]))
}
