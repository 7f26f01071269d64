import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'

const run = promisify(execFile)
const tools = join(import.meta.dirname, '..', '..', '.tools')
const timeout = 60_000 // initdb needs 1 s alone, and was seen to need 10 s on a busy machine
const suffix = process.platform === 'win32' ? '.exe' : ''

/** The account that the server runs as. */
export interface Account {
  readonly uid: number
  readonly gid: number
}

/**
 * Makes the data folder of a new PostgreSQL server, with the user `postgres` and no password. `initdb` makes the first
 * one of a version, which is cached in .tools/. The others are copies of it, which takes a tenth of the processor time.
 */
export async function makeDataFolder(data: string, programs: string, account: Account | undefined): Promise<void> {
  const program = (name: string): string => join(programs, `${name}${suffix}`)
  const asServer = { cwd: join(data, '..'), timeout, ...account }
  const { stdout: version } = await run(program('postgres'), ['--version'], asServer)
  const original = join(tools, ['data-of', ...version.matchAll(/[\w.]+/g)].join('-'))
  if (existsSync(original)) {
    await run('cp', ['-R', original, data])
    await renew(data)
    if (account !== undefined) await run('chown', ['-R', `${account.uid}:${account.gid}`, data])
    await run(program('pg_resetwal'), ['--force', '-D', data], asServer)
    return
  }
  const args = ['-D', data, '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--locale=C', '--no-sync']
  await run(program('initdb'), args, asServer)
  if (process.platform !== 'win32' && existsSync(program('pg_resetwal'))) await keep(data, original)
}

/** Keeps a copy of a data folder that no server has used, without its log of 16 MB, which `pg_resetwal` makes anew. */
async function keep(data: string, original: string): Promise<void> {
  mkdirSync(tools, { recursive: true })
  const draft = mkdtempSync(join(tools, 'draft-'))
  try {
    const copy = join(draft, 'data')
    await run('cp', ['-R', data, copy])
    const log = join(copy, 'pg_wal')
    for (const name of readdirSync(log)) if (/^[0-9A-F]{24}$/.test(name)) rmSync(join(log, name))
    renameSync(copy, original)
  } catch (error) {
    if (!existsSync(original)) throw error // else another process was quicker
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
}

/**
 * Gives the data a unique system identifier, by which Verdict distinguishes servers. It is the number at the start of
 * the control file, of which the first and the last byte stay, so that it remains positive. `pg_resetwal` then corrects
 * the checksum of that file.
 */
async function renew(data: string): Promise<void> {
  const control = await open(join(data, 'global', 'pg_control'), 'r+')
  try {
    await control.write(randomBytes(6), 0, 6, 1)
  } finally {
    await control.close()
  }
}
