import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream, readFileSync } from 'node:fs'
import { Socket } from 'node:net'
import { join, resolve as resolvePath } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fastStart } from './fast-start.ts'
import { patienceMs } from './until.ts'

const root = join(import.meta.dirname, '..', '..')
const graceMs = 15_000 // a service drains for at most ten seconds
const linesBesideFile = 200 // how many lines stay in memory if a file has all of them
const readyTimeoutMs = 60_000 // a server that initialises its disk on a busy two-core machine was seen to need 10 s
const rememberedLines = 20 // enough of a log to see why a server did not start

/** Where Node keeps the sources that it has compiled: with them a process starts in half the time. */
export const compiledSources = join(root, '.tools', 'compiled')

/**
 * The variable with the module that leads a process's imports of packages to their bundle. `bundled-packages.ts` sets
 * it for the tests that start many.
 */
export const bundledPackages = 'BUNDLED_PACKAGES'

const bundle = process.env[bundledPackages]

/** Options of Node for processes that run the sources and live for seconds. */
export const startOptions: readonly string[] = [
  ...fastStart,
  '--conditions=@verdict/source',
  ...(bundle === undefined ? [] : [`--import=${bundle}`]),
]

/** The environment of a child process that is to see none of this process's settings. */
export function cleanEnvironment(overrides: Readonly<Record<string, string | undefined>> = {}): NodeJS.ProcessEnv {
  const { PATH, NODE_COMPILE_CACHE = compiledSources } = process.env
  return { PATH, NODE_COMPILE_CACHE, [bundledPackages]: bundle, ...overrides }
}

/**
 * Waits until a line of the stream matches, and returns the match. Reads the stream to its end in any case, because a
 * child process stops when its pipe is full.
 * @throws Error with the last lines of the log when the stream ends, or 60 s pass, without such a line.
 */
export async function lineOf(stream: Readable, pattern: RegExp, name: string): Promise<RegExpExecArray> {
  const { promise, resolve, reject } = Promise.withResolvers<RegExpExecArray>()
  const log: string[] = []
  const give = (why: string): void => reject(new Error(`${name} ${why}. Its last words:\n${log.join('\n')}`))
  const timer = setTimeout(() => give(`was not ready after ${readyTimeoutMs / 1000} s`), readyTimeoutMs)
  const lines = createInterface({ input: stream })
  lines.on('line', (line) => {
    const match = pattern.exec(line)
    if (match) resolve(match)
    log.push(line)
    if (log.length > rememberedLines) log.shift()
  })
  lines.on('close', () => give('ended before it was ready'))
  try {
    return await promise
  } finally {
    clearTimeout(timer)
  }
}

/** Waits until a child has ended; returns at once when it has. */
export async function ended(child: ChildProcess): Promise<void> {
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
}

// Reads pids, one a line, until the process that started it is gone; then ends the last of them and removes the folder.
const guardScript = `
while read -r line; do pid=$line; done
if [ -n "$pid" ]; then
  kill -s "$1" "$pid" 2>/dev/null
  for _ in 1 2 3 4 5 6 7 8 9 10; do kill -0 "$pid" 2>/dev/null || break; sleep 0.1; done
fi
if [ -n "$2" ]; then rm -rf -- "$2"; fi
`

/**
 * Keeps one child process at a time, and a folder, from outliving this process, however this process ends (`kill -9`
 * included): a shell that waits for the end of a pipe. Not on Windows, where there is no such shell.
 */
export class Guard {
  readonly #shell: ChildProcess | undefined

  /** `signal` is what ends the child; `folder`, when given, is removed after it. */
  constructor(signal: 'KILL' | 'QUIT' | 'TERM', folder = '') {
    if (process.platform === 'win32') return
    // In a separate process group, so that Ctrl-C in a terminal does not end the guard together with this process.
    const stdio = ['pipe', 'ignore', 'ignore'] as const
    this.#shell = spawn('sh', ['-c', guardScript, 'guard', signal, folder], { stdio: [...stdio], detached: true })
    this.#shell.unref()
    const pipe = this.#shell.stdin
    pipe?.on('error', () => {}) // the guard was killed, and its owner can do nothing about that
    if (pipe instanceof Socket) pipe.unref()
  }

