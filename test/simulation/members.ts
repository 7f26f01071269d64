import type { MemberChange } from '@verdict/protocol'
import type { Membership, ReplicaId } from '@verdict/raft'
import type { SimulatedProcess } from '@verdict/runtime/simulated'
import type { Group } from './group.ts'
import { InvariantError } from './invariant-error.ts'

/** How long a removed replica still runs, at most. */
const maxAfterlifeMs = 3_000

/** How many members a restored group gets at most, because each costs run time. */
const mostRejoining = 3

/** A membership that is committed. */
interface CommittedMembership extends Membership {
  readonly index: number
  /** When the first replica had applied it. */
  readonly sinceMs: number
}

/** The committed members of the group. Checks the replies to membership commands, and stops removed replicas. */
export class Members {
  readonly #group: Group
  readonly #memberships: CommittedMembership[]
  #fewest = 1

  constructor(group: Group) {
    this.#group = group
    this.#memberships = [{ index: 0, voters: group.manifest.replicas, learners: [], sinceMs: 0 }]
    group.onEvent((_, event) => {
      if (event.kind === 'raft' && event.event.kind === 'membershipChanged') this.#changed(event.event)
    })
  }

  get now(): Membership {
    return this.#memberships.at(-1) as CommittedMembership
  }

  /** How many voters the group must have in the end, at least. */
  get fewest(): number {
    return this.#fewest
  }

  /** A restored group starts with the one replica in the entry at `index`, and needs others. */
  beginAgain(replica: ReplicaId, index: number): void {
    this.#memberships.push({ index, voters: [replica], learners: [], sinceMs: this.#group.simulation.nowMs })
    this.#fewest = Math.min(mostRejoining, this.#group.manifest.replicas.length)
  }

  has(replica: string): boolean {
    return isMember(this.now, replica)
  }

  /**
   * Loses a replica's disk for good. Returns false, and does nothing, if a membership that is in some log would lose
   * its majority.
   */
  lose(process: SimulatedProcess): boolean {
    if (this.#lacksMajority(process)) return false
    this.#group.lose(process)
    return true
  }

  /**
   * Brings a lost disk back if the group has no majority without it. That happens if a leader removes another replica
   * before it notices that this one is gone. In effect the replica was only down.
   */
  recoverDisk(): SimulatedProcess | undefined {
    if (this.#group.isGone) return undefined
    if (this.#group.running().some((coordinator) => coordinator.status().role === 'leader')) return undefined
    const found = this.#lacksMajority()
      ? this.#group.replicas.find((replica) => this.#group.isLost(replica))
      : undefined
    if (found !== undefined) this.#group.recover(found)
    return found
  }

  /**
   * If an operator's change is confirmed, the membership must have been committed so at some time since the command.
   */
  checkMade(change: Exclude<MemberChange, 'lead'>, replica: string, orderedAtMs: number): void {
    const isSo = ({ voters, learners }: Membership): boolean => {
      if (change === 'promote') return voters.includes(replica as ReplicaId)
      return isMember({ voters, learners }, replica) === (change === 'add')
    }
    const since = this.#memberships.filter((_, index, all) => (all[index + 1]?.sinceMs ?? orderedAtMs) >= orderedAtMs)
    if (!since.some(isSo))
      throw new InvariantError(`the command to ${change} ${replica} was confirmed, and not carried out`)
  }

  /**
   * What keeps the group from being whole: every member must have a disk and a vote, and the number of voters must be
   * odd.
   */
  leftovers(): string[] {
    const { voters, learners } = this.now
    const running = this.#group.replicas.map(({ name }) => name)
    const isOdd = voters.length % 2 === 1 && voters.length >= this.#fewest
    const isWhole = isOdd && learners.length === 0 && isSame(voters, running) && !this.#group.isGone
    return isWhole ? [] : [`voters ${voters.join()}; learners ${learners.join() || 'none'}; running ${running.join()}`]
  }

  #changed({ index, voters, learners }: Membership & { readonly index: number }): void {
    const before = this.#memberships.at(-1) as CommittedMembership
    if (index <= before.index) return
    const { simulation, replicas } = this.#group
    const membership = { index, voters, learners, sinceMs: simulation.nowMs }
    this.#memberships.push(membership)
    for (const replica of replicas) {
      if (!isMember(before, replica.name) || isMember(membership, replica.name)) continue
      const afterlifeMs = simulation.random.fork(`${replica.name} ${index}`).between(0, maxAfterlifeMs)
      // A late command may have added it again.
      simulation.plan(afterlifeMs, () => this.has(replica.name) || this.#group.discard(replica))
    }
  }

  /** Whether a known membership lacks a majority of disks, optionally without one more. */
  #lacksMajority(without?: SimulatedProcess): boolean {
    const intact = this.#group.replicas.filter((replica) => replica !== without && !this.#group.isLost(replica))
    const known = this.#group.running().map((coordinator) => coordinator.status().voters ?? [])
    // A new replica knows no members at first.
    return [this.now.voters, ...known.filter(({ length }) => length > 0)].some(
      (voters) => 2 * intact.filter(({ name }) => includes(voters, name)).length <= voters.length,
    )
  }
}

function isMember({ voters, learners }: Membership, replica: string): boolean {
  return includes(voters, replica) || includes(learners, replica)
}

function includes(replicas: readonly string[], replica: string): boolean {
  return replicas.includes(replica)
}

function isSame(one: readonly string[], other: readonly string[]): boolean {
  return one.toSorted().join() === other.toSorted().join()
}
