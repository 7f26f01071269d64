import type { ShutdownSteps } from '@verdict/context'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import { sessionsOf } from './verdict.ts'

/**
 * How long a shutdown or a hot reload waits for running transactions. With the waits for requests and for branches,
 * that is below 30 s.
 */
export const transactionsMs = 5_000

/** Returns how a graceful shutdown ends a client, so that the process does not exit in the middle of its work. */
export function shutdownStepsOf(client: object, close: () => Promise<void>): ShutdownSteps {
  let closing: Promise<void> | undefined
  return {
    isCoordinating: () => sessionsOf.get(client)?.isInUse === true,
    closeClient: () => (closing ??= withTimeLimit(processClock, transactionsMs, close)),
  }
}
