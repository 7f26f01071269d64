import { type LogIndex, plus } from '../core/log/entry.ts'
import type { StoredBase, StoredStaged } from './record.ts'
import type { EngineWriter, StorageEngine } from './storage-engine.ts'

/**
 * Data that a state image has replaced. It is deleted in small parts along with other writes, so that no write takes
 * long.
 */
export class ObsoleteData {
  readonly #engine: StorageEngine
  /** Generations of the space that are not used any more. */
  #generations: number[]
  /** Entries up to this index are no longer part of the log. */
  #entriesUpTo: LogIndex
  #lastGeneration: number

  constructor(engine: StorageEngine, base: StoredBase, staged: StoredStaged | undefined) {
    const found = engine.generations()
    this.#engine = engine
    this.#generations = found.filter(
      (generation) => generation !== base.generation && generation !== staged?.generation,
    )
    this.#entriesUpTo = base.index
    this.#lastGeneration = Math.max(base.generation, staged?.generation ?? 0, ...found)
  }

  /** Returns a generation that was never used, so that no old value can appear in it. */
  newGeneration(): number {
    return ++this.#lastGeneration
  }

  addGeneration(generation: number): void {
    this.#generations.push(generation)
  }

  addEntries(upTo: LogIndex): void {
    this.#entriesUpTo = upTo
  }

  /**
   * Deletes up to `limit` keys of each kind. Keys may be deleted twice, because reads can still show those whose
   * deletion is in progress.
   */
  remove(writer: EngineWriter, limit: number): void {
    const generation = this.#generations[0]
    if (generation !== undefined) {
      const keys = [...this.#engine.values(generation, '', '', limit)].map(([key]) => key)
      for (const key of keys) writer.removeValue(generation, key)
      if (keys.length === 0) this.#generations.shift()
    }
    if (this.#entriesUpTo === 0) return
    const indexes = this.#engine.blockIndexes(plus(0 as LogIndex, 1), this.#entriesUpTo, limit)
    for (const index of indexes) writer.removeBlock(index)
    if (indexes.length === 0) this.#entriesUpTo = 0 as LogIndex
  }
}
