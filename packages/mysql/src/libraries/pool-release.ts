// A client of a branch never returns to the real pool, so this override would not run, and its permits would run out:
//   releaseConnection(connection) { permits.release(); super.releaseConnection(connection) }

import type { BranchClient } from '../branch/branch-client.ts'
import type { BranchSession } from '../branch/session.ts'

/**
 * Makes `client.release()` call the service's own `releaseConnection`, as a connection of the pool does. The driver's
 * method first reads `connection._pool`, and does not keep a connection without one. So a getter of `_pool` detects
 * that the call has reached the driver, and returns the client to the branch.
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
