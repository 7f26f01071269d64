import { type LocalInstance, localInstances } from '@verdict/protocol/internal'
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

/** Longer than any test waits for its calls, and shorter than a person does. */
const longestMs = 30_000

/**
 * Resolves once no transaction is under way at the participants of this world, and no deferred call is due.
 * @throws Error after 30 s
 */
export async function idle({ bus }: World, { upTo }: IdleOptions = {}): Promise<void> {
  const late = Promise.withResolvers<never>()
  const timer = timers.setTimeout(() => late.reject(new Error(tooLong)), longestMs)
  try {
    await Promise.race([settleAll(bus), late.promise])
    // Delayed calls wait where they are made, so all are there by now.
    if (upTo !== undefined) await Promise.race([settleAll(bus, upTo), late.promise])
  } finally {
    timers.clearTimeout(timer)
  }
}

async function settleAll(bus: object, upTo?: Date): Promise<void> {
  const served = [...localInstances].filter((one) => one.bus === bus)
  const settle = async (one: LocalInstance): Promise<boolean> => one.calls.settle(upTo)
  let hasMade = (await Promise.all(served.map(settle))).includes(true)
  // A call may have begun others at a participant that was idle before.
  while (hasMade) hasMade = (await Promise.all(served.map((one) => one.calls.settle()))).includes(true)
}

const tooLong =
  'idle() timed out after 30 s. A transaction is still open, its outcome is unknown, or an operation has not returned. Await each transaction before you call idle().'
