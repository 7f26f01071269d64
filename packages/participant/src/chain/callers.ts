import {
  callsOperation,
  decodePayload,
  kindOf,
  ownerOf,
  type ParticipantName,
  participantName,
  reasonCodes,
  receiveOperation,
} from '@verdict/protocol'
import { httpOperation, relayOwnerOf, snapshotOperation } from '@verdict/protocol/internal'
import { localName } from '../context/local-code.ts'
import type { CallContext } from '../contract/operation.ts'
import { Refusal } from '../contract/refusal.ts'
import type { Run } from '../contract/run.ts'
import { ParticipantError } from '../core/errors.ts'

/**
 * The services that may call a participant. Undefined if the participant of a test has no list: then any client may
 * call it directly, and no delegated call is accepted.
 */
export type Callers = readonly ParticipantName[] | undefined

/** The callers of a mocked service in a test, which accepts every call. It is recognized by its identity. */
export const everyCaller: readonly ParticipantName[] = []

/** @throws ParticipantError `bad-definition`, ProtocolError `bad-name` */
export function readCallers(participant: string, option: unknown): Callers {
  if (option === undefined) return undefined
  if (option === everyCaller) return everyCaller
  if (Array.isArray(option)) return option.map(participantName)
  throw new ParticipantError(
    'bad-definition',
    `The callers of ${participant} are ${kindOf(option)}: expected a list of service names, such as ['orders'].`,
  )
}

/**
 * Returns the callers of a participant that must not accept every client. Even one without operations must not, because
 * it would forward anybody's deferred calls in its own name.
 * @throws ParticipantError `bad-definition`
 */
export function requireCallers<List>(participant: string, callers: List | undefined, operations: unknown): List | [] {
  if (callers !== undefined) return callers
  if (Object.keys(operations ?? {}).length === 0) return []
  throw new ParticipantError(
    'bad-definition',
    `${participant} has operations but no callers. List the services that may call them, such as callers: ['orders'], or write callers: [] if only ${participant} itself does.`,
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
 * `tx.local` needs a key that only this process knows, and `(calls)` withdraws only its sender's own calls. The
 * steps that open a snapshot, which a backup needs, run none of the service's code and return none of its rows. Each
 * call in the open snapshot is checked like any other.
 */
const needsNoListing: readonly string[] = [localName, callsOperation, snapshotOperation]

/**
 * Checks that the participant accepts a call. NATS proves the owner of a transaction, and the caller of a delegated
 * call is the owner's word. So both must be listed (rule C7).
 * @throws Refusal `call-not-allowed`
 */
export function checkCaller(participant: ParticipantName, callers: Callers, { id, operation, origin, job }: Run): void {
  if (callers === everyCaller) return
  const { name } = operation
  const listed: readonly string[] = [participant, ...(callers ?? [])]
  // An owner name is shorter than a participant name may be, so a service with a long name acts as an owner under a
  // prefix.
  const isUnlistedOwner = (owner: string): boolean =>
    !listed.some((one) => one === owner || relayOwnerOf(one) === owner)
  /** What each service that is not listed has done. */
  const unlisted = new Map<string, string>()
  const caller = origin?.caller
  if (job !== undefined) {
    // Its sender was checked when the job was stored. A compensation is sent by the service that refused, on the word
    // of the one that deferred it.
    const planner = callers && job.refusal?.deferredBy
    if (planner !== undefined && isUnlistedOwner(planner)) unlisted.set(planner, 'has planned this compensation')
  } else if (caller !== undefined) {
    // These operations act in the name of the owner.
    if (name.startsWith('(') && name !== httpOperation) {
      const message = `${caller} called ${participant}.${name}, which only the owner of a transaction can call.`
      throw new Refusal(reasonCodes.callNotAllowed, message)
    }
    if (!listed.includes(caller)) unlisted.set(caller, `has called ${name}`)
    if (isUnlistedOwner(ownerOf(id))) unlisted.set(ownerOf(id), 'has begun the transaction')
  } else if (callers !== undefined && !needsNoListing.includes(name) && isUnlistedOwner(ownerOf(id))) {
    unlisted.set(ownerOf(id), name === receiveOperation ? 'has forwarded a deferred call' : 'has begun the transaction')
  }
  if (unlisted.size === 0) return
  const from = [...unlisted].map(([service, role]) => `from ${service}, which ${role}`).join(', or ')
  const names = [...unlisted.keys()].map((service) => `'${service}'`).join(' and ')
  const others =
    callers === undefined ? ` Once ${participant} has that list, it must also name every other caller.` : ''
  throw new Refusal(
    reasonCodes.callNotAllowed,
    `${participant} does not accept calls ${from}. To allow them, add ${names} to the callers option of ${participant}.${others}`,
  )
}
