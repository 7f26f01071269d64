import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { Socket } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fastStart } from './fast-start.ts'

const readyTimeoutMs = 60_000 // a server that initialises its disk on a busy two-core machine was seen to need 10 s
const rememberedLines = 20 // enough of a log to see why a server did not start

/** Where Node keeps the sources that it has compiled: with them a process starts in half the time. */
export const compiledSources = join(import.meta.dirname, '..', '..', '.tools', 'compiled')

/** The variable with the module that leads a process's imports of packages to their bundle. `bundled-packages.ts` sets it for the tests that start many. */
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
