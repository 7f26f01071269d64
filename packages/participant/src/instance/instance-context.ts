import type { GroupId, ParticipantName, Payload, Reason, TransactionId } from '@verdict/protocol'
import type { World } from '@verdict/runtime'
import type { NewCall } from '../contract/deferred-call-store.ts'
import type { AnyOperation } from '../contract/operation.ts'
import type { Resource, ResourceFacts } from '../contract/resource.ts'
import type { ParticipantEvent } from '../core/observer-event.ts'
import type { CompleteSettings } from '../core/settings.ts'
import type { Instrumentation } from '../telemetry/instrumentation.ts'
import type { Publisher } from './publisher.ts'
import type { StuckBranches } from './stuck-branches.ts'

/** Passes on the deferred calls that branches keep for other participants (rule R31). */
export interface CallsForOthers {
  /** Why none may be kept in transactions of this group. Undefined if they may. */
  refusal(group: GroupId): Promise<Reason | undefined>
  /** The store has these calls now. Some may be for this participant itself. */
  kept(group: GroupId, calls: readonly NewCall[]): void
  /** Whether a call with these arguments runs code that passes calls on. An instance that stops takes no other. */
  isPassing(args: Payload): boolean
}

/** What the parts of one instance share. */
export interface InstanceContext {
  readonly participant: ParticipantName
  readonly operations: Readonly<Record<string, AnyOperation>>
  /** The operation that runs code given to `tx.local`. */
  readonly local: AnyOperation
  readonly resource: Resource<object>
  readonly facts: ResourceFacts
  readonly world: World
  readonly settings: CompleteSettings
  readonly publisher: Publisher
  readonly instrumentation: Instrumentation
  readonly stuckBranches: StuckBranches
  /** Undefined if the store keeps no calls, or this process has no client to pass them on. */
  readonly callsForOthers: CallsForOthers | undefined
  /** Called when the store has committed calls of this transaction outside its branch, so that they are made at once. */
  readonly received: (id: TransactionId, calls: readonly NewCall[]) => void
  /** Counts an event, and passes it to the observer. */
  readonly emit: (event: ParticipantEvent) => void
  /** Reports an unexpected error of user code or of the resource. */
  readonly threw: (id: TransactionId, what: string, error: unknown) => void
  /** Counts a message that was dropped because this limit was met. */
  readonly dropped: (limit: keyof CompleteSettings) => void
  /** Whether the instance stops, and refuses new branches. */
  readonly isDraining: () => boolean
  /** Whether the instance accepts first calls. */
  readonly takesCalls: () => boolean
  /** Called when a branch or an outcome has ended. An instance that stops waits until all have. */
  readonly changed: () => void
}
