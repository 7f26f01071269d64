import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import type { Resource } from '@verdict/participant'
import { afterAll, expect, test, vi } from 'vitest'
import { postgresPrograms, startPostgres, unprivilegedAccount } from '../../../infra/servers/postgres.ts'
import { poolOf } from '../src/branch/branch-pool.ts'
import type { BranchSession } from '../src/branch/session.ts'
import type { PostgresSession } from '../src/resource.ts'
import { debit, makeNote, opened, TestDatabase } from './test-database.ts'

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
const primary = running.use(await TestDatabase.make())
const copy = ['--dbname', primary.server.url, '--write-recovery-conf', '--checkpoint=fast', '--no-sync', '--pgdata']
const makeData = async (data: string): Promise<void> => {
  execFileSync(join(postgresPrograms(), 'pg_basebackup'), [...copy, data], { cwd: '/', ...unprivilegedAccount() })
}
const standby = running.use(await startPostgres({ makeData }))
const [first, second] = [await primary.start(), await primary.start()]
await primary.sql("alter system set synchronous_standby_names = '*'")
await primary.sql('select pg_reload_conf()')
const count = async (text: string): Promise<number> => (await primary.sql(text)).length
await vi.waitUntil(() => count("select from pg_stat_replication where sync_state = 'sync'"), 20_000)

const requests = {
  'an inner transaction': ['begin', 'set local synchronous_commit = remote_apply', 'commit'],
  'a query': ["select set_config('synchronous_commit', 'remote_apply', true)", 'set local synchronous_commit = off'],
  nothing: ['set local synchronous_commit = off'],
}

async function write(request: keyof typeof requests, account: string) {
  const branch = await opened(first)
  const client = await poolOf(branch.session.sql as BranchSession).connect()
  for (const text of requests[request]) await client.query(text)
  client.release()
  await debit(branch, account)
  return branch
}

/** Returns whether a commit waits while the standby receives the log, but does not apply it. */
async function waitsForReplay(commit: () => Promise<unknown>): Promise<boolean> {
  await primary.sql('select pg_wal_replay_pause()', standby.url)
  let hasEnded = false
  const committing = commit().finally(() => (hasEnded = true))
  const waiting = `select from pg_stat_activity, pg_stat_replication as standby where wait_event = 'SyncRep'
    and flush_lsn = pg_current_wal_flush_lsn() and clock_timestamp() - query_start > '300 ms'`
  await vi.waitUntil(async () => hasEnded || (await count(waiting)) > 0, 20_000)
  const hasWaited = !hasEnded
  await primary.sql('select pg_wal_replay_resume()', standby.url)
  await committing
  return hasWaited
}

const finishers: Record<string, Resource<PostgresSession>> = { 'the same instance': first, 'another instance': second }
const names = Object.keys(requests) as (keyof typeof requests)[]

test.for(names)('a one-phase commit waits for the replay only if %s has asked for it', async (request) => {
  const branch = await write(request, 'a1')
  const commit = async () =>
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
  expect(await waitsForReplay(commit)).toBe(request !== 'nothing')
})

test.for(Object.keys(finishers).flatMap((finisher) => names.map((request) => [finisher, request] as const)))(
  'the commit of a prepared branch by %s waits for the replay only if %s has asked for it',
  async ([finisher, request]) => {
    const note = makeNote()
    expect(await (await write(request, 'a2')).prepare(note)).toMatchObject({ kind: 'prepared' })
    const commit = async () => expect(await finishers[finisher]?.finish(note, 'committed')).toBe('done')
    expect(await waitsForReplay(commit)).toBe(request !== 'nothing')
  },
)
