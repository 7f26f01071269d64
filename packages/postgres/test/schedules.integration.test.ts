import type { ScheduleChange, ScheduleStore } from '@verdict/participant'
import { encodePayload, groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { makeNote, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
})
afterAll(() => testDb[Symbol.asyncDispose]())

/** The schedules of another instance. */
async function instance(): Promise<ScheduleStore> {
  const { schedules } = (await testDb.startWithFacts()).facts
  if (schedules === undefined) throw new Error('the database keeps no schedules')
  return schedules
}

const name = 'closeBooks'
const { id } = makeNote()
const group = groupOf(id)
const row = { text: '0 3 * * * UTC', lastMs: Date.UTC(2026, 0, 1, 3) }
const next = { ...row, lastMs: Date.UTC(2026, 0, 2, 3) }
const call = { key: callKey(id, 1), operation: name, input: encodePayload(undefined, 'an input'), leaseMs: 60_000 }
const due: ScheduleChange = { group, name, from: row, to: next, due: { atMs: next.lastMs, call, maxFailed: 1 } }

beforeEach(async () => {
  const schedules = await instance()
  await testDb.sql('truncate verdict.schedule, verdict.call')
  expect(await schedules.move({ group, name, from: undefined, to: row })).toBe(true)
})

test('of several instances one moves a schedule, and the call is there once', async () => {
  const instances = [await instance(), await instance(), await instance()]
  const moved = await Promise.all([...instances, ...instances].map((one) => one.move(due)))
  expect(moved.filter(Boolean)).toHaveLength(1)
  expect(await testDb.sql('select operation, group_id, due > now() as "isLeased" from verdict.call')).toEqual([
    { operation: name, group_id: group, isLeased: true },
  ])
  expect(await testDb.sql("select text, last from verdict.schedule where group_id <> ''")).toEqual([
    { text: row.text, last: new Date(next.lastMs) },
  ])
})

test('a schedule does not move if its call cannot be stored', async () => {
  await testDb.sql('alter table verdict.call add constraint no_books check (false) not valid')
  await expect((await instance()).move(due)).rejects.toThrow('no_books')
  await testDb.sql('alter table verdict.call drop constraint no_books')
  expect([...(await (await instance()).read(group)).rows]).toEqual([[name, row]])
})

test('a call that is there already is left as it is, as after an operator has set the schedule back', async () => {
  const schedules = await instance()
  expect(await schedules.move(due)).toBe(true)
  await testDb.sql("update verdict.schedule set last = '2026-01-01 03:00:00.000123Z'")
  const [[, found] = []] = (await schedules.read(group)).rows
  expect(found).toEqual(row)
  expect(await schedules.move(due)).toBe(true)
  expect(await testDb.sql('select key from verdict.call')).toEqual([{ key: call.key }])
})

test('a new time deletes no failed call that an operator has had tried again meanwhile', async () => {
  const schedules = await instance()
  await testDb.sql(`insert into verdict.call (participant, key, group_id, called, operation, input, due, state)
    select 'payments', '${id}.2025-12-0' || day || 'T03:00:00.000Z', '${group}', 'payments', '${name}', '', now(), 'failed' from generate_series(1, 3) day`)
  const retried = testDb.sql(`do $body$ begin
      perform from verdict.schedule for update;
      update verdict.call set state = 'waiting' where key like '%2025-12-01%';
      for n in 1..1000 loop
        perform pg_stat_clear_snapshot(), pg_sleep(0.005);
        exit when exists (select from pg_stat_activity where wait_event_type = 'Lock');
      end loop;
    end $body$`)
  const updating = "select from pg_stat_activity where wait_event = 'PgSleep'"
  await until(async () => (await testDb.sql(updating)).length === 1) // the row of the schedule is locked
  expect(await schedules.move(due)).toBe(true)
  await retried
  const left =
    "select left(split_part(key, '.', 2), 10) as day, state from verdict.call where key like '%:%' order by key"
  expect(await testDb.sql(left)).toEqual([
    { day: '2025-12-01', state: 'waiting' },
    { day: '2025-12-03', state: 'failed' },
  ])
})

test('an operator can pause a schedule, and the others go on', async () => {
  await testDb.sql("update verdict.schedule set last = 'infinity'")
  const schedules = await instance()
  const paused = { ...row, lastMs: Infinity }
  expect((await schedules.read(group)).rows).toEqual(new Map([[name, paused]]))
  expect(await schedules.move({ group, name, from: paused, to: { ...paused, text: 'another' } })).toBe(true)
  expect((await schedules.read(group)).rows.get(name)?.lastMs).toBe(Infinity)
})

test('tables of version 3 that an earlier release made get the table of schedules, and keep their version', async () => {
  await testDb.sql('drop table verdict.schedule')
  expect((await (await instance()).read(group)).rows.size).toBe(0)
  expect(await testDb.sql('select version from verdict.version')).toEqual([{ version: 3 }])
  await (await instance()).move({ group, name, from: undefined, to: row })
})
