import {
  type Epoch,
  groupName,
  type IdKind,
  type InstanceId,
  makeId,
  makeIncarnation,
  type Nonce,
  ownerName,
  type ParticipantName,
  type Payload,
  participantName,
  type Reason,
  type Token,
  type TransactionId,
} from '@verdict/protocol'

/** The id of the only transaction, with or without a kept id. */
export function idOf(mark: IdKind): TransactionId {
  const group = groupName('group')
  const incarnation = makeIncarnation(new Uint8Array(8))
  return makeId({ group, incarnation, epoch: 1 as Epoch, owner: ownerName('owner'), mark }, new Uint8Array(12))
}

export const p: ParticipantName = participantName('p')
export const q: ParticipantName = participantName('q')
export const r: ParticipantName = participantName('r')

/** Readable names for traces. The product uses 96 random bits instead. */
export function instanceOf(participant: ParticipantName, life: number): InstanceId {
  return `${participant}.${life + 1}` as InstanceId
}

export function tokenOf(participant: ParticipantName, opening: number): Token {
  return `${participant}#${opening}` as Token
}

export function nonceOf(run: number): Nonce {
  return `run-${run}` as Nonce
}

export const nothing: Payload = new Uint8Array() as Payload

/** Why anything is refused. */
export const refusal: Reason = { code: 'no', message: 'No.', retryable: false }

/** The only budget there is. Time stands still until a step lets something run out. */
export const budgetMs = 100
