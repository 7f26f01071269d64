import { ResourceUnfitError } from '@verdict/participant'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { makeNote, TestDatabase } from './test-database.ts'

let testDb: TestDatabase

beforeAll(async () => {
  testDb = await TestDatabase.make()
  await (await testDb.start()).stop() // creates the journal
  await testDb.sql(`create role shop nologin; grant select, update on account to shop; grant usage on schema verdict to shop;
    grant select, insert, update, delete on all tables in schema verdict to shop`)
})
afterAll(() => testDb[Symbol.asyncDispose]())

/** Creates a login of the shop, as a vault does for each process, and returns its address. */
async function login(role: string): Promise<{ readonly connectionString: string }> {
  await testDb.sql(`create role ${role} login in role shop`)
  return { connectionString: testDb.server.url.replace('postgres@', `${role}@`) }
}

test('a branch of another role is ended by a session that may take that role, otherwise the error names the roles', async () => {
  const [asOld, asNew] = [await login('old'), await login('new')]
  const old = await testDb.start(asOld)
  const [first, second] = [await testDb.prepared(old, 'a1'), await testDb.prepared(old, 'a2')]
  await old.stop()
  await expect(testDb.start(asNew)).rejects.toThrow('Run GRANT "old" TO "new", or connect as old')
  await testDb.sql('grant old to new')
  const next = await testDb.start(asNew)
  expect(await next.finish(first, 'committed')).toBe('done')
  expect(await next.look(first.id)).toMatchObject({ state: 'committed' })
  await testDb.sql('revoke old from new')
  const refused = next.finish(second, 'committed')
  await expect(refused).rejects.toThrow(ResourceUnfitError)
  await expect(refused).rejects.toThrow('prepared by the role old, and new may not end them')
  await testDb.sql('grant old to new')
  expect(await next.finish(second, 'aborted')).toBe('done')
  const own = await testDb.prepared(next, 'a2') // the session has its own role again
  expect(await next.finish(own, 'committed')).toBe('done')
  expect(await testDb.gids()).toEqual([])
})

test('a branch of a role that was dropped is found at the start, and a superuser can end it', async () => {
  const [asLost, asHeir] = [await login('lost'), await login('heir')]
  const lost = await testDb.start(asLost)
  const note = await testDb.prepared(lost, 'a3')
  await lost.stop()
  await testDb.sql('drop role lost')
  await expect(testDb.start(asHeir)).rejects.toThrow('a role that was dropped')
  await testDb.sql('alter role heir superuser')
  expect(await (await testDb.start(asHeir)).finish(note, 'committed')).toBe('done')
})

test("logins that act as one role end each other's branches, from the first branch of a session on", async () => {
  const [asOne, asTwo] = [await login('one'), await login('two')]
  await testDb.sql('alter role one set role = shop')
  const one = await testDb.startWithFacts(asOne)
  const two = await testDb.startWithFacts({ connectionString: `${asTwo.connectionString}?options=-c%20role%3Dshop` })
  expect([one.facts.store?.owner, two.facts.store?.owner]).toEqual(['the role shop', 'the role shop'])
  for (const [here, there] of [
    [one, two],
    [two, one],
  ] as const) {
    for (const id of ['a4', 'a5']) {
      const note = await testDb.prepared(here.resource, id)
      expect(await there.resource.finish(note, 'committed')).toBe('done')
    }
  }
})

test("a session whose role was set by a pool's hook has it again after it ended a branch of another role", async () => {
  const [asFormer, asPresent] = [await login('former'), await login('present')]
  const former = await testDb.start(asFormer)
  const left = await testDb.prepared(former, 'a7')
  await former.stop()
  await testDb.sql('alter role present noinherit; grant former to present')
  const pool = new pg.Pool(asPresent)
  pool.on('connect', (client) => void client.query('set role shop'))
  const present = await testDb.start({ connectionString: undefined, pool })
  const own = await testDb.prepared(present, 'a8')
  expect(await present.finish(left, 'committed')).toBe('done')
  expect(await present.finish(own, 'aborted')).toBe('done') // which writes a row, as only the shop may
})

test('a lasting error is thrown, and does not count as a busy store', async () => {
  const resource = await testDb.start(await login('clerk'))
  const note = await testDb.prepared(resource, 'a6')
  await testDb.sql('revoke insert on verdict.branch from shop')
  const { id, digest } = makeNote()
  await expect(resource.tombstone(id, digest)).rejects.toThrow('permission denied for table branch')
  await expect(resource.finish(note, 'aborted')).rejects.toThrow('permission denied for table branch')
  await testDb.sql('grant insert on verdict.branch to shop')
  expect(await resource.tombstone(id, digest)).toBe('done')
})
