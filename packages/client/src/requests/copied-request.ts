import {
  type CallResult,
  idleInstance,
  mayWaitForAnotherCopy,
  newCopies,
  nextSending,
  noteAtWork,
  noteDraining,
  type ParticipantName,
  reasonCodes,
  waitedForItself,
} from '@verdict/protocol'
import type { RequestCopies } from '@verdict/protocol/internal'
import type { ClientContext } from './group.ts'
import type { SendAttempt } from './request.ts'

/** A request that any instance of a participant may run. */
interface CopiedRequest {
  readonly copies: RequestCopies
  /**
   * Returns the subject for an attempt, which either sends another copy or asks all instances whether they are running
   * one.
   */
  readonly subject: (sending: SendAttempt) => string
}

export function copiedRequest(
  { world, subjects, owner }: ClientContext,
  participant: ParticipantName,
  endsAtMs: number,
): CopiedRequest {
  const copies = newCopies()
  const halfwayMs = (world.clock.nowMs() + endsAtMs) / 2
  const subject = ({ hasNoResponders, nowMs }: SendAttempt): string => {
    if (nextSending(copies, hasNoResponders, nowMs > halfwayMs) === 'question')
      return subjects.takenCall(participant, owner)
    const idle = idleInstance(copies, world.random.fraction())
    return idle === undefined ? subjects.firstCall(participant, owner) : subjects.call(participant, idle, owner)
  }
  return { copies, subject }
}

/**
 * Whether a reply concerns only one copy of a first call, and so does not end the call. That copy is still running,
 * timed out on a lock that another copy may hold, or reached an instance that is shutting down.
 */
export function concernsOnlyOneCopy(copies: RequestCopies, { id, instance, result }: CallResult): boolean {
  if (result.kind === 'underway') {
    noteAtWork(copies, instance)
    return true
  }
  if (result.kind !== 'refused') return false
  if (result.reason.code === reasonCodes.draining) return noteDraining(copies, instance)
  if (result.reason.code !== reasonCodes.lockTimeout) return false
  return mayWaitForAnotherCopy(copies, instance, waitedForItself(id, result.reason))
}
