import { type ChildProcess, spawn } from 'node:child_process'
import { createWriteStream, existsSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { cleanEnvironment, ended, Guard, lineOf } from '../../../infra/servers/process.ts'
import type { Host } from './hosts.ts'

const restartPauseMs = 500 // as a supervisor does: quick, and no storm while what it needs is down
const stopTimeoutMs = 20_000 // longer than any of them takes to drain

export interface ProgramOptions {
  readonly name: string
  readonly host: Host
  readonly command: readonly string[]
  readonly environment: Readonly<Record<string, string>>
  readonly logFolder: string
  /** The line of output by which it reports that it is ready. */
  readonly ready: RegExp
}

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

/** One process of the system, which is kept running: whenever it ends by itself it is started again. */
export class Program implements Target {
  readonly name: string
  readonly host: Host
  /** When it ended by itself after it had served. */
  readonly falls: Fall[] = []
  /** The events after which it should have exited, but had to be killed. */
  readonly missedExits: string[] = []
  /** Starts that ended before it served, as while a database is down. */
  failedStarts = 0
  readonly #options: ProgramOptions
  readonly #guard = new Guard('KILL')
  readonly #readyWaiters = new Set<() => void>()
  #child: ChildProcess | undefined
  #wanted = false
  #serves = false
  #running: Promise<void> | undefined
  #readyMatch: RegExpExecArray | undefined

  constructor(options: ProgramOptions) {
    this.name = options.name
    this.host = options.host
    this.#options = options
  }

  get pid(): number | undefined {
    return this.#child?.pid
  }

  get serves(): boolean {
    return this.#serves
  }

  /** The match of the line by which it reported that it is ready. */
  get ready(): RegExpExecArray | undefined {
    return this.#readyMatch
  }

  /** Wants it to run from now on; resolves when it serves. */
  async start(): Promise<void> {
    this.#wanted = true
    this.#running ??= this.#keepRunning()
    if (this.#serves) return
    await new Promise<void>((resolve) => this.#readyWaiters.add(resolve))
  }

  /** Ends it as `kill -9` does, and leaves it down until `start`. */
  async kill(): Promise<void> {
    this.#wanted = false
    this.#child?.kill('SIGKILL')
    await this.#running
  }

  /** Lets it stand still, as on a machine that is overcommitted. */
  pause(): void {
    this.#child?.kill('SIGSTOP')
  }

  resume(): void {
    this.#child?.kill('SIGCONT')
  }

  /** Signals it to stop, and waits for its end. Returns false if it had to be killed. */
  stop(timeoutMs: number = stopTimeoutMs): Promise<boolean> {
    return this.#exitsAfter(timeoutMs, () => {
      this.#child?.kill('SIGTERM')
      this.resume()
    })
  }

  /** Causes an event after which the process must exit by itself, and leaves it down until `start`. */
  async expectExit(event: string, cause: () => void): Promise<void> {
    if (!(await this.#exitsAfter(stopTimeoutMs, cause))) this.missedExits.push(event)
  }

  async #exitsAfter(timeoutMs: number, cause: () => void): Promise<boolean> {
    this.#wanted = false
    const child = this.#child
    let obeyed = true
    const timer = setTimeout(() => {
      obeyed = false
      child?.kill('SIGKILL')
    }, timeoutMs)
    cause()
    await this.#running
    clearTimeout(timer)
    return obeyed
  }

  /** Watches its log from now on. The returned function reports what was found. */
  watchLog(pattern: RegExp): () => string | undefined {
    const from = existsSync(this.logFile) ? statSync(this.logFile).size : 0
    return () => pattern.exec(readFileSync(this.logFile).subarray(from).toString())?.[0]
  }

  get logFile(): string {
    return join(this.#options.logFolder, `${this.name}.log`)
  }

  /** Ends it for good. */
  async end(): Promise<void> {
    await this.kill()
    this.#guard.release()
  }

  async #keepRunning(): Promise<void> {
    while (this.#wanted) {
      const child = this.#spawn()
      await ended(child)
      const served = this.#serves
      this.#serves = false
      this.#child = undefined
      if (!this.#wanted) break
      if (served) this.falls.push({ name: this.name, atMs: Date.now(), how: howItEnded(child) })
      else this.failedStarts += 1
      await new Promise((resolve) => setTimeout(resolve, restartPauseMs))
    }
    this.#running = undefined
    if (this.#wanted) this.#running = this.#keepRunning() // wanted again in this very turn
  }

  #spawn(): ChildProcess {
    const { name, host, command, environment, ready } = this.#options
    const [program = '', ...args] = [...host.launcher, ...command]
    const child = spawn(program, args, {
      env: cleanEnvironment({ HOME: process.env['HOME'], ...environment }),
      stdio: ['ignore', 'pipe', 'pipe'],
      detached: true, // Ctrl-C in the terminal must reach only this program
    })
    this.#child = child
    this.#guard.watch(child)
    const log = createWriteStream(this.logFile, { flags: 'a' })
    const output = new PassThrough()
    for (const stream of [child.stdout, child.stderr]) {
      stream.pipe(log, { end: false })
      stream.pipe(output, { end: false })
    }
    child.once('close', () => {
      output.end()
      log.end()
    })
    lineOf(output, ready, name).then(
      (match) => {
        if (this.#child !== child) return
        this.#readyMatch = match
        this.#serves = true
        for (const resolve of this.#readyWaiters) resolve()
        this.#readyWaiters.clear()
      },
      // It ended, which is noticed elsewhere, or takes too long: then it shall try again.
      () => child.kill('SIGKILL'),
    )
    return child
  }
}

function howItEnded({ exitCode, signalCode }: ChildProcess): string {
  return signalCode === null ? `exit code ${exitCode}` : `signal ${signalCode}`
}

/** Signals a process that may have ended a moment ago. */
export function signal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name)
  } catch {
    // It ended meanwhile.
  }
}
