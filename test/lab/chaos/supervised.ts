import { readFileSync, statSync } from 'node:fs'
import { Process, type ProcessOptions } from '../../../infra/servers/process.ts'
import { Supervisor } from '../../../infra/servers/supervisor.ts'
import type { Host } from './hosts.ts'

const restartPauseMs = 500 // as a supervisor does: quick, and no storm while what it needs is down
const stopTimeoutMs = 20_000 // longer than any of them takes to drain

/** A process that ended unexpectedly, without a planned kill. */
export interface Fall {
  readonly name: string
  readonly atMs: number
  readonly how: string
}

/** A process that a fault can kill or pause. */
export interface Target {
  readonly name: string
  /** The name of another process that exits when this one is killed. */
  readonly dependent?: string
  start(): Promise<void>
  kill(): Promise<void>
  pause(): void
  resume(): void
}

/**
 * A supervised process as the target of faults. It records the exits that were not planned, and those that were missed.
 */
export class Supervised implements Target {
  readonly name: string
  readonly host: Host
  /** When it ended by itself after it had served. */
  readonly falls: Fall[] = []
  /** The events after which it should have exited, but had to be killed. */
  readonly missedExits: string[] = []
  readonly #supervisor: Supervisor
  #process: Process | undefined
  #hasServed = false
  #nextServing = Promise.withResolvers<void>()

  /** @param launch - Returns a new, running process with a log file. */
  constructor(name: string, host: Host, launch: () => Process) {
    this.name = name
    this.host = host
    this.#supervisor = new Supervisor(
      () => this.#watch(launch()),
      ({ exitStatus }) => {
        const how = `${typeof exitStatus === 'number' ? 'exit code' : 'signal'} ${exitStatus}`
        if (this.#hasServed) this.falls.push({ name, atMs: Date.now(), how })
        return restartPauseMs
      },
    )
  }

  static of(options: ProcessOptions & { readonly name: string; readonly host: Host }): Supervised {
    return new Supervised(options.name, options.host, () => new Process(options).spawn())
  }

  get pid(): number | undefined {
    return this.#process?.pid
  }

  get serves(): boolean {
    return this.#process?.isReady ?? false
  }

  /** Keeps it running from now on, and resolves when it serves. */
  async start(): Promise<void> {
    if (!this.#supervisor.isActive && this.#process?.isRunning) await this.#process.exited // it is being stopped
    if (!this.#supervisor.isActive) this.#supervisor.start()
    if (!this.serves) await this.#nextServing.promise
  }

  /** Kills it, and leaves it down until `start`. */
  async kill(): Promise<void> {
    this.#supervisor.release()
    await this.#process?.kill()
  }

  pause(): void {
    this.#process?.signal('SIGSTOP')
  }

  resume(): void {
    this.#process?.signal('SIGCONT')
  }

  /** Signals it to stop, and waits for its end. Returns false if it had to be killed. */
  stop(timeoutMs: number = stopTimeoutMs): Promise<boolean> {
    this.#process?.signal('SIGTERM')
    this.resume()
    return this.#endsWithin(timeoutMs)
  }

  /** Causes an event after which the process must exit by itself, and leaves it down until `start`. */
  async expectExit(event: string, cause: () => void): Promise<void> {
    cause()
    if (!(await this.#endsWithin(stopTimeoutMs))) this.missedExits.push(event)
  }

  /** Watches its log from now on. The returned function reports what was found. */
  watchLog(pattern: RegExp): () => string | undefined {
    const file = this.#process?.logFile
    if (file === undefined) throw new Error(`${this.name} has no log yet.`)
    const from = statSync(file).size
    return () => pattern.exec(readFileSync(file).subarray(from).toString())?.[0]
  }

  async #endsWithin(timeoutMs: number): Promise<boolean> {
    this.#supervisor.release()
    return (await this.#process?.endsWithin(timeoutMs)) ?? true
  }

  #watch(started: Process): Process {
    this.#process = started
    this.#hasServed = false
    started.ready().then(
      () => {
        if (!started.isRunning) return
        this.#hasServed = true
        this.#nextServing.resolve()
        this.#nextServing = Promise.withResolvers()
      },
      () => started.signal('SIGKILL'), // if it takes too long, the supervisor tries again
    )
    return started
  }
}

/** Signals a process that may have ended a moment ago. */
export function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch {
    // It ended meanwhile.
  }
}
