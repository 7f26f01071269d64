import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { systemRandom } from '@verdict/runtime'
import { cleanEnvironment, ended, Guard, lineOf, startOptions } from '../../../../infra/servers/process.ts'
import { withFileOf } from '../../../server/src/replica/configuration.ts'
import { runProgram } from '../../src/program.ts'
import { withGroupClient } from '../../src/requests/connection.ts'
import { version } from '../../src/version.ts'

const root = join(import.meta.dirname, '..', '..', '..', '..')

/** The exit code and output of a process. */
export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

/** Runs the command line tool in this process, which is ten times faster than a child process. */
export function verdict(...args: string[]): Promise<Ended> {
  return verdictUnder({}, ...args)
}

/** Ends when the last command has. Commands run one after another, since each has the variables of the process for itself. */
let lastCommand: Promise<unknown> = Promise.resolve()

/** Runs the command line tool in this process with these environment variables. */
export function verdictUnder(environment: Readonly<Record<string, string>>, ...args: string[]): Promise<Ended> {
  const command = lastCommand.then(async () => {
    const outer = process.env
    process.env = withFileOf(cleanEnvironment(environment))
    const output = { out: '', err: '' }
    const write = (stream: 'out' | 'err') => (text: string) => {
      output[stream] += text
    }
    const terminal = { out: write('out'), err: write('err'), paint: (_: string, text: string) => text }
    try {
      const code = await runProgram(args, version, {
        terminal,
        wallMs: () => Date.now(),
        random: systemRandom,
        withGroupClient,
      })
      return { code, ...output }
    } finally {
      process.env = outer
    }
  })
  lastCommand = command.catch(() => undefined)
  return command
}

/** Returns the variables that select a replica of a group that `verdict group init` has created in the folder. */
export function replicaEnvironment(folder: string, name: string): Record<string, string> {
  return {
    VERDICT_REPLICA: name,
    VERDICT_GROUP_FILE: join(folder, 'manifest.json'),
    VERDICT_DATA_FOLDER: join(folder, name),
  }
}

/** Runs a replica that is expected to end by itself. */
export function runReplica(environment: Readonly<Record<string, string>>): Promise<Ended> {
  return run('services/coordinator/src/main.ts', [], environment)
}

function run(program: string, args: readonly string[], environment: Readonly<Record<string, string>>): Promise<Ended> {
  const { promise, resolve } = Promise.withResolvers<Ended>()
  const env = cleanEnvironment(environment)
  const child = execFile(process.execPath, [...startOptions, join(root, program), ...args], { env }, (_, out, err) =>
    resolve({ code: child.exitCode, out, err }),
  )
  return promise
}

/** A line of a replica's log. */
export type Line = Readonly<Record<string, unknown>>

/** One replica as a process. */
export class ReplicaProcess implements AsyncDisposable {
  /** What it has logged since it was started for the first time. */
  readonly lines: Line[] = []
  private readonly environment: Readonly<Record<string, string>>
  private readonly guard = new Guard('KILL')
  private child: ChildProcess | undefined
  private port = 0

  constructor(environment: Readonly<Record<string, string>>) {
    this.environment = { VERDICT_HTTP_PORT: '0', ...environment }
  }

  /** Returns the replica of this name, not yet started, of a group that `verdict group init` has created in the folder. */
  static inGroup(folder: string, name: string, environment: Readonly<Record<string, string>>): ReplicaProcess {
    return new ReplicaProcess({ ...replicaEnvironment(folder, name), ...environment })
  }

  /** The process started last. */
  get pid(): number | undefined {
    return this.child?.pid
  }

  /** The exit code of the process started last, once it has ended. */
  get exitCode(): number | undefined {
    return this.child?.exitCode ?? undefined
  }

  /** Starts the process and waits until it logs that it serves, or another message. */
  async start(message = 'serving'): Promise<void> {
    const child = spawn(process.execPath, [...startOptions, join(root, 'services/coordinator/src/main.ts')], {
      env: cleanEnvironment(this.environment),
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    this.child = child
    this.guard.watch(child)
    createInterface({ input: child.stdout }).on('line', (line) => this.lines.push(JSON.parse(line) as Line))
    const [line] = await lineOf(child.stdout, new RegExp(`^.*"msg":"${message}".*$`), 'the replica')
    const { address } = JSON.parse(line) as { readonly address?: { readonly port: number } }
    this.port = address?.port ?? 0
  }

  /** The code and the body that a health endpoint answers with. */
  async get(path: string): Promise<{ readonly code: number; readonly body: string }> {
    const response = await fetch(`http://127.0.0.1:${this.port}${path}`)
    return { code: response.status, body: await response.text() }
  }

  /** Closes the pipe that the process writes its log into. */
  closeLog(): void {
    this.child?.stdout?.destroy()
  }

  /** Sends a signal and returns the exit code once the process has ended. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<number | null> {
    if (this.child === undefined) return null
    this.child.kill(signal)
    await ended(this.child)
    return this.child.exitCode
  }

  /** Ends the process, and what guards it, for good. */
  async discard(): Promise<void> {
    await this.end('SIGKILL')
    this.guard.release()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.discard()
  }
}