  /** Guards this child from now on, instead of the one before, until it ends. */
  watch(child: ChildProcess): void {
    this.#shell?.stdin?.write(`${child.pid}\n`)
    child.once('exit', () => this.#shell?.stdin?.write('\n'))
  }

  /** Ends the guard; nothing is killed or removed. */
  release(): void {
    this.#shell?.kill('SIGKILL')
  }
}

/** A program and its arguments. */
export type Command = readonly string[]

export type Environment = Readonly<Record<string, string>>

/** A simulated machine, such as a network namespace. */
export interface Host {
  /** Returns the command that runs `command` there. */
  enter(command: Command): Command
}

export interface ProcessOptions {
  readonly command: Command
  /** Used in messages and as the name of the log file. The default is the command. */
  readonly name?: string
  /** Its variables, beside those of `cleanEnvironment`. */
  readonly environment?: Readonly<NodeJS.ProcessEnv> | undefined
  /** The default is this machine. */
  readonly host?: Host | undefined
  /** The default is the root of the repository. */
  readonly cwd?: string
  /** The line by which it reports that it has started. The default is the log message `serving`. */
  readonly ready?: RegExp
  /** With a folder, its output is appended to a file there, and `lines` has only the latest lines. */
  readonly logFolder?: string | undefined
  /** Passes its standard error on to that of this process, instead of reading it. */
  readonly showsErrors?: boolean
  readonly onLine?: (line: string) => void
}

/** The command that runs a file from the sources. A relative path begins at the root of the repository. */
export function nodeCommand(file: string, preload?: string): Command {
  return [process.execPath, ...startOptions, ...(preload ? ['--import', preload] : []), resolvePath(root, file)]
}

/** Matches a line of a JSON log whose whole message matches the regular expression `message`. */
export function logMessage(message: string): RegExp {
  return new RegExp(`"msg":"${message}"`)
}

/** One start of a process. */
interface Run {
  readonly child: ChildProcess
  readonly lines: string[]
  /** Called with each new line. */
  readonly listeners: Set<(line: string) => void>
  readonly exited: Promise<number | null>
  readonly closed: Promise<void>
  readyLine?: string
}

/** A child process that can be stopped and started again. It ends with this process, however that ends. */
export class Process implements AsyncDisposable {
  readonly name: string
  #options: ProcessOptions
  #run: Run | undefined

  /** Nothing runs until `start` or `spawn`. */
  constructor(options: ProcessOptions) {
    this.name = options.name ?? options.command.join(' ')
    this.#options = options
  }

  get isRunning(): boolean {
    return this.#run?.child.exitCode === null && this.#run.child.signalCode === null
  }

  /** Whether it runs, and has reported that it has started. */
  get isReady(): boolean {
    return this.isRunning && this.#run?.readyLine !== undefined
  }

  /** Whether SIGSTOP has taken effect. Linux only. */
  get isFrozen(): boolean {
    return /^State:\s+T/m.test(readFileSync(`/proc/${this.runningPid}/status`, 'utf8'))
  }

  /** The process id while it runs. */
  get pid(): number | undefined {
    return this.isRunning ? this.#run?.child.pid : undefined
  }

  /** Like `pid`, but throws if it does not run. */
  get runningPid(): number {
    if (this.pid === undefined) throw this.#failure('does not run')
    return this.pid
  }

