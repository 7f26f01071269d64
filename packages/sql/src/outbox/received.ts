// A receiver remembers forwarded calls in its table of calls (rule R31). A new table would stop logical subscribers.
import { hash } from 'node:crypto'
import type { CallKey, ParticipantName } from '@verdict/protocol'

/** The value of `participant` in these rows. No participant can have this name, so no release takes them for calls. */
export const receivedOwner = '(received)'

/** The key of the row that remembers a call. It has 132 bits, and is stored, so it must never change. */
export function receivedMark(participant: ParticipantName, key: CallKey): string {
  return hash('sha256', `${participant} ${key}`, 'base64url').slice(0, 22)
}
