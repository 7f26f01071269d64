import { timers } from '@verdict/runtime'

/** Runs `work` on a connection, which is destroyed after `timeoutMs`. Otherwise a vanished host would block the work until TCP gives up. */
export async function within<T>(
  timeoutMs: number,
  connection: { destroy(): void },
  work: () => Promise<T>,
): Promise<T> {
  const timer = timers.setTimeout(() => connection.destroy(), timeoutMs)
  try {
    return await work()
  } finally {
    timers.clearTimeout(timer)
  }
}
