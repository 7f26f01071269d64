import type { BranchClient } from '../branch/branch-client.ts'
import type { BranchSession } from '../branch/session.ts'

/**
 * Makes a client return through the service's own `releaseConnection`, as a connection of the pool does. That code may
 * undo what the service's `getConnection` has done, such as taking a permit. The driver's method below it first reads
 * `_pool`, and keeps no connection that has none.
 *
 * @param releaseConnection must run outside of the transaction, because the driver may repeat a waiting request of
 *   other code
 */
export function releaseThrough(
  releaseConnection: (client: BranchClient) => unknown,
  client: BranchClient,
  session: BranchSession,
): BranchClient {
  const releaseClient = client.release.bind(client)
  const destroyClient = client.destroy.bind(client)
  const arrival = Promise.withResolvers<void>()
  let hasLeft = false
  let hasArrived = false
  const arrive = (): void => {
    hasArrived = true
    arrival.resolve()
  }
  const release = (): void => {
    if (hasLeft) return
    hasLeft = true
    releaseConnection(client)
    // The service's code may first send a statement, which the operation cannot await.
    if (!hasArrived) session.track('releaseConnection', () => arrival.promise).catch(() => undefined)
  }
  const destroy = (): void => {
    destroyClient()
    arrive()
    release()
  }
  Object.defineProperty(client, '_pool', {
    get(): undefined {
      if (hasLeft && !hasArrived) {
        releaseClient()
        arrive()
      }
    },
  })
  return Object.assign(client, { release, destroy, close: destroy, [Symbol.dispose]: release })
}
