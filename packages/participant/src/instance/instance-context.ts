import type { ParticipantName, TransactionId } from '@verdict/protocol'
import type { Pause } from '@verdict/protocol/internal'
import type { World } from '@verdict/runtime'
import type { Around } from '../chain/around.ts'
import type { Callers } from '../chain/callers.ts'
import type { AnyOperation } from '../contract/operation.ts'
import type { Resource, ResourceFacts } from '../contract/resource.ts'
import type { ParticipantEvent } from '../core/observer-event.ts'
import type { CompleteSettings } from '../core/settings.ts'
import type { RecentBranches } from '../health/recent-branches.ts'
import type { Routes } from '../http/routes.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { Instrumentation } from '../telemetry/instrumentation.ts'
import type { Publisher } from './publisher.ts'
import type { StuckBranches } from './stuck-branches.ts'

/** Which services may call a participant, and what runs besides its operations. */
export interface Access {
  readonly callers: Callers
  readonly around: Around | undefined
  readonly routes: Routes | undefined
}

/** What the parts of one instance share. */
export interface InstanceContext {
  readonly participant: ParticipantName
  readonly operations: Readonly<Record<string, AnyOperation>>
  /** The operation that runs code given to `tx.local`. */
  readonly local: AnyOperation
  readonly access: Access
  readonly resource: Resource<object>
  readonly facts: ResourceFacts
  readonly world: World
  readonly settings: CompleteSettings
  readonly publisher: Publisher
  readonly instrumentation: Instrumentation
  readonly stuckBranches: StuckBranches
  readonly recentBranches: RecentBranches
  readonly outbox: Outbox
  /** Counts an event, and passes it to the observer. */
  readonly emit: (event: ParticipantEvent) => void
  /** Reports an unexpected error of user code or of the resource. */
  readonly threw: (id: TransactionId, what: string, error: unknown) => void
  /** Counts a message that was dropped because this limit was reached. */
  readonly dropped: (limit: keyof CompleteSettings) => void
  /** Whether the instance stops, and refuses new branches. */
  readonly isDraining: () => boolean
  /** Why the instance takes no new work, although it is running. Undefined if it does. */
  readonly pause: () => Pause | undefined
  /** The same for the transactions that its own process begins. */
  readonly storePause: () => Pause | undefined
  /** Whether the instance leaves new calls to other instances, because one of them is in a better state. */
  readonly givesWay: () => boolean
  /** Called with whether the attempt to open a branch has shown that the database is lost. */
  readonly triedDatabase: (isLost: boolean) => void
  /** Whether the instance receives first calls. A paused one does so only to refuse them. */
  readonly takesCalls: () => boolean
  /** Called when a branch or an outcome has ended. An instance that stops waits until all have. */
  readonly changed: () => void
}
