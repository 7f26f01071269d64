import type { BranchNote, OpenBranch, OpenCall } from '@verdict/participant'
import { type CallKey, groupOf } from '@verdict/protocol'
import type { PoolOptions, RowDataPacket } from 'mysql2/promise'
import { describe, expect, test } from 'vitest'
import type { MysqlServer } from '../../../infra/servers/mysql.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import type { MysqlSession } from '../src/branch/branch.ts'
import { callsOf, firstTry, keep, type TestDatabase } from './call-rules.ts'
import { FaultySockets } from './faulty-sockets.ts'

const options = { lockTimeoutMs: 1_000, budgetMs: 10_000 }
const insert = `insert into entry values ('a', 'once')`

interface OpenAttempt {
  readonly key: CallKey
  readonly open: OpenCall
  readonly sql: MysqlSession['sql']
}

/** Stores a call, and opens it with an id, as an attempt does. The server's level is REPEATABLE READ. */
async function openAttempt(own: TestDatabase, more: object = {}): Promise<OpenAttempt> {
  const [key = '' as CallKey] = await keep(own, makeNote(), [1])
  const open = await callsOf(own).open(firstTry(key), { ...options, id: makeNote().id, ...more })
  if (open === undefined) throw new Error('the call waits')
  return { key, open, sql: (open.session as MysqlSession).sql }
}

function promote({ open }: OpenAttempt, { id }: BranchNote): OpenBranch<object> {
  if (open.promote === undefined) throw new Error('an attempt can be promoted')
  return open.promote(id)
}

async function column({ pool }: TestDatabase, text: string, name: string): Promise<readonly string[]> {
  return (await pool.query<RowDataPacket[]>(text))[0].map((row) => String(row[name]))
}

const preparedNames = (own: TestDatabase): Promise<readonly string[]> => column(own, 'xa recover', 'data')
const callRows = (own: TestDatabase): Promise<readonly string[]> =>
  column(own, 'select state from verdict_call', 'state')
const attemptRows = (own: TestDatabase): Promise<readonly string[]> =>
  column(own, `select id from verdict_branch where state = 'attempt'`, 'id')

