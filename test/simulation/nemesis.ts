import type { TransactionId } from '@verdict/protocol'
import type { DepartingMessage, SeededRandom, SimulatedProcess } from '@verdict/runtime/simulated'
import type { Bank } from './bank.ts'
import { DatabaseFaults, databaseFaults } from './database-faults.ts'
import type {
  DelegationFaultRates,
  DetectorFaultRates,
  FaultRates,
  PromotionFaultRates,
  SnapshotFaultRates,
} from './fault-rates.ts'
import { outcomesIn, readMessage } from './read-message.ts'
import { Replayer, replayerName } from './replayer.ts'
import { ServerFaults } from './servers/server-faults.ts'
import type { System } from './system.ts'

const tickMs = 50
const minDownMs = 50
/** How often a participant goes down only after its next vote `prepared`, when the outcome is still to come. */
const leavesAtVote = 0.7
/** Delay until a first call is replayed: about as long as a prepare takes, or an instance to start. */
const maxReopeningMs = 20
/** Longest time until a lost connection is back. */
const maxMoveMs = 300

/** Faults of processes, disks and the network, each with a rate. */
const timedFaults = [
  'replicaCrash',
  'replicaPowerCut',
  'blackout',
  'replicaPause',
  'instanceCrash',
  'instancePause',
  'instanceRenewed',
  'instanceMoves',
  'replicaMoves',
  'clientCrash',
  'clientPause',
  'partition',
  'cutOneWay',
  'slowDisk',
  'away',
  'switchedAway',
] as const

/** Faults that are triggered by a message or a step of a store, each with a probability. */
type TriggeredFault =
  | 'dieAtStore'
  | 'lateBranch'
  | 'dieSending'
  | 'leaderDiesAtVote'
  | 'databaseDiesAtWord'
  | 'reopening'
  | 'powerCutAfterTelling'
  | 'voteLost'
  | 'answerLost'
  | keyof DelegationFaultRates
  | keyof DetectorFaultRates
  | keyof PromotionFaultRates
  | keyof SnapshotFaultRates

type TimedFault = (typeof timedFaults)[number]

/** Injects faults into a system until `stop()`, and counts them. */
export class Nemesis {
  readonly injected: Record<string, number> = {}
  readonly #system: System
  readonly #rates: FaultRates
  readonly #random: SeededRandom
  readonly #databaseFaults: DatabaseFaults
  readonly #replayer: Replayer
  readonly #serverFaults: ServerFaults | undefined
  /** Faults that wait for the next vote `prepared`. Each hits the bank that sends it. */
  readonly #atVote: ((bank: Bank) => unknown)[] = []
  #stopped = false

  constructor(system: System, rates: FaultRates) {
    this.#system = system
    this.#rates = rates
    this.#random = system.simulation.random.fork('faults')
    const later = (repair: () => unknown): void => this.#later(repair)
    this.#databaseFaults = new DatabaseFaults(system, rates, later)
    this.#replayer = new Replayer(system)
    this.#serverFaults = system.cluster && new ServerFaults(system, system.cluster, (what) => this.#count(what))
  }

