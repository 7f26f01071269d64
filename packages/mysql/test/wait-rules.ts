import { setImmediate } from 'node:timers/promises'
import { type Resource, ResourceRefusal } from '@verdict/participant'
import { participantName, reasonCodes } from '@verdict/protocol'
import { type Connection, createConnection, type Pool } from 'mysql2/promise'
import { beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { makeNote } from '../../participant/test/make-note.ts'
import type { BranchSession } from '../src/branch/session.ts'
import { Connection as Session } from '../src/connection/connection.ts'
import { type MysqlSession, mysql } from '../src/index.ts'

// A rollback does not undo a write to `sent`, so that table shows whether a statement has reached the server. MySQL
// accepts that write only before a transaction's other writes.
const schema = `set global log_bin_trust_function_creators = 1; create database waits; use waits;
  create table cell (id int primary key, v int);
  create database waits_log; create table waits_log.sent (v int) engine = myisam;
  create function twice(n int) returns int deterministic return 2 * n; create procedure nothing() do 1;
  create function bump() returns int modifies sql data begin update cell set v = v + 1 where id = 1; return 1; end;
  create view bumping as select bump()`

const read = 'select v from cell where id = 1'
const leaveTrace = 'insert into waits_log.sent values (1)'
const refusal = new ResourceRefusal({ code: reasonCodes.lockTimeout, message: 'Waited too long.', retryable: true })

/** How a branch reports its statements, and delays its statements until earlier commits are visible. */
export function describeWaits(kind: 'MySQL' | 'MariaDB', serverUrl: () => string): void {
  describe('waiting for commits (R38)', () => {
    let admin: Connection
    let resource: Resource<MysqlSession & { readonly db: Pool }>
    beforeAll(async () => {
      admin = await createConnection({ uri: serverUrl(), multipleStatements: true })
      await admin.query(schema)
      resource = mysql({ uri: `${serverUrl()}/waits`, db: (pool) => pool.promise(), allowRepeatableRead: true })
      await resource.start({ participant: participantName('waits') })
      return () => Promise.all([resource.stop(), admin.end()])
    })
    beforeEach(async () => {
      await admin.query('delete from waits_log.sent; delete from cell; insert into cell values (1, 0)')
    })

    async function open() {
      const branch = await resource.open({ lockTimeoutMs: 10_000 })
      onTestFinished(() => branch.rollback())
      const hooks = { beforeStatement: vi.fn<() => Promise<void> | undefined>(), afterStatement: vi.fn() }
      branch.watchStatements?.(hooks)
      await branch.session.sql.query('select 1')
      const { connection } = branch.session.sql as BranchSession
      return {
        branch,
        hooks,
        sql: branch.session.sql,
        db: branch.session.db,
        /** Makes the next statement wait. */
        pause: (): PromiseWithResolvers<void> => {
          const wait = Promise.withResolvers<void>()
          hooks.beforeStatement.mockReturnValueOnce(wait.promise)
          return wait
        },
        /** Resolves once the server has run all that the driver has received. */
        drain: async (): Promise<void> => {
          await setImmediate()
          await connection.client.promise().ping()
        },
      }
    }

    const traces = async (): Promise<unknown> => (await admin.query('select * from waits_log.sent'))[0]

    test.for([
      [`${read} for update`, true],
      ['select twice(v) from cell for update', true],
      ['select bump()', undefined],
      ['select * from bumping', undefined],
    ] as const)('a branch votes unchanged only if nothing has written: %s', async ([text, unchanged]) => {
      const [{ branch, sql }, note] = [await open(), makeNote()]
      await sql.query(text)
      const vote = await branch.prepare(note)
      expect(await resource.finish(note, 'discarded')).toBe('done')
      expect(vote).toEqual({ kind: 'prepared', locksOnly: true, unchanged })
    })

    test('a lost connection fails a delayed statement and all later ones, without the end of their waits', async () => {
      const { sql, hooks, pause } = await open()
      const { threadId } = (sql as BranchSession).connection.client
      pause()
      const answer = Promise.allSettled([sql.query(read)])
      await expect.poll(() => hooks.beforeStatement).toHaveBeenCalledOnce()
      await admin.query(`kill ${threadId}`)
      expect(await answer).toMatchObject([{ status: 'rejected' }])
      await expect(sql.query(read)).rejects.toThrow()
      expect(hooks.beforeStatement).toHaveBeenCalledOnce()
    })

    test('statements that use rows call the hooks', async () => {
      const { db, hooks } = await open()
      const client = await db.getConnection()
      const unwatched = ['begin', 'savepoint a', 'rollback to a', 'commit', 'set @a = 1', 'use waits', 'select 1']
      const plain = [read, 'insert into `cell` (`id`, v) values (2, 0), (3, 0)', `select 'for update' from cell`]
      const locking = [
        `${read} for update`,
        `${read} ${kind === 'MySQL' ? 'for share' : 'lock in share mode'}`,
        `set @a = (${read} for update)`,
        '/* no row */ update cell set v = 1 where id = 9',
        'delete from cell where id = 2',
        'replace into cell values (1, 0)',
        'insert ignore into cell values (1, 0)',
        'insert into cell values (1, 0) on duplicate key update v = 1',
        'insert into cell select 4, v from cell where id = 1',
        'insert into cell values (5, twice(1))',
        'select twice(1)',
        'call nothing()',
      ]
      for (const text of [...unwatched, ...plain, ...locking]) {
        await client.query(text)
        const expected = unwatched.includes(text) ? [] : [[]]
        expect(hooks.afterStatement.mock.calls.splice(0), text).toEqual(expected)
      }
      expect(hooks.beforeStatement).toHaveBeenCalledTimes(plain.length + locking.length)
    })

    test('a statement that fails is reported too', async () => {
      const { sql, hooks } = await open()
      await expect(sql.execute('insert into cell values (1, 0)')).rejects.toMatchObject({ errno: 1062 })
      expect(hooks.afterStatement).toHaveBeenCalledOnce()
    })

    test.each(['begin', 'start transaction with consistent snapshot'])(
      '%s takes no read view before the wait has ended',
      async (begin) => {
        const { db, hooks, pause, drain } = await open()
        const client = await db.getConnection()
        const wait = pause()
        const reading = client.query(begin).then(() => client.execute(read))
        await vi.waitFor(() => expect(hooks.beforeStatement).toHaveBeenCalled())
        await drain()
        await admin.query('update cell set v = 1')
        wait.resolve()
        expect((await reading)[0]).toEqual([{ v: 1 }])
      },
    )

    test('delayed statements keep their order, also after the release of their client', async () => {
      const { branch, db, pause, drain } = await open()
      const client = await db.getConnection()
      await client.beginTransaction()
      const append = (digit: number) => client.execute('update cell set v = v * 10 + ?', [digit])
      const waits = [pause(), pause()]
      const sent = [client.query(leaveTrace), append(1), client.query('savepoint a'), append(2)]
      const later = [client.query('rollback to a'), append(3), client.commit()]
      client.release()
      const streamed = db.pool.query(read).stream().toArray()
      for (const wait of waits) {
        await drain()
        expect(await traces()).toEqual([])
        wait.resolve()
      }
      await Promise.all([...sent, ...later])
      expect(await streamed).toEqual([{ v: 13 }])
      expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    })

    test('a rollback ends the wait, and the delayed statement is never sent', async () => {
      const { branch, sql, pause } = await open()
      await sql.query(`${read} for update`)
      const wait = pause()
      const delayed = sql.query(leaveTrace).catch((error: unknown) => error)
      const rollback = branch.rollback()
      wait.resolve()
      await rollback
      expect(await delayed).toMatchObject({ name: 'BranchMisuseError' })
      expect(await traces()).toEqual([])
      expect((await admin.query(`${read} for update`))[0]).toEqual([{ v: 0 }])
    })

    test('a rollback does not need the wait to end', async () => {
      const { branch, sql, pause } = await open()
      pause()
      await Promise.all([expect(sql.query(read)).rejects.toThrow('waited for a commit'), branch.rollback()])
    })

    test('a failed wait fails its statements, and the branch cannot commit', async () => {
      const { branch, db, pause } = await open()
      const client = await db.getConnection()
      await client.beginTransaction()
      await client.query(`${read} for update`)
      const wait = pause()
      const delayed = [client.query(leaveTrace), client.execute(read)].map((one) => one.catch(String))
      wait.reject(refusal)
      for (const error of await Promise.all(delayed)) expect(error).toContain(refusal.message)
      await client.rollback()
      expect(await branch.prepare(makeNote())).toEqual({ kind: 'refused', reason: refusal.reason })
      expect(await traces()).toEqual([])
    })

    test('the list takes one query for branches of this instance, and includes those of others', async () => {
      const other = mysql({ uri: `${serverUrl()}/waits`, allowRepeatableRead: true })
      await other.start({ participant: participantName('waits') })
      onTestFinished(() => other.stop())
      const prepareAt = async (instance: Resource<MysqlSession>, row: number) => {
        const [branch, note] = [await instance.open({ lockTimeoutMs: 10_000 }), makeNote()]
        await branch.session.sql.query('insert into cell values (?, 0)', [row])
        await branch.prepare(note)
        onTestFinished(async () => void (await instance.finish(note, 'aborted')))
        return { id: note.id }
      }
      const own = [await prepareAt(resource, 2), await prepareAt(resource, 3)]
      const fromJournal = await other.inDoubt(0, 10)
      using query = vi.spyOn(Session.prototype, 'query')
      expect(await resource.inDoubt(0, 10)).toEqual(fromJournal)
      expect(query.mock.calls.filter(([text]) => /xa recover|verdict_branch/.test(text))).toHaveLength(1)
      const foreign = await prepareAt(other, 4)
      expect(await resource.inDoubt(0, 10)).toMatchObject([...own, foreign])
    })

    test('the list does not try to end a deferred call that has just committed', async () => {
      using query = vi.spyOn(Session.prototype, 'query').mockResolvedValueOnce([{ data: 'verdict-call_waits_0' }])
      expect(await resource.inDoubt(0, 10)).toEqual([])
      expect(query.mock.calls.filter(([text]) => text.startsWith('xa commit'))).toEqual([])
    })

    test('a branch is listed until its rows are visible, also during a slow XA COMMIT', async () => {
      const { branch, sql } = await open()
      const note = makeNote()
      await sql.query('update cell set v = 1')
      await branch.prepare(note)
      expect(await resource.inDoubt(0, 10)).toMatchObject([{ id: note.id }])
      const delay = kind === 'MySQL' ? 'binlog_group_commit_sync_delay' : 'binlog_commit_wait_count'
      await admin.query(`set global ${delay} = 100000`) // both make a commit take 100 ms
      onTestFinished(async () => void (await admin.query(`set global ${delay} = 0`)))
      const finishing = resource.finish(note, 'committed')
      await vi.waitUntil(async () => (await resource.inDoubt(0, 10)).length === 0, { interval: 1, timeout: 60_000 })
      expect((await admin.query(read))[0]).toEqual([{ v: 1 }])
      await finishing
    })
  })
}
