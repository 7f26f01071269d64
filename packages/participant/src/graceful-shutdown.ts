import { syncBuiltinESMExports } from 'node:module'
import { constants } from 'node:os'
import { flushHeldRequests, noteStopSignal, type ShutdownSteps, toShutDown } from '@verdict/context'
import { systemClock, timers } from '@verdict/runtime'
import { inRootContext } from '@verdict/runtime/internal'
import { isInDevelopment } from './development.ts'
import { whenIdle } from './idle-process.ts'
import { keepProcessAlive } from './instance-connections.ts'
import { OpenRequests } from './open-requests.ts'
import { stopInstances } from './served-instances.ts'
import { flushTelemetry } from './telemetry/flush.ts'

/** Orchestrators send the first signal, terminals and some process managers the second. */
export const endSignals = ['SIGTERM', 'SIGINT'] as const

type EndSignal = (typeof endSignals)[number]

type Exit = (this: void, ...args: Parameters<typeof process.exit>) => never

/** How long after the signal services keep running for the application's listener. Kubernetes allows 30 s in all. */
const applicationMs = 20_000

/**
 * How long after the signal the process ends if the application has outlasted `applicationMs`. A worker may begin its
 * clean-up only when a transaction fails with `closed`.
 */
const overdueMs = 28_000

/**
 * How long after the signal event streams are closed. Docker and `close-with-grace` end the process after 10 s, and an
 * application with its own listener often begins its clean-up only when its server has no connection left.
 */
const streamsMs = { alone: 9_500, withListener: 8_000 }

/** How long other listeners of the signal may take after the shutdown is complete. Some never end the process. */
const othersMs = 10_000

/**
 * The same after a repeated signal without other listeners. Frameworks repeat the signal when they are done. It is not
 * zero, because npm repeats a signal that its child already got.
 */
const repeatedMs = 1_000

/**
 * A SIGINT within this time after the first is a copy of it. A terminal signals all its processes, and npm or a watcher
 * also passes the signal on.
 */
const copiesMs = 400

/** A step of the shutdown that takes longer than this logs what it waits for. */
const silentMs = 1_000

const otherListener = 'another listener of the signal to end the process'

/**
 * Shuts the process down in order. It waits for everything that may still need an instance: HTTP requests, the
 * application's listener, and the transactions of all clients. Then it stops the instances, and sends the last
 * telemetry. `test/compatibility/shutdown` lists the applications that any change must keep working.
 */
class GracefulShutdown {
  readonly #requests = new OpenRequests()
  readonly #signals = new Set<EndSignal>()
  readonly #applicationEnd = Promise.withResolvers<void>()
  #progress: 'none' | 'underway' | 'done' = 'none'
  #isRepeated = false
  #isOverdue = false
  #isInterrupted = false
  #expectsCopies = true
  /** The listeners of the signals when the last SIGINT arrived, apart from its copies. */
  #listeners: readonly unknown[] = []
  #releaseExit: ((code?: number) => void) | undefined

  get hasBegun(): boolean {
    return this.#progress !== 'none'
  }