/** The XA transaction of an attempt, which either commits alone or becomes a branch (rule R43). */
export function describeAttempts(
  kind: 'MySQL' | 'MariaDB',
  server: () => MysqlServer,
  start: (options?: PoolOptions) => Promise<TestDatabase>,
): void {
  describe('an attempt', () => {
    test.each([
      ['', {}],
      [' if it is serializable', { serializable: 'shared' }],
    ])('votes under the name of a branch%s, so recovery leaves the outcome to the group', async (_, more) => {
      const sockets = new FaultySockets()
      await using own = await start({ stream: () => sockets.connect(server().port) })
      const others = await preparedNames(own)
      const attempt = await openAttempt(own, more)
      await attempt.sql.query(insert)
      const note = makeNote()
      sockets.arm(/^xa prepare/, 'is the last to reach the server')
      expect(await promote(attempt, note).prepare(note)).toEqual({ kind: 'busy' })
      const names = (await preparedNames(own)).filter((name) => !others.includes(name))
      expect(names).toEqual([expect.stringMatching(/^verdict_payments_/)])
      await expect.poll(() => column(own, `select is_free_lock('${names[0]}') as free`, 'free')).toEqual(['1'])
      expect(await own.resource.inDoubt(0, 10)).toMatchObject([{ id: note.id }])
      await expect.poll(() => own.resource.finish(note, 'aborted')).toBe('done')
      expect([await own.value('a'), await callRows(own)]).toEqual([undefined, ['waiting']])
    })

    test.each(['alone', 'in one phase', 'in two phases'])('never commits its gap guard %s', async (how) => {
      await using own = await start()
      const attempt = await openAttempt(own)
      expect((await attempt.sql.query('select state from verdict_call'))[0]).toEqual([{ state: 'discarded' }])
      const note = makeNote()
      if (how === 'alone') await attempt.open.commit()
      else if (how === 'in one phase') await promote(attempt, note).commit({ ...note, rowAlways: false })
      else {
        await promote(attempt, note).prepare(note)
        await own.resource.finish(note, 'committed')
      }
      expect(await callRows(own)).toEqual([])
    })

    test('does not vote if it cannot delete its gap guard', async () => {
      const sockets = new FaultySockets()
      await using own = await start({ stream: () => sockets.connect(server().port) })
      const note = makeNote()
      const branch = promote(await openAttempt(own), note)
      sockets.arm(/^delete .*verdict_call/, 'fails')
      expect(await branch.prepare(note)).toMatchObject({ kind: 'refused' })
      expect(await callRows(own)).toEqual(['waiting'])
    })

    test.each(['before', 'after'])(
      'does not commit without deleting its call if it asks for another isolation level %s its promotion',
      async (when) => {
        await using own = await start()
        const attempt = await openAttempt(own)
        const note = makeNote()
        const early = when === 'after' ? promote(attempt, note) : undefined
        for (const text of ['set transaction isolation level read committed', insert])
          await attempt.sql.query(text).catch(() => undefined)
        const voted = await (early ?? promote(attempt, note)).prepare(note)
        expect(voted).toMatchObject({ reason: { message: expect.stringContaining('the branch has repeatable read') } })
        expect([await own.value('a'), await callRows(own)]).toEqual([undefined, ['waiting']])
      },
    )

    test.runIf(kind === 'MySQL')('writes no journal row if it commits alone', async () => {
      await using own = await start()
      await (await openAttempt(own)).open.commit()
      expect(await attemptRows(own)).toEqual([])
    })

    describe.runIf(kind === 'MariaDB')('that commits alone', () => {
      /** Leaves an attempt between the two steps of its commit. */
      async function interrupt(own: TestDatabase, sockets: FaultySockets, text: string | undefined): Promise<void> {
        const { open, sql } = await openAttempt(own)
        if (text !== undefined) await sql.query(text)
        sockets.arm(/^xa prepare/, 'is the last to reach the server')
        expect(await open.commit()).toEqual({ kind: 'busy' })
      }

      async function recover(own: TestDatabase): Promise<void> {
        await expect.poll(() => own.resource.inDoubt(0, 10).then(() => callRows(own))).toEqual([])
      }

      test.each([
        ['a write', insert, 'once'],
        ['no statement', undefined, undefined],
      ])('after %s is completed by recovery, if it was interrupted between the two steps', async (_, text, value) => {
        const sockets = new FaultySockets()
        await using own = await start({ stream: () => sockets.connect(server().port) })
        await interrupt(own, sockets, text)
        expect(await callRows(own)).toEqual(['waiting'])
        await recover(own)
        expect(await own.value('a')).toBe(value)
      })

      test('is refused if it cannot write its journal row', async () => {
        const sockets = new FaultySockets()
        await using own = await start({ stream: () => sockets.connect(server().port) })
        const { open, sql } = await openAttempt(own)
        await sql.query(insert)
        sockets.arm(/^insert into .*verdict_branch/, 'fails')
        expect(await open.commit()).toMatchObject({ kind: 'refused' })
        expect([await own.value('a'), await callRows(own)]).toEqual([undefined, ['waiting']])
      })

      test('neither delays a snapshot nor adds a group to it, so that busy jobs do not starve snapshots', async () => {
        const sockets = new FaultySockets()
        await using own = await start({ stream: () => sockets.connect(server().port) })
        await (await openAttempt(own)).open.commit()
        await interrupt(own, sockets, insert)
        const branch = await own.resource.open({ ...options, readOnly: true })
        const snapshot = branch.snapshot?.()
        await snapshot?.join()
        await snapshot?.close(5_000)
        await snapshot?.pin()
        const groups = await column(own, `select id from verdict_branch where state = 'committed'`, 'id')
        expect(new Set((await snapshot?.reopen())?.groups)).toEqual(new Set(groups.map((id) => groupOf(id as never))))
        await branch.rollback()
        await recover(own)
      })

      test('has its journal row deleted without a floor, together with those of earlier instances', async () => {
        await using own = await start()
        await (await openAttempt(own)).open.commit()
        await own.pool.query(
          `insert into verdict_branch (id, participant, state, mode, digest)
            select concat('attempts_aaaaaaaaaaaaa_', seq), 'payments', 'attempt', 'lone', '' from seq_1_to_600`,
        )
        await (await openAttempt(own)).open.commit()
        await expect.poll(() => attemptRows(own)).toEqual([])
        expect(await column(own, 'select state from verdict_branch', 'state')).toEqual(['committed', 'committed'])
      })
    })
  })
}
