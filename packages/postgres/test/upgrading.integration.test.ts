import { type Epoch, groupOf } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { makeGid } from '../src/branch/gid.ts'
import { serverTimeline } from '../src/server/timeline.ts'
import { makeNote, payments, TestDatabase } from './test-database.ts'

/** The tables as the first version created them, with a committed row, a tombstone, and a prepared branch. */
async function firstRelease(
  testDb: TestDatabase,
): Promise<Record<'committed' | 'buried' | 'prepared', ReturnType<typeof makeNote>>> {
  const notes = { committed: makeNote(), buried: makeNote(), prepared: makeNote() }
  await testDb.sql(`create schema verdict;
    create table verdict.version (version integer not null);
    insert into verdict.version values (1);
    create table verdict.branch (
      id text collate "C" not null,
      participant text collate "C" not null,
      state text collate "C" not null check (state in ('committed', 'aborted')),
      xid xid8 not null,
      digest text collate "C" not null,
      token text collate "C" check (token is not null or state = 'aborted'),
      results bytea[],
      trace jsonb,
      written_at timestamptz not null default now(),
      primary key (id, participant)
    )`)
  const insert = ({ id, digest, token }: ReturnType<typeof makeNote>, state: string): string =>
    `insert into verdict.branch (id, participant, state, xid, digest, token)
      values ('${id}', 'payments', '${state}', pg_current_xact_id(), '${digest}', '${token}')`
  await testDb.sql(insert(notes.committed, 'committed'))
  await testDb.sql(insert(notes.buried, 'aborted'))
  const [server] = await testDb.sql<{ system: string; timeline: string }>(
    `select system_identifier::text as system, left(pg_walfile_name(pg_current_wal_lsn()), 8) as timeline from pg_control_system()`,
  )
  const history = serverTimeline(server?.system ?? '', server?.timeline ?? '')
  await testDb.sql(`begin; update account set cents = cents - 1 where id = 'a1'; ${insert(notes.prepared, 'committed')};
    prepare transaction '${makeGid(payments, { ...notes.prepared, history })}'`)
  return notes
}

test('tables of the first version are migrated once no branch in doubt locks them', async () => {
  await using testDb = await TestDatabase.make()
  const { committed, buried, prepared } = await firstRelease(testDb)
  await expect(testDb.start()).rejects.toThrow('in doubt')
  const [gid] = await testDb.gids()
  await testDb.sql(`commit prepared '${gid}'`) // as the first release does once it knows the outcome
  const resource = await testDb.start()
  for (const { id, digest, token } of [committed, prepared]) {
    expect(await resource.look(id)).toMatchObject({ state: 'committed', mode: 'logged', digest, token })
  }
  const group = groupOf(committed.id)
  await resource.raiseFloor(group, 7 as Epoch)
  const { deleted, logged } = await resource.collect(group, 10)
  expect(deleted).toBe(1)
  expect(logged.map(({ id }) => id).toSorted()).toEqual([committed.id, prepared.id].toSorted())
  expect(await resource.look(buried.id)).toEqual({ state: 'nothing' })
  await resource.forget([committed.id])
  const copy = await testDb.debited(resource, 'a2')
  expect(await copy.prepare(committed)).toEqual({ kind: 'expired' })
})
