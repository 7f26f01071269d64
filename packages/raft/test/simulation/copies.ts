import type { SeededRandom } from '@verdict/runtime/simulated'
import type { Group, Member } from './group.ts'

const tickMs = 20
const bytesAtOnce = 2_000

/** Reads stores of running replicas, as backups do. Some are read completely, and some readers hang. */
export class Copies {
  /** How often each happened. */
  readonly counts = new Map<'copy' | 'hangingReader', number>()
  readonly #group: Group
  readonly #random: SeededRandom
  #stopped = false

  constructor(group: Group) {
    this.#group = group
    this.#random = group.simulation.random.fork('copies')
  }

  start(): void {
    const { copies, hangingReaders } = this.#group.config.reading
    this.#group.simulation.plan(tickMs, () => {
      if (this.#stopped) return
      const isDue = (rate: number): boolean => this.#random.chance((rate * tickMs) / 1_000)
      const running = this.#group.running.filter(({ outdated }) => !outdated)
      if (isDue(copies) && running.length > 0) void this.#copy(this.#random.pick(running))
      if (isDue(hangingReaders) && running.length > 0) this.#hang(this.#random.pick(running))
      this.start()
    })
  }

  stop(): void {
    this.#stopped = true
  }

  /** Checks that a copy has the state of its last entry, though others are applied meanwhile. */
  async #copy({ id, store, replica }: Member): Promise<void> {
    const { appliedIndex = 0 } = store?.state ?? {}
    const copy = await store?.writeSnapshot?.()
    if (copy === undefined) return
    const values = new Map<string, Uint8Array>()
    for (let after = '', isDone = false; !isDone;) {
      if (replica?.state.role.kind === 'stopped') return // the copy ends with its store
      const { values: next, done } = copy.read(after, bytesAtOnce)
      for (const [key, value] of next) values.set(key, value)
      after = next.at(-1)?.[0] ?? after
      isDone = done
      await new Promise<void>((resolve) => void this.#group.simulation.plan(1, resolve))
    }
    try {
      if (copy.header.index < appliedIndex) throw new Error(`A copy of ${id} is older than what it had applied`)
      this.#group.invariants.checkState(`A copy of ${id}`, copy.header.index, values.get('digest'))
    } catch (error) {
      this.#group.fail(error)
    }
    copy.release()
    this.#count('copy')
  }

  #hang({ id, process, store }: Member): void {
    if (store === undefined) return
    const reader = store.openSnapshot()
    this.#count('hangingReader')
    process.world.clock.after(this.#group.config.reading.maxReaderMs + 1, () => {
      try {
        reader.read('', 1)
      } catch {
        return
      }
      this.#group.fail(new Error(`${id} still has a hanging reader, and reuses none of the pages that it sees`))
    })
  }

  #count(what: 'copy' | 'hangingReader'): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1)
  }
}
