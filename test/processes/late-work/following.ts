import { OpenWork } from '@verdict/context'
import { vi } from 'vitest'

/** The time for which a transaction follows the queries that its code has left running. */
export interface FollowLimit {
  readonly delayMs: number
  readonly expire: () => void
}

/**
 * Replaces the timer that ends the following of queries, so that a test does not depend on the speed of the machine.
 * @param onLimit gets each limit, which lasts until the test lets it expire
 */
export function controlFollowing(onLimit?: (limit: FollowLimit) => void): Disposable {
  const finish = Reflect.get(OpenWork.prototype, 'finish')
  const clock = {
    after(delayMs: number, expire: () => void) {
      onLimit?.({ delayMs, expire })
      return { cancel() {} }
    },
  }
  return vi.spyOn(OpenWork.prototype, 'finish').mockImplementation(function (this: OpenWork, code) {
    return finish.call(this, { ...code, clock })
  })
}
