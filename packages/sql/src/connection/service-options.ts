import { timers } from '@verdict/runtime'

const timeoutMs = 10_000 // a service may request a new password from a cloud provider

/**
 * What a service computes for a new connection.
 * @throws an error if that takes too long
 */
export async function computed<Options>(computing: Promise<Options>): Promise<Options> {
  let timer: ReturnType<typeof timers.setTimeout> | undefined
  const late = new Promise<never>((_, reject) => {
    const error = new Error(
      `the options for a connection were not available after ${timeoutMs} ms (a fixed time limit)`,
    )
    timer = timers.setTimeout(() => reject(error), timeoutMs)
  })
  return Promise.race([computing, late]).finally(() => timers.clearTimeout(timer))
}
