import { type Epoch, groupOf } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { schemaSql } from '../src/index.ts'
import { makeNote, TestDatabase } from './test-database.ts'

test('logical replication moves a database with the rows below its floors, and the floors apply on the other server', async () => {
  await using from = await TestDatabase.make({ settings: { wal_level: 'logical' } })
  await using to = await TestDatabase.make()
  const source = await from.start()
  const old = await from.prepared(source, 'a1')
  expect(await source.finish(old, 'committed')).toBe('done')
  expect(await source.raiseFloor(groupOf(old.id), 7 as Epoch)).toBe('raised') // its group has not forgotten it yet

  await to.sql(`${schemaSql()} truncate account, verdict.version`)
  const copied = async (): Promise<void> => {
    const missing = "select from pg_subscription_rel where srsubstate <> 'r'"
    await until(async () => (await to.sql(missing)).length === 0) // all tables are copied
  }
  // Tables arrive in any order. Here the floors come first, then the rows below them.
  await from.sql('create publication move for table verdict.floor')
  await to.sql(`create subscription move connection '${from.server.url}' publication move`)
  await copied()
  await from.sql('alter publication move add table account, verdict.branch, verdict.version')
  await to.sql('alter subscription move refresh publication')
  await copied()

  const rows = 'select id, state, token, mode from verdict.branch'
  expect(await to.sql(rows)).toEqual(await from.sql(rows))
  await to.sql('drop subscription move')
  const resource = await to.start()
  expect(await (await to.debited(resource, 'a1')).prepare(makeNote())).toEqual({ kind: 'expired' })
  expect(await to.cents('a1')).toBe(99)
})
