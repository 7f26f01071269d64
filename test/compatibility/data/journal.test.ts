import { hasCopyMark } from '@verdict/participant/internal'
import { postgres } from '@verdict/postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { fingerprintOf } from '../../../packages/participant/src/core/instance-id.ts'
import { readGid } from '../../../packages/postgres/src/branch/gid.ts'
import { checkCallsAndSchedule, checkStoppedCall } from './deferred-calls.ts'
import { type RecordedRows, Recording } from './recording.ts'
import { noteOf, payments } from './samples.ts'
import { triggerChain } from './trigger-chain.ts'

let server: PostgresServer
beforeAll(async () => {
  server = await startPostgres()
})
afterAll(() => server.stop())

/** A new database with the recorded tables. */
async function restored(recording: Recording, prefix = 'at'): Promise<string> {
  const name = `${prefix}_${recording.version.replaceAll(/[^a-z0-9]/g, '_')}`
  await query(server, `create database ${name}`)
  const url = server.url.replace(/postgres$/, name)
  await query({ url }, 'create table account (id integer primary key, cents integer)')
  await query({ url }, recording.readText('journal.sql'))
  return url
}

const isEnded = ({ state }: { readonly state: string }): boolean => state !== 'prepared'

describe.each(Recording.all().filter((each) => each.has('journal.sql')))('a journal of $version', (recording) => {
  const { rows, floors = {}, gids, hasCalls } = recording.readJson<RecordedRows>('journal.json')

  test('is upgraded, keeps its rows, and accepts writes', async () => {
    const url = await restored(recording)
    const resource = postgres({ connectionString: url })
    const facts = await resource.start({ participant: payments })
    // Instances of 0.3.0 need this version and the first four indexes.
    expect(await query({ url }, 'select version from verdict.version')).toEqual([{ version: 3 }])
    expect(await query({ url }, "select indexname from pg_indexes where tablename = 'call' order by 1")).toEqual(
      ['call_begun', 'call_due', 'call_failed', 'call_pkey', 'call_queue'].map((indexname) => ({ indexname })),
    )
    for (const [number, row] of Object.entries(rows).filter(([, each]) => isEnded(each))) {
      expect(await resource.look(noteOf(Number(number), payments).id)).toMatchObject(row)
    }
    expect(Object.fromEntries(await resource.floors())).toEqual(floors)
    expect(hasCopyMark(await resource.floors())).toBe(recording.isAtLeast('0.13.0'))
    if (recording.isAtLeast('0.13.0')) await checkStoppedCall(facts)
    if (hasCalls) await checkCallsAndSchedule(facts, payments, () => resource.open({ lockTimeoutMs: 1_000 }))
    const write = async (number: number) => {
      const branch = await resource.open({ lockTimeoutMs: 1_000 })
      await branch.session.sql.query('insert into account values ($1, 1)', [number])
      return branch
    }
    expect(await (await write(1)).prepare(noteOf(1, payments))).toEqual({ kind: 'exists' })
    const [logged, lone] = [noteOf(101, payments), noteOf(102, payments)]
    expect(await (await write(101)).prepare(logged)).toEqual({ kind: 'prepared' })
    expect(await resource.finish(logged, 'committed')).toBe('done')
    expect(await (await write(102)).commit({ ...lone, rowAlways: true })).toEqual({ kind: 'committed' })
    expect(await resource.look(logged.id)).toMatchObject({ state: 'committed', mode: 'logged' })
    expect(await resource.look(lone.id)).toMatchObject({ state: 'committed', mode: 'lone' })
    await resource.stop()
  })

  test.runIf(recording.isAtLeast('0.13.0'))('has a marker that runs deferred triggers in order', async () => {
    const url = await restored(recording, 'marker')
    expect(await query({ url }, 'table verdict.marker')).toEqual([])
    await query({ url }, triggerChain)
    const resource = postgres({ connectionString: url, db: (pool) => pool })
    onTestFinished(() => resource.stop())
    await resource.start({ participant: payments })
    const branch = await resource.open({ lockTimeoutMs: 5_000 })
    onTestFinished(() => branch.rollback())
    const client = await branch.session.db.connect()
    // The local setting makes the triggers run at the inner commit.
    const writes = ['insert into sale values (1)', 'insert into bill values (2, 0)']
    for (const text of ['begin', 'set local app.tenant = 1', ...writes, 'commit']) await client.query(text)
    expect((await client.query('select total from bill where id = 1')).rows).toEqual([{ total: 900 }])
  })

  test('gave its prepared transaction a name that this version finds', () => {
    const { id, digest, token } = noteOf(5, payments)
    expect(gids.map((gid) => readGid(gid, payments))).toMatchObject(gids.map(() => ({ id, digest, token })))
  })
})

test('a database has the same identity as in 0.2.0, because groups store that identity', async () => {
  const resource = postgres({ connectionString: server.url })
  const { store } = await resource.start({ participant: payments })
  await resource.stop()
  const [identity] = await query(
    server,
    `select system_identifier || '/' || oid as lineage from pg_control_system(), pg_database where datname = current_database()`,
  )
  expect(identity).toEqual({ lineage: store?.lineage })
  expect(fingerprintOf('7381746512/5')).toBe('mxrdyp64ilfurnz4anyq')
})
