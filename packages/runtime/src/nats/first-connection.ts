// The client library tries one address after another, and waits for its whole timeout at a server that is silent. These
// functions avoid that wait.
import type { NatsConnection } from '@nats-io/transport-node'
import { clearTimeout, setTimeout } from '../timers.ts'
import { attemptUntil } from './cancellable-attempt.ts'
import { firstToGreet } from './greeting.ts'

/** If no server greets in this time, the client library tries all of them, and reports why that fails. */
const greetingMs = 1_000

/** When further attempts begin at a single address, which may be a load balancer that has chosen a silent server. */
const furtherAttemptsMs = [700, 1_400]

/** Connects to the addresses in the given order. */
type Connect = (addresses: readonly string[]) => Promise<NatsConnection>

/** Connects to a server that answers. */
export async function connectToResponsive(addresses: readonly string[], connect: Connect): Promise<NatsConnection> {
  if (addresses.length === 1) return await connectRepeatedly(() => connect(addresses))
  const first = await firstToGreet(addresses, greetingMs)
  return await connect(first === undefined ? addresses : [first, ...addresses.filter((other) => other !== first)])
}

/** Returns the first connection that is made, or the first error. */
async function connectRepeatedly(connect: () => Promise<NatsConnection>): Promise<NatsConnection> {
  const { promise, resolve, reject } = Promise.withResolvers<NatsConnection>()
  const over = new AbortController()
  const attempt = async (): Promise<void> => {
    try {
      const connection = await attemptUntil(over.signal, connect)
      if (over.signal.aborted) return await connection.close()
      resolve(connection)
    } catch (error) {
      reject(error)
    }
    over.abort()
  }
  const timers = furtherAttemptsMs.map((delayMs) => setTimeout(() => void attempt(), delayMs))
  void attempt()
  try {
    return await promise
  } finally {
    for (const timer of timers) clearTimeout(timer)
  }
}
