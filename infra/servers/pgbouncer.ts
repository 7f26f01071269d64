import { spawn } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { freePort } from './port.ts'
import { ended, Guard, lineOf } from './process.ts'
import { debianFolder, installedProgram } from './programs.ts'

const portAttempts = 3 // another process may take the port before PgBouncer binds it

export interface PgBouncerProgram {
  readonly path: string
  readonly environment: NodeJS.ProcessEnv
}

/** Why tests are skipped if `pgBouncerProgram` finds nothing. */
export const noPgBouncer = 'PgBouncer is not on PATH, and its Debian package could not be fetched'

/** The installed PgBouncer, or the one from Debian's package. Undefined if neither is available. */
export function pgBouncerProgram(): PgBouncerProgram | undefined {
  const installed = installedProgram('pgbouncer')
  if (installed !== undefined) return { path: installed, environment: process.env }
  try {
    const root = debianFolder('pgbouncer')
    const system = `${process.arch === 'arm64' ? 'aarch64' : 'x86_64'}-linux-gnu`
    const libraries = ['usr/lib', 'lib'].map((folder) => join(root, folder, system))
    return { path: join(root, 'usr/sbin/pgbouncer'), environment: { LD_LIBRARY_PATH: libraries.join(':') } }
  } catch {
    return undefined
  }
}

export interface PgBouncerOptions {
  /** The URL of a PostgreSQL server on 127.0.0.1. */
  readonly server: string
  readonly mode: 'session' | 'transaction' | 'statement'
  /** The roles that may log in besides `postgres`. */
  readonly users?: readonly string[]
  /** Other settings of PgBouncer by name. */
  readonly settings?: Readonly<Record<string, string | number>>
}

/** A PgBouncer on 127.0.0.1. The role `postgres` may use its console, the database `pgbouncer`. */
export interface PgBouncer extends AsyncDisposable {
  /** For `pg`: user `postgres`, database `postgres`, no password. */
  readonly url: string
}

/** Starts PgBouncer on a free port. It ends with this process at the latest. */
export async function startPgBouncer(program: PgBouncerProgram, options: PgBouncerOptions): Promise<PgBouncer> {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await startOn(await freePort(), program, options)
    } catch (error) {
      if (attempt === portAttempts) throw error
    }
  }
}

async function startOn(port: number, program: PgBouncerProgram, options: PgBouncerOptions): Promise<PgBouncer> {
  const folder = mkdtempSync(join(tmpdir(), 'verdict-pgbouncer-'))
  chmodSync(folder, 0o755)
  const [users, configuration] = [join(folder, 'users.txt'), join(folder, 'pgbouncer.ini')]
  const settings = {
    listen_addr: '127.0.0.1',
    listen_port: port,
    unix_socket_dir: '',
    auth_type: 'trust',
    auth_file: users,
    admin_users: 'postgres',
    pool_mode: options.mode,
    default_pool_size: 100,
    max_client_conn: 300,
    server_login_retry: 0, // by default, PgBouncer rejects clients for 15 s after the server was down
    ...(process.getuid?.() === 0 && { user: 'nobody' }), // PgBouncer refuses to run as root
    ...options.settings,
  }
  const lines = Object.entries(settings).map(([name, value]) => `${name} = ${value}`)
  const databases = `* = host=127.0.0.1 port=${new URL(options.server).port}`
  writeFileSync(configuration, ['[databases]', databases, '[pgbouncer]', ...lines, ''].join('\n'))
  writeFileSync(users, ['postgres', ...(options.users ?? [])].map((user) => `"${user}" ""\n`).join(''))
  const guard = new Guard('KILL', folder)
  const child = spawn(program.path, [configuration], { env: program.environment, stdio: ['ignore', 'ignore', 'pipe'] })
  guard.watch(child)
  const stop = async (): Promise<void> => {
    child.kill('SIGKILL')
    await ended(child)
    guard.release()
    rmSync(folder, { recursive: true, force: true })
  }
  await lineOf(child.stderr, /process up/, 'PgBouncer').catch(async (error: unknown) => {
    await stop()
    throw error
  })
  return { url: `postgres://postgres@127.0.0.1:${port}/postgres`, [Symbol.asyncDispose]: stop }
}
