import { type SimulatedProcess, type SimulatedWorld, Simulation, type TraceOptions } from '@verdict/runtime/simulated'
import type { RaftEvent } from '../../src/core/leader/observer-event.ts'
import { membershipOf } from '../../src/core/leader/state.ts'
import type { ConsensusName, LogIndex, ReplicaId } from '../../src/core/log/entry.ts'
import { StoreError } from '../../src/core/log/errors.ts'
import { isMember, type PlacedMembership } from '../../src/core/log/membership.ts'
import { RunningReplica } from '../../src/replica/replica.ts'
import { initSimulatedStore, openSimulatedStore } from '../../src/store/simulated-store.ts'
import type { LogStore } from '../../src/store/store.ts'
import { describePayload } from './describe-payload.ts'
import type { HistoryConfig } from './fault-rates.ts'
import type { Invariants } from './invariants.ts'
import { PaxosInvariants } from './paxos-invariants.ts'
import { RaftInvariants } from './raft-invariants.ts'
import { registerMachine } from './register-machine.ts'

/** Sender of messages that arrive late, from an earlier run of a replica. */
export const wire = 'wire'

/** Longest time that a removed replica stays and interferes. */
const maxLingerMs = 1_000

/** One replica: a process that is restarted whenever it died, and the replica in it. */
export interface Member {
  readonly id: ReplicaId
  readonly process: SimulatedProcess
  /** The last replica in the process. */
  replica: RunningReplica<string> | undefined
  /** The open store of that replica. */
  store: LogStore | undefined
  /** The run of the process that it belongs to. */
  incarnation: number
  /** It was removed from the group, and is stopped for good. */
  retired: boolean
  /** It runs on an older copy of its disk. The others must refuse it, and it stops as soon as it learns of that. */
  outdated: boolean
}

/** All replicas of one history, including those that joined and left. */
export class Group {
  readonly simulation: Simulation
  readonly consensus: ConsensusName
  readonly invariants: Invariants
  readonly config: HistoryConfig
  readonly members: Member[] = []
  /** Number of events, by kind. */
  readonly events = new Map<RaftEvent['kind'], number>()
  readonly #elected: ((member: Member) => void)[] = []
  /** The newest membership that a replica has applied. */
  #membership: PlacedMembership
  #failure: Error | undefined

