import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { cpSync, existsSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { basename, join } from 'node:path'
import type { Writable } from 'node:stream'
import { promisify } from 'node:util'
import { freePorts } from '../servers/port.ts'
import { Guard, startOptions } from '../servers/process.ts'
import { query } from '../servers/query.ts'

const examples = join(import.meta.dirname, '..', '..', 'examples')

/** The longest example takes about twenty seconds on an idle machine. */
const timeoutMs = 150_000

type Environment = Readonly<Record<string, string>>

/** The description of each example that can be run, by the name of its folder. */
export function listExamples(): ReadonlyMap<string, string> {
  const manifest = (name: string): string => join(examples, name, 'package.json')
  const names = readdirSync(examples).filter((name) => existsSync(join(examples, name, 'main.ts')))
  return new Map(names.map((name) => [name, JSON.parse(readFileSync(manifest(name), 'utf8')).description]))
}

/** The PostgreSQL databases that an example needs: one for each of its SQL files. */
export function databasesOf(example: string): readonly string[] {
  const files = readdirSync(join(examples, example)).filter((file) => file.endsWith('.sql'))
  return files.map((file) => basename(file, '.sql'))
}

/** Whether an example needs a MariaDB server, in which it creates its own tables. */
export function needsMariaDb(example: string): boolean {
  return 'mysql2' in JSON.parse(readFileSync(join(examples, example, 'package.json'), 'utf8')).dependencies
}

/** Creates the databases of an example with their tables. Returns variables such as `ORDERS_DATABASE_URL`. */
export async function createDatabases(example: string, server: { readonly url: string }): Promise<Environment> {
  const variables: Record<string, string> = {}
  for (const name of databasesOf(example)) {
    const url = new URL(name, server.url).href
    await query(server, `create database ${name}`)
    await query({ url }, readFileSync(join(examples, example, `${name}.sql`), 'utf8'))
    variables[`${name.toUpperCase()}_DATABASE_URL`] = url
  }
  return variables
}

interface RunOptions {
  /** Receives a copy of the example, so that the run leaves no data and no compiled files in the repository. */
  readonly folder: string
  readonly env: Environment
  readonly output: Writable
  readonly signal?: AbortSignal
  /** The arguments of Node, to run something other than `main.ts`. */
  readonly args?: readonly string[]
}

/**
 * Does what `npm start` does in an example, but with Verdict's sources in place of the installed package.
 * @throws Error if the example fails, takes too long, or is stopped by the signal.
 */
export async function runExample(example: string, options: RunOptions): Promise<void> {
  const { folder, env, output, signal, args = ['main.ts'] } = options
  const source = join(examples, example)
  cpSync(source, folder, { recursive: true, filter: (path) => basename(path) !== 'node_modules' })
  symlinkSync(join(source, 'node_modules'), join(folder, 'node_modules'), 'junction')
  if (existsSync(join(folder, 'tsconfig.json'))) {
    const tsc = join(source, 'node_modules', 'typescript', 'bin', 'tsc')
    await promisify(execFile)(process.execPath, [tsc, '--noCheck'], { cwd: folder, signal })
  }
  signal?.throwIfAborted()
  const child = spawn(process.execPath, [...startOptions, ...args], {
    cwd: folder,
    // An example starts at most three services, on ports in a row.
    env: { ...process.env, FIRST_PORT: `${await freePorts()}`, ...env },
    stdio: ['ignore', 'pipe', 'inherit'],
    timeout: timeoutMs,
  })
  const guard = new Guard('TERM')
  guard.watch(child)
  signal?.addEventListener('abort', () => child.kill())
  child.stdout.pipe(output, { end: false })
  const [code, killedBy] = await once(child, 'close').finally(() => guard.release())
  if (code !== 0) throw new Error(`The example ${example} ended with ${killedBy ?? `exit code ${code}`}.`)
}
