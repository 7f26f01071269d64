import type { Effect } from '../src/core/leader/effect.ts'
import type { Event } from '../src/core/leader/event.ts'
import { appliedMembershipOf, type RaftState, type Recovered } from '../src/core/leader/state.ts'
import {
  type Entry,
  type HardState,
  type LogIndex,
  originOf,
  type ReplicaId,
  type Term,
} from '../src/core/log/entry.ts'
import type { PlacedMembership } from '../src/core/log/membership.ts'
import type { SpaceValues, StagedStateImage, StateImageHeader } from '../src/core/log/state-image.ts'
import type { LogBase } from '../src/store/store.ts'

type Persist = Effect & { readonly kind: 'persist' }
type Install = Effect & { readonly kind: 'install' }

interface StateImage {
  readonly header: StateImageHeader
  readonly values: SpaceValues
}

/** The key of an entry's command in the space of a scene: its index. */
function keyOf({ index }: Entry): string {
  return String(index).padStart(3, '0')
}

/** The disk of a replica in a scene, and its space, which has every command under its index. */
export class StageDisk {
  #hardState: HardState = { term: 0 as Term, votedFor: undefined }
  /**
   * The membership as of the base. A restarted replica begins there, because short scenes show more if it applies
   * entries again.
   */
  #membership: PlacedMembership
  #base: LogBase = { index: 0 as LogIndex, term: 0 as Term }
  #entries: readonly Entry[] = []
  #space: SpaceValues = []
  #staged: (StagedStateImage & { readonly values: SpaceValues }) | undefined
  #applied: SpaceValues = []
  #open = new Map<ReplicaId, StateImage>()

  readonly #keepsLaterEntries: boolean

  /**
   * @param founders none on the disk of a replica that joins
   * @param keepsLaterEntries whether entries stay that follow replaced ones, as with Paxos
   */
  constructor(founders: readonly ReplicaId[], keepsLaterEntries = false) {
    this.#keepsLaterEntries = keepsLaterEntries
    this.#membership = { index: 0 as LogIndex, voters: founders.toSorted(), learners: [] }
  }

  /** The space as applied by the running replica. */
  get applied(): SpaceValues {
    return this.#applied
  }

  writeLog(term: Term, entries: readonly Entry[]): void {
    this.#hardState = { term, votedFor: undefined }
    this.#entries = entries
  }

  start(): Recovered {
    this.#applied = this.#space
    this.#open.clear()
    return {
      hardState: this.#hardState,
      appliedIndex: this.#base.index,
      appliedTerm: this.#base.term,
      entries: this.#entries,
      membership: this.#membership,
      staged: this.#staged,
    }
  }

  apply(entries: readonly Entry[]): void {
    const commands = entries.filter(({ kind }) => kind === 'command')
    this.#applied = [...this.#applied, ...commands.map((entry) => [keyOf(entry), entry.command] as const)]
  }

  /** Compacts the log up to an applied index, which becomes the base. */
  compact(index: LogIndex, state: RaftState): void {
    const last = this.#entries.find((entry) => entry.index === index)
    if (last === undefined || index > state.appliedIndex)
      throw new Error(`Entry ${index} is not applied, or not there.`)
    this.#base = { index, term: originOf(last) }
    this.#entries = this.#entries.filter((entry) => entry.index > index)
    this.#space = this.#applied.filter(([key]) => key <= keyOf(last))
    this.#membership = appliedMembershipOf(state)
  }

  flush(write: Persist | Install): void {
    this.#hardState = write.hardState
    if (write.kind === 'install') this.#install(write.header)
    else this.#write(write)
  }

  load({ to, prevIndex }: Effect & { readonly kind: 'load' }): Event {
    const before = this.#entries.find(({ index }) => index === prevIndex)
    const prevTerm = prevIndex === this.#base.index ? this.#base.term : before && originOf(before)
    if (prevTerm === undefined) return { kind: 'compacted', to, prevIndex }
    return { kind: 'loaded', to, prevIndex, prevTerm, entries: this.#entries.filter(({ index }) => index > prevIndex) }
  }

  /** Returns two values at a time. */
  readStateImage(effect: Effect & { readonly kind: 'readStateImage' }, state: RaftState): Event {
    const { to, header } = effect
    const open = header === undefined ? undefined : this.#open.get(to)
    const stateImage = open ?? { header: this.#headerOf(state), values: this.#applied }
    this.#open.set(to, stateImage)
    const after = open === undefined ? '' : effect.after
    const rest = stateImage.values.filter(([key]) => key > after)
    const values = rest.slice(0, 2)
    return { kind: 'stateImageRead', to, header: stateImage.header, after, values, done: values.length === rest.length }
  }

  releaseStateImage(to: ReplicaId): void {
    this.#open.delete(to)
  }

  #headerOf(state: RaftState): StateImageHeader {
    const { appliedIndex: index } = state
    const last = this.#entries.find((entry) => entry.index === index)
    const term = last === undefined ? this.#base.term : originOf(last)
    return { index, term, membership: appliedMembershipOf(state) }
  }

  #write({ entries, chunk }: Persist): void {
    const [first, last] = [entries[0], entries.at(-1)]
    if (first !== undefined && last !== undefined) {
      const before = this.#entries.filter(({ index }) => index < first.index)
      const after = this.#entries.filter(({ index }) => this.#keepsLaterEntries && index > last.index)
      this.#entries = [...before, ...entries, ...after]
    }
    if (chunk === undefined) return
    const { header, after, checksum, values } = chunk
    const before = after === '' ? [] : (this.#staged?.values ?? [])
    this.#staged = { header, position: values.at(-1)?.[0] ?? after, checksum, values: [...before, ...values] }
  }

  #install({ index, term, membership }: StateImageHeader): void {
    this.#base = { index, term }
    this.#entries = this.#entries.filter((entry) => this.#keepsLaterEntries && entry.index > index)
    this.#membership = membership
    this.#space = this.#staged?.values ?? []
    this.#applied = this.#space
    this.#staged = undefined
  }
}