  start(): void {
    const { loss, duplication, reordering, maxDelayMs, dieAtStore } = this.#rates
    const { network } = this.#system.simulation
    network.set({
      lossProbability: loss,
      duplicateProbability: duplication,
      reorderProbability: reordering,
      maxDelayMs,
    })
    this.#databaseFaults.start()
    this.#serverFaults?.start()
    for (const bank of this.#system.banks) bank.diesAtStore = () => this.happens('dieAtStore', dieAtStore)
    for (const bank of this.#system.banks) this.#delayBranches(bank)
    this.#setClocks()
    network.observe((message) => {
      if (this.#rates.powerCutAfterTelling === 0 || outcomesIn(message).length === 0) return
      if (this.happens('powerCutAfterTelling', this.#rates.powerCutAfterTelling)) this.#cutPower()
    })
    network.observe((message) => {
      const { leaderDiesAtVote, databaseDiesAtWord, reopening } = this.#rates
      if (leaderDiesAtVote + databaseDiesAtWord + reopening === 0 || message.from === replayerName) return
      const sent = readMessage(message)
      const type = sent?.type
      if ((sent?.type === 'commit' || sent?.type === 'alone') && this.happens('reopening', reopening))
        this.#reopen(sent.id)
      if (type === 'vote' && this.happens('leaderDiesAtVote', leaderDiesAtVote)) this.killLeaders()
      if (type !== 'vote' && type !== 'ack' && type !== 'loneDecided') return
      const bank = this.#bankOf(message.from)
      if (bank !== undefined && this.happens('databaseDiesAtWord', databaseDiesAtWord)) this.crashDatabase(bank)
    })
    network.observe((message) => {
      if (this.#atVote.length === 0 || this.#stopped || message.from === replayerName) return
      const sent = readMessage(message)
      if (sent?.type !== 'vote' || sent.vote.kind !== 'prepared') return
      const bank = this.#bankOf(message.from)
      if (bank !== undefined) this.#atVote.shift()?.(bank)
    })
    network.intercept((message) => this.#intercept(message))
    network.intercept(({ from }) => {
      if (!this.happens('dieSending', this.#rates.dieSending)) return 'pass'
      const sender = this.#system.processes().find(({ name }) => name === from)
      if (sender !== undefined) this.kill(sender)
      return this.#random.chance(0.5) ? 'lose' : 'pass'
    })
    this.#tick()
  }

  /** Replays old requests after everything has ended. */
  replayOldRequests(): void {
    this.#count('late copies')
    for (let copies = 0; copies < this.#rates.lateCopies; copies += 1) this.#replayer.commandAgain()
  }

  /** Stops the faults and repairs what is down or broken. Clocks stay wrong, because Verdict does not rely on them. */
  stop(): void {
    this.#stopped = true
    const { network } = this.#system.simulation
    network.set({ lossProbability: 0, duplicateProbability: 0, reorderProbability: 0, maxDelayMs: 1 })
    network.heal()
    for (const { disk } of this.#system.replicas) disk.conditions.maxFlushMs = 3
    this.#databaseFaults.stop()
    this.#serverFaults?.stop()
    this.#system.revive()
    this.#system.isCalm = true
  }

  /** Draws one delay for each branch, so that no other instance can apply the outcome earlier. */
  #delayBranches(bank: Bank): void {
    const late = new Map<TransactionId, boolean>()
    bank.isLate = (id) => {
      if (!late.has(id)) {
        late.set(id, this.happens('lateBranch', this.#rates.lateBranch))
        if (late.get(id)) this.#later(() => late.set(id, false))
      }
      return !this.#stopped && late.get(id) === true
    }
  }

  #intercept(message: DepartingMessage): 'lose' | 'pass' {
    const { voteLost, answerLost } = this.#rates
    if (voteLost + answerLost === 0 || message.from === replayerName) return 'pass'
    const sent = readMessage(message)
    const isAnswer = sent?.type === 'decided' || sent?.type === 'loneDecided' || sent?.type === 'result'
    if (isAnswer) return this.happens('answerLost', answerLost) ? 'lose' : 'pass'
    if (sent?.type !== 'vote' || sent.vote.kind !== 'prepared' || !this.happens('voteLost', voteLost)) return 'pass'
    const bank = this.#bankOf(message.from)
    if (bank !== undefined) this.#databaseFaults.unprepare(bank, sent.id)
    return 'lose'
  }

  #tick(): void {
    this.#system.simulation.plan(tickMs, () => {
      if (this.#stopped) return
      const isDue = (rate: number): boolean => rate > 0 && this.#random.chance((rate * tickMs) / 1_000)
      for (const name of timedFaults) if (isDue(this.#rates[name])) this.#inject(name)
      for (const name of databaseFaults)
        if (isDue(this.#rates[name]) && this.#databaseFaults.inject(name)) this.#count(name)
      for (const name of ['echo', 'commandAgain', 'nonsense'] as const) {
        if (isDue(this.#rates[name])) {
          this.#count(name)
          this.#replayer[name]()
        }
      }
      this.#tick()
    })
  }

  #inject(name: TimedFault): void {
    const { replicas, banks, clients } = this.#system
    const random = this.#random
    this.#count(name)
    switch (name) {
      case 'replicaCrash':
        this.kill(random.pick(replicas))
        return
      case 'replicaPowerCut':
        this.kill(random.pick(replicas), 'power cut')
        return
      case 'blackout':
        for (const replica of replicas) this.kill(replica, 'power cut')
        return
      case 'replicaPause':
        this.pause(random.pick(replicas))
        return
      case 'instanceCrash':
        this.kill(random.pick(random.pick(banks).instances))
        return
      case 'instancePause':
        this.pause(random.pick(random.pick(banks).instances))
        return
      case 'instanceRenewed': {
        const bank = random.pick(banks)
        void bank.renew(random.pick(bank.instances))
        return
      }
      case 'instanceMoves':
        this.#move(random.pick(random.pick(banks).instances))
        return
      case 'replicaMoves':
        this.#move(random.pick(replicas))
        return
      case 'clientCrash':
        this.kill(random.pick(clients).process)
        return
      case 'clientPause':
        this.pause(random.pick(clients).process)
        return
      case 'partition':
        this.#partition()
        return
      case 'cutOneWay':
        this.#cutOneWay()
        return
      case 'away':
        this.#leave((bank) => this.#sendAway(bank))
        return
      case 'switchedAway':
        this.#leave((bank) => this.#databaseFaults.switchAway(bank))
        return
      case 'slowDisk': {
        const { disk } = random.pick(replicas)
        disk.conditions.maxFlushMs = 300
        this.#later(() => {
          disk.conditions.maxFlushMs = 3
        })
      }
    }
  }

  /** Ends a process, and starts it again after a while. */
  kill(process: SimulatedProcess, how: 'crash' | 'power cut' = 'crash'): void {
    if (!process.running) return
    const bank = this.#system.banks.find(({ instances }) => instances.includes(process))
    if (how === 'power cut') process.powerCut()
    else if (bank !== undefined) bank.crash(process)
    else process.crash()
    this.#later(() => process.running || this.#system.start(process))
  }

  /** Crashes the database of a bank, and starts it again after a while. */
  crashDatabase({ database }: Bank): void {
    database.crash()
    this.#later(() => database.restart())
  }

  /** Takes a participant down now, or after the next vote `prepared`. */
  #leave(go: (bank: Bank) => void): void {
    if (this.#random.chance(leavesAtVote)) this.#atVote.push(go)
    else go(this.#random.pick(this.#system.banks))
  }

  /**
   * Stops all instances of a bank until its group has deleted the records that were settled before. Some operators do
   * not wait, and end its prepared branches by hand.
   */
  #sendAway(bank: Bank): void {
    const { simulation } = this.#system
    const absenceMs = this.#system.drawAbsenceMs(this.#random)
    if (absenceMs === undefined || bank.isAway) return
    bank.leave()
    if (this.#rates.endByHand > 0)
      simulation.plan(this.#random.between(0, absenceMs), () => this.#stopped || this.#databaseFaults.endByHand(bank))
    simulation.plan(absenceMs, () => bank.comeBack())
  }

  pause(process: SimulatedProcess): void {
    if (!process.running || process.paused) return
    process.pause()
    this.#later(() => process.running && process.paused && process.resume())
  }

  #partition(): void {
    const names = this.#system.processes().map(({ name }) => name)
    const side = names.filter(() => this.#random.chance(0.4))
    this.#part((other) => this.#system.simulation.network.partition(side, other), side, names)
  }

  /** Heals only what this partition cut, so that others last longer. */
  #part(cut: (other: readonly string[]) => void, side: readonly string[], names: readonly string[]): void {
    const { network } = this.#system.simulation
    const other = names.filter((name) => !side.includes(name))
    cut(other)
    this.#later(() => {
      for (const one of side) for (const another of other) network.heal(one, another)
    })
  }

  #move({ name }: SimulatedProcess): void {
    const { network } = this.#system.simulation
    network.disconnect(name)
    this.#system.simulation.plan(this.#random.between(1, maxMoveMs), () => network.reconnect(name))
  }

  #cutOneWay(): void {
    const { network } = this.#system.simulation
    const names = this.#system.processes().map(({ name }) => name)
    const one = this.#random.pick(names)
    const isDeaf = this.#random.chance(0.5)
    const others = names.filter((name) => name !== one && this.#random.chance(0.5))
    for (const other of others) {
      if (isDeaf) network.cutOneWay(other, one)
      else network.cutOneWay(one, other)
    }
    this.#later(() => {
      for (const other of others) network.heal(one, other)
    })
  }

  /** Cuts the power of replicas just after an outcome was sent. Only flushed data survive. */
  #cutPower(): void {
    const all = this.#random.chance(0.5)
    for (const replica of this.#system.replicas) if (all || this.#random.chance(0.4)) this.kill(replica, 'power cut')
  }

  /**
   * Crashes instances of a participant with their open branches, and replays the first call, to an instance that is
   * left or to a restarted one.
   */
  #reopen(id: TransactionId): void {
    const call = this.#replayer.firstCall(id)
    const bank = this.#system.banks.find(({ name }) => call?.subject.split('.').includes(name))
    if (call === undefined || bank === undefined) return
    for (const instance of bank.instances) {
      if (!this.#random.chance(0.7)) continue
      bank.crash(instance)
      if (!instance.running) this.#system.start(instance)
    }
    this.#system.simulation.plan(
      this.#random.between(1, maxReopeningMs),
      () => this.#stopped || this.#replayer.send(call),
    )
  }

  /** Kills all replicas that consider themselves leader. */
  killLeaders(): void {
    const leading = this.#system.running().filter((coordinator) => coordinator.status().role === 'leader')
    for (const { replica } of leading.map((coordinator) => coordinator.status())) {
      const process = this.#system.replicas.find(({ name }) => name === replica)
      if (process !== undefined) this.kill(process)
    }
  }

  #setClocks(): void {
    const { clockSpread, wallOffMs } = this.#rates
    const set = (process: SimulatedProcess): void => {
      if (clockSpread > 0) process.setClockRate(this.#random.between(1 - clockSpread / 2, 1 + clockSpread))
      // A group can be restored only if the clocks of its replicas were right.
      const isRight = this.#system.disaster !== undefined && this.#system.replicas.includes(process)
      if (wallOffMs > 0 && !isRight) process.setWallOffset(this.#random.integer(-wallOffMs, wallOffMs))
    }
    for (const process of this.#system.processes()) set(process)
  }

  /** Draws whether a fault happens, and counts it. */
  happens(name: TriggeredFault, chance: number): boolean {
    if (this.#stopped || chance === 0 || !this.#random.chance(chance)) return false
    this.#count(name)
    return true
  }

  #later(repair: () => unknown): void {
    this.#system.simulation.plan(this.#random.between(minDownMs, this.#rates.maxDownMs), () => {
      if (!this.#stopped) repair()
    })
  }

  #bankOf(instance: string): Bank | undefined {
    return this.#system.banks.find(({ instances }) => instances.some(({ name }) => name === instance))
  }

  #count(what: string): void {
    this.injected[what] = (this.injected[what] ?? 0) + 1
    this.#system.simulation.note('fault', what)
  }
}
