import type { ParticipantName } from '../model/names.ts'
import type { DeferredCall } from './deferred-call.ts'

/** A deferred call, and the participant that it calls. */
export interface OutboxCall {
  readonly called: ParticipantName
  readonly call: DeferredCall
}
