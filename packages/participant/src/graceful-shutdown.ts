import { syncBuiltinESMExports } from 'node:module'
import { sharedValue } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { inRootContext } from '@verdict/runtime/internal'
import { OpenRequests } from './open-requests.ts'
import { stopInstances } from './served-instances.ts'
import { flushTelemetry } from './telemetry/flush.ts'

/** Orchestrators send the first signal, terminals and some process managers the second. */
export const endSignals = ['SIGTERM', 'SIGINT'] as const

type EndSignal = (typeof endSignals)[number]

type Exit = (this: void, ...args: Parameters<typeof process.exit>) => never

/** How long other listeners of the signal may take after the shutdown is complete. Some never end the process. */
const othersMs = 10_000

/**
 * The same after a repeated signal without other listeners. Frameworks repeat the signal when they are done. It is not zero, because
 * npm repeats a signal that its child already got.
 */
const repeatedMs = 1_000

/** What the shutdown needs from the result of `startService`. */
interface Service {
  pause(): void
  stop(): Promise<void>
}

const services = sharedValue('services to shut down', () => new Set<Service>())

/** Pauses the service at the signal, and stops it once the HTTP requests are answered. Returns a function that cancels this. */
export function stopAtShutdown(service: Service): () => void {
  services.add(service)
  return () => void services.delete(service)
}

/**
 * Shuts the process down in order: it answers its HTTP requests, which may still need the instances, then stops the instances, then sends the last telemetry.
 */
class GracefulShutdown {
  readonly #requests = new OpenRequests()
  readonly #signals = new Set<EndSignal>()
  #progress: 'none' | 'underway' | 'done' = 'none'
  #isRepeated = false

  get hasBegun(): boolean {
    return this.#progress !== 'none'
  }

  listen(signal: EndSignal): void {
    if (this.#signals.has(signal)) return
    this.#signals.add(signal)
    // Before other listeners, so that one added by `once` is still counted. All run in the asynchronous context in which the first was
    // added.
    inRootContext(() => process.prependListener(signal, () => this.#receive(process.listenerCount(signal) === 1)))
  }

  #receive(isAlone: boolean): void {
    if (this.#progress === 'none') void this.#shutDown(isAlone)
    else if (isAlone) {
      this.#isRepeated = true
      if (this.#progress === 'done') this.#exitSoon()
    }
  }

  async #shutDown(isAlone: boolean): Promise<void> {
    this.#progress = 'underway'
    const releaseExit = holdExit()
    try {
      for (const service of services) service.pause()
      await this.#requests.end()
      await Promise.allSettled([...services].map((service) => service.stop()))
      await stopInstances()
    } finally {
      await flushTelemetry()
      this.#progress = 'done'
      releaseExit()
    }
    if (isAlone) process.exit()
    this.#exitSoon()
  }

  /** Ends the process after a delay. Without remaining work it ends by itself before that. */
  #exitSoon(): void {
    timers.setTimeout(() => process.exit(), this.#isRepeated ? repeatedMs : othersMs).unref()
  }
}

/**
 * Delays calls of `process.exit` until the returned function is called. Other listeners of the signal, such as telemetry, often end the
 * process when they are done.
 */
function holdExit(): () => void {
  const exit = Reflect.get(process, 'exit') as Exit
  let exitArgs: Parameters<Exit> | undefined
  const replaceExit = (by: (...args: Parameters<Exit>) => void): void => {
    process.exit = by as Exit
    syncBuiltinESMExports()
  }
  replaceExit((...args) => {
    exitArgs ??= args
  })
  return () => {
    replaceExit(exit)
    if (exitArgs !== undefined) exit(...exitArgs)
  }
}

const key = Symbol.for('@verdict/participant: graceful shutdown of this process')

/** Hot reloading may load this module again. The first copy keeps listening, and stops the instances of all copies. */
const globals = globalThis as typeof globalThis & { [key]?: GracefulShutdown }

/** Makes the signal shut the process down, from now on. */
export function shutDownOn(signal: EndSignal): void {
  globals[key] ??= new GracefulShutdown()
  globals[key].listen(signal)
}

/**
 * Runs the start of a service. If the process receives the signal meanwhile, this neither resolves nor rejects. Otherwise the program would open
 * its server, or an error would end it before its requests are answered.
 */
export async function unlessShuttingDown<T>(work: () => Promise<T>): Promise<T> {
  const ended = async (): Promise<void> => {
    if (globals[key]?.hasBegun) await new Promise(() => undefined)
  }
  await ended()
  try {
    return await work()
  } finally {
    await ended()
  }
}
