import {
  callsOperation,
  decodePayload,
  kindOf,
  ownerOf,
  type ParticipantName,
  participantName,
  reasonCodes,
} from '@verdict/protocol'
import { httpOperation, relayOwnerOf } from '@verdict/protocol/internal'
import { localName } from '../context/local-code.ts'
import type { CallContext } from '../contract/operation.ts'
import { Refusal } from '../contract/refusal.ts'
import type { Run } from '../contract/run.ts'
import { ParticipantError } from '../core/errors.ts'

/** The services that may call a participant. Undefined if it has no list: then any client may call it directly, and no relayed call is accepted. */
export type Callers = readonly ParticipantName[] | undefined

/** @throws ParticipantError `bad-definition`, ProtocolError `bad-name` */
export function readCallers(participant: string, option: unknown): Callers {
  if (option === undefined) return undefined
  if (Array.isArray(option)) return option.map(participantName)
  throw new ParticipantError(
    'bad-definition',
    `The callers of ${participant} are ${kindOf(option)}: expected a list of service names, such as ['orders'].`,
  )
}

/** Returns the members of an operation's context that describe where its call comes from. */
export function describeOrigin({ id, origin, job }: Run): Omit<CallContext, 'on'> {
  const caller = origin?.caller ?? ownerOf(id)
  const metadata = origin?.metadata ? Object(decodePayload(origin.metadata, 'The metadata')) : {}
  // The id of a job that another service has forwarded proves nothing about its owner.
  return { caller, owner: job === undefined ? ownerOf(id) : caller, metadata }
}

/**
 * Checks that the participant accepts a call. NATS proves the owner of a transaction, and the caller of a relayed call is the owner's word. So both must
 * be listed (rule C7).
 * @throws Refusal `not-allowed`
 */
export function checkCaller(participant: ParticipantName, callers: Callers, { id, operation, origin, job }: Run): void {
  const { name } = operation
  const refuse = (message: string): never => {
    throw new Refusal(reasonCodes.notAllowed, message)
  }
  // A participant forwards its deferred calls under an owner name, which may be shorter than its own.
  const isListed = (service: string): boolean =>
    [participant, ...(callers ?? [])].some((listed) => listed === service || relayOwnerOf(listed) === service)
  const check = (service: string | undefined, role: string): void => {
    if (service === undefined || isListed(service)) return
    refuse(
      `${participant} does not accept calls from ${service}, which ${role}. To allow them, add '${service}' to the callers of defineParticipant in ${participant}.`,
    )
  }
  if (job !== undefined) {
    // Its sender was checked when the job was stored. A compensation is sent by the service that refused, on the word of the one that deferred it.
    if (callers !== undefined) check(job.refusal?.deferredBy, 'has planned this compensation')
    return
  }
  const caller = origin?.caller
  // These operations act in the name of the owner.
  if (caller !== undefined && name.startsWith('(') && name !== httpOperation)
    refuse(`${caller} called ${participant}.${name}, which only the owner of a transaction can call.`)
  // `tx.local` needs a key that only this process knows, and the requests of operators do not come from a service.
  if (caller === undefined && (callers === undefined || name === localName || name === callsOperation)) return
  check(caller, `has called ${name}`)
  check(ownerOf(id), 'has begun the transaction')
}
