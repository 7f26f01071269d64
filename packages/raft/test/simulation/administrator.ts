import type { SeededRandom } from '@verdict/runtime/simulated'
import type { ReplicaId } from '../../src/core/log/entry.ts'
import { MembershipError, NotLeaderError, ProposalUncertainError, TransferError } from '../../src/replica/errors.ts'
import type { RunningReplica } from '../../src/replica/replica.ts'
import type { Group } from './group.ts'

const tickMs = 20
/** How many replicas a group may have more than at its start, and how few. */
const mostNew = 2
const fewestVoters = 2
/** Most replicas that one history adds, since each costs time. */
const maxJoined = 5

/** Requests transfers and changes of the membership, whatever else happens. */
export class Administrator {
  readonly #group: Group
  readonly #random: SeededRandom
  #stopped = false
  #joined = 0

  constructor(group: Group) {
    this.#group = group
    this.#random = group.simulation.random.fork('administrator')
  }

  start(): void {
    const { transfer, membershipChange } = this.#group.config.faultRates
    this.#group.simulation.plan(tickMs, () => {
      if (this.#stopped) return
      const replica = this.#group.leader?.replica
      const isDue = (rate: number): boolean => replica !== undefined && this.#random.chance((rate * tickMs) / 1_000)
      if (isDue(transfer)) this.#track(this.#transfer(replica as RunningReplica<string>))
      if (isDue(membershipChange)) this.#track(this.#change(replica as RunningReplica<string>))
      this.start()
    })
  }

  stop(): void {
    this.#stopped = true
  }

  #transfer(replica: RunningReplica<string>): Promise<unknown> {
    const to = this.#random.pick([undefined, ...this.#group.members.map(({ id }) => id)])
    this.#group.simulation.note('administrator', `transfers to ${to ?? 'the best'}`)
    return replica.transferLeadership(to)
  }

  #change(replica: RunningReplica<string>): Promise<unknown> {
    const { voters, learners } = replica.membership()
    const { config, simulation } = this.#group
    const isFull = voters.length + learners.length >= config.size + mostNew
    const isSmall = voters.length <= fewestVoters
    if (isSmall || (!isFull && this.#random.chance(0.5))) {
      const id = this.#newcomer(learners)
      if (id === undefined) return Promise.resolve()
      simulation.note('administrator', `adds ${id}`)
      return replica.addReplica(id)
    }
    const id = this.#random.pick([...voters, ...learners])
    simulation.note('administrator', `removes ${id}`)
    return replica.removeReplica(id)
  }

  /** Half of the time a replica that has begun to join continues. */
  #newcomer(learners: readonly ReplicaId[]): ReplicaId | undefined {
    const [learner] = learners
    if (learner !== undefined && this.#random.chance(0.5)) return learner
    if (this.#joined >= maxJoined) return learner
    this.#joined++
    return this.#group.join().id
  }

  #track(request: Promise<unknown>): void {
    request.catch((error: unknown) => {
      const isExpected = [MembershipError, NotLeaderError, ProposalUncertainError, TransferError].some(
        (kind) => error instanceof kind,
      )
      if (!isExpected) this.#group.fail(error)
    })
  }
}
