/** MariaDB crashes while two attempts are prepared: one has voted, and the other was committing alone (rule R43). */
import { type MysqlSession, mysql } from '@verdict/mysql'
import { groupOf, participantName } from '@verdict/protocol'
import { createPool } from 'mysql2/promise'
import { describe, expect, test } from 'vitest'
import { isInstalled, startDatabase } from '../../../infra/servers/fixture.ts'
import { callsOf, firstTry, keep } from '../../../packages/mysql/test/call-rules.ts'
import { FaultySockets } from '../../../packages/mysql/test/faulty-sockets.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'
import type { Commands } from './previous-recovery.ts'
import { hasCommit, previousCommit, previousVersion, startRelease } from './released-sources.ts'

const payments = { participant: participantName('payments') }
const program = 'test/compatibility/data/previous-recovery.ts'

describe.runIf(isInstalled('MariaDB') && hasCommit(previousCommit))('after a crash of MariaDB', () => {
  test.each(['this release', previousVersion])(
    '%s completes the local commit of an attempt, and leaves one that has voted',
    async (release) => {
      await using end = new AsyncDisposableStack()
      const schema = 'create table entry (name varchar(9) primary key)'
      const database = await startDatabase(end, { kind: 'MariaDB', schema, isReadCommitted: true })
      const sockets = new FaultySockets()
      const stream = () => sockets.connect(database.server.port)
      const pool = end.adopt(createPool({ uri: database.url, stream }), (one) => one.end().catch(() => undefined))
      const resource = mysql({ pool })
      const calls = callsOf({ facts: await resource.start(payments) })
      const note = makeNote()
      for (const [index, key] of (await keep({ resource }, note, [1, 2])).entries()) {
        const open = await calls.open(firstTry(key), { lockTimeoutMs: 1_000, budgetMs: 60_000, id: makeNote().id })
        if (open === undefined) throw new Error('the call waits')
        await (open.session as MysqlSession).sql.query('insert into entry values (?)', [index ? 'voted' : 'alone'])
        sockets.arm(/^xa prepare/, 'is the last to reach the server')
        expect(await (index ? open.promote?.(note.id).prepare(note) : open.commit())).toEqual({ kind: 'busy' })
      }
      await resource.stop()
      await database.restart()
      expect(await database.prepared()).toHaveLength(2)

      const ask =
        release === previousVersion && (await startRelease<Commands>(previousCommit, program, database.url, end))
      const current = end.adopt(mysql({ uri: database.url }), (one) => one.stop())
      await (ask ? ask('start') : current.start(payments))
      const inDoubt = async () => (ask ? await ask('inDoubt') : (await current.inDoubt(0, 10)).map(({ id }) => id))
      await expect
        .poll(() => inDoubt().then(() => database.query('select name from entry')))
        .toEqual([{ name: 'alone' }])
      expect(await inDoubt()).toEqual([note.id])
      expect(await database.query('select 1 from verdict_call')).toHaveLength(1)
      if (!ask) return
      const real = await database.query<{ id: typeof note.id }>(
        `select id from verdict_branch where state = 'committed'`,
      )
      expect(await ask('groups')).toEqual(real.map(({ id }) => groupOf(id)))
    },
  )
})
