import type { SeededRandom, SimulatedProcess } from '@verdict/runtime/simulated'
import type { FaultRates } from './fault-rates.ts'
import { type Group, type Member, wire } from './group.ts'
import { breakLink } from './links.ts'
import { OldCopies } from './old-copies.ts'

const tickMs = 10
const calmDisk = { minFlushMs: 0.1, maxFlushMs: 0.5 }
const calmNetwork = { lossProbability: 0, duplicateProbability: 0, reorderProbability: 0, maxDelayMs: 0.6 }
/** Upper limit for the first entries of a leader, in transfer times of a message. */
const firstEntriesTransfers = 8
/** So different that a leader without a connection leads on long after the others have elected another. */
const clockRates = { slowest: 0.4, fastest: 2 }

/** Faults that happen at random times. */
const timedFaults = [
  'crash',
  'powerCut',
  'blackout',
  'pause',
  'partition',
  'cutOneWay',
  'slowDisk',
  'clockRate',
  'brokenLink',
  'oldCopy',
] as const
/** Faults that happen at certain events. */
const triggeredFaults = ['faultAtElection', 'dieSending', 'lateProbe'] as const
/** Faults of the network during the whole history, if at all. */
const networkFaults = ['loss', 'duplication', 'reordering'] as const

/** Each fault is counted under its name: when it happens, or once in a history. */
export const faultNames = [...timedFaults, ...triggeredFaults, ...networkFaults] as const

type TimedFault = (typeof timedFaults)[number]
type FaultName = (typeof faultNames)[number]

/** Injects faults into a group until it is stopped, and counts them. */
export class Faults {
  readonly counts = new Map<string, number>()
  readonly #group: Group
  readonly #faultRates: FaultRates
  readonly #random: SeededRandom
  readonly #oldCopies: OldCopies
  /** The last message of each replica to itself. */
  readonly #probes = new Map<string, Uint8Array>()
  readonly #wire: SimulatedProcess
  #stopped = false

  constructor(group: Group) {
    this.#oldCopies = new OldCopies(group)
    this.#group = group
    this.#faultRates = group.config.faultRates
    this.#random = group.simulation.random.fork('faults')
    this.#wire = group.simulation.process(wire)
  }

  start(): void {
    const { clockRate, loss, duplication, reordering, maxDelayMs, faultAtElection, dieSending } = this.#faultRates
    const { network } = this.#group.simulation
    network.set({
      lossProbability: loss,
      duplicateProbability: duplication,
      reorderProbability: reordering,
      maxDelayMs,
    })
    for (const name of networkFaults) if (this.#faultRates[name] > 0) this.#count(name)
    if (clockRate > 0) for (const { process } of this.#group.members) this.#setClock(process)
    this.#group.onElected((member) => {
      if (!this.#stopped && this.#random.chance(faultAtElection)) this.#faultAtElection(member)
    })
    this.#wire.start()
    network.observe(({ from, subject, payload }) => {
      if (subject === `raft.${from}.${from}`) this.#probes.set(from, payload)
      if (this.#stopped || !this.#random.chance(dieSending)) return
      const sender = this.#group.members.find(({ id }) => id === from)
      if (sender !== undefined) this.#kill(sender.process, 'dieSending')
    })
    this.#tick()
  }

  /** Injects no more faults, and repairs everything. */
  stop(): void {
    this.#stopped = true
    const { simulation, members } = this.#group
    simulation.network.set(calmNetwork)
    simulation.network.heal()
    for (const { process } of members) {
      Object.assign(process.disk.conditions, calmDisk)
      process.setClockRate(1)
    }
    this.#oldCopies.end()
    this.#group.revive()
  }

  #tick(): void {
    this.#group.simulation.plan(tickMs, () => {
      if (this.#stopped) return
      for (const name of timedFaults)
        if (this.#random.chance((this.#faultRates[name] * tickMs) / 1_000)) this.#inject(name)
      this.#tick()
    })
  }

  #inject(name: TimedFault): void {
    const victim = this.#victim()
    const { process } = victim
    switch (name) {
      case 'crash':
      case 'powerCut':
        this.#kill(process, name)
        return
      case 'blackout':
        for (const { process: each } of this.#group.members) this.#kill(each, name)
        return
      case 'pause':
        this.#pause(process)
        return
      case 'partition':
        this.#partition(process.name)
        return
      case 'cutOneWay':
        this.#cutOneWay(process.name)
        return
      case 'brokenLink':
        this.#breakLink(process.name)
        return
      case 'oldCopy':
        this.#copy(victim)
        return
      case 'slowDisk':
        this.#count(name)
        process.disk.conditions.maxFlushMs = this.#random.pick([30, 300])
        this.#later(() => Object.assign(process.disk.conditions, calmDisk))
        return
      case 'clockRate':
        this.#count(name)
        this.#setClock(process)
        return
    }
  }

  /** Keeps the first entries of a new leader from all disks but a few, or its own: the case of figure 8. */
  #faultAtElection({ process }: Member): void {
    this.#count('faultAtElection')
    const { simulation } = this.#group
    const inject = this.#random.chance(0.5) ? () => this.#isolate(process.name) : () => this.#kill(process, 'crash')
    if (this.#random.chance(0.5)) this.#isolate(process.name)
    else
      simulation.plan(
        this.#random.between(0, firstEntriesTransfers * this.#faultRates.maxDelayMs),
        () => this.#stopped || inject(),
      )
  }

  #victim(): Member {
    const { leader, members } = this.#group
    if (leader !== undefined && this.#random.chance(this.#faultRates.aimAtLeader)) return leader
    return this.#random.pick(members)
  }

  #kill(process: SimulatedProcess, name: FaultName): void {
    if (!process.running) return
    this.#count(name)
    if (name === 'crash' || name === 'dieSending') process.crash()
    else process.powerCut()
    this.#later(() => this.#start(process))
  }

