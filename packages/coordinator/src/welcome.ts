import {
  decodePacket,
  type GroupId,
  isInboxOf,
  maxReplicas,
  type Namespace,
  parseGroupId,
  readOwner,
  type Subjects,
  type Welcome,
  WireError,
} from '@verdict/protocol'
import type { Replica, ReplicaId } from '@verdict/raft'
import type { BusMessage, Clock, FairQueue, Subscription, Timer } from '@verdict/runtime'
import { formatOf } from './core/machine/format.ts'
import { epochOf, horizonOf } from './core/machine/retention.ts'
import type { Publisher } from './leader/publisher.ts'

/** How long a group has no leader until its followers reply to `hello`. An election takes less. */
const leaderlessMs = 1_000

/** Describes a group, as this replica knows it. */
export function welcomeOf(
  group: GroupId,
  replica: Pick<Replica<unknown>, 'membership' | 'space'>,
  retentionMs: number,
): Welcome {
  const { space } = replica
  const { voters, learners } = replica.membership()
  // The message has room for as many replicas as may vote, and a client rejects a longer list.
  const replicas = [...voters, ...learners].slice(0, maxReplicas)
  const epoch = epochOf(space)
  const horizon = horizonOf(space)
  const format = formatOf(space)
  return { type: 'welcome', group, replicas, epoch, horizon, retentionMs, format }
}

interface LeaderlessPorts {
  readonly clock: Clock
  readonly queue: FairQueue
  readonly namespace: Namespace
  readonly subjects: Subjects
  readonly group: GroupId
  readonly self: ReplicaId
  readonly publisher: Publisher
  readonly welcome: () => Welcome
}

/**
 * Replies to `hello` while this replica knows no leader, so that tools find the other replicas. It replies only to
 * requests that allow it: a client takes any other reply for that of a leader.
 */
export class LeaderlessWelcome {
  readonly #ports: LeaderlessPorts
  #timer: Timer | undefined
  #subscription: Subscription | undefined

  constructor(ports: LeaderlessPorts) {
    this.#ports = ports
  }

  leaderChanged(leader: ReplicaId | undefined): void {
    this.stop()
    if (leader !== undefined) return
    const { clock, queue, subjects, group } = this.#ports
    this.#timer = clock.after(leaderlessMs, () => {
      this.#subscription = queue.subscribe(subjects.hello(parseGroupId(group).name, '*'), (message) =>
        this.#onHello(message),
      )
    })
  }

  stop(): void {
    this.#timer?.cancel()
    this.#subscription?.unsubscribe()
    this.#subscription = undefined
  }

  #onHello({ subject, payload, replyTo: inbox }: BusMessage): void {
    const { namespace, self, publisher, welcome } = this.#ports
    const owner = readOwner(subject)
    if (owner === undefined || inbox === undefined || !isInboxOf(inbox, namespace, owner)) return
    const packet = readPacket(payload)
    if (packet?.message.type !== 'hello' || packet.message.leaderless !== true) return
    const found = welcome()
    // A removed replica knows no leader either, nor the present members.
    if (found.replicas.includes(self)) publisher.reply({ inbox, request: packet.request }, { ...found, leads: false })
  }
}

/** Undefined for a packet that cannot be read: the next leader reports it. */
export function readPacket(payload: Uint8Array): ReturnType<typeof decodePacket> | undefined {
  try {
    return decodePacket(payload)
  } catch (error) {
    if (error instanceof WireError) return undefined
    throw error
  }
}
