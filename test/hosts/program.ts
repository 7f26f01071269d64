import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { cleanEnvironment } from '../../infra/servers/process.ts'
import type { Command } from './run-sync.ts'
import { until } from './until.ts'

export type Environment = Readonly<Record<string, string>>

const shownLines = 15 // enough of a log to see why a program did not start

/** A running program, and what it has printed. */
export class Program {
  /** The lines of both output streams. */
  readonly lines: string[] = []
  /** Resolves with the exit code, which is null after a signal. */
  readonly exited: Promise<number | null>
  /** Resolves when all output has been read. A child of the program can delay this beyond the exit. */
  readonly closed: Promise<void>
  readonly #child: ChildProcessWithoutNullStreams

  constructor([program = '', ...args]: Command, env: Environment = {}, onLine?: (line: string) => void) {
    const child = spawn(program, args, { env: cleanEnvironment(env) })
    this.#child = child
    child.stdin.on('error', () => {}) // the program has ended, which `exited` reports
    for (const input of [child.stdout, child.stderr])
      createInterface({ input }).on('line', (line) => {
        this.lines.push(line)
        onLine?.(line)
      })
    this.exited = new Promise((resolve) => child.once('exit', resolve))
    this.closed = new Promise((resolve) => child.once('close', () => resolve()))
  }

  get pid(): number {
    if (this.#child.pid === undefined) throw new Error(`${this.#child.spawnfile} could not be started.`)
    return this.#child.pid
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null
  }

  get isFrozen(): boolean {
    return /^State:\s+T/m.test(readFileSync(`/proc/${this.pid}/status`, 'utf8'))
  }

  get lastLines(): string {
    return this.lines.slice(-shownLines).join('\n')
  }

  /** Waits for a line that matches, and returns it. It throws, with the last lines, if the program ends or takes too long. */
  async line(pattern: RegExp): Promise<string> {
    const find = (): string | undefined => this.lines.find((line) => pattern.test(line))
    await until(() => find() !== undefined || !this.isRunning)
    const found = find()
    if (found === undefined)
      throw new Error(`${this.#child.spawnargs.join(' ')} did not print ${pattern}. Its last lines:\n${this.lastLines}`)
    return found
  }

  writeLine(line: string): void {
    this.#child.stdin.write(`${line}\n`)
  }

  endInput(): void {
    this.#child.stdin.end()
  }

  signal(signal: NodeJS.Signals): void {
    this.#child.kill(signal)
  }

  /** Sends the signal and waits for the exit. It throws if the program goes on running. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.signal(signal)
    if (!(await until(() => !this.isRunning)))
      throw new Error(`${this.#child.spawnargs.join(' ')} did not end on ${signal}. Its last lines:\n${this.lastLines}`)
  }
}