  #start(process: SimulatedProcess): void {
    const isRetired = this.#group.members.some((member) => member.process === process && member.retired)
    if (process.running || isRetired) return
    const probe = this.#probes.get(process.name)
    process.start()
    if (probe === undefined) return
    // It had waited in the connection of the earlier process.
    this.#count('lateProbe')
    this.#group.simulation.plan(1, () => this.#wire.world.bus.publish(`raft.${process.name}.${process.name}`, probe))
  }

  /**
   * Pauses a process. Half of the time it is disconnected when it continues, so that an old leader does not learn of
   * the new one.
   */
  #pause(process: SimulatedProcess): void {
    if (!process.running || process.paused) return
    this.#count('pause')
    process.pause()
    if (this.#random.chance(0.5)) this.#isolate(process.name)
    this.#later(() => process.running && process.paused && process.resume())
  }

  #setClock(process: SimulatedProcess): void {
    process.setClockRate(this.#random.between(clockRates.slowest, clockRates.fastest))
  }

  #isolate(name: string): void {
    this.#part(
      [name],
      this.#group.members.map(({ id }) => id).filter((id) => id !== name),
    )
  }

  #partition(name: string): void {
    this.#count('partition')
    const names = this.#group.members.map(({ id }) => id)
    const side = names.filter((other) => other === name || this.#random.chance(0.25))
    this.#part(
      side,
      names.filter((other) => !side.includes(other)),
    )
  }

  #part(side: readonly string[], otherSide: readonly string[]): void {
    const { network } = this.#group.simulation
    network.partition(side, otherSide)
    this.#later(() => {
      for (const one of side) for (const other of otherSide) network.heal(one, other)
    })
  }

  #cutOneWay(name: string): void {
    this.#count('cutOneWay')
    const { network } = this.#group.simulation
    const isDeaf = this.#random.chance(0.5)
    const others = this.#group.members.map(({ id }) => id).filter((id) => id !== name && this.#random.chance(0.7))
    for (const other of others) {
      if (isDeaf) network.cutOneWay(other, name)
      else network.cutOneWay(name, other)
    }
    this.#later(() => {
      for (const other of others) network.heal(name, other)
    })
  }

  #breakLink(name: string): void {
    const { members, simulation } = this.#group
    const other = this.#random.pick(members).id
    if (other === name) return
    this.#count('brokenLink')
    breakLink(simulation.network, name, other, this.#random)
    this.#later(() => simulation.network.heal(name, other))
  }

  /** Copies a disk. Later the replica runs on the copy, for a while. */
  #copy(victim: Member): void {
    const contents = victim.process.disk.snapshot()
    this.#later(() => {
      if (!this.#oldCopies.start(victim, contents)) return
      this.#count('oldCopy')
      this.#later(() => this.#oldCopies.end(victim))
    })
  }

  #later(repair: () => unknown): void {
    this.#group.simulation.plan(this.#random.between(1, this.#faultRates.maxDownMs), () => {
      if (!this.#stopped) repair()
    })
  }

  #count(name: FaultName): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1)
    this.#group.simulation.note('fault', name)
  }
}
