// Servers around the real `nextStep` and `mergeCounts`. Raft is reduced to lists of members, and time to ticks. The
// checks use only what has really happened, which the servers cannot see.
import type { SeededRandom } from '@verdict/runtime/simulated'
import { newReplicaId } from '../src/replica/replica-id.ts'
import { type Card, mergeCounts } from '../src/server/core/card.ts'
import { type Facts, type Leadership, nextStep, type Problem, type Step } from '../src/server/core/next-step.ts'

/** The time limits of a server, in the same order as the real ones. */
const ticks = { heard: 3, silent: 4, peers: 5, settled: 7, listen: 9 }

type Members = Pick<Card, 'voters' | 'learners'>

const noMembers: Members = { voters: [], learners: [] }

/** One consensus log. A restore begins another one with the same group id. */
interface Log {
  readonly group: string
  /** The time of the restore that began it, or 0. Two restores may have the same one. */
  readonly restoreEpoch: number
  members: Members
  leader?: Machine | undefined
  /** When a leader last heard each member. */
  readonly heardAt: Map<string, number>
  hasRun: boolean
}

interface Store {
  readonly id: string
  readonly log: Log
  readonly members: Members
  readonly count: number
  /** How often the store has voted. */
  readonly votes: number
}

export interface Volume {
  readonly group?: string | undefined
  readonly counts: Card['counts']
  readonly store?: Store | undefined
  readonly hasManifest: boolean
  /** The votes of each replica that its cards have shown to this volume. */
  readonly witnessed: Readonly<Record<string, number>>
}

export const emptyVolume: Volume = { counts: {}, hasManifest: false, witnessed: {} }

/** A card, and the store that its sender really had. */
interface Heard {
  readonly card: Card
  readonly store: Store | undefined
  readonly at: number
}

interface Process {
  card: Card
  readonly heard: Map<string, Heard>
  readonly startedAt: number
  newcomerAt: number
  leaderAt: number
  listedAt: number
  step?: Step
}

export interface Machine {
  readonly name: string
  volume: Volume
  process?: Process | undefined
}

/** The history has reached a case that DESIGN.md lists as not detected. */
export class UndetectedCopy extends Error {}

export class FormingModel {
  machines: Machine[] = []
  /** The `--peers` of every later start. */
  peers: readonly string[] = []
  mayFound = true
  /** The group about which a service inquires. */
  wanted: string | undefined
  /** The probability of a crash between two writes. */
  crashRate = 0
  /** Whether a volume may have come back after the last restore had heard all peers. */
  mayHaveOldMajority = false
  /** The servers whose cards lack the record of a restore. */
  readonly earlierRelease: Set<string> = new Set()
  readonly logs: Log[] = []
  /** The kinds of steps, and the codes of problems, that have occurred. */
  readonly seen = new Set<string>()
  readonly #random: SeededRandom
  #now = 0
  /** Links that lose messages in one direction, and until when. */
  readonly #cuts: { readonly from: Machine; readonly to: Machine; until: number }[] = []
  /** The votes that each replica has really cast, by its group and id. */
  readonly #votes = new Map<string, number>()
  /** When a running server of each name last had an empty volume. */
  readonly #emptyAt = new Map<string, number>()
  /** The groups that a volume of each name has flushed. */
  readonly #flushed = new Set<string>()
  #twoLeadersFor = 0

  constructor(random: SeededRandom, size: number) {
    this.#random = random
    this.grow(size)
  }

  grow(size: number): void {
    const names = ['a', 'b', 'c', 'd', 'e'].slice(0, size)
    for (const name of names.slice(this.peers.length)) this.machines.push({ name, volume: emptyVolume })
    this.peers = names
  }

  cut(from: Machine, to: Machine, forTicks: number): void {
    this.#cuts.push({ from, to, until: this.#now + forTicks })
  }

