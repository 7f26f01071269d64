import { ResourceUnfitError } from '@verdict/participant'
import type { GroupId } from '@verdict/protocol'
import { isTestGroup } from '../journal/lost-tables.ts'
import { within } from './deadline.ts'
import type { Connector, PooledConnection } from './pool.ts'
import { throwStoreError } from './store-error.ts'

const checkTimeoutMs = 5_000 // as for connecting

const otherStore =
  "The address now leads to another store than the one that this instance started on: it has moved to a copy, or Verdict's tables were emptied or replaced. The instance does not use that store, because it cannot tell there which transactions have committed. Point the address back, or see docs/operate/runbooks/other-store.md. Restart all instances of the service if the change was intended."

/**
 * Keeps an instance on the store that it started on. In another store, a missing row or prepared branch would be taken
 * for proof of an outcome (rule R9).
 */
export class OwnStore {
  readonly place: string
  #isUnderTest = false

  constructor(place: string) {
    this.place = place
  }

  /**
   * Ends the check if the group is one of `startInProcess`, because test suites empty or recreate the database while
   * the service keeps running.
   */
  noteGroup(group: GroupId): void {
    this.#isUnderTest ||= isTestGroup(group)
  }

  /**
   * Returns a connector that fails with a `ResourceUnfitError` if a new session has reached another store.
   * @param placeOf returns the `place` of the store that a session has reached
   */
  only<Connection extends PooledConnection>(
    connector: Connector<Connection>,
    placeOf: (connection: Connection) => Promise<string | undefined> | string,
  ): Connector<Connection> {
    const open = async (isSpare: boolean): Promise<Connection> => {
      const connection = await connector.open(isSpare)
      try {
        const place = await within(checkTimeoutMs, connection, async () => placeOf(connection))
        if (place !== this.place && !this.#isUnderTest) throwStoreError(new ResourceUnfitError(otherStore))
        return connection
      } catch (error) {
        await connection.end()
        throw error
      }
    }
    return { ...connector, open }
  }
}
