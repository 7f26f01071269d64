import { ByteReader, ByteWriter } from './bytes.ts'
import type { LogIndex, ReplicaId } from './entry.ts'
import { ConfigurationError, MalformedMessageError } from './errors.ts'

/** The members of a group. Each list is sorted, and no replica is in both. */
export interface Membership {
  /** Members that vote. An entry is committed when it is on the disks of a majority of them. */
  readonly voters: readonly ReplicaId[]
  /** Members that receive the log without a vote, until they have caught up (dissertation, section 4.2.1). */
  readonly learners: readonly ReplicaId[]
}

/** A membership, and the index of the log entry that set it. */
export interface PlacedMembership extends Membership {
  /** 0 for the membership that the group began with, and for the empty one of a replica that joins. */
  readonly index: LogIndex
}

/**
 * The maximum number of members in a group, learners included. It is limited because a leader sends everything to each
 * member.
 */
export const maxReplicas = 16

/** The maximum length of a replica id. */
export const maxReplicaIdBytes = 64

/** The characters that every bus allows in a subject token, and that sort the same way everywhere. */
const replicaIdPattern = /^[\x21-\x7e]+$/

const notForTokens = /[.*>]/

/**
 * Returns the membership of a new store. A group begins with an odd number of voters, because one more voter would not
 * let it tolerate another failure. A replica that joins an existing group has no `members`, and follows the first
 * leader that sends it the log.
 * @throws ConfigurationError if the members are invalid. Nothing was written.
 */
export function foundingMembership(members: readonly ReplicaId[], replica: ReplicaId): PlacedMembership {
  checkIds([replica, ...members])
  const voters = members.toSorted()
  if (members.length > 0 && !members.includes(replica)) {
    throw new ConfigurationError(
      `${replica} is not one of the group's members ${members.join(', ')}. Name one of them, or no members for a replica that joins later.`,
    )
  }
  const twice = voters.find((id, index) => voters[index - 1] === id)
  if (twice !== undefined) {
    throw new ConfigurationError(
      `The group names the replica ${twice} twice: ${members.join(', ')}. Give each its own id.`,
    )
  }
  if (members.length > 0 && members.length % 2 === 0) {
    throw new ConfigurationError(
      `A group begins with an odd number of replicas, not ${members.length} (${members.join(', ')}). An even number needs one more replica ` +
        'without tolerating more failures. Add or remove one.',
    )
  }
  if (members.length > maxReplicas) {
    throw new ConfigurationError(`A group has at most ${maxReplicas} replicas, not ${members.length}. Remove some.`)
  }
  return { index: 0 as LogIndex, voters, learners: [] }
}

/**
 * @throws ConfigurationError if an id is not a valid replica id. No message could be addressed to such a replica, and a
 * membership that contains it could not be decoded.
 */
export function checkIds(ids: readonly ReplicaId[]): void {
  const bad = ids.find((id) => !isReplicaId(id))
  if (bad === undefined) return
  throw new ConfigurationError(
    `${JSON.stringify(bad)} cannot be the id of a replica: expected 1 to ${maxReplicaIdBytes} printable ASCII characters without ` +
      'spaces, ".", "*" and ">", as a token of a subject. Choose another.',
  )
}

function isReplicaId(id: string): boolean {
  return id.length <= maxReplicaIdBytes && replicaIdPattern.test(id) && !notForTokens.test(id)
}

export function isVoter({ voters }: Membership, id: ReplicaId): boolean {
  return voters.includes(id)
}

export function isMember({ voters, learners }: Membership, id: ReplicaId): boolean {
  return voters.includes(id) || learners.includes(id)
}

/** Encodes a whole membership as the command of an entry of kind `members`. */
export function encodeMembership({ voters, learners }: Membership): Uint8Array {
  const writer = new ByteWriter(64)
  for (const ids of [voters, learners]) {
    writer.number(ids.length)
    for (const id of ids) writer.bytes(new TextEncoder().encode(id))
  }
  return writer.written()
}

/** @throws MalformedMessageError if the bytes are not a membership. */
export function decodeMembership(command: Uint8Array): Membership {
  const reader = new ByteReader(command)
  const voters = readIds(reader)
  const learners = readIds(reader)
  reader.end()
  if (voters.length === 0) throw new MalformedMessageError('a membership without voters')
  if (learners.some((id) => voters.includes(id))) throw new MalformedMessageError('a learner that votes')
  return { voters, learners }
}

function readIds(reader: ByteReader): readonly ReplicaId[] {
  const count = reader.number()
  if (count > maxReplicas) throw new MalformedMessageError(`a membership of ${count} replicas`)
  const ids: ReplicaId[] = []
  for (let left = count; left > 0; left--) {
    const id = new TextDecoder().decode(reader.bytes()) as ReplicaId
    if (!isReplicaId(id)) throw new MalformedMessageError('a membership with what is no id')
    if (id <= (ids.at(-1) ?? '')) throw new MalformedMessageError('a membership out of order')
    ids.push(id)
  }
  return ids
}

/** A membership change that affects one replica. */
export interface MembershipChange {
  readonly kind: 'addLearner' | 'promote' | 'remove'
  readonly replica: ReplicaId
}

/** Why a membership does not allow a change. */
export type Unchangeable = 'alreadyMember' | 'alreadyVoter' | 'notLearner' | 'notMember' | 'lastVoter' | 'tooMany'

/**
 * Returns the membership after a change, which adds or removes at most one voter. Every majority before the change
 * therefore shares a replica with every majority after it, so the two cannot independently elect leaders or commit
 * entries (dissertation, section 4.1, figure 4.3).
 */
export function changed(
  { voters, learners }: Membership,
  { kind, replica }: MembershipChange,
): Membership | Unchangeable {
  const others = { voters: without(voters, replica), learners: without(learners, replica) }
  switch (kind) {
    case 'addLearner':
      if (isMember({ voters, learners }, replica)) return 'alreadyMember'
      if (voters.length + learners.length >= maxReplicas) return 'tooMany'
      return { voters, learners: [...learners, replica].toSorted() }
    case 'promote':
      if (voters.includes(replica)) return 'alreadyVoter'
      if (!learners.includes(replica)) return 'notLearner'
      return { voters: [...voters, replica].toSorted(), learners: others.learners }
    case 'remove':
      if (!isMember({ voters, learners }, replica)) return 'notMember'
      return others.voters.length === 0 ? 'lastVoter' : others
  }
}

function without(ids: readonly ReplicaId[], replica: ReplicaId): readonly ReplicaId[] {
  return ids.filter((id) => id !== replica)
}
