import { setTimeout as sleep } from 'node:timers/promises'
import { ClientError } from '@verdict/client'
import { type RunningService, type ServiceOptions, startService } from 'verdict'

/** How long the first connection may take on a busy machine. */
const connectLimitMs = 60_000

/** Starts the service `bench`, which has no database. Unlike `startService`, it waits until the client has reached the coordinators. */
export async function startClient(options: Pick<ServiceOptions, 'servers' | 'calls'> = {}): Promise<RunningService> {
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
