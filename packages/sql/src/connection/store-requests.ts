import type { BulkCallStore, DeferredCallStore, Resource, ScheduleStore } from '@verdict/participant'
import type { ParticipantName } from '@verdict/protocol'
import type { PooledConnection } from './pool.ts'
import type { SessionPools } from './session-pools.ts'

/** A request to the database of a participant, on a session of phase two. */
type DatabaseRequest<Connection, Args extends readonly unknown[], T> = (
  connection: Connection,
  participant: ParticipantName,
  ...args: Args
) => Promise<T>

type StoreMethods = Required<DeferredCallStore> &
  BulkCallStore &
  ScheduleStore &
  Pick<Resource<object>, 'raiseFloor' | 'floors' | 'forget'>

/**
 * The request that implements a method of the resource contract. The contract documents its further parameters and its
 * result.
 */
export type StoreRequest<Connection, Method extends keyof StoreMethods> = StoreMethods[Method] extends (
  ...args: infer Args
) => Promise<infer T>
  ? DatabaseRequest<Connection, Args, T>
  : never

/** What a resource has once it has started. */
export interface StartedResource<Connection extends PooledConnection> {
  readonly participant: ParticipantName
  readonly sessions: SessionPools<Connection>
}

/**
 * Returns a function that turns a request into a method of a resource. Each request uses one session at a time, so the
 * others remain for ending branches.
 */
export function requestsBy<Connection extends PooledConnection>(
  started: () => StartedResource<Connection>,
): <Args extends readonly unknown[], T>(
  request: DatabaseRequest<Connection, Args, T>,
) => (...args: Args) => Promise<T> {
  return (request) =>
    (...args) => {
      const { participant, sessions } = started()
      return sessions.runPhaseTwo((connection) => request(connection, participant, ...args))
    }
}
