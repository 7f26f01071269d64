import { basename } from 'node:path'
import { surroundingWork } from '@verdict/participant/internal'

export type Callback = (this: unknown, ...args: readonly unknown[]) => unknown

/** Enough to get past Verdict, a driver and an ORM. */
const maxFrames = 40

/** Has the stack of the checkout whose callback is running. */
let checkout: Error | undefined

/** The stack is formatted only when it is read, which takes most of the time. */
export function captureStack(): Error {
  const { stackTraceLimit } = Error
  Reflect.set(Error, 'stackTraceLimit', maxFrames)
  const error = new Error('stack')
  Reflect.set(Error, 'stackTraceLimit', stackTraceLimit)
  return error
}

/** `pool.query` sends its statement in the callback of a checkout, when the application is no longer on the stack. */
export function keepingStack(callback: Callback): Callback {
  if (surroundingWork() === undefined) return callback
  const stack = captureStack()
  return function (...args) {
    checkout = stack
    try {
      return Reflect.apply(callback, this, args)
    } finally {
      checkout = undefined
    }
  }
}

/**
 * Returns " at orders.ts:41" for the application's code that is sending a statement, or nothing if the stack does not
 * show it. The folder is left out, because a refusal is sent to other services.
 */
export function atApplicationLine(): string {
  const frames = String((checkout ?? captureStack()).stack).matchAll(/^ +at (?:async )?(?:.*? \()?(.+:\d+):\d+\)?$/gm)
  const [own = '', ...lines] = Array.from(frames, ([, line = '']) => line.replace(/\?[^:]*/, ''))
  // The folder of Verdict's sources, or the bundle that contains them.
  const verdict = own.replace(/(?:sql.src.connection.application-line\.ts)?:\d+$/, '')
  const line = lines.find((one) => !one.startsWith(verdict) && !/^node:|\bnode_modules\b/.test(one))
  return line === undefined ? '' : ` at ${basename(line)}`
}
