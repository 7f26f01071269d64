import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError } from '@verdict/client'
import { type RunningService, type ServiceOptions, startService } from 'verdict'

/** How long the first connection may take on a busy machine. */
const connectLimitMs = 60_000

/**
 * Starts a service, named `bench` by default. Unlike `startService`, it waits until the client has reached the
 * coordinators.
 */
export async function startClient(
  options: Partial<Pick<ServiceOptions, 'name' | 'servers' | 'database' | 'calls' | 'leaseTtlMs'>> = {},
): Promise<RunningService> {
  const client = await startService({ name: 'bench', signals: [], ...options })
  const deadlineMs = performance.now() + connectLimitMs
  for (;;) {
    try {
      client.newId()
      return client
    } catch (error) {
      if (!(error instanceof ClientError) || performance.now() > deadlineMs) throw error
      await sleep(100)
    }
  }
}

/** Whether a service has refused to begin a transaction, because it is not connected. */
export function isUnavailable(error: unknown): error is ClientError {
  return error instanceof ClientError && error.code === 'unavailable'
}
