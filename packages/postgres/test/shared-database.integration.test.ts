import type { OpenBranch, Resource } from '@verdict/participant'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import type { PostgresSession } from '../src/resource.ts'
import { selectLimits } from '../src/server/connection-limits.ts'
import { makeNote, opened, TestDatabase } from './test-database.ts'

const connections = 43 // and 3 of them are for superusers: 40, of which 8 are reserved for phase two

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make({ maxConnections: connections })
  await testDb.sql(
    'create role shop login; grant select, update on account to shop; create schema verdict authorization shop',
  )
})
afterAll(() => testDb[Symbol.asyncDispose]())

const asShop = (): { readonly connectionString: string } => ({
  connectionString: testDb.server.url.replace('postgres@', 'shop@'),
})

/** The shop's sessions at the server. */
async function sessions(): Promise<number> {
  const [found] = await testDb.sql<{ n: number }>(
    "select count(*)::int as n from pg_stat_activity where usename = 'shop'",
  )
  return found?.n ?? 0
}

/** Opens branches on every instance at once, as many as possible. Returns them, and the errors of the others. */
async function openAll(
  instances: readonly Resource<PostgresSession>[],
): Promise<{ readonly branches: OpenBranch<PostgresSession>[]; readonly refusals: unknown[] }> {
  const opening = instances.flatMap((instance) => Array.from({ length: 20 }, () => opened(instance)))
  const results = await Promise.allSettled(opening)
  return {
    branches: results.flatMap((one) => (one.status === 'fulfilled' ? [one.value] : [])),
    refusals: results.flatMap((one) => (one.status === 'rejected' ? [one.reason] : [])),
  }
}

test('R14: after a restart under load every instance can end its branches, whichever instance took the connections', async () => {
  const instances = await Promise.all([1, 2, 3, 4].map(() => testDb.start(asShop())))
  const notes = await Promise.all(instances.map((instance, n) => testDb.prepared(instance, `a${n + 1}`)))
  await testDb.server.restart()
  // They would take all, while the others have no session yet.
  const { branches, refusals } = await openAll(instances.slice(0, 2))
  expect(branches.length).toBeGreaterThan(0)
  expect(refusals.length).toBeGreaterThan(0)
  for (const refusal of refusals) expect(refusal).toMatchObject({ reason: { code: 'overloaded', retryable: true } })
  // The first two may be waiting for the others, which therefore get one branch each.
  for (const instance of instances.slice(2)) branches.push(await opened(instance))
  for (const [n, instance] of instances.entries()) {
    const note = notes[n] ?? makeNote()
    expect(await instance.finish(note, 'committed')).toBe('done')
    expect(await instance.look(note.id)).toMatchObject({ state: 'committed' })
  }
  expect(await testDb.gids()).toEqual([])
  await Promise.all(branches.map((branch) => branch.rollback()))
  await Promise.all(instances.map((instance) => instance.stop()))
})

test('the initial capacity is 10 on a small server, unless a capacity is configured', async () => {
  for (const [options, initialCapacity] of [
    [{}, 10],
    [{ capacity: 20 }, 20],
  ] as const) {
    const { resource, facts } = await testDb.startWithFacts({ ...asShop(), ...options })
    await resource.stop()
    expect(facts.initialCapacity).toBe(initialCapacity)
  }
})

test('reserved_connections lowers the limit of the server, unless the role may use them', async ({ skip }) => {
  const settings = await testDb.sql("select from pg_settings where name = 'reserved_connections'")
  skip(settings.length === 0, 'the setting needs PostgreSQL 16')
  await using own = await TestDatabase.make({ maxConnections: connections, settings: { reserved_connections: '15' } })
  await own.sql('create role shop login; create role monitor login in role pg_use_reserved_connections')
  const limitsOf = (role: string) => own.sql(selectLimits, own.server.url.replace('postgres@', `${role}@`))
  expect(await limitsOf('shop')).toMatchObject([{ most: 25 }])
  expect(await limitsOf('monitor')).toMatchObject([{ most: 40 }])
  expect(await limitsOf('postgres')).toMatchObject([{ most: 40 }])
})

/** By default, an idle session is closed after 30 s in any case. */
const beforeDefaultIdleMs = 25_000

test('idle sessions of branches are closed, and those of phase two stay', async () => {
  const instance = await testDb.start({ ...asShop(), idleSessionMs: 200 })
  const { branches } = await openAll([instance])
  expect(branches).toHaveLength(20)
  expect(await sessions()).toBe(22)
  await Promise.all(branches.map((branch) => branch.rollback()))
  await until(async () => (await sessions()) === 2, beforeDefaultIdleMs) // only phase two has sessions
  await (await opened(instance)).rollback()
  await instance.stop()
})

test("the limit of a role is shared like that of the server, and an instance's idle connections go to the next", async () => {
  await until(async () => (await sessions()) === 0) // the sessions of others are gone
  await testDb.sql('alter role shop connection limit 10')
  const [first, second] = [await testDb.start(asShop()), await testDb.start(asShop())]
  const { branches, refusals } = await openAll([first])
  expect(branches.length).toBeLessThanOrEqual(4)
  expect(String(refusals[0])).toContain('Raise the connection limit of the role')
  await Promise.all(branches.map((branch) => branch.rollback()))
  const guaranteed = await opened(second)
  const canOpen = (): Promise<boolean> =>
    opened(second).then(
      (branch) => branch.rollback().then(() => true),
      () => false,
    )
  await until(canOpen, beforeDefaultIdleMs) // the first instance has given sessions back
  await guaranteed.rollback()
  const note = await testDb.prepared(second, 'a1')
  expect(await second.finish(note, 'committed')).toBe('done')
})
