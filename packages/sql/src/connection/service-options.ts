import { processClock, withTimeLimit } from '@verdict/runtime/internal'

const timeoutMs = 10_000 // a service may request a new password from a cloud provider

/**
 * What a service computes for a new connection.
 * @throws an error if that takes too long
 */
export async function computed<Options>(computing: Promise<Options>): Promise<Options> {
  return await withTimeLimit(
    processClock,
    timeoutMs,
    () => computing,
    () => {
      throw new Error(`the options for a connection were not available after ${timeoutMs} ms (a fixed time limit)`)
    },
  )
}
