import { execFile, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import { systemRandom } from '@verdict/runtime'
import { type MysqlServer, mariaDbPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { natsProgram } from '../../../infra/servers/nats.ts'
import { cleanEnvironment, ended, Guard, lineOf } from '../../../infra/servers/process.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'

export { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
export { startNats, whyNoNatsServer } from '../../../infra/servers/nats.ts'
export { makeCertificates, makeNkey, makeOperator } from '../../../infra/servers/nats-keys.ts'
export { freePort, freePorts } from '../../../infra/servers/port.ts'
export { postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
export { loadPrisma8 } from '../../processes/libraries/prisma/prisma-8-client.ts'

const replicaProgram = [
  '--conditions=@verdict/source',
  join(import.meta.dirname, '..', '..', '..', 'services', 'coordinator', 'src', 'main.ts'),
]

const commandLine = join(import.meta.dirname, '..', '..', '..', 'packages', 'cli', 'src', 'main.ts')

const mariaDb = mariaDbPrograms()

/** Whether this machine can run MariaDB. Programs that need it are skipped otherwise. */
export const hasMariaDb: boolean = mariaDb !== undefined

/** Starts a MariaDB server. Its URL names no database. */
export function startMariaDb(): Promise<MysqlServer> {
  if (mariaDb === undefined) throw new Error('MariaDB is not available on this machine. Check hasMariaDb first.')
  return startMysql(mariaDb)
}

/** Loads a generated Prisma client that has the model `account`. */
export function loadPrisma(): Promise<typeof import('../../processes/libraries/programs/generated/prisma/client.ts')> {
  return import('../../processes/libraries/programs/generated/prisma/client.ts')
}

export type Environment = Readonly<Record<string, string>>

/** A folder that is removed in the end. */
export function temporaryFolder(): Disposable & { readonly path: string } {
  const path = mkdtempSync(join(tmpdir(), 'verdict-released-'))
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }) }
}

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

/** Runs a command line of `verdict`: in this process, where it takes a hundredth of the time. */
export async function verdict(args: readonly string[], environment: Environment = {}): Promise<Ended> {
  const said = { out: '', err: '' }
  const terminal = {
    out: (text: string) => {
      said.out += text
    },
    err: (text: string) => {
      said.err += text
    },
    paint: (_: unknown, text: string) => text,
  }
  Object.assign(process.env, environment)
  // The environment is read in the turn in which the command begins.
  const running = runProgram(args, 'released', {
    terminal,
    wallMs: () => Date.now(),
    random: systemRandom,
    withGroupClient,
  })
  for (const name of Object.keys(environment)) delete process.env[name]
  return { code: await running, ...said }
}

/** Runs a replica that ends by itself. */
export function runReplica(environment: Environment): Promise<Ended> {
  const { promise, resolve } = Promise.withResolvers<Ended>()
  const env = cleanEnvironment(environment)
  const child = execFile(process.execPath, replicaProgram, { env }, (_, out, err) =>
    resolve({ code: child.exitCode, out, err }),
  )
  return promise
}

/** Starts a replica, and waits until it says where its health endpoints are. */
export async function startReplica(environment: Environment): Promise<{
  readonly address: { readonly address: string; readonly port: number }
  readonly lines: readonly Readonly<Record<string, unknown>>[]
  /** Asks it to stop, and resolves with its exit code. */
  stop(): Promise<number | null>
}> {
  const running = await start(replicaProgram, environment, serving)
  const { address } = JSON.parse(running.line) as { address: { address: string; port: number } }
  return {
    address,
    get lines() {
      return running.lines.map((line) => JSON.parse(line) as Readonly<Record<string, unknown>>)
    },
    stop: () => running.stop('SIGTERM'),
  }
}

/** The line by which a replica says that it has started. */
export const serving: RegExp = /^.*"msg":"serving".*$/

export interface Running {
  /** The one that was waited for. */
  readonly line: string
  /** All that it has written to stdout so far. */
  readonly lines: readonly string[]
  /** Resolves with the exit code. */
  stop(signal: 'SIGTERM' | 'SIGINT'): Promise<number | null>
}

/** Starts `verdict` as a process of its own, and waits for a line of its output. */
export function startVerdict(args: readonly string[], environment: Environment, until: RegExp): Promise<Running> {
  return start(['--conditions=@verdict/source', commandLine, ...args], environment, until)
}

/**
 * Starts `verdict server` with `nats-server` on its path, and waits until its replica votes. It founds its group sooner
 * than it would by default.
 */
export function startVerdictServer(args: readonly string[], environment: Environment): Promise<Running> {
  const PATH = [dirname(natsProgram()), process.env['PATH']].join(delimiter)
  return startVerdict(['server', ...args, '--founding-wait', '1'], { PATH, ...environment }, /^.*Voting as .*$/)
}

/** Starts a program, as a file beside the tests is one, and waits for a line of its output. */
export function startProgram(file: string, environment: Environment, until: RegExp): Promise<Running> {
  return start(['--conditions=@verdict/source', file], environment, until)
}

async function start(args: readonly string[], environment: Environment, until: RegExp): Promise<Running> {
  const env = cleanEnvironment(environment)
  const child = spawn(process.execPath, args, { env, stdio: ['ignore', 'pipe', 'inherit'] })
  const guard = new Guard('KILL')
  guard.watch(child)
  const lines: string[] = []
  createInterface({ input: child.stdout }).on('line', (line) => lines.push(line))
  const [line] = await lineOf(child.stdout, until, args.join(' '))
  return {
    line,
    lines,
    async stop(signal) {
      child.kill(signal)
      await ended(child)
      guard.release()
      return child.exitCode
    },
  }
}
