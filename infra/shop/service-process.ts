import { type ChildProcess, spawn } from 'node:child_process'
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { PassThrough } from 'node:stream'
import { cleanEnvironment, ended, Guard, lineOf, startOptions } from '../servers/process.ts'

const root = join(import.meta.dirname, '..', '..')
const stopTimeoutMs = 15_000 // a service drains for at most ten seconds; then it is killed

export interface ServiceOptions {
  /** Used in messages and as the name of the log file. */
  readonly name: string
  /** The program, from the root of the workspace. */
  readonly program: string
  readonly args?: readonly string[]
  /** A regular expression for the message that the program logs when it has started. The default is `serving`. */
  readonly startMessage?: string
  readonly environment: Readonly<Record<string, string>>
  readonly logFolder: string
  /** A module that is loaded before the program. */
  readonly preload?: string
}

/** One service of the workspace as a separate process, which can be killed and started again. */
export class Service {
  readonly name: string
  readonly #options: ServiceOptions
  readonly #guard = new Guard('KILL')
  #environment: Readonly<Record<string, string>>
  #child: ChildProcess | undefined
  #port = 0

  constructor(options: ServiceOptions) {
    this.name = options.name
    this.#options = options
    this.#environment = options.environment
  }

  /** The process id while it runs. */
  get pid(): number | undefined {
    return this.#child?.pid
  }

  /** The port that its HTTP server listens on, for services that have one. */
  get port(): number {
    return this.#port
  }

  get running(): boolean {
    return this.#child !== undefined
  }

  /** Starts the process and waits until it logs that it has started. `environment` replaces single variables from now on. */
  async start(environment: Readonly<Record<string, string>> = {}): Promise<void> {
    const { program, args = [], startMessage = 'serving', logFolder, preload } = this.#options
    this.#environment = { ...this.#environment, ...environment }
    const nodeOptions = [...startOptions, ...(preload ? ['--import', preload] : [])]
    const child = spawn(process.execPath, [...nodeOptions, join(root, program), ...args], {
      cwd: root,
      env: cleanEnvironment({ HOME: process.env['HOME'], ...this.#environment }),
      stdio: ['ignore', 'pipe', 'pipe'],
      // Ctrl-C in the terminal must reach only this program, which stops the services in order.
      detached: true,
    })
    this.#child = child
    this.#guard.watch(child)
    const log = createWriteStream(join(logFolder, `${this.name}.log`), { flags: 'a' })
    const output = new PassThrough()
    for (const stream of [child.stdout, child.stderr]) {
      stream.pipe(log, { end: false })
      stream.pipe(output, { end: false })
    }
    child.once('close', () => output.end())
    child.once('exit', () => {
      if (this.#child === child) this.#child = undefined
    })
    const [line] = await lineOf(output, new RegExp(`^.*"msg":"${startMessage}".*$`), this.name)
    const { address } = JSON.parse(line) as { address?: { port: number } }
    if (address !== undefined) this.#port = address.port
  }

  /** Resolves when the process has ended, by itself or by a signal. */
  async gone(): Promise<void> {
    if (this.#child !== undefined) await ended(this.#child)
  }

  /** Ends the process as `kill -9` does; returns when it is gone. */
  async kill(): Promise<void> {
    const child = this.#child
    if (child === undefined) return
    child.kill('SIGKILL')
    await ended(child)
    this.#child = undefined
  }

  /**
   * Signals the process to stop gracefully, and kills it if it does not; it can be started again. Returns its exit code: null when it
   * had to be killed, or did not run.
   */
  async terminate(): Promise<number | null> {
    const child = this.#child
    if (child === undefined) return null
    child.kill('SIGTERM')
    const timer = setTimeout(() => child.kill('SIGKILL'), stopTimeoutMs)
    await ended(child)
    clearTimeout(timer)
    this.#child = undefined
    return child.exitCode
  }

  /** Terminates the process permanently. */
  async stop(): Promise<void> {
    await this.terminate()
    this.#guard.release()
  }
}
