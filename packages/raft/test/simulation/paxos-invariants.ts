import type { DepartingMessage } from '@verdict/runtime/simulated'
import type { RaftState } from '../../src/core/leader/state.ts'
import { type Entry, originOf, type ReplicaId } from '../../src/core/log/entry.ts'
import { decodeMessage } from '../decode-message.ts'
import { check, Invariants } from './invariants.ts'

/** The entry that a majority of disks has held under one number. */
interface Chosen {
  readonly term: number
  readonly value: string
}

/**
 * The guarantees of Paxos: a number stands for one proposal in each slot, and once a majority has accepted a proposal,
 * no later one has another value (Paxos Made Simple, section 2.2, P2b).
 */
export class PaxosInvariants extends Invariants {
  readonly #majority: number
  /** The value of each proposal, by slot and number. */
  readonly #proposals = new Map<number, Map<number, string>>()
  /** The disks that have held a proposal. */
  readonly #held = new Map<string, Set<ReplicaId>>()
  readonly #chosen = new Map<number, Chosen>()
  readonly #seen = new WeakSet<Entry>()
  /** The lowest number under which each command was proposed. */
  readonly #origins = new Map<string, number>()
  /** The number of each leader that has served, and what it had applied then. */
  readonly #served: { readonly term: number; readonly index: number }[] = []

  constructor(size: number) {
    super()
    this.#majority = Math.floor(size / 2) + 1
  }

  override depart(message: DepartingMessage): void {
    super.depart(message)
    const decoded = decodeMessage(message.payload)
    if (decoded.kind !== 'append' && decoded.kind !== 'promise') return
    const { term } = decoded
    const isAppend = decoded.kind === 'append'
    for (const entry of decoded.entries)
      this.#propose(message.from, isAppend ? { ...entry, term, origin: entry.term } : entry)
  }

  protected override checkLog(id: ReplicaId, { log, commitIndex, appliedIndex, role }: RaftState): void {
    if (role.kind === 'leader' && role.ready && role.term > (this.#served.at(-1)?.term ?? 0))
      this.#served.push({ term: role.term, index: appliedIndex })
    for (const entry of log.entries.slice(Math.max(0, commitIndex - log.baseIndex))) this.#propose(id, entry)
    for (const entry of this.flushedOf(id).newEntries()) {
      this.#propose(id, entry)
      this.#hold(id, entry)
    }
  }

  protected override checkLeader(id: ReplicaId, { log }: RaftState, term: number): void {
    for (const [index, chosen] of this.#chosen) {
      const entry = log.entries[index - log.baseIndex - 1]
      if (chosen.term >= term || index <= log.baseIndex) continue
      check(entry !== undefined && textOf(entry) === chosen.value, () => `${id} leads without the entry ${index}`)
    }
  }

  protected override checkCommit(id: ReplicaId, { log }: RaftState, index: number): void {
    const entry = log.entries[index - log.baseIndex - 1]
    if (entry === undefined) return // trimmed in the same turn, or part of a state image; `apply` compares the results
    const chosen = this.#chosen.get(index)
    check(chosen !== undefined, () => `${id} commits ${index}, which is on no majority of the disks`)
    check(chosen?.value === textOf(entry), () => `${id} commits ${textOf(entry)} at ${index}, not ${chosen?.value}`)
    this.#checkOrigin(id, entry)
  }

  /**
   * What a leader had not applied when it began to serve takes no effect later, unless it was proposed under this
   * number or a higher one.
   */
  #checkOrigin(id: string, entry: Entry): void {
    const served = this.#served.findLast(({ index }) => index < entry.index)
    const origin = this.#origins.get(commandOf(entry))
    if (served === undefined || origin === undefined) return
    const what = (): string => `${id} commits ${commandOf(entry)} at ${entry.index}`
    check(origin >= served.term, () => `${what()}, proposed under ${origin}, after ${served.term} served without it`)
  }

  #propose(id: string, entry: Entry): void {
    if (this.#seen.has(entry)) return
    this.#seen.add(entry)
    const { index, term } = entry
    const value = textOf(entry)
    if (entry.kind === 'command')
      this.#origins.set(commandOf(entry), Math.min(term, this.#origins.get(commandOf(entry)) ?? term))
    const proposals = this.#proposals.get(index) ?? new Map<number, string>()
    this.#proposals.set(index, proposals)
    const first = proposals.get(term)
    check(first === undefined || first === value, () => `${id} has ${value} at ${index}:${term}, others ${first}`)
    proposals.set(term, value)
    const chosen = this.#chosen.get(index)
    const isSafe = chosen === undefined || chosen.term > term || chosen.value === value
    check(isSafe, () => `${id} has ${value} at ${index}:${term}, after ${chosen?.value} was chosen in ${chosen?.term}`)
  }

  /** Records that a disk has an entry, and with a majority that it is chosen. */
  #hold(id: ReplicaId, entry: Entry): void {
    const { index, term } = entry
    const key = `${index}:${term}`
    const held = this.#held.get(key) ?? new Set()
    this.#held.set(key, held.add(id))
    const before = this.#chosen.get(index)
    if (held.size < this.#majority || (before !== undefined && before.term <= term)) return
    const value = textOf(entry)
    this.#chosen.set(index, { term, value })
    for (const [number, other] of this.#proposals.get(index) ?? []) {
      check(
        number < term || other === value,
        () => `${other} was proposed at ${index}:${number}, though ${value} is chosen`,
      )
    }
  }
}

/** The value of a proposal. The number under which it was first proposed is part of it. */
function textOf(entry: Entry): string {
  return `${originOf(entry)} ${commandOf(entry)}`
}

function commandOf({ kind, command }: Entry): string {
  return `${kind} ${Buffer.from(command).toString('latin1')}`
}
