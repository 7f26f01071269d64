// The methods of a resource that end prepared branches, read the journal and clean it up. Each database supplies the
// statements.
import type { BranchKey, HeldRow, Resource, Row } from '@verdict/participant'
import type { Digest, Outcome, TransactionId } from '@verdict/protocol'
import type { PooledConnection } from '../connection/pool.ts'
import { requestsBy, type StartedResource } from '../connection/store-requests.ts'
import { collectPassed, type FloorStatements } from './floor.ts'

export type Ending = Outcome | 'discarded'
export type FinishResult = 'done' | 'absent' | 'busy'
export type TombstoneResult = 'done' | 'exists' | 'busy' | 'expired'

/** `Scope` is how a database identifies the branches of one participant. */
interface JournalStatements<Connection, Scope> extends FloorStatements<Connection> {
  finish(connection: Connection, scope: Scope, key: BranchKey, ending: Ending): Promise<FinishResult>
  lookUp(connection: Connection, scope: Scope, id: TransactionId): Promise<Row>
  listInDoubt(connection: Connection, scope: Scope, minAgeMs: number, limit: number): Promise<readonly HeldRow[]>
  tombstone(connection: Connection, scope: Scope, id: TransactionId, digest: Digest): Promise<TombstoneResult>
}

export type JournalMethods = Pick<
  Resource<object>,
  'finish' | 'look' | 'inDoubt' | 'tombstone' | 'raiseFloor' | 'floors' | 'collect' | 'forget'
>

export function journalMethods<Connection extends PooledConnection, Scope>(
  started: () => StartedResource<Connection>,
  scope: () => Scope,
  statements: JournalStatements<Connection, Scope>,
): JournalMethods {
  const request = requestsBy(started)
  const collect = request(collectPassed<Connection>)
  return {
    async finish(key, ending, onBusy) {
      const { sessions } = started()
      const finished = sessions.runPhaseTwo((connection) => statements.finish(connection, scope(), key, ending))
      return await sessions.busyIfTransient(finished, onBusy)
    },
    look: async (id) =>
      started().sessions.runLookup((connection) => statements.lookUp(connection, scope(), id), { state: 'underway' }),
    inDoubt: async (minAgeMs, limit) =>
      started().sessions.runLookup((connection) => statements.listInDoubt(connection, scope(), minAgeMs, limit)),
    async tombstone(id, digest, onBusy) {
      const { sessions } = started()
      const written = sessions.runLookup((connection) => statements.tombstone(connection, scope(), id, digest))
      return await sessions.busyIfTransient(written, onBusy)
    },
    raiseFloor: request(statements.raiseFloor),
    floors: request(statements.readFloors),
    collect: async (group, limit, after) => collect(statements, group, limit, after),
    forget: request(statements.forgetRows),
  }
}

/**
 * The result of an abort, given that of its tombstone. If another opening of the id came in between, the retry finds
 * it. Below the floor no row is needed.
 */
export function afterTombstone(result: TombstoneResult): FinishResult {
  return result === 'exists' ? 'busy' : result === 'expired' ? 'done' : result
}
