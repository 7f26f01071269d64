import { maxBarrierMs } from '@verdict/protocol/internal'
import type { Simulation } from '@verdict/runtime/simulated'
import type { Bank } from '../bank.ts'
import { InvariantError } from '../invariant-error.ts'

/** `plain` is a local transaction outside Verdict. */
export type WriteKind = 'logged' | 'one-phase' | 'plain'

/**
 * One write. At each of its banks it adds its own bit to the row of its writer, so the rows show exactly which writes a
 * snapshot contains.
 */
export interface Write {
  readonly row: string
  readonly bit: number
  readonly kind: WriteKind
  readonly banks: readonly string[]
  readonly isOfSecondGroup: boolean
}

/** What the callback of a snapshot has read. Times are virtual. */
export interface Reading {
  readonly reader: string
  readonly calledAtMs: number
  readonly callbackAtMs: number
  readonly ignoresSecondGroup: boolean
  /** The values of `rows`, by bank. */
  readonly values: ReadonlyMap<string, readonly number[]>
}

interface Progress {
  readonly begunAtMs: number
  acknowledgedAtMs: number
  /** When the write became visible in the database of each bank. */
  readonly visibleAtMs: Map<string, number>
}

/** A write at one bank. `atMs` is infinite while it is not visible there. */
interface Part {
  readonly write: Write
  readonly bank: string
  readonly atMs: number
  readonly isSeen: boolean
}

/** More than a write takes if nothing holds it up. */
const usualMs = 50

/** How long snapshots may hold up a write: one barrier, or the three steps behind one gate. */
const maxHeldMs = { logged: maxBarrierMs, 'one-phase': 3 * maxBarrierMs, plain: 0 }

/** Records when each write becomes visible in each database, and checks snapshots against that. */
export class SnapshotChecker {
  readonly rows: string[] = []
  readonly reached = new Map<string, number>()
  banks: readonly Bank[] = []
  readonly #simulation: Simulation
  readonly #areWritersSpared: boolean
  readonly #writes = new Map<Write, Progress>()
  readonly #revisions = new Map<Bank, string>()
  #failure: InvariantError | undefined

  /** @param areWritersSpared whether only snapshots can delay a write */
  constructor(simulation: Simulation, areWritersSpared: boolean) {
    this.#simulation = simulation
    this.#areWritersSpared = areWritersSpared
  }

  /** How many writes of this kind are visible. */
  committed(kind: WriteKind): number {
    return [...this.#writes].filter(([write, { visibleAtMs }]) => write.kind === kind && visibleAtMs.size > 0).length
  }

  /** Runs after each step. Throws the first failure. */
  step(): void {
    if (this.#failure !== undefined) throw this.#failure
    for (const bank of this.banks) {
      const { name, database } = bank
      const { revision } = database
      if (this.#revisions.get(bank) === revision) continue
      this.#revisions.set(bank, revision)
      for (const [write, { visibleAtMs }] of this.#writes)
        if (!visibleAtMs.has(name) && contains(database.value(write.row), write))
          visibleAtMs.set(name, this.#simulation.nowMs)
    }
  }

  reach(state: string): void {
    this.reached.set(state, (this.reached.get(state) ?? 0) + 1)
  }

  /** Fails the history at its next step. An error inside a callback would only abort the snapshot. */
  fail(message: string): void {
    this.#failure ??= new InvariantError(message)
  }

  writeBegan(write: Write): void {
    const begunAtMs = this.#simulation.nowMs
    this.#writes.set(write, { begunAtMs, acknowledgedAtMs: Infinity, visibleAtMs: new Map() })
  }

  writeEnded(write: Write, failure?: string): void {
    const { nowMs } = this.#simulation
    const progress = this.#writes.get(write)
    if (progress === undefined) throw new Error('A write has ended that did not begin.')
    if (failure === undefined) progress.acknowledgedAtMs = nowMs
    if (!this.#areWritersSpared) return
    const tookMs = nowMs - progress.begunAtMs
    if (failure !== undefined) this.fail(`${describe(write)} has failed, although only readers had faults: ${failure}`)
    else if (tookMs > maxHeldMs[write.kind] + usualMs) this.fail(`${describe(write)} was held for ${tookMs} ms`)
    else if (tookMs > usualMs) this.reach(`${write.kind} commit held`)
  }

  /** Checks the guarantee of snapshots. */
  check({ reader, calledAtMs, callbackAtMs, ignoresSecondGroup, values }: Reading): void {
    const parts: Part[] = []
    for (const [write, { begunAtMs, acknowledgedAtMs, visibleAtMs }] of this.#writes) {
      if (write.isOfSecondGroup && ignoresSecondGroup) continue
      const own = write.banks
        .filter((bank) => values.has(bank))
        .map((bank) => {
          const isSeen = contains(values.get(bank)?.[this.rows.indexOf(write.row)], write)
          return { write, bank, isSeen, atMs: visibleAtMs.get(bank) ?? Infinity }
        })
      parts.push(...own)
      const [seen, missed] = [own.find(({ isSeen }) => isSeen), own.find(({ isSeen }) => !isSeen)]
      if (seen && missed) this.fail(`${reader} sees ${describe(write)} at ${seen.bank}, but not at ${missed.bank}`)
      if (missed && Math.min(acknowledgedAtMs, missed.atMs) < calledAtMs)
        this.fail(`${reader} misses ${describe(write)}, which was committed before the call`)
      if (seen && seen.atMs > callbackAtMs)
        this.fail(`${reader} sees ${describe(write)}, which was not visible when the callback began`)
      if (own.length > 0 && begunAtMs < callbackAtMs && acknowledgedAtMs > calledAtMs)
        this.reach(`concurrent ${write.kind} write ${seen ? 'seen' : 'not seen'}`)
    }
    this.#checkOrder(reader, parts)
  }

  /**
   * What is seen became visible before everything that is not, so the snapshot shows one instant. Only two plain writes
   * may be out of order.
   */
  #checkOrder(reader: string, parts: readonly Part[]): void {
    const missed = parts.filter(({ isSeen }) => !isSeen)
    for (const seen of parts.filter(({ isSeen }) => isSeen)) {
      const isPlain = seen.write.kind === 'plain'
      const earlier = missed.find(({ write, atMs }) => atMs < seen.atMs && !(isPlain && write.kind === 'plain'))
      if (earlier === undefined) continue
      const [effect, cause] = [seen, earlier].map(({ write, bank }) => `${describe(write)} at ${bank}`)
      this.fail(`${reader} sees ${effect} without ${cause}, which was committed before it`)
    }
  }
}

function contains(value: unknown, { bit }: Write): boolean {
  return (Number(value ?? 0) & bit) !== 0
}

function describe({ kind, row, bit }: Write): string {
  return `the ${kind} write ${Math.log2(bit) + 1} of ${row}`
}
