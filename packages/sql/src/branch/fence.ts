import { ResourceRefusal } from '@verdict/participant'
import { reasonCodes } from '@verdict/protocol'
import { timers } from '@verdict/runtime'
import { processClock, sleep } from '@verdict/runtime/internal'

const fenceTimeoutMs = 1_000
const pauseMs = 20

/**
 * Waits until the serializable branches from before a restart or a failover have ended, because the database no longer
 * protects what they have read (rule R40).
 * @param list returns the names of those that are left
 * @throws ResourceRefusal if that takes too long, and what `list` throws
 */
export async function waitForEarlierRun(list: () => Promise<readonly string[]>): Promise<void> {
  const endsAtMs = timers.nowMs() + fenceTimeoutMs
  for (let left = await list(); left.length > 0;) {
    if (timers.nowMs() > endsAtMs)
      throw new ResourceRefusal({
        code: reasonCodes.lockTimeout,
        message:
          'The database has restarted or failed over, and serializable transactions from before are still in doubt. New serializable transactions must wait until the earlier transactions have ended. Retry, and run `verdict status` if this repeats.',
        retryable: true,
      })
    await sleep(processClock, pauseMs)
    const present = await list()
    left = left.filter((name) => present.includes(name))
  }
}