  constructor(simulation: Simulation, config: HistoryConfig, consensus: ConsensusName) {
    this.simulation = simulation
    this.config = config
    this.consensus = consensus
    this.invariants = consensus === 'paxos' ? new PaxosInvariants(config.size) : new RaftInvariants()
    const founders = Array.from({ length: config.size }, (_, index) => `n${index + 1}` as ReplicaId)
    this.#membership = { index: 0 as LogIndex, voters: founders, learners: [] }
    for (const id of founders) this.#add(id, founders)
    this.simulation.network.observe((message) => {
      if (message.from !== wire) this.invariants.depart(message)
    })
    this.simulation.afterEachStep(() => this.#check())
  }

  /** The replicas whose process lives, paused or not. */
  get running(): readonly Member[] {
    return this.members.filter(({ process, incarnation }) => process.running && process.incarnation === incarnation)
  }

  /** The replica that leads in the highest term with a leader, by its own state. */
  get leader(): Member | undefined {
    let latest: Member | undefined
    for (const member of this.running) {
      const term = leadsIn(member)
      if (term !== undefined && term > (leadsIn(latest) ?? -1)) latest = member
    }
    return latest
  }

  /** Whether there is a leader, and all members have applied the same entries. */
  get isCaughtUp(): boolean {
    const leading = this.leader?.replica
    if (leading === undefined) return false
    const { voters, learners } = leading.membership()
    const { appliedIndex } = leading.status()
    const hasApplied = (id: ReplicaId): boolean =>
      this.running.some((member) => member.id === id && member.replica?.status().appliedIndex === appliedIndex)
    return [...voters, ...learners].every(hasApplied) && membershipOf(leading.state).index <= appliedIndex
  }

  /** Calls `listener` when a replica is elected, before it sends a message. */
  onElected(listener: (member: Member) => void): void {
    this.#elected.push(listener)
  }

  /** Starts a replica with an empty store, to be added later. */
  join(): Member {
    const member = this.#add(`n${this.members.length + 1}` as ReplicaId, [])
    member.process.start()
    return member
  }

  /** Starts all replicas that should run and do not. */
  revive(): void {
    for (const { process, retired } of this.members) {
      if (retired) continue
      if (!process.running) process.start()
      else if (process.paused) process.resume()
    }
  }

  /** @throws Error when the spaces of the members differ. */
  checkSpaces(): void {
    const members = this.leader?.replica?.membership()
    const spaces = this.running
      .filter(({ id }) => members !== undefined && isMember(members, id))
      .map(({ replica }) =>
        JSON.stringify(replica?.space.list('', 10_000).map(([key, value]) => [key, Buffer.from(value).toString()])),
      )
    if (new Set(spaces).size !== 1) throw new Error('The replicas hold different spaces')
  }

  /** Ends the history after the present event. */
  fail(error: unknown): void {
    this.#failure ??= error instanceof Error ? error : new Error(String(error))
  }

  #add(id: ReplicaId, founders: readonly ReplicaId[]): Member {
    const process = this.simulation.process(id, (world) => this.#live(member, founders, world))
    const member: Member = {
      id,
      process,
      replica: undefined,
      store: undefined,
      incarnation: 0,
      retired: false,
      outdated: false,
    }
    initSimulatedStore({
      disk: process.disk,
      group: 'g',
      replica: id,
      members: founders,
      consensus: this.consensus,
    })
    this.members.push(member)
    this.invariants.add(id, process.disk)
    return member
  }

  #live(member: Member, members: readonly ReplicaId[], world: SimulatedWorld): void {
    const { id } = member
    const { maxReaderMs } = this.config.reading
    const reading = { clock: world.clock, maxReaderMs }
    const identity = { group: 'g', replica: id, members }
    const store = openSimulatedStore({ disk: world.disk, run: world.incarnation, reading, ...identity })
    const replica = new RunningReplica<string>({
      id,
      store,
      machine: registerMachine((applied) => this.invariants.apply(id, applied)),
      world,
      settings: this.config.settings,
      subject: (from, to) => `raft.${from}.${to}`,
      mayRest: () => this.config.mayRest,
      onEvent: (event) => this.#handleEvent(member, event),
    })
    member.replica = replica
    member.store = store
    member.incarnation = world.incarnation
  }

  #handleEvent(member: Member, event: RaftEvent): void {
    const { kind, ...rest } = event
    this.events.set(kind, (this.events.get(kind) ?? 0) + 1)
    if (event.kind === 'failed') {
      const isExpected = member.outdated && event.error instanceof StoreError && event.error.code === 'outdated'
      if (!isExpected) this.fail(event.error)
      return
    }
    if (event.kind === 'disbelieved')
      this.fail(new Error(`${member.id} does not believe ${event.replica}: ${event.why}`))
    if (kind !== 'appended') this.simulation.note(member.id, `${kind} ${JSON.stringify(rest)}`)
    if (event.kind === 'leaderChanged' && event.leader === member.id) {
      for (const listener of this.#elected) listener(member)
    }
    if (event.kind === 'membershipChanged' && event.index > this.#membership.index) this.#retireRemoved(event)
  }

  /** Stops removed replicas for good some time later, because their ids must not be reused. */
  #retireRemoved(membership: PlacedMembership): void {
    const before = this.#membership
    this.#membership = membership
    for (const member of this.members) {
      if (!isMember(before, member.id) || isMember(membership, member.id)) continue
      this.simulation.plan(this.simulation.random.between(0, maxLingerMs), () => {
        member.process.crash()
        member.retired = true
      })
    }
  }

  #check(): void {
    if (this.#failure !== undefined) throw this.#failure
    for (const { id, replica } of this.running)
      if (replica !== undefined) this.invariants.checkReplica(id, replica.state)
  }
}

/** Returns a simulation whose traces describe each message. */
export function simulationOf(seed: number, print?: (line: string) => void): Simulation {
  const trace: TraceOptions = { describe: describePayload, ...(print === undefined ? {} : { print }) }
  return new Simulation({ seed, trace })
}

function leadsIn(member: Member | undefined): number | undefined {
  const role = member?.replica?.state.role
  return role?.kind === 'leader' ? role.term : undefined
}