  /** The HTTP port in the log line by which it reported that it has started, or else 0. */
  get port(): number {
    const { address } = JSON.parse(this.#run?.readyLine ?? '{}') as { readonly address?: { readonly port: number } }
    return address?.port ?? 0
  }

  /** The exit code or the signal with which it has ended. */
  get exitStatus(): number | NodeJS.Signals | undefined {
    return this.#run?.child.exitCode ?? this.#run?.child.signalCode ?? undefined
  }

  /** Resolves with the exit code, which is null after a signal and before the first start. */
  get exited(): Promise<number | null> {
    return this.#run?.exited ?? Promise.resolve(null)
  }

  /** Resolves when all output has been read. A child of the process can delay this beyond the exit. */
  get closed(): Promise<void> {
    return this.#run?.closed ?? Promise.resolve()
  }

  /** Its output since the last start. */
  get lines(): readonly string[] {
    return this.#run?.lines ?? []
  }

  /** The parsed `lines` of a process that prints only JSON. */
  get records(): readonly Readonly<Record<string, unknown>>[] {
    return this.lines.map((line) => JSON.parse(line))
  }

  get lastLines(): string {
    return this.lines.slice(-rememberedLines).join('\n')
  }

  get logFile(): string | undefined {
    const { logFolder } = this.#options
    return logFolder === undefined ? undefined : join(logFolder, `${this.name}.log`)
  }

  /** Starts it, and waits until it reports that it has started. `environment` replaces single variables from now on. */
  async start(environment: Environment = {}): Promise<void> {
    this.#options = { ...this.#options, environment: { ...this.#options.environment, ...environment } }
    await this.spawn().ready()
  }

  /** Starts it without waiting. */
  spawn(): this {
    const { command, host, environment, cwd = root } = this.#options
    const [program = '', ...args] = host?.enter(command) ?? command
    const child = spawn(program, args, {
      cwd,
      env: cleanEnvironment(environment),
      detached: true, // Ctrl-C in a terminal must reach only this process, which stops its children in order
    })
    const guard = new Guard('KILL')
    guard.watch(child)
    child.stdin?.on('error', () => {}) // the process has ended, which `exited` reports
    // A program that cannot be started has the event `close`, but not `exit`.
    const exit = new Promise<number | null>((resolve) => child.once('exit', resolve).once('close', resolve))
    const closed = new Promise<void>((resolve) => child.once('close', () => resolve()))
    this.#run = { child, lines: [], listeners: new Set(), exited: exit.finally(() => guard.release()), closed }
    this.#read(this.#run)
    return this
  }

  /** Waits until it reports that it has started. It throws as `line` does. */
  async ready(): Promise<void> {
    if (!this.isReady) await this.line(this.#readyPattern)
  }

  /**
   * Waits for a line that matches, and returns it. It throws, with the last lines, if the process ends or takes too
   * long.
   */
  async line(pattern: RegExp): Promise<string> {
    const earlier = this.lines.find((line) => pattern.test(line))
    if (earlier !== undefined) return earlier
    const { promise, resolve, reject } = Promise.withResolvers<string>()
    const listeners = this.#run?.listeners
    const listener = (line: string): void => {
      if (pattern.test(line)) resolve(line)
    }
    listeners?.add(listener)
    const timer = setTimeout(() => reject(this.#failure(`did not print ${pattern} in time`)), patienceMs)
    void this.closed.then(() => reject(this.#failure(`ended before it printed ${pattern}`)))
    try {
      return await promise
    } finally {
      clearTimeout(timer)
      listeners?.delete(listener)
    }
  }

  writeLine(line: string): void {
    this.#run?.child.stdin?.write(`${line}\n`)
  }

  endInput(): void {
    this.#run?.child.stdin?.end()
  }

  /** Closes the pipe of its standard output, as a log collector does that fails. */
  closeOutput(): void {
    this.#run?.child.stdout?.destroy()
  }

  signal(signal: NodeJS.Signals): void {
    if (this.pid !== undefined) this.#run?.child.kill(signal)
  }

  /** Waits for its end, and kills it after the time limit. Returns false if it had to be killed. */
  async endsWithin(limitMs: number): Promise<boolean> {
    let isInTime = true
    const timer = setTimeout(() => {
      isInTime = false
      this.signal('SIGKILL')
    }, limitMs)
    await this.exited
    clearTimeout(timer)
    return isInTime
  }

  /** Sends the signal, and returns the exit code. It throws if the process goes on running. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<number | null> {
    this.signal(signal)
    if (!(await this.endsWithin(patienceMs))) throw this.#failure(`did not end on ${signal}`)
    return this.exited
  }

  /**
   * Sends SIGTERM, and SIGKILL after a grace period. Returns the exit code, or null if it was killed or did not run.
   */
  async terminate(): Promise<number | null> {
    if (!this.isRunning) return null
    this.signal('SIGTERM')
    await this.endsWithin(graceMs)
    return this.exited
  }

  /** Ends it as `kill -9` does, and returns when it is gone. */
  async kill(): Promise<void> {
    await this.stop('SIGKILL')
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill()
  }

  get #readyPattern(): RegExp {
    return this.#options.ready ?? logMessage('serving')
  }

  #read(run: Run): void {
    const { child, lines, listeners } = run
    const file = this.logFile === undefined ? undefined : createWriteStream(this.logFile, { flags: 'a' })
    const receive = (line: string): void => {
      file?.write(`${line}\n`)
      lines.push(line)
      if (file !== undefined && lines.length > linesBesideFile) lines.shift()
      if (run.readyLine === undefined && this.#readyPattern.test(line)) run.readyLine = line
      this.#options.onLine?.(line)
      for (const listener of listeners) listener(line)
    }
    if (child.stdout) createInterface({ input: child.stdout }).on('line', receive)
    if (this.#options.showsErrors) child.stderr?.on('data', (chunk: Buffer) => process.stderr.write(chunk))
    else if (child.stderr) createInterface({ input: child.stderr }).on('line', receive)
    child.on('error', ({ message }) => lines.push(message))
    child.once('close', () => file?.end())
  }

  #failure(what: string): Error {
    return new Error(`${this.name} ${what}. Its last lines:\n${this.lastLines}`)
  }
}
