// What waits for a semi-synchronous replica (rule R13). The server has no replica, so a wait lasts until the test ends
// it.
import { groupOf, parseId, participantName } from '@verdict/protocol'
import { createPool, type RowDataPacket } from 'mysql2/promise'
import { expect, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { mysql } from '../src/index.ts'
import { claim, noteOf, stateOf } from './key-rules.ts'

const waiters = "select 1 from information_schema.processlist where state like 'Waiting for semi-sync ACK%'"

test.for([
  ['MySQL', 'AFTER_SYNC'],
  ['MySQL', 'AFTER_COMMIT'],
  ['MariaDB', 'AFTER_SYNC'],
  ['MariaDB', 'AFTER_COMMIT'],
])(
  'on %s with %s, every report of a commit waits for the replica',
  { timeout: 120_000 },
  async ([kind, point], { skip }) => {
    await using server = await startMysql((kind === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()) ?? skip())
    await using stack = new AsyncDisposableStack()
    const pool = stack.adopt(createPool(server.url), (opened) => opened.end())
    const prefix = kind === 'MySQL' ? 'rpl_semi_sync_source' : 'rpl_semi_sync_master'
    if (kind === 'MySQL') await pool.query(`install plugin ${prefix} soname 'semisync_source.so'`)
    await pool.query(`set global ${prefix}_timeout = 600000, global ${prefix}_wait_point = ${point}`)
    await pool.query('create database shop')
    const store = stack.adopt(mysql({ uri: `${server.url}/shop`, allowRepeatableRead: true }), (started) =>
      started.stop(),
    )
    await store.start({ participant: participantName('payments') })

    async function withoutReplica<T>(step: () => Promise<T>): Promise<readonly ['waits' | 'returns', T]> {
      await pool.query(`set global ${prefix}_enabled = ON`)
      let hasEnded = false
      const result = step().finally(() => {
        hasEnded = true
      })
      const isWaiting = async (): Promise<boolean> => (await pool.query<RowDataPacket[]>(waiters))[0].length > 0
      await expect.poll(async () => hasEnded || (await isWaiting())).toBe(true)
      const behaviour = hasEnded ? 'returns' : 'waits'
      await pool.query(`set global ${prefix}_enabled = OFF`)
      return [behaviour, await result]
    }

    const [alone, branch, note] = [await claim(store, 1), await claim(store, 2), noteOf(2)]
    expect(await withoutReplica(() => alone.commit(noteOf(1)))).toEqual(['waits', { kind: 'committed' }])
    expect(await withoutReplica(() => branch.prepare(note))).toEqual(['waits', { kind: 'prepared' }])
    expect(await withoutReplica(() => store.finish(note, 'committed'))).toEqual(['waits', 'done'])
    expect(await withoutReplica(() => store.look(note.id))).toMatchObject(['waits', { state: 'committed' }])
    expect(await withoutReplica(() => stateOf(store, 1))).toEqual(['waits', 'stored'])
    const sweep = () => store.collect(groupOf(note.id), 10)
    await store.raiseFloor(groupOf(note.id), parseId(note.id).epoch)
    await sweep() // leaves nothing to delete
    expect(await withoutReplica(sweep)).toMatchObject(['waits', { logged: [{ id: note.id }] }])
  },
)

test('MariaDB commits after a vote only if the vote has not waited, and only on the same server', async ({ skip }) => {
  await using server = await startMysql(mariaDbPrograms() ?? skip())
  await using stack = new AsyncDisposableStack()
  const pool = stack.adopt(createPool(server.url), (opened) => opened.end())
  await pool.query('create database shop')
  const store = stack.adopt(mysql({ uri: `${server.url}/shop`, allowRepeatableRead: true }), (one) => one.stop())
  await store.start({ participant: participantName('payments') })
  const flushes = async (): Promise<number> =>
    (await pool.query<RowDataPacket[]>('select flushes from shop.verdict_store'))[0][0]?.['flushes']
  async function commitsOfVote(number: number, settings: string): Promise<number> {
    await pool.query(`set global rpl_semi_sync_master_timeout = 1, global ${settings}`)
    const [branch, before] = [await claim(store, number), await flushes()]
    expect(await branch.prepare(noteOf(number))).toEqual({ kind: 'prepared' })
    return (await flushes()) - before
  }
  expect(await commitsOfVote(1, 'rpl_semi_sync_master_enabled = OFF')).toBe(0)
  expect(await commitsOfVote(2, 'rpl_semi_sync_master_enabled = ON')).toBe(1)
  expect(await commitsOfVote(3, 'rpl_semi_sync_master_wait_point = AFTER_SYNC')).toBe(0)

  const [branch, note] = [await claim(store, 4), noteOf(4)]
  await pool.query('set global rpl_semi_sync_master_wait_point = AFTER_COMMIT, global server_id = 2') // as a replica has
  await store.identify?.()
  expect(await branch.prepare(note)).toEqual({ kind: 'busy' })
  await expect.poll(() => store.finish(note, 'aborted')).toBe('done')
})
