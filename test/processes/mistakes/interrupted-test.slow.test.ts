import { spawn } from 'node:child_process'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { startInProcess } from '@verdict/testing'
import pg from 'pg'
import { startService } from 'verdict'
import { beforeAll, expect, onTestFinished, test } from 'vitest'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { ended } from '../../../infra/servers/process.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

// A test run is interrupted while it has a prepared transaction, and the next run uses the same database.

const program = join(import.meta.dirname, '../../../packages/testing/test/killed-process.ts')
let server: PostgresServer
let admin: pg.Pool

beforeAll(async () => {
  server = await startPostgres()
  admin = new pg.Pool({ connectionString: server.url })
  await admin.query("create table account as select 'anna' as id, 100 as cents")
  return () => admin.end().then(() => server.stop())
})

const prepared = async (): Promise<string[]> =>
  (await admin.query('select gid from pg_prepared_xacts')).rows.map(({ gid }) => gid)

/** Starts a test that prepares a branch, and freezes it. Returns a function that kills it. */
async function startOtherTest(variables: object = {}): Promise<() => Promise<unknown>> {
  const env = { ...process.env, DATABASE_URL: server.url, ...variables }
  const child = spawn(process.execPath, ['--conditions=@verdict/source', program], { env, stdio: 'inherit' })
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL')
    await ended(child)
  }
  onTestFinished(kill)
  await expect.poll(prepared, { timeout: 60_000 }).toHaveLength(1)
  child.kill('SIGSTOP')
  return kill
}

/** Starts and stops the service as a test does. Returns the transactions that were prepared when it could migrate. */
async function nextRun(): Promise<string[] | undefined> {
  await using _verdict = await startInProcess({ participants: {} })
  const database = new pg.Pool({ connectionString: server.url })
  let found: string[] | undefined
  const migrate = async (): Promise<void> => {
    found = await prepared()
  }
  await (await startService({ name: 'payments', database, migrate, signals: [], onEvent() {} })).stop()
  await database.end()
  return found
}

test('startService rolls back the branch of a killed test, and leaves those of a running test and of a real group', async () => {
  const kill = await startOtherTest()
  const [gid = ''] = await prepared()
  expect(await nextRun()).toEqual([gid])
  await kill()
  const real = gid.replace('_test', '_real')
  await admin.query(`begin; prepare transaction '${real}'`)
  expect(await nextRun()).toEqual([real])
  expect((await admin.query('select cents from account for update nowait')).rows).toEqual([{ cents: 100 }])
  await admin.query(`rollback prepared '${real}'`)
})

test('startService waits with a warning for a test whose process it cannot see', async () => {
  using otherMachine = mkdtempDisposableSync(join(tmpdir(), 'verdict-elsewhere-'))
  await (await startOtherTest({ TMPDIR: otherMachine.path }))()
  using warn = collectWarnings()
  const running = nextRun()
  await expect.poll(() => warn.messages.join()).toContain('A test in another container')
  await admin.query(`commit prepared '${(await prepared()).join()}'`)
  expect(await running).toEqual([])
})