  heal(): void {
    for (const cut of this.#cuts) cut.until = Math.min(cut.until, this.#now)
  }

  /** Starts a new process, as `Volume.read` sees the volume. */
  start(machine: Machine): void {
    if (!machine.volume.hasManifest && machine.volume.store?.votes === 0)
      machine.volume = { ...machine.volume, store: undefined }
    const now = this.#now
    const blank = { name: machine.name, process: `${this.#random.fraction()}`, peers: this.peers }
    const card = cardOf(blank, machine.volume)
    machine.process = { card, heard: new Map(), startedAt: now, newcomerAt: now, leaderAt: now, listedAt: now }
  }

  /** Does what `verdict group restore` does, on a stopped server. */
  restore(machine: Machine, group: string): void {
    machine.process = undefined
    const store = this.#newLog(group, newReplicaId(machine.name, this.#random), 1 + Math.floor(this.#now / 30))
    machine.volume = { ...machine.volume, store, hasManifest: true }
  }

  /** Whether every server votes in one log, with a current store, and the log has no other members. */
  get isComplete(): boolean {
    const log = this.machines[0]?.volume.store?.log
    const isVoting = ({ process, volume: { store } }: Machine): boolean =>
      process?.step?.kind === 'idle' && store?.log === log && store?.members === log?.members
    return log?.members.voters.length === this.peers.length && this.machines.every(isVoting)
  }

  get asksOperator(): boolean {
    return this.machines.some(({ process }) => process?.step?.kind === 'ask')
  }

  tick(): void {
    this.#now += 1
    for (const log of this.logs) this.#replicate(log)
    this.#checkLeaders()
    const order = this.machines.map((machine) => ({ machine, key: this.#random.fraction() }))
    for (const { machine } of order.toSorted((one, other) => one.key - other.key)) {
      if (machine.process !== undefined) this.#announce(machine, machine.process)
      // The two loops of a server do not run at the same pace.
      if (machine.process !== undefined && this.#random.chance(0.8)) this.#step(machine, machine.process)
    }
  }

  #reaches(from: Machine, to: Machine, since = this.#now): boolean {
    return !this.#cuts.some((cut) => cut.from === from && cut.to === to && cut.until > since)
  }

  #areLinked(one: Machine, other: Machine): boolean {
    return this.#reaches(one, other) && this.#reaches(other, one)
  }

  #crashes(machine: Machine): boolean {
    if (this.#random.chance(this.crashRate)) machine.process = undefined
    return machine.process === undefined
  }

  #newLog(group: string, id: string, restoreEpoch = 0): Store {
    const log = { group, restoreEpoch, members: { voters: [id], learners: [] }, heardAt: new Map(), hasRun: false }
    this.logs.push(log)
    return { id, log, members: log.members, count: 0, votes: 0 }
  }

  /** The running replicas of a log that can talk to a machine. */
  #followers(log: Log, leader: Machine): Machine[] {
    return this.machines.filter((each) => runsIn(each, log) && this.#areLinked(leader, each))
  }

  #hasMajority(log: Log, leader: Machine, { voters }: Members): boolean {
    const ids = this.#followers(log, leader).map(idOf)
    return voters.filter((id) => ids.includes(id)).length > voters.length / 2
  }

  #replicate(log: Log): void {
    const { members } = log
    const leader = [log.leader, ...this.machines].find(
      (each) =>
        each && runsIn(each, log) && members.voters.includes(idOf(each)) && this.#hasMajority(log, each, members),
    )
    if (leader !== log.leader) for (const id of everyone(members)) log.heardAt.set(id, this.#now)
    log.leader = leader
    for (const follower of leader ? this.#followers(log, leader) : []) {
      if (!everyone(members).includes(idOf(follower))) continue
      log.heardAt.set(idOf(follower), this.#now)
      changeStore(follower, { members })
    }
  }

  /** Returns whether the leader has accepted the change. */
  #reconfigure(log: Log, change: 'add' | 'remove' | 'promote', id: string): boolean {
    const without = (ids: readonly string[]): string[] => ids.filter((each) => each !== id)
    const members = {
      voters: [...without(log.members.voters), ...(change === 'promote' ? [id] : [])],
      learners: [...without(log.members.learners), ...(change === 'add' ? [id] : [])],
    }
    if (log.leader === undefined || !this.#hasMajority(log, log.leader, members)) return false
    log.members = members
    log.heardAt.set(id, this.#now)
    this.#replicate(log)
    return true
  }

  #others({ heard }: Process): Card[] {
    for (const [process, { at }] of heard) if (this.#now - at >= ticks.heard) heard.delete(process)
    return [...heard.values()].map(({ card }) => card)
  }

  #announce(machine: Machine, process: Process, changes: Partial<Card> = {}): void {
    const { store } = machine.volume
    const next = { ...process.card, ...changes }
    const counts = { ...mergeCounts(next, this.#others(process)) }
    const runs = store !== undefined && (process.card.isRunning || next.isRunning)
    if (runs) {
      counts[store.id] = store.count + 1
      changeStore(machine, { count: store.count + 1, votes: store.votes + 1 })
      this.#votes.set(keyOf(store), store.votes + 1)
    }
    if (this.#crashes(machine)) return
    const witnessed = { ...machine.volume.witnessed }
    for (const { card, store: theirs } of process.heard.values())
      if (card.replica !== undefined && card.group === next.group)
        witnessed[card.replica] = Math.max(witnessed[card.replica] ?? 0, theirs?.votes ?? 0)
    machine.volume = { ...machine.volume, group: next.group, counts, witnessed }
    this.#flushed.add(`${machine.name} ${next.group}`)
    if (next.group === undefined) this.#emptyAt.set(machine.name, this.#now)
    if (this.#crashes(machine)) return
    const wanted = next.group === undefined ? this.wanted : undefined
    process.card = { ...next, ...(runs && { ...store.members, restoreEpoch: restoreEpochOf(store) }), counts, wanted }
    this.#send(machine, process.card)
  }

  #send(from: Machine, card: Card): void {
    const sent = this.earlierRelease.has(from.name) ? { ...card, restoreEpoch: undefined } : card
    for (const to of this.machines) {
      if (to === from || to.process === undefined || !this.#reaches(from, to)) continue
      if (!to.process.heard.has(card.process)) to.process.newcomerAt = this.#now
      to.process.heard.set(card.process, { card: sent, store: from.volume.store, at: this.#now })
    }
  }

  #facts(machine: Machine, process: Process, log: Log | undefined): Facts {
    const now = this.#now
    const isSilent = (id: string): boolean => now - (log?.heardAt.get(id) ?? now) >= ticks.silent
    const leadership: Leadership | undefined = log && {
      group: log.group,
      ...log.members,
      silent: everyone(log.members).filter(isSilent),
    }
    if (log !== undefined) process.leaderAt = now
    if (!process.card.isRunning || !log || everyone(log.members).includes(idOf(machine))) process.listedAt = now
    return {
      me: process.card,
      others: this.#others(process),
      leadership,
      mayFound: this.mayFound,
      hasListened: now - process.newcomerAt >= ticks.listen,
      hasWaitedForPeers: now - process.startedAt >= ticks.peers,
      isOutdated: false,
      hasManifest: machine.volume.hasManifest,
      isLeaderless: now - process.leaderAt >= ticks.settled,
      isUnlisted: now - process.listedAt >= ticks.settled,
    }
  }

  #step(machine: Machine, process: Process): void {
    const led = this.logs.filter(
      (each) => each.leader && runsIn(each.leader, each) && this.#areLinked(each.leader, machine),
    )
    const log = led.find((each) => runsIn(machine, each)) ?? led[0]
    const step = nextStep(this.#facts(machine, process, log))
    process.step = step
    this.seen.add(step.kind === 'ask' ? step.problem.code : step.kind)
    if (step.kind === 'ask') this.#checkClaim(machine, process, step.problem)
    const stopsReplica = step.kind === 'set-aside' || (step.kind === 'ask' && !step.keepsRunning)
    if (stopsReplica && process.card.isRunning) this.#announce(machine, process, { isRunning: false })
    if (this.#crashes(machine)) return
    if (step.kind === 'remember') this.#announce(machine, process, { group: step.group })
    if (step.kind === 'set-aside') this.#install(machine, process, undefined)
    if (step.kind === 'found') this.#found(machine, process)
    if (step.kind === 'run') this.#run(machine, process)
    if (log !== undefined) this.#changeMembers(machine, process, log, step)
  }

  #changeMembers(machine: Machine, process: Process, log: Log, step: Step): void {
    if (step.kind === 'remove') this.#reconfigure(log, 'remove', step.replica)
    if (step.kind === 'join') {
      const id = newReplicaId(machine.name, this.#random)
      if (this.#reconfigure(log, 'add', id) && !this.#crashes(machine))
        this.#install(machine, process, { id, log, members: noMembers, count: 0, votes: 0 })
    }
    if (step.kind !== 'promote') return
    for (const id of step.instead) if (!this.#reconfigure(log, 'remove', id) || this.#crashes(machine)) return
    this.#reconfigure(log, 'promote', idOf(machine))
  }

  /** Writes or removes the store, and then writes the manifest. */
  #install(machine: Machine, process: Process, store: Store | undefined): void {
    machine.volume = { ...machine.volume, store }
    if (this.#crashes(machine)) return
    if (store !== undefined) machine.volume = { ...machine.volume, hasManifest: true, group: store.log.group }
    process.card = cardOf(process.card, machine.volume)
  }

  #found(machine: Machine, process: Process): void {
    const known = process.card.peers.find((name) => this.#now - (this.#emptyAt.get(name) ?? -Infinity) > ticks.heard)
    if (known !== undefined) throw new Error(`${machine.name} founds a group, although ${known} may know one.`)
    if (!this.mayFound) throw new Error(`${machine.name} founds a group with an old secret.`)
    this.#install(machine, process, this.#newLog(`group-${this.logs.length}`, machine.name))
  }

  #run(machine: Machine, process: Process): void {
    const { store } = machine.volume
    if (store === undefined) throw new Error(`${machine.name} runs without a store.`)
    const unaware = process.card.peers.find((name) => !this.#flushed.has(`${name} ${store.log.group}`))
    if (!store.log.hasRun && unaware !== undefined) throw new Error(`A group runs before ${unaware} knows it.`)
    store.log.hasRun = true
    this.#checkVotes(machine, process, store)
    this.#announce(machine, process, { isRunning: true })
  }

  /**
   * A copy may start only if every witness of its later state has been down, cut off or replaced since the start of
   * this process.
   */
  #checkVotes(machine: Machine, { startedAt }: Process, store: Store): void {
    const isRunningTwice = this.machines.some((each) => runsIn(each, store.log) && idOf(each) === store.id)
    if (store.votes >= (this.#votes.get(keyOf(store)) ?? 0) && !isRunningTwice) return
    const witness = this.machines.find(
      (each) =>
        each.volume.group === store.log.group &&
        (each.volume.witnessed[store.id] ?? 0) > store.votes &&
        (each.process?.startedAt ?? Infinity) <= startedAt &&
        this.#reaches(each, machine, startedAt) &&
        this.machines.every((other) => other === each || other.name !== each.name),
    )
    if (witness === undefined) throw new UndetectedCopy()
    throw new Error(`${store.id} votes twice, although ${witness.name} has seen its later state.`)
  }

  /** A server reports a restore only if the two stores really have different logs. */
  #checkClaim({ name, volume }: Machine, { heard }: Process, problem: Problem): void {
    if (problem.code !== 'restored-beside-old') return
    const isTrue = [...heard.values()].some(
      ({ card, store }) => card.name === problem.peer && store?.log !== volume.store?.log,
    )
    if (!isTrue) throw new Error(`${name} reports a restore that never happened.`)
  }

  /**
   * Two logs of one group have leaders only if old volumes have come back, and only until the leaders hear each other.
   */
  #checkLeaders(): void {
    const led = this.logs.filter(({ leader }) => leader !== undefined)
    const [one, other] = led.filter((log) => led.some((each) => each !== log && each.group === log.group))
    if (one !== undefined && !this.mayHaveOldMajority) throw new Error(`${one.group} has two leaders.`)
    const areLinked = one?.leader && other?.leader && this.#areLinked(one.leader, other.leader)
    this.#twoLeadersFor = areLinked ? this.#twoLeadersFor + 1 : 0
    if (this.#twoLeadersFor > 2 * ticks.settled) throw new Error(`Two leaders of ${one?.group} ignore each other.`)
  }
}

function cardOf(card: Pick<Card, 'name' | 'process' | 'peers'>, { group, counts, store }: Volume): Card {
  const blank = { ...card, ...noMembers, replica: undefined, restoreEpoch: undefined, isRunning: false, group, counts }
  if (store === undefined) return blank
  const { id, log, members, count } = store
  const restoreEpoch = restoreEpochOf(store)
  return { ...blank, ...members, group: log.group, replica: id, restoreEpoch, counts: { ...counts, [id]: count } }
}

/** A new store knows of a restore only when it has received the log. */
function restoreEpochOf({ id, log, members }: Store): number | undefined {
  return everyone(members).includes(id) ? log.restoreEpoch : undefined
}

function changeStore(machine: Machine, changes: Partial<Store>): void {
  const { store } = machine.volume
  machine.volume = { ...machine.volume, store: store && { ...store, ...changes } }
}

const everyone = ({ voters, learners }: Members): readonly string[] => [...voters, ...learners]

const idOf = ({ volume }: Machine): string => volume.store?.id ?? ''

const keyOf = ({ log, id }: Store): string => `${log.group} ${id}`

const runsIn = ({ process, volume }: Machine, log: Log): boolean =>
  process?.card.isRunning === true && volume.store?.log === log
