import { type Digest, decodePacket, type Message, type Outcome, type TransactionId } from '@verdict/protocol'
import type { DepartingMessage } from '@verdict/runtime/simulated'

/** An outcome that a message contains. */
export interface SentOutcome {
  readonly id: TransactionId
  readonly outcome: Outcome
  /** The branch list that it applies to; undefined if the message does not name one. */
  readonly digest: Digest | undefined
  /** A one-phase commit is decided by its participant, which then sends no acknowledgement. */
  readonly by: 'group' | 'participant' | 'lone participant'
}

/** Decoded messages: several observers read each one when it leaves and arrives. */
const read = new WeakMap<Uint8Array, { readonly message: Message | undefined }>()

/** The decoded message; undefined for Raft's own messages, beacons and unreadable ones. */
export function readMessage({ payload, subject }: Pick<DepartingMessage, 'payload' | 'subject'>): Message | undefined {
  if (isRaftMessage({ subject }) || isBeacon({ subject })) return undefined
  const before = read.get(payload)
  if (before !== undefined) return before.message
  const message = decoded(payload)
  read.set(payload, { message })
  return message
}

export function isRaftMessage({ subject }: Pick<DepartingMessage, 'subject'>): boolean {
  return subject.includes('.raft.')
}

export function isBeacon({ subject }: Pick<DepartingMessage, 'subject'>): boolean {
  return subject.startsWith('_leader.')
}

function decoded(payload: Uint8Array): Message | undefined {
  try {
    return decodePacket(payload).message
  } catch {
    return undefined
  }
}

/** Every outcome, `committed` or `aborted`, that a message contains. */
export function outcomesIn(departing: DepartingMessage): SentOutcome[] {
  const message = readMessage(departing)
  return message === undefined ? [] : statements(message)
}

/** The group's counters that a message contains: they only grow. */
export function countersIn(departing: DepartingMessage): Readonly<Record<string, number>> {
  const message = readMessage(departing)
  switch (message?.type) {
    case 'announce':
      return { term: message.term, epoch: message.epoch, horizon: message.horizon }
    case 'prepare':
      return { term: message.term, horizon: message.horizon }
    case 'welcome':
      return { epoch: message.epoch, horizon: message.horizon }
    case 'decided':
      return { epoch: message.epoch }
    default:
      return {}
  }
}

function statements(message: Message): SentOutcome[] {
  switch (message.type) {
    case 'decided': {
      const { id, digest, answer } = message
      if (answer.kind === 'committed' || answer.kind === 'aborted')
        return [{ id, digest, outcome: answer.kind, by: 'group' }]
      if (answer.kind === 'conflict') return [{ id, digest: answer.recorded, outcome: answer.outcome, by: 'group' }]
      return []
    }
    case 'loneDecided': {
      const { id, digest, answer } = message
      if (answer.kind !== 'committed' && answer.kind !== 'aborted') return []
      return [{ id, digest, outcome: answer.kind, by: 'lone participant' }]
    }
    case 'outcome':
      return [{ id: message.id, digest: message.digest, outcome: message.outcome, by: 'group' }]
    case 'looked':
      return message.found.flatMap((found) =>
        found.kind === 'recorded'
          ? [{ id: found.id, digest: found.digest, outcome: found.outcome, by: 'group' as const }]
          : [],
      )
    case 'operated': {
      const { found } = message
      return found.kind === 'recorded'
        ? [{ id: found.id, digest: found.digest, outcome: found.outcome, by: 'group' }]
        : []
    }
    case 'inquiryAnswer':
      return message.answers.flatMap(({ id, digest, answer }) =>
        answer === 'committed' || answer === 'aborted' ? [{ id, digest, outcome: answer, by: 'group' as const }] : [],
      )
    case 'applied':
      return [{ id: message.id, digest: message.digest, outcome: 'committed', by: 'participant' }]
    case 'ack':
      return [{ id: message.id, digest: message.digest, outcome: message.applied, by: 'participant' }]
    default:
      return []
  }
}
