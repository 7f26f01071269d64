import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import util from 'node:util'

/** Restores what was replaced. */
type Restore = () => void

/**
 * Makes the real clock, timers and randomness throw, so that a simulation cannot depend on them unnoticed. Returns a
 * function that restores them.
 */
export function forbidTheRealWorld(): Restore {
  const restores: Restore[] = []
  const forbid = (holder: object, names: readonly string[], instead: string): void => {
    for (const name of names) {
      const before = Object.getOwnPropertyDescriptor(holder, name)
      const real = Reflect.get(holder, name)
      const forbidden = (...args: unknown[]): unknown => {
        if (isBackgroundWorkOfFetch(util.getCallSites().slice(1))) return Reflect.apply(real, holder, args)
        throw new Error(
          `${name} was used while a simulation runs, where only its seed decides. Use ${instead} instead.`,
        )
      }
      Object.defineProperty(holder, name, { value: forbidden, configurable: true, writable: true })
      restores.push(() => {
        if (before === undefined) Reflect.deleteProperty(holder, name)
        else Object.defineProperty(holder, name, before)
      })
    }
  }
  forbid(Date, ['now'], "the world's clock")
  forbid(performance, ['now'], "the world's clock")
  forbid(globalThis, ['setTimeout', 'setInterval', 'setImmediate'], "the world's clock.after")
  forbid(Math, ['random'], "the world's random")
  forbid(globalThis.crypto, ['randomUUID', 'getRandomValues'], "the world's random")
  forbid(crypto, ['randomUUID', 'randomBytes', 'randomInt'], "the world's random")
  restores.push(forbidNewDate())
  syncBuiltinESMExports()
  return () => {
    for (const restore of restores.reverse()) restore()
    syncBuiltinESMExports()
  }
}

/**
 * Node's `fetch` uses the global clock and timers, and may still be working on a request from before the simulation. A
 * request that simulated code starts has that code among its callers.
 */
function isBackgroundWorkOfFetch(callers: readonly { readonly scriptName: string }[]): boolean {
  const files = callers.map(({ scriptName }) => scriptName)
  return files[0] === 'node:internal/deps/undici/undici' && files.every((file) => file.startsWith('node:'))
}

/** `new Date()` reads the clock, too, and throws. `new Date(milliseconds)` does not, and is allowed. */
function forbidNewDate(): Restore {
  const RealDate = globalThis.Date
  globalThis.Date = new Proxy(RealDate, {
    construct(target, args, newTarget) {
      if (args.length > 0) return Reflect.construct(target, args, newTarget)
      throw new Error(
        "new Date() was used while a simulation runs, where only its seed decides. Use the world's clock instead.",
      )
    },
  })
  return () => {
    globalThis.Date = RealDate
  }
}
