import { type CallKey, participantName } from '@verdict/protocol'
import { Connection as Client } from 'mysql2'
import { type Connection, createConnection, createPool, type PoolOptions } from 'mysql2/promise'
import { beforeAll, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import type { MysqlServer } from '../../../infra/servers/mysql.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import { Wire } from '../../postgres/test/wire.ts'
import type { BranchSession } from '../src/branch/session.ts'
import { Connection as OwnConnection } from '../src/connection/connection.ts'
import { mysql } from '../src/index.ts'
import { callsOf, firstTry, keep } from './call-rules.ts'
import { FaultySockets, faults } from './faulty-sockets.ts'

const participant = participantName('grouped')
const lockTimeoutMs = 5_000
const readCommitted = 'set session transaction isolation level read committed'
const write = `update cell set v = v + 1 where id = 1`

/** How Verdict's own statements share round trips. */
export function describeGroups(kind: 'MySQL' | 'MariaDB', server: () => MysqlServer): void {
  const untilVote = [
    ['set autocommit = 0', 'xa start'],
    ['update cell'],
    ['set innodb_lock_wait_timeout', 'insert into `grouped`.verdict_branch', 'select (select id from'],
    kind === 'MariaDB' ? ['select 1 from dual', 'xa end', 'xa prepare', 'set statement'] : ['xa end', 'xa prepare'],
  ]
  const ofReset = ['reset', 'set character_set_client', 'set role', 'use `grouped`', readCommitted]
  const untilCommit = [...untilVote.slice(0, 2), [...(untilVote[2] ?? []), 'xa end']]
  const ofCommit = kind === 'MariaDB' ? ['xa prepare', 'xa commit'] : ['xa commit']
  const inEachWay = (statements: readonly string[]) =>
    statements.flatMap((statement) => faults.map((fault) => [statement, fault] as const))
  const startingWith = (text: string): RegExp => new RegExp(`^${text.replace('(', '\\(')}`)
  const beginnings = (texts: readonly string[]) => texts.map((text) => expect.stringMatching(startingWith(text)))

  describe('groups of statements', () => {
    let admin: Connection
    beforeAll(async () => {
      admin = await createConnection({ uri: server().url, multipleStatements: true })
      await admin.query('create database grouped; use grouped; create table cell (id int primary key, v int)')
      await admin.query(`create user grouped@localhost, grouped@'127.0.0.1'; create role grouped_role`)
      for (const grant of [
        'all on grouped.*',
        'grouped_role',
        ...(kind === 'MySQL' ? ['xa_recover_admin on *.*'] : []),
      ])
        await admin.query(`grant ${grant} to grouped@localhost, grouped@'127.0.0.1'`)
      return () => admin.end()
    })
    beforeEach(async () => {
      await admin.query('replace into cell values (1, 0)')
    })

    async function start(options: PoolOptions = {}, setUp = (one: Client): unknown => one.query(readCommitted)) {
      const sockets = new FaultySockets()
      const { port = server().port } = options
      const stream = options.compress || options.socketPath ? undefined : () => sockets.connect(port)
      const pool = createPool({ host: '127.0.0.1', port, user: 'grouped', database: 'grouped', stream, ...options })
      pool.pool.on('connection', setUp)
      const resource = mysql({ pool, capacity: 1, allowRepeatableRead: true })
      onTestFinished(async () => {
        await resource.stop()
        await pool.end()
      })
      const facts = await resource.start({ participant })
      /** Runs a branch up to its vote. */
      async function vote(text = write) {
        const note = makeNote()
        const branch = await resource.open({ lockTimeoutMs })
        const { connection } = branch.session.sql as BranchSession
        await branch.session.sql.query(text).catch(() => undefined) // as an operation that hides errors
        return { note, connection, kind: (await branch.prepare(note)).kind }
      }
      async function commit(text = write) {
        const voted = await vote(text)
        expect(voted.kind).toBe('prepared')
        expect(await resource.finish(voted.note, 'committed')).toBe('done')
        await voted.connection.query('do 0') // waits for the reset
        return voted.connection
      }
      async function commitAlone() {
        const note = makeNote()
        const branch = await resource.open({ lockTimeoutMs })
        const { connection } = branch.session.sql as BranchSession
        await branch.session.sql.query(write)
        return { note, connection, kind: (await branch.commit({ ...note, rowAlways: false })).kind }
      }
      /** Stores a job, and returns its key. */
      async function defer(): Promise<CallKey> {
        return (await keep({ resource }, makeNote(), [1]))[0] as CallKey
      }
      /** Runs a job, and returns the result of its commit with the rows of its statement. */
      async function runJob(key: CallKey, text?: string, budgetMs = 10_000) {
        const open = await callsOf({ facts }).open(firstTry(key), { lockTimeoutMs, budgetMs })
        const { sql } = Object(open).session as { sql: BranchSession }
        const rows = text && (await sql.query({ sql: text, rowsAsArray: true }))[0]
        return { kind: (await open?.commit())?.kind, rows }
      }
      return { sockets, pool, resource, vote, commit, commitAlone, defer, runJob }
    }

    /** Waits for the lock of any branch that is still open. */
    async function value(): Promise<unknown> {
      const [rows] = await admin.query({ sql: 'select v from cell for update', rowsAsArray: true })
      return (rows as unknown[][])[0]?.[0]
    }

    const prepared = async (): Promise<unknown> =>
      ((await admin.query('xa recover'))[0] as { data: unknown }[]).filter(({ data }) =>
        String(data).includes('grouped'),
      )

    test('a branch needs four round trips for its vote, and one for its reset', async () => {
      const { sockets, commit } = await start()
      await commit()
      sockets.trips.length = 0
      await commit()
      expect(sockets.trips.slice(0, untilVote.length)).toEqual(untilVote.map(beginnings))
      const others = sockets.trips.slice(untilVote.length).filter(([text]) => text !== 'do 0')
      expect(others).toHaveLength(2)
      expect(others).toEqual(expect.arrayContaining([beginnings(ofReset), beginnings(['xa commit'])]))
    })

    test.each(inEachWay(untilVote.flat().filter((text) => text !== 'update cell')))(
      'a branch does not vote to commit if %j %s',
      async (statement, fault) => {
        const { sockets, resource, vote, commit } = await start()
        await commit()
        sockets.arm(startingWith(statement), fault)
        const { note, kind: result } = await vote()
        expect(sockets.isArmed).toBe(false)
        const isCut = fault !== 'fails' && fault !== 'takes effect, but reports an error'
        const last = untilVote.at(-1) ?? []
        const isPrepared =
          isCut && last.includes(statement) && (statement !== 'xa end' || fault !== 'is the last to reach the server')
        const hasAllReplies = statement === last.at(-1) && fault === 'gets the last reply'
        // If the connection breaks after the last reply to the row's group, XA PREPARE has been sent already.
        const mayBePrepared = isPrepared || (statement === untilVote[2]?.at(-1) && fault === 'gets the last reply')
        const isInDoubt = mayBePrepared || (isCut && last.includes(statement))
        expect(result).toBe(hasAllReplies ? 'prepared' : isInDoubt ? 'busy' : 'refused')

        // A branch in doubt is either whole or gone. A refused one is gone.
        const state = async (): Promise<string> => (await resource.look(note.id)).state
        await expect.poll(state).toMatch(mayBePrepared ? /^(prepared|nothing)$/ : /^nothing$/)
        const isWhole = (await state()) === 'prepared'
        if (hasAllReplies) expect(isWhole).toBe(true)
        if (isWhole) await expect.poll(() => resource.finish(note, 'committed')).not.toBe('busy')
        expect([await value(), await prepared()]).toEqual([isWhole ? 2 : 1, []])
      },
    )

    test('a one-phase commit needs four round trips, and only MariaDB needs another for its reset', async () => {
      const { sockets, commit, commitAlone } = await start()
      await commit()
      sockets.trips.length = 0
      const { kind: result, connection } = await commitAlone()
      await connection.query('do 0') // waits for the reset
      const last = kind === 'MariaDB' ? [ofCommit, ofReset] : [[...ofCommit, ...ofReset]]
      expect(sockets.trips).toEqual([...untilCommit, ...last, ['do 0']].map(beginnings))
      expect([result, await value()]).toEqual(['committed', 2])
    })

    test.each(inEachWay([...(untilCommit[2] ?? []), ...ofCommit]))(
      'a one-phase commit reports no wrong outcome if %j %s',
      async (statement, fault) => {
        const { sockets, resource, commitAlone } = await start()
        sockets.arm(startingWith(statement), fault)
        const { note, kind: result } = await commitAlone()
        expect(sockets.isArmed).toBe(false)
        const hasReply = fault === 'gets the last reply'
        const isCommitSent = ofCommit.includes(statement) || (statement === 'xa end' && hasReply)
        expect(result).toBe(statement === 'xa commit' && hasReply ? 'committed' : isCommitSent ? 'busy' : 'refused')

        // A branch in doubt is either whole or gone. MariaDB completes one that is prepared.
        const state = async (): Promise<string> => (await resource.look(note.id)).state
        await expect.poll(state).toMatch(/^(committed|nothing)$/)
        const isWhole = (await state()) === 'committed'
        if (result !== 'busy') expect(isWhole).toBe(result === 'committed')
        if (statement === 'xa commit' && kind === 'MariaDB') expect(isWhole).toBe(true)
        expect([await value(), await prepared()]).toEqual([isWhole ? 1 : 0, []])
      },
    )

    const isStored = async (key: CallKey): Promise<boolean> =>
      Object((await admin.query('select 1 from verdict_call where call_key = ? for update', [key]))[0]).length === 1

    const ofEmptyJob = [
      ['set autocommit = 0', 'xa start', kind === 'MariaDB' ? '.*select cast' : 'select cast'],
      ['.*delete verdict_call'],
      ['xa end', ...ofCommit],
    ]

    test('a job without statements needs three round trips, and its session is reset when no job follows', async () => {
      const { sockets, defer, runJob } = await start()
      const [first, second] = [await defer(), await defer()]
      await runJob(first)
      const sentBefore = sockets.trips.length
      expect(await runJob(second)).toMatchObject({ kind: 'committed' })
      await expect.poll(() => sockets.trips.slice(sentBefore)).toEqual([...ofEmptyJob, ofReset].map(beginnings))
      expect([await isStored(first), await isStored(second)]).toEqual([false, false])
    })

    test('a job without statements leaves neither its lock nor its timeouts to the next job', async () => {
      const { sockets, defer, runJob } = await start()
      const keys = [await defer(), await defer(), await defer(), await defer()] as const
      await runJob(keys[0])
      const name = sockets.trips
        .flat()
        .findLast((text) => text.startsWith('xa start'))
        ?.slice('xa start '.length)
      expect((await runJob(keys[1], `select is_used_lock(${name})`)).rows).toEqual([[null]])
      await runJob(keys[2], undefined, 2_000)
      expect((await runJob(keys[3], 'select @@net_read_timeout')).rows).toEqual([[11]])
    })

    test('a branch that follows a job without statements gets a session that was reset', async () => {
      const { sockets, defer, runJob, vote } = await start()
      await runJob(await defer())
      sockets.trips.length = 0
      expect((await vote('select v from cell')).kind).toBe('read-only')
      expect(sockets.trips[0]).toEqual(beginnings(ofReset))
    })

    test('a job leaves nothing in its session for the next job', async () => {
      const { defer, runJob } = await start()
      const [first, second] = [await defer(), await defer()]
      await runJob(first, 'set @tenant = 7')
      expect((await runJob(second, 'select @tenant')).rows).toEqual([[null]])
    })

    test.each(['set autocommit = 0', 'xa start'])('a job keeps its row if %j fails', async (statement) => {
      const { sockets, defer, runJob } = await start()
      const key = await defer()
      sockets.arm(startingWith(statement), 'fails')
      await expect(runJob(key)).rejects.toThrow()
      expect([sockets.isArmed, await isStored(key)]).toEqual([false, true])
    })

    test('a job without statements is not reported as done if its commit fails', async () => {
      const { sockets, defer, runJob } = await start()
      const key = await defer()
      sockets.arm(/^xa end/, 'fails')
      expect([(await runJob(key)).kind, await isStored(key)]).toEqual(['busy', true])
    })

    test('a one-phase commit takes effect although the reset after it fails', async () => {
      const { sockets, commit, commitAlone } = await start()
      await commit()
      sockets.arm(/^reset/, 'fails')
      const { kind: result, connection } = await commitAlone()
      await expect.poll(() => connection.lost).toBe(true)
      expect([result, await value()]).toEqual(['committed', 2])
    })

    test('a rollback after XA PREPARE is flushed before the branch is refused', async () => {
      const { sockets, vote } = await start()
      sockets.arm(/^xa end/, 'takes effect, but reports an error')
      expect((await vote()).kind).toBe('refused')
      const steps = sockets.trips.flat().flatMap((text) => /^xa \w+|^update verdict_store/.exec(text) ?? [])
      expect(steps.slice(-3)).toEqual(['xa prepare', 'xa rollback', 'update verdict_store'])
    })

    test.each(inEachWay(ofReset))('no branch runs on a session whose %j %s', async (statement, fault) => {
      const { sockets, resource, vote, commit } = await start()
      await commit()
      const first = await resource.open({ lockTimeoutMs })
      const { connection } = first.session.sql as BranchSession
      await first.session.sql.query('set @step = 100')
      sockets.arm(startingWith(statement), fault)
      await first.rollback()
      const next = await vote('update cell set v = v + coalesce(@step, 1)')
      expect([sockets.isArmed, connection.lost]).toEqual([false, true])
      if (next.connection === connection) expect(next.kind).toBe('refused')
      else expect(await resource.finish(next.note, 'committed')).toBe('done')
      expect(await value()).toBe(next.connection === connection ? 1 : 2)
    })

    test.each([
      ['text that is not ASCII', (one: Client) => one.query(`set @step = char_length('éé')`)],
      ['values', (one: Client) => one.query('set @step = ?', [2])],
      ['a prepared statement', (one: Client) => one.execute('set @step = 2')],
    ])('a listener of the pool that sends %s runs after the group of the reset', async (_, setUp) => {
      const { sockets, commit } = await start({}, setUp)
      await commit('set names latin1, @step = 7')
      await commit('update cell set v = v + @step')
      expect(await value()).toBe(2)
      expect(sockets.trips.findLast(([text]) => text === 'reset')?.at(-1)).toBe('use `grouped`')
    })

    test('text is stored as on the pool after a listener has changed the character set without tracking', async () => {
      const { pool, commit } = await start({}, (one) => {
        one.query(`set session_track_system_variables = ''`)
        one.query('set names latin1')
      })
      const storeLength = `update cell set v = length(convert('é' using utf8mb4))`
      await pool.query(storeLength)
      const onPool = await value() // 2, except with old drivers, which miss that change on any connection
      await admin.query('update cell set v = 0')
      await commit(storeLength)
      expect(await value()).toBe(onPool)
    })

    test('a Unix socket gets one statement at a time, because it could hide a proxy', async () => {
      const { commit } = await start({ socketPath: server().socket })
      expect((await commit()).sendsGroups).toBe(false)
    })

    test('a compressed connection sends one statement at a time', async () => {
      using warn = collectWarnings()
      const { commit } = await start({ compress: true })
      expect([(await commit()).sendsGroups, await value()]).toEqual([false, 1])
      expect(JSON.stringify(warn.mock.calls)).not.toContain('VERDICT_LIBRARY_CHANGED')
    })

    test.for([
      [(port: string) => `${'a'.repeat(60)}:${port}`, 'grouped'],
      [(port: string) => `${'a'.repeat(70)}:${port}`, 'grouped'],
      [() => `${'a'.repeat(60)}:0`.padEnd(63, '0'), 'not grouped'],
    ] as const)('a host name whose port the server cuts off is no sign of a proxy (%#)', async ([peerOf, expected]) => {
      const query: OwnConnection['query'] = Reflect.get(OwnConnection.prototype, 'query')
      const spy = vi.spyOn(OwnConnection.prototype, 'query').mockImplementation(async function (
        this: OwnConnection,
        ...args
      ) {
        const rows = await query.apply(this, args)
        const peer: string | undefined = Object(rows[0]).peer
        return peer ? [{ peer: peerOf(peer.replace(/.*:/, '')).slice(0, 63) }] : rows
      })
      onTestFinished(() => spy.mockRestore())
      expect((await (await start()).resource.examine?.())?.grouping?.split(',')[0]).toBe(expected)
    })

    test('a proxy gets one statement at a time', async () => {
      const wire = await Wire.to(server().port)
      onTestFinished(() => wire[Symbol.asyncDispose]())
      const { sockets, commit, resource } = await start({ port: Number(new URL(wire.url).port) })
      expect((await resource.examine?.())?.grouping).toContain('not grouped, because the server sees another port')
      await commit()
      expect([sockets.trips.filter((trip) => trip.length > 1), await value()]).toEqual([[], 1])
    })

    test.each(['throws', 'mixes the replies up'])(
      'a driver that %s for a group gets one statement at a time',
      async (change) => {
        using warn = collectWarnings()
        const prototype = Client.prototype as unknown as { addCommand: (command: object) => unknown }
        const { addCommand } = prototype
        const spy = vi.spyOn(prototype, 'addCommand').mockImplementation(function (this: unknown, command) {
          if ('emit' in command) return addCommand.call(this, command)
          if (change === 'throws') throw new TypeError('command.on is not a function')
          return (Reflect.get(command, 'onResult') as (error: Error) => void).call(command, new Error('unexpected'))
        })
        onTestFinished(() => spy.mockRestore())
        const { commit } = await start()
        expect([(await commit()).sendsGroups, await value()]).toEqual([false, 1])
        // The warning is printed once in a process.
        if (kind === 'MySQL' && change === 'throws')
          expect(JSON.stringify(warn.mock.calls)).toContain('VERDICT_LIBRARY_CHANGED')
      },
    )
  })
}
