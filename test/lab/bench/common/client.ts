import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError } from '@verdict/client'
import { type RunningService, type ServiceOptions, startService } from 'verdict'

/** How long the first connection may take on a busy machine. */
const connectLimitMs = 60_000

/**
 * Starts a service, named `bench` by default. Unlike `startService`, it waits until the client has reached the
 * coordinators.
 * @param start the function of another checkout
 */
export async function startClient(
  options: Partial<Pick<ServiceOptions, 'name' | 'servers' | 'database' | 'calls' | 'leaseTtlMs'>> = {},
  start: typeof startService = startService,
): Promise<RunningService> {
  const client = await start({ name: 'bench', signals: [], ...options })
  const deadlineMs = performance.now() + connectLimitMs
  for (;;) {
    try {
      client.newId()
      return client
    } catch (error) {
      if (Object(error).name !== ClientError.name || performance.now() > deadlineMs) throw error
      await sleep(100)
    }
  }
}

/** Whether a service has refused to begin a transaction, because it is not connected. */
export function isUnavailable(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'unavailable'
}
