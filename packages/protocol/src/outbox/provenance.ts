import { z } from 'zod'
import { ownerOf } from '../model/id.ts'
import { maxOwnerNameLength } from '../model/limits.ts'
import { type OwnerName, type ParticipantName, participant } from '../model/names.ts'
import { decodePayload, encodePayload, type Payload } from '../model/payload.ts'
import { type CallKey, transactionOfCall } from './deferred-call.ts'
import { decodeUndoNote, encodeCallRefusal, encodeRefusal } from './undo.ts'

// The services that deferred and refused a job, as far as NATS permissions prove it (rule R31).

/**
 * The owner name under which a participant relays jobs. Participant names can be longer than owner names, so it may be
 * only a prefix.
 */
export function relayOwnerOf(name: string): OwnerName {
  return name.slice(0, maxOwnerNameLength) as OwnerName
}

/** Returns the name that a sender claims if its owner name entitles it to that name, and otherwise the owner name. */
function verifiedName(claimed: string | undefined, sender: string): string {
  return claimed !== undefined && relayOwnerOf(claimed) === sender ? claimed : sender
}

/**
 * The note of a relayed job as its receiver stores it. A refusal in the name of another service is attributed to the
 * sender instead.
 */
export function receivedNote(note: Payload, sender: OwnerName): Payload {
  const { refusal } = decodeUndoNote(note)
  if (refusal === undefined) return note
  const isOwn = verifiedName(refusal.participant, sender) === refusal.participant
  return isOwn ? encodeCallRefusal(refusal) : encodeRefusal(refusal, sender)
}

/**
 * Adds the storing participant's full name to the compensation of a job that it relays, if the job's key will have only
 * a prefix of that name. The name is stored in the planned calls because readers ignore unknown fields there, but
 * reject them at the top level of the note.
 */
export function withStoringParticipant(note: Payload, storingParticipant: ParticipantName): Payload {
  if (storingParticipant.length <= maxOwnerNameLength) return note
  const [first, ...others] = decodeUndoNote(note).calls ?? []
  return first === undefined
    ? note
    : encodePayload({ calls: [{ ...first, keeper: storingParticipant }, ...others] }, 'A compensation')
}

const storingParticipantNote = z.object({ calls: z.tuple([z.object({ keeper: participant })], z.unknown()) })

/**
 * Returns the service that deferred a job stored by `ownName`. It follows from the key, whose last part the participant
 * wrote itself, in every release:
 *
 * - `ID.NUMBER`: the client that owns the transaction.
 * - `ID.HASH`: an operation of `ownName`.
 * - `ID.….OWNER`: the sender that relayed the job. The sender chose the rest of the key, so the id proves nothing.
 */
export function deferrerOf(ownName: ParticipantName, key: CallKey, note: Payload | undefined): string {
  const [, ...parts] = key.split('.')
  const last = parts.at(-1) ?? ''
  if (parts.length === 1) return /^\d{1,10}$/.test(last) ? ownerOf(transactionOfCall(key)) : ownName
  const named = storingParticipantNote.safeParse(note && decodePayload(note, 'The compensation of a deferred call'))
  return verifiedName(named.data?.calls[0].keeper, last)
}
