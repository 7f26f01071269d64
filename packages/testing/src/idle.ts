import { type LocalInstance, localInstances } from '@verdict/context'
import { timers, type World } from '@verdict/runtime'

/** The options of `idle`. */
export interface IdleOptions {
  /**
   * Runs deferred calls now if they are delayed until this time or earlier, or if their last attempt failed. Calls that
   * they defer in turn keep their delay.
   * @default only calls that are due
   */
  readonly upTo?: Date
}

/** Longer than the calls of any test take, but short enough that a developer waits for the error. */
const longestMs = 30_000

/**
 * Resolves once no transaction is under way at the participants of this world, and no deferred call is due.
 * @throws Error after 30 s
 */
export async function idle({ bus }: World, { upTo }: IdleOptions = {}): Promise<void> {
  const late = Promise.withResolvers<never>()
  const timer = timers.setTimeout(() => late.reject(new Error(tooLong)), longestMs)
  try {
    await Promise.race([waitForInstances(bus), late.promise])
    // A delayed call waits at the participant that runs it, so all delayed calls have been forwarded by now.
    if (upTo !== undefined) await Promise.race([waitForInstances(bus, upTo), late.promise])
  } finally {
    timers.clearTimeout(timer)
  }
}

async function waitForInstances(bus: object, upTo?: Date): Promise<void> {
  const served = [...localInstances].filter((instance) => instance.bus === bus)
  const waitUntilIdle = async (instance: LocalInstance): Promise<boolean> => instance.calls.settle(upTo)
  let hasRun = (await Promise.all(served.map(waitUntilIdle))).includes(true)
  // A call may have deferred other calls at a participant that was idle before.
  while (hasRun) hasRun = (await Promise.all(served.map((instance) => instance.calls.settle()))).includes(true)
}

const tooLong =
  'idle() timed out after 30 s. A transaction is still open, its outcome is unknown, or an operation has not returned. Await each transaction before you call idle().'
