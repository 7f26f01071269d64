import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'

/** The timers that Verdict uses, as the package `runtime` has them. */
type Timers = Pick<typeof globalThis, 'setTimeout' | 'setImmediate'>

/** Calls `observe` once, in a callback to which the asynchronous context must be carried. */
type Probe = (observe: () => void, storage: AsyncLocalStorage<string>) => unknown

let isStarted = false
let fault: string | undefined

/**
 * Checks that the JavaScript runtime carries the asynchronous context wherever Verdict relies on that. Code that lost it would count as outside of its
 * transaction, and its writes would stay after an abort.
 *
 * The first call starts the probes, and each call returns what they have found so far. So call it when a startup begins, and again when it ends. Nothing
 * waits for the probes, because that would hang under fake timers, and would change the order of events in a simulation.
 *
 * @returns the message with which to refuse the startup, or undefined if no probe has failed
 */
export function faultInRuntime(timers: Timers): string | undefined {
  if (isStarted) return fault
  isStarted = true
  for (const [pattern, probe] of probes(timers)) runProbe(pattern, probe)
  return fault
}

function runProbe(pattern: string, probe: Probe): void {
  const storage = new AsyncLocalStorage<string>()
  const fail = (): void => {
    fault ??= `This JavaScript runtime loses the context of AsyncLocalStorage ${pattern}, so queries could leave their transaction unnoticed. Run the service on a supported version of Node.js, without packages that replace Promise or the timers.`
  }
  const observe = (): void => {
    if (storage.getStore() !== pattern) fail()
    storage.disable() // in Node 22 each enabled storage slows down every promise
  }
  try {
    storage.run(pattern, probe, observe, storage)
  } catch {
    fail()
  }
}

function probes(timers: Timers): ReadonlyMap<string, Probe> {
  const all = new Map<string, Probe>([
    ['after await', observeAfterAwait],
    ['in the callback of a promise', (observe) => Promise.resolve().then(observe)],
    ['in the then method of an awaited object', observeInThenable],
    [
      'in AsyncLocalStorage.snapshot()',
      (observe, storage) => storage.run('other', AsyncLocalStorage.snapshot(), observe),
    ],
    ['in AsyncResource.bind()', (observe, storage) => storage.run('other', AsyncResource.bind(observe))],
  ])
  if (isGenuine(timers.setTimeout)) all.set('in a timer', (observe) => timers.setTimeout(observe, 0))
  if (isGenuine(timers.setImmediate)) all.set('in an immediate callback', (observe) => timers.setImmediate(observe))
  return all
}

async function observeAfterAwait(observe: () => void): Promise<void> {
  await Promise.resolve()
  observe()
}

async function observeInThenable(observe: () => void): Promise<void> {
  const then = (resolve: () => void): void => {
    observe()
    resolve()
  }
  await { then }
}

/** Fake timers run their callbacks in the context of the test that advances them, which proves nothing about the runtime. */
function isGenuine(timer: { readonly name: string }): boolean {
  return timer.name.startsWith('set') && !('clock' in timer)
}