  listen(signal: EndSignal): void {
    if (this.#signals.has(signal)) return
    this.#signals.add(signal)
    // Before other listeners, so that one added by `once` is still counted. All run in the asynchronous context in
    // which the first was added.
    inRootContext(() => process.prependListener(signal, () => this.#receive(signal)))
  }

  #receive(signal: EndSignal): void {
    noteStopSignal(signal)
    const isAlone = process.listenerCount(signal) === 1
    const listeners = endSignals.flatMap((each) => process.rawListeners(each))
    if (signal === 'SIGINT' && !this.#isInterrupted) {
      this.#isInterrupted = true
      this.#listeners = listeners
      this.#ignoreCopies()
    }
    if (this.#progress === 'none') {
      void this.#shutDown(signal, isAlone)
      return
    }
    // Platforms and wrapper scripts repeat SIGTERM, and send SIGKILL when the time is really up.
    if (signal === 'SIGINT' && !this.#expectsCopies) {
      // A framework that has finished removes its listener, and sends the signal again.
      const isFromFramework = this.#listeners.some((listener) => !listeners.includes(listener as never))
      if (!isFromFramework) this.#exitAtOnce(signal)
      this.#listeners = listeners
    }
    if (!isAlone) return
    this.#isRepeated = true
    this.#applicationEnd.resolve()
    if (this.#progress === 'done') exitAfter(repeatedMs)
  }

  /**
   * Node reads signals after timers and before immediates, so a copy that arrived while the event loop was blocked
   * still counts as one.
   */
  #ignoreCopies(): void {
    const end = (): void => {
      this.#expectsCopies = false
    }
    timers.setTimeout(() => timers.setImmediate(end), copiesMs).unref()
  }

  /** Exits with the code that shells use for the signal. For transactions this is the same as a crash. */
  #exitAtOnce(signal: EndSignal): void {
    process.stderr.write(`Verdict received a second signal (${signal}), and exits without finishing the shutdown.\n`)
    const code = 128 + constants.signals[signal]
    this.#releaseExit?.(code)
  }

  async #shutDown(signal: EndSignal, isAlone: boolean): Promise<void> {
    this.#progress = 'underway'
    this.#releaseExit = holdExit(this.#applicationEnd.resolve)
    const signalledAtMs = systemClock.nowMs()
    const deadlineMs = signalledAtMs + applicationMs
    const closeStreamsAfterMs = isInDevelopment(signal) ? 0 : streamsMs[isAlone ? 'alone' : 'withListener']
    try {
      for (const service of toShutDown) service.pause?.()
      await waitFor(() => this.#requests.describe(), this.#requests.end({ closeStreamsAfterMs }))
      if (!isAlone && toShutDown.size > 0) await waitFor(() => otherListener, this.#awaitApplication(deadlineMs))
      const closing = forAllServices((service) => service.closeClient())
      const stopping = closing.then(() => forAllServices((service) => service.stop?.()))
      await waitFor(() => 'running transactions and deferred calls', stopping.then(stopInstances))
      await waitFor(() => 'requests that transactions have left behind', flushHeldRequests())
    } finally {
      await waitFor(() => 'the export of telemetry', flushTelemetry())
      this.#progress = 'done'
      this.#releaseExit()
    }
    if (isAlone) process.exit()
    if (!this.#isRepeated) logIfSlow(() => otherListener)
    if (this.#isOverdue) exitAfter(Math.max(0, signalledAtMs + overdueMs - systemClock.nowMs()))
    exitAfter(this.#isRepeated ? repeatedMs : othersMs)
  }

  /** Waits until the application calls `process.exit`, repeats the signal, or has nothing left to do. */
  async #awaitApplication(deadlineMs: number): Promise<void> {
    const { promise: ended, resolve: end } = this.#applicationEnd
    const timer = systemClock.after(deadlineMs - systemClock.nowMs(), () => {
      this.#isOverdue = true
      process.stderr.write(
        `Verdict stops, and will then end the process, because the application is still running ${applicationMs / 1_000} s after the signal. If your shutdown code needs more time, pass signals: [] to startService or omit until, and call stop() yourself.\n`,
      )
      end()
    })
    const stopWatching = whenIdle(end)
    // Other processes wait for the locks, and the application may finish only when it loses them. The whole client
    // closes, so that a job cannot begin a transaction after it has lost its lock.
    await forAllServices((service) => (service.isCoordinating() ? service.closeClient() : undefined))
    // Other listeners of `beforeExit`, such as telemetry, should not run while a branch is open.
    await Promise.race([ended, forAllServices((service) => service.finishBranches?.())])
    keepProcessAlive(false)
    await ended
    keepProcessAlive(true)
    stopWatching()
    timer.cancel()
  }
}

/** Ends the process after a delay. Without remaining work it ends by itself before that. */
function exitAfter(delayMs: number): void {
  timers.setTimeout(() => process.exit(), delayMs).unref()
}

async function forAllServices(step: (service: ShutdownSteps) => Promise<void> | undefined): Promise<void> {
  await Promise.allSettled([...toShutDown].map(async (service) => await step(service)))
}

/** Logs what the shutdown waits for, unless the returned function is called within a second. */
function logIfSlow(describe: () => string): () => void {
  let isWaiting = true
  const log = (): void => {
    if (!isWaiting) return
    process.stderr.write(`Verdict is shutting down, and waits for ${describe()}. A second Ctrl-C exits at once.\n`)
  }
  // This immediate runs after that of `#ignoreCopies`, so the advice is true even if the event loop was blocked.
  timers.setTimeout(() => timers.setImmediate(log), silentMs).unref()
  return () => {
    isWaiting = false
  }
}

async function waitFor(describe: () => string, step: Promise<unknown>): Promise<void> {
  await step.finally(logIfSlow(describe))
}

/**
 * Delays calls of `process.exit` until the returned function is called. Other listeners of the signal, such as
 * telemetry, often end the process when they are done. A code that is passed to the returned function replaces theirs.
 */
function holdExit(onExit: () => void): (code?: number) => void {
  const exit = Reflect.get(process, 'exit') as Exit
  let exitArgs: Parameters<Exit> | undefined
  const replaceExit = (by: (...args: Parameters<Exit>) => void): void => {
    process.exit = by as Exit
    syncBuiltinESMExports()
  }
  replaceExit((...args) => {
    exitArgs ??= args
    onExit()
  })
  return (code) => {
    replaceExit(exit)
    if (code !== undefined) exit(code)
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
 * Runs the start of a service. If the process receives the signal meanwhile, this neither resolves nor rejects.
 * Otherwise the program would open its server, or an error would end it before its requests are answered.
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
