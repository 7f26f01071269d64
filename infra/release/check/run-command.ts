import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, fstatSync, openSync, readFileSync, writeSync } from 'node:fs'
import { stripVTControlCharacters } from 'node:util'

/** How long a command may clean up after SIGTERM. */
const graceMs = 10_000

/** Variables that would replace what a part is meant to test, or the results that its tests expect. */
const clearedVariables = [
  'NATS_URL',
  'NATS_BROKER',
  'NATS_VERSION',
  'POSTGRES_VERSION',
  'SEED',
  'STALL_MS',
  'CHART',
  'RECORD_COUNTS',
  'PROTOCOL_REWRITE',
  'RAFT_REWRITE',
  'TELEMETRY_REWRITE',
]

interface Options {
  readonly env: Readonly<Record<string, string>>
  /** The file to which the command line and the output are appended. */
  readonly log: string
  /** Ends the command, and the processes that it has started. */
  readonly signal: AbortSignal
}

/** Runs a command in its own process group. The exit code is null if the command was stopped. */
export async function runCommand(
  [program, ...args]: readonly [string, ...string[]],
  { env, log, signal }: Options,
): Promise<{ readonly exitCode: number | null; readonly output: string }> {
  if (signal.aborted) return { exitCode: null, output: '' }
  const file = openSync(log, 'a')
  writeSync(file, `$ ${[...Object.entries(env).map((pair) => pair.join('=')), program, ...args].join(' ')}\n`)
  const start = fstatSync(file).size
  const child = spawn(program, args, {
    env: { ...process.env, ...Object.fromEntries(clearedVariables.map((name) => [name, undefined])), ...env },
    stdio: ['ignore', file, file],
    detached: true,
  })
  closeSync(file)
  const signalGroup = (name: NodeJS.Signals): void => {
    try {
      if (child.pid !== undefined) process.kill(-child.pid, name)
    } catch {
      // All processes of the group have ended.
    }
  }
  const stop = (): void => {
    signalGroup('SIGTERM')
    setTimeout(signalGroup, graceMs, 'SIGKILL')
  }
  signal.addEventListener('abort', stop)
  await once(child, 'exit')
  signal.removeEventListener('abort', stop)
  const output = stripVTControlCharacters(readFileSync(log).toString('utf8', start))
  return { exitCode: signal.aborted ? null : child.exitCode, output }
}
