import { connect } from 'node:net'
import type { Resource, ResourceFacts } from '@verdict/participant'
import { groupOf, parseId, participantName } from '@verdict/protocol'
import { raw } from 'mysql2'
import { createConnection, createPool, type Pool, type PoolOptions, type RowDataPacket } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import { Wire } from '../../postgres/test/wire.ts'
import { hasTriedToWrite } from '../src/branch/hidden-writes.ts'
import { hasLastingTrigger } from '../src/branch/lasting-triggers.ts'
import type { BranchSession } from '../src/branch/session.ts'
import { type MysqlJoinOptions, type MysqlOptions, type MysqlSession, mysql, schemaSql } from '../src/index.ts'
import { describeAttempts } from './attempt-rules.ts'
import { describeCalls, describeUnusualCalls, type TestDatabase } from './call-rules.ts'
import { describeClients } from './client-rules.ts'
import { describeGroups } from './group-rules.ts'
import { describeKeys } from './key-rules.ts'
import { describeQueues } from './queue-rules.ts'
import { describeWaits } from './wait-rules.ts'

// What one branch may do, on a server and with a pool as services have them.

const payments = { participant: participantName('payments') }
const lockTimeoutMs = 1_000
let server: MysqlServer
let databases = 0

interface Entry extends RowDataPacket {
  readonly value: string
}

/** A started resource on a new database. */
class Started implements TestDatabase {
  readonly pool: Pool
  readonly resource: Resource<MysqlSession>
  #facts: ResourceFacts | undefined

  private constructor(pool: Pool, options: MysqlOptions) {
    this.pool = pool
    this.resource = mysql({ pool, allowRepeatableRead: true, ...options })
  }

  static async on(options: PoolOptions = {}, own: MysqlOptions = {}, prepare = ''): Promise<Started> {
    databases += 1
    const database = `own_${databases}`
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(`create database ${database}; use ${database}`)
    await admin.query(`create table entry (name varchar(99) primary key, value text not null); ${prepare}`)
    await admin.end()
    const started = new Started(createPool({ uri: `${server.url}/${database}`, ...options }), own)
    started.#facts = await started.resource.start(payments)
    return started
  }

  get facts(): ResourceFacts {
    if (this.#facts === undefined) throw new Error('the resource is started')
    return this.#facts
  }

  /** The committed value of a key. */
  async value(name: string): Promise<string | undefined> {
    const [rows] = await this.pool.query<Entry[]>({
      sql: `select value from entry where name = '${name}'`,
      rowsAsArray: false,
    })
    return rows[0]?.value
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resource.stop()
    await this.pool.end()
  }
}

const insert = `insert into entry values ('a', 'once')`

const putFunction = `set global log_bin_trust_function_creators = 1;
  create function put() returns int modifies sql data begin ${insert}; return 1; end`

describe.each([
  ['MySQL', mysqlPrograms()],
  ['MariaDB', mariaDbPrograms()],
] as const)('on %s', (kind, programs) => {
  if (programs === undefined) {
    test.skip('there is no server')
    return
  }
  beforeAll(async () => {
    server = await startMysql(programs)
  })
  afterAll(() => server.stop())

  test.each(['create table other (id int)', 'lock tables entry write'])(
    '%j would end the transaction: the branch is refused, and nothing of it stays',
    async (text) => {
      await using own = await Started.on()
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query(insert)
      const failure = await branch.session.sql.query(text).catch((error: unknown) => own.resource.explain(error))
      expect(failure).toMatchObject({ retryable: false, message: expect.stringContaining('would end the transaction') })
      expect(await branch.commit({ ...makeNote(), rowAlways: true })).toMatchObject({ kind: 'refused' })
      expect(await own.value('a')).toBeUndefined()
    },
  )

  test('COMMIT is not run; after a ROLLBACK that was not run the branch cannot be committed', async () => {
    await using own = await Started.on()
    for (const [text, kind] of [
      ['/* all */ commit', 'committed'],
      ['rollback', 'refused'],
    ] as const) {
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query(`insert into entry values ('${kind}', 'one half')`)
      await expect(branch.session.sql.query(text)).rejects.toThrow('is not allowed in an operation')
      expect(await own.value(kind)).toBeUndefined()
      expect((await branch.commit({ ...makeNote(), rowAlways: false })).kind).toBe(kind)
    }
    expect(await own.value('refused')).toBeUndefined()
  })

  test('only the failed statement is rolled back: an operation that catches its error goes on', async () => {
    await using own = await Started.on()
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query(insert)
    const failure = await branch.session.sql.query(insert).catch((error: unknown) => own.resource.explain(error))
    expect(failure).toMatchObject({ message: expect.stringMatching(/Duplicate entry for key '(entry\.)?PRIMARY'/) })
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    expect(await own.value('a')).toBe('once')
  })

  test.each(['select * from hidden', 'select put /* behind a comment */ ()'])(
    'what a function writes that is called by %j is committed',
    async (text) => {
      const prepare = `set global log_bin_trust_function_creators = 1;
      create function put() returns int deterministic modifies sql data begin ${insert}; return 1; end;
      create view hidden as select put() as value`
      await using own = await Started.on({}, { capacity: 1 }, prepare)
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query(text)
      expect(await branch.endReadOnly?.()).toEqual({ kind: 'written' })
      expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
      expect(await own.value('a')).toBe('once')
      const reading = await own.resource.open({ lockTimeoutMs }) // in the same session
      await reading.session.sql.query('select * from entry')
      expect(await reading.prepare(makeNote())).toEqual({ kind: 'read-only' })
    },
  )

  test('what a function writes behind a view that was made a moment ago is committed', async () => {
    await using own = await Started.on()
    const read = async (text: string): Promise<string | undefined> => {
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query(text)
      return (await branch.prepare(makeNote())).kind
    }
    for (let n = 0; n < 3; n += 1) expect(await read('select * from entry')).toBe('read-only')
    await own.pool.query('set global log_bin_trust_function_creators = 1')
    await own.pool.query(`create function put() returns int modifies sql data begin ${insert}; return 1; end`)
    await own.pool.query('create view hidden as select put() as value')
    expect(await read('select * from hidden')).toBe('prepared')
  })

  test('a write that the text of a read does not show is found, however often that text was only a read', async () => {
    await using own = await Started.on({}, { capacity: 1 }, `${putFunction}; create view shown as select 1 as value`)
    const voteAfter = async (...statements: readonly (readonly [string, unknown[]?])[]): Promise<unknown> => {
      const branch = await own.resource.open({ lockTimeoutMs })
      for (const [text, values] of statements) await branch.session.sql.query(text, values as never)
      const ended = await branch.endReadOnly?.()
      await branch.rollback()
      return ended?.kind
    }
    expect(await voteAfter(['select ??()', ['put']])).toBe('written')
    expect(await voteAfter(['select ?', [raw('1')]])).toBe('read-only')
    expect(await voteAfter(['select ?', [raw('put()')]])).toBe('written')
    expect(await voteAfter(['select * from entry ?', [raw('for update')]])).toBe('written')
    expect(await voteAfter(['select * from shown'])).toBe('read-only')
    await own.pool.query('create or replace view shown as select put() as value')
    expect(await voteAfter(['select * from shown'])).toBe('written')
    expect(await voteAfter(['select * from entry where name = ?', ['update']])).toBe('read-only')
  })

  test('a hidden write is found by the counters when the server does not report the state again', async () => {
    const prepare = `${putFunction}; create view hidden as select put() as value`
    await using own = await Started.on({}, {}, prepare)
    for (const [table, hasWritten] of [
      ['entry', false],
      ['hidden', true],
    ] as const) {
      const branch = await own.resource.open({ lockTimeoutMs })
      const { connection } = branch.session.sql as BranchSession
      await branch.session.sql.query(`select * from ${table}`)
      expect([await hasTriedToWrite(connection), await hasTriedToWrite(connection)]).toEqual([hasWritten, hasWritten])
      await branch.rollback()
    }
  })

  test('a branch whose result is not read ends with its budget', async () => {
    await using own = await Started.on()
    await using wire = await Wire.to(server.port)
    const resource = mysql({
      pool: own.pool,
      uri: `mysql://root@127.0.0.1:${new URL(wire.url).port}/own_${databases}`,
      allowRepeatableRead: true,
    })
    await resource.start(payments)
    const branch = await resource.open({ lockTimeoutMs, budgetMs: 1_000 })
    await branch.session.sql.query(insert)
    wire.stall()
    const large = `select repeat('x', 500000) from information_schema.collations`
    const result = branch.session.sql.query(large).catch(() => undefined)
    try {
      await own.pool.query({ sql: `insert into entry values ('a', 'later')`, timeout: 20_000 }) // waits for the lock
    } finally {
      wire.reset()
      await result
      await branch.rollback()
      await resource.stop()
    }
    expect(await own.value('a')).toBe('later')
  })

  test('a reader ends without the slow counters, and leaves no lock on its tables', async () => {
    await using own = await Started.on()
    await using wire = await Wire.to(Number(new URL(server.url).port))
    const resource = mysql({
      pool: own.pool,
      uri: `mysql://root@127.0.0.1:${new URL(wire.url).port}/own_${databases}`,
      allowRepeatableRead: true,
    })
    await resource.start(payments)
    const branch = await resource.open({ lockTimeoutMs })
    await branch.session.sql.query('select * from entry')
    wire.spoil('show session status')
    expect(await branch.prepare(makeNote())).toEqual({ kind: 'read-only' })
    await own.pool.query('drop table entry')
    await resource.stop()
  })

  test('a write to a table without transactions counts as a write behind a view, too', async () => {
    const prepare = `${putFunction}; create view hidden as select put() as value; alter table entry engine = MyISAM`
    await using own = await Started.on({}, {}, prepare)
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query('select * from hidden')
    expect(await branch.endReadOnly?.()).toEqual({ kind: 'written' })
    await branch.rollback()
  })

  test.each([
    ['rollback', 'refused'],
    ['commit', 'refused'],
    ['start transaction', 'refused'],
    ['savepoint a; rollback to savepoint a', 'committed'],
  ])('a procedure that hides the errors of %j is %s', async (command, outcome) => {
    const prepare = `create procedure work() begin declare continue handler for sqlexception begin end; ${insert}; ${command}; end`
    await using own = await Started.on({}, {}, prepare)
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query('call work()')
    expect((await branch.commit({ ...makeNote(), rowAlways: false })).kind).toBe(outcome)
    expect(await own.value('a')).toBe(outcome === 'committed' ? 'once' : undefined)
  })

  describe('at REPEATABLE READ', () => {
    async function start(resource: Resource<object>, isRecoveryOnly = false): Promise<void> {
      await resource.start({ ...payments, isRecoveryOnly })
      await resource.stop()
    }

    test('the start fails however the database is given, and only allowRepeatableRead prevents that', async () => {
      await using own = await Started.on()
      const [{ pool }, uri] = [own, `${server.url}/own_${databases}`]
      const forms = [
        (options: MysqlJoinOptions) => mysql({ uri, ...options }),
        (options: MysqlJoinOptions) => mysql({ pool, ...options }),
        (options: MysqlJoinOptions) => mysql(pool, options),
      ]
      for (const make of forms) {
        for (const options of [{}, { capacity: 2 }, { allowRepeatableRead: false }] as const)
          await expect(start(make(options))).rejects.toThrow(/needs READ COMMITTED.*allowRepeatableRead: true/)
        await start(make({ allowRepeatableRead: true }))
      }
    })

    test('a pool that chooses READ COMMITTED starts, and so does recovery', async () => {
      await using _own = await Started.on()
      const uri = `${server.url}/own_${databases}`
      const pool = createPool(uri)
      onTestFinished(() => pool.end())
      pool.on('connection', (one) => void one.query('set session transaction isolation level read committed'))
      await expect(start(mysql(pool, { capacity: 2 }))).resolves.toBeUndefined()
      await expect(start(mysql({ uri }), true)).resolves.toBeUndefined()
    })
  })

  test.each([insert, 'select * from entry for update'])(
    'in a session that is read-only from the start, the server refuses %s, and it may be retried',
    async (text) => {
      await using own = await Started.on()
      const pool = createPool(`${server.url}/own_${databases}`)
      pool.on('connection', (one) => void one.query('set session transaction read only'))
      const resource = mysql({ pool, allowRepeatableRead: true })
      await resource.start(payments)
      onTestFinished(() => resource.stop().then(() => pool.end()))
      const branch = await resource.open({ lockTimeoutMs })
      const failure = await branch.session.sql.query(text).catch((error: unknown) => resource.explain(error))
      await branch.rollback()
      expect(failure).toMatchObject({ retryable: true, message: expect.stringContaining('database is read-only') })
      expect(await own.value('a')).toBeUndefined()
    },
  )

  test('a COMMIT of a listener of the pool is not attributed to a procedure of the branch', async () => {
    await using own = await Started.on({}, {}, `create procedure work() ${insert}`)
    own.pool.on('connection', (connection) => void connection.query('commit'))
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query('call work()')
    expect(await branch.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
  })

  test.each(['utf8mb4_bin', 'latin1_swedish_ci'])(
    'each branch begins as a new connection of a pool with the collation %s does',
    async (charset) => {
      const user = `user_${charset}`
      const prepare = `set global log_bin_trust_function_creators = 1; create user ${user}; create role if not exists payroll, clerks;
        create function promote() returns int sql security invoker begin set role payroll; return 1; end;
        grant payroll to ${user}; grant clerks to ${user}; set default role clerks ${kind === 'MySQL' ? 'to' : 'for'} ${user};
        grant all on own_${databases + 1}.* to ${user}; ${kind === 'MySQL' ? `grant xa_recover_admin on *.* to ${user};` : ''}
        set global init_connect = 'set time_zone = "+09:00", @tenant = "anna", @level = 7, @rate = 1.5e0, @key = 0xff00'`
      await using own = await Started.on({}, {}, prepare)
      const pool = createPool({ uri: `${server.url.replace('root@', `${user}@`)}/own_${databases}`, charset })
      const resource = mysql({ pool, capacity: 1, allowRepeatableRead: true })
      try {
        await resource.start(payments)
        const state = `select @@time_zone, @@collation_connection, @@sql_mode, current_role(), @tenant, collation(@tenant), @level, @rate, @key, hex('é')`
        const [expected] = await pool.query(state)
        expect(expected).toMatchObject([{ '@@time_zone': '+09:00', '@level': 7 }])
        for (const change of ['set role payroll', 'select promote()', `set names cp1251, @level = 1`, 'select 1']) {
          const branch = await resource.open({ lockTimeoutMs })
          const [found] = await branch.session.sql.query(state)
          await branch.session.sql.query(change)
          await branch.rollback()
          expect(found).toEqual(expected)
        }
      } finally {
        await own.pool.query(`set global init_connect = ''`)
        await resource.stop()
        await pool.end()
      }
    },
  )

  test('what is sent while a branch ends as one that has only read is not run', async () => {
    await using own = await Started.on()
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query('select * from entry')
    const ending = branch.endReadOnly?.()
    await expect(branch.session.sql.query(insert)).rejects.toThrow('The branch has ended')
    expect(await ending).toEqual({ kind: 'read-only' })
  })

  test('how a service has rows read and values written does not change what the journal says', async () => {
    await using own = await Started.on({
      supportBigNumbers: true,
      bigNumberStrings: true,
      rowsAsArray: true,
      namedPlaceholders: true,
      nestTables: true,
      typeCast: () => 'hidden',
      queryFormat: (text: string) => text.replaceAll('verdict', 'hidden'),
    })
    const results = [Buffer.from(`it's "\\`)] as never[]
    const note = makeNote({ results })
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query(insert)
    expect((await branch.prepare(note)).kind).toBe('prepared')
    expect(await own.resource.inDoubt(0, 10)).toMatchObject([{ id: note.id, history: 'same' }])
    expect(await own.resource.finish(note, 'committed')).toBe('done')
    await own.resource.raiseFloor(groupOf(note.id), parseId(note.id).epoch)
    expect(await own.resource.collect(groupOf(note.id), 10)).toMatchObject({ deleted: 0, logged: [{ id: note.id }] })
    const row = await own.resource.look(note.id)
    expect(row.state === 'committed' && row.results?.map((one) => Buffer.from(one).toString())).toEqual([`it's "\\`])
  })

  test('what the listeners of a pool set for each connection holds in each branch', async () => {
    databases += 1
    await using own = await Started.on()
    own.pool.on('connection', (connection) => void connection.query(`set time_zone = '+05:00', @tenant = 'anna'`))
    const resource = mysql({ pool: own.pool, capacity: 1, allowRepeatableRead: true })
    await resource.start(payments)
    for (const change of [`set time_zone = '+01:00'`, 'use mysql', 'select 1']) {
      const branch = await resource.open({ lockTimeoutMs })
      const [rows] = await branch.session.sql.query<Entry[]>('select concat(@@time_zone, @tenant, database()) as value')
      expect(rows[0]?.value).toMatch(/^\+05:00annaown_/)
      await branch.session.sql.query(change)
      await branch.rollback()
    }
    own.pool.on('connection', (connection) => void connection.query('select none'))
    await expect(mysql({ pool: own.pool, allowRepeatableRead: true }).start(payments)).resolves.toBeDefined()
    await resource.stop()
  })

  test.skipIf(kind === 'MariaDB')(
    'the error for a user who may not see prepared transactions names the missing privilege',
    async () => {
      await using own = await Started.on()
      await own.pool.query('create user if not exists clerk')
      await own.pool.query(`grant all on own_${databases}.* to clerk`)
      const starting = mysql({
        pool: own.pool,
        uri: `${server.url.replace('root@', 'clerk@')}/own_${databases}`,
        allowRepeatableRead: true,
      })
      await expect(starting.start(payments)).rejects.toThrow(`GRANT XA_RECOVER_ADMIN ON *.* TO 'clerk'@'%'`)
    },
  )

  test.each([
    ['innodb_flush_log_at_trx_commit', '2'],
    ['sync_binlog', '0'],
    ...(kind === 'MySQL' ? [['xa_detach_on_prepare', 'OFF']] : []),
  ])('a server with %s = %s is refused, with the statement that fixes it', async (name, value) => {
    await using own = await Started.on()
    expect(await own.resource.examine?.()).toEqual({
      findings: [],
      connectionsLeft: expect.any(Number),
      connections: { server: expect.stringMatching(/.:\d+$/), limit: expect.any(Number), peak: expect.any(Number) },
      tls: 'none',
      grouping: expect.stringMatching(/^grouped/),
      advice: expect.stringMatching(/^The binary log has/),
    })
    await own.pool.query(`set global ${name} = ${value}`)
    expect(await own.resource.examine?.()).toMatchObject({
      findings: [{ severity: 'error', what: expect.stringMatching(`^${name} is ${value}`), cure: expect.any(String) }],
    })
    await own.resource.stop()
    const { message } = await own.resource.start(payments).then(
      () => new Error('it has started'),
      (error: Error) => error,
    )
    const [, statement = 'select none'] = /Run (SET \w+ \w+ = \w+)/.exec(message) ?? []
    expect([message, statement]).toEqual([
      expect.stringContaining(
        `This ${kind} server is not configured for durable two-phase commit. ${name} is ${value}, expected `,
      ),
      expect.stringContaining(name),
    ])
    await own.pool.query(statement)
    await own.resource.start(payments)
  })

  // MySQL needs a plugin for semi-synchronous replication.
  test.runIf(kind === 'MariaDB')('a commit that waits for a semi-synchronous replica is an error', async () => {
    await using own = await Started.on()
    await own.pool.query('set global rpl_semi_sync_master_timeout = 60000, global rpl_semi_sync_master_enabled = ON')
    const waiting = own.pool.query(insert)
    try {
      await expect
        .poll(async () => (await own.resource.examine?.())?.findings, { interval: 500 })
        .toMatchObject([{ severity: 'error', what: expect.stringContaining('synchronous standby') }])
    } finally {
      await own.pool.query('set global rpl_semi_sync_master_enabled = OFF')
      await waiting
    }
  })

  test.each(['read_only', ...(kind === 'MySQL' ? ['super_read_only'] : [])])(
    'a server with %s = ON is an error, even for a privileged user, and the same instance works after the cure',
    async (name) => {
      await using own = await Started.on()
      const admin = await createConnection({ uri: server.url })
      onTestFinished(() => admin.query('set global read_only = OFF').then(() => admin.end()))
      await own.pool.query(`set global ${name} = ON`)
      const findings = (await own.resource.examine?.())?.findings ?? []
      expect(findings).toMatchObject([{ severity: 'error', what: expect.stringContaining(`(${name} is ON`) }])
      const prepare = async () => {
        const note = makeNote()
        const branch = await own.resource.open({ lockTimeoutMs })
        await branch.session.sql.query(insert).catch(() => undefined)
        const { kind } = await branch.prepare(note)
        if (kind === 'prepared') await own.resource.finish(note, 'aborted')
        return kind
      }
      expect(await prepare()).toBe('refused')
      await own.pool.query(/run (SET GLOBAL .*)\.$/.exec(findings[0]?.cure ?? '')?.[1] ?? 'select none')
      expect((await own.resource.examine?.())?.findings).toEqual([])
      expect(await prepare()).toBe('prepared')
    },
  )

  test.each(['read_only', kind === 'MySQL' ? 'transaction_read_only' : 'tx_read_only'])(
    'a write that the server refuses for %s is retryable, its session is closed, and a prepared branch is finished later',
    async (name) => {
      const grants = `create user if not exists clerk@localhost; grant all on \`own%\`.* to clerk@localhost;
        ${kind === 'MySQL' ? 'grant xa_recover_admin on *.* to clerk@localhost' : 'do 0'}`
      await using own = await Started.on({}, {}, grants)
      const resource = mysql({
        uri: `${server.url.replace('root@', 'clerk@')}/own_${databases}`,
        allowRepeatableRead: true,
      })
      const admin = await createConnection({ uri: server.url })
      onTestFinished(async () => {
        await admin.query(`set global ${name} = OFF`)
        await Promise.all([admin.end(), resource.stop()])
      })
      await resource.start(payments)
      const [earlier, note] = [await resource.open({ lockTimeoutMs }), makeNote()]
      await earlier.session.sql.query(`insert into entry values ('b', 'before')`)
      expect(await earlier.prepare(note)).toMatchObject({ kind: 'prepared' })
      await admin.query(`set global ${name} = ON`)

      const branch = await resource.open({ lockTimeoutMs })
      const [[session]] = await branch.session.sql.query<RowDataPacket[]>('select connection_id() as id')
      await branch.rollback() // its next branch has the new default
      const next = await resource.open({ lockTimeoutMs })
      const failure = await next.session.sql.query(insert).catch((error: unknown) => resource.explain(error))
      expect(failure).toMatchObject({ retryable: true, message: expect.stringContaining('database is read-only') })
      await next.rollback()
      const listed = 'select id from information_schema.processlist where id = ?'
      await expect.poll(async () => (await admin.query(listed, [session?.['id']]))[0]).toEqual([])
      expect((await resource.examine?.())?.findings).toMatchObject([{ severity: 'error' }])

      const finished = await resource.finish(note, 'committed')
      await admin.query(`set global ${name} = OFF`)
      if (finished !== 'done') await expect.poll(() => resource.finish(note, 'committed')).toBe('done')
      expect(await own.value('b')).toBe('before')
    },
  )

  test.runIf(kind === 'MariaDB')(
    'phase two leaves its server once a new connection finds the store on another',
    async () => {
      await using own = await Started.on()
      const sessions = async () =>
        (
          await own.pool.query(
            'select id from information_schema.processlist where db = database() and id <> connection_id()',
          )
        )[0]
      await own.resource.identify?.()
      await expect.poll(sessions).toHaveLength(2)
      await own.pool.query('set global server_id = @@server_id + 1') // as a replica has
      await own.resource.identify?.()
      await expect.poll(sessions).toEqual([])
    },
  )

  test('the condition warns about readers of the binary log if the log is on', async () => {
    await using own = await Started.on()
    const [[log]] = await own.pool.query<RowDataPacket[]>('select @@log_bin as isOn')
    const { findings, advice = '' } = (await own.resource.examine?.()) ?? {}
    expect([findings, advice.includes('binary log')]).toEqual([[], log?.['isOn'] === 1])
  })

  test('another instance ends a branch whose session lives, and the first one has room again', async () => {
    await using own = await Started.on({}, { capacity: 1 })
    const other = mysql({ pool: own.pool, allowRepeatableRead: true })
    await other.start(payments)
    for (const ending of ['committed', 'aborted', 'discarded'] as const) {
      const note = makeNote()
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query(`insert into entry values ('${ending}', 'new')`)
      expect((await branch.prepare(note)).kind).toBe('prepared')
      expect(await other.finish(note, ending)).toBe('done')
      expect(await own.value(ending)).toBe(ending === 'committed' ? 'new' : undefined)
      await expect.poll(() => own.resource.open({ lockTimeoutMs }).then((next) => next.rollback())).toBeUndefined()
    }
    await other.stop()
  })

  test('a one-phase commit that a crash has interrupted is completed by the instance that looks for branches', async () => {
    await using own = await Started.on()
    const { id, digest, token } = makeNote()
    const dying = await own.pool.getConnection()
    const name = `verdict_payments_${digest.slice(0, 20)}`
    for (const text of [
      `xa start '${name}'`,
      insert,
      `insert into verdict_branch (id, participant, state, mode, digest, token, xa, written_at)
        values ('${id}', 'payments', 'committed', 'lone', '${digest}', '${token}', '${name}', now() - interval 2 second)`,
      `xa end '${name}'`,
      `xa prepare '${name}'`,
    ])
      await dying.query(text)
    dying.destroy()
    expect(await own.resource.inDoubt(0, 10)).toEqual([])
    expect(await own.value('a')).toBe('once')
    expect(await own.resource.look(id)).toMatchObject({ state: 'committed', mode: 'lone' })
  })

  test('a user who may make no tables works in those that `schemaSql` makes', async () => {
    databases += 1
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(`create database own_${databases}; use own_${databases}; create user limited`)
    const starting = (): Promise<unknown> => resource.start(payments)
    const resource = mysql({
      uri: `${server.url.replace('root@', 'limited@')}/own_${databases}`,
      allowRepeatableRead: true,
    })
    if (kind === 'MySQL') await admin.query('grant xa_recover_admin on *.* to limited')
    await admin.query(
      'create table entry (name varchar(99) primary key, value text); grant select, insert on entry to limited',
    )
    await expect(starting()).rejects.toThrow('verdict mysql schema')
    await admin.query(schemaSql({ user: 'limited' }))
    await admin.query('revoke delete on verdict_call from limited')
    expect(await starting()).not.toHaveProperty('calls')
    await resource.stop()
    await admin.query(schemaSql({ user: 'limited' }))
    await admin.end()
    expect(await starting()).toMatchObject({ calls: expect.any(Object), schedules: expect.any(Object) })
    const note = makeNote()
    const branch = await resource.open({ lockTimeoutMs })
    await branch.session.sql.query(insert)
    expect((await branch.prepare(note)).kind).toBe('prepared')
    expect(await resource.finish(note, 'committed')).toBe('done')
    const other = makeNote()
    expect(await resource.tombstone(other.id, other.digest)).toBe('done')
    await resource.raiseFloor(groupOf(note.id), parseId(note.id).epoch)
    expect(await resource.collect(groupOf(note.id), 10)).toMatchObject({ deleted: 1, logged: [{ id: note.id }] })
    await resource.stop()
  })

  test('a one-phase commit whose last command fails is left to the journal', async () => {
    await using own = await Started.on()
    await using wire = await Wire.to(Number(new URL(server.url).port))
    const resource = mysql({
      pool: own.pool,
      uri: `mysql://root@127.0.0.1:${new URL(wire.url).port}/own_${databases}`,
      allowRepeatableRead: true,
    })
    await resource.start(payments)
    const note = makeNote()
    const branch = await resource.open({ lockTimeoutMs })
    await branch.session.sql.query(insert)
    wire.spoil('xa commit')
    expect((await branch.commit({ ...note, rowAlways: false })).kind).toBe('busy')
    const isRolledBack = kind === 'MySQL' // MariaDB has prepared it by then, and may forget a rollback in a crash
    const state = async (): Promise<string> => (await resource.look(note.id)).state
    await expect.poll(state).toBe(isRolledBack ? 'nothing' : 'committed')
    expect(await own.value('a')).toBe(isRolledBack ? undefined : 'once')
    await resource.stop()
  })

  test('only MariaDB refuses to prepare after a shared lock, which its vote would end, and one phase commits', async () => {
    await using own = await Started.on()
    const share = async () => {
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query('select * from entry lock in share mode')
      return branch
    }
    const [prepared, alone] = [await share(), await share()]
    const note = makeNote()
    const refusal = { kind: 'refused', reason: { message: expect.stringContaining('FOR UPDATE') } }
    expect(await prepared.prepare(note)).toMatchObject(kind === 'MariaDB' ? refusal : { kind: 'prepared' })
    if (kind === 'MySQL') await own.resource.finish(note, 'aborted')
    await alone.session.sql.query(`insert into entry values ('a', 'alone')`)
    expect(await alone.commit({ ...makeNote(), rowAlways: false })).toMatchObject({ kind: 'committed' })
  })

  test('a statement is not repeated if its trigger changes a variable or a table without transactions', async () => {
    const bodies = {
      stamped: 'set new.n = @user',
      audited: 'insert into stamped values (new.n)',
      counted: 'set @changes = @changes + 1',
      logged: 'insert into plain_log values (new.n)',
    }
    const tables = Object.entries(bodies).map(
      ([name, body]) =>
        `create table ${name} (n int); create trigger ${name} before update on ${name} for each row ${body};`,
    )
    await using own = await Started.on({}, {}, tables.join(''))
    await own.pool.query('create table plain_log (n int) engine = MyISAM')
    const query = async (text: string, values: unknown) => (await own.pool.query(text, values as []))[0] as never
    const lasting = []
    for (const name of ['entry', ...Object.keys(bodies)])
      if (await hasLastingTrigger(`update ${name} set n = 1`, query)) lasting.push(name)
    expect(lasting).toEqual(['counted', 'logged'])
  })

  test('after a deadlock each statement reports it, and nothing of the branch stays', async () => {
    await using own = await Started.on({}, {}, `insert into entry values ('x', ''), ('y', '')`)
    const branches = [
      await own.resource.open({ lockTimeoutMs: 9_000 }),
      await own.resource.open({ lockTimeoutMs: 9_000 }),
    ]
    const change = (at: number, name: string): Promise<unknown> =>
      Promise.resolve(branches[at]?.session.sql.query(`update entry set value = ${at + 1} where name = '${name}'`))
    await change(0, 'x')
    await change(1, 'y')
    const failures = await Promise.allSettled([change(0, 'y'), change(1, 'x')])
    const victim = failures.findIndex(({ status }) => status === 'rejected')
    const again = await change(victim, 'x').catch((error: unknown) => own.resource.explain(error))
    expect(again).toMatchObject({ code: 'deadlock', retryable: true })
    expect(await branches[victim]?.prepare(makeNote())).toMatchObject({ kind: 'refused', reason: { code: 'deadlock' } })
    expect(await branches[1 - victim]?.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    expect([await own.value('x'), await own.value('y')]).toEqual([`${2 - victim}`, `${2 - victim}`])
  })

  describeClients(kind, () => server.url)

  describeWaits(kind, () => server.url)
  describeGroups(kind, () => server)
  describeCalls(kind, () => Started.on())
  describeAttempts(
    kind,
    () => server,
    (options) => Started.on(options),
  )
  describeKeys(
    kind,
    () => server,
    (options) => Started.on(options),
  )
  describeQueues(
    kind,
    () => Started.on(),
    () => server.url,
  )

  describe('with unusual settings', () => {
    beforeAll(() =>
      server.restart({
        settings: [
          ...['--autocommit=OFF', '--completion-type=CHAIN', '--innodb-rollback-on-timeout=ON'],
          '--sql-mode=NO_BACKSLASH_ESCAPES,ANSI_QUOTES',
          ...(kind === 'MariaDB' ? ['--maximum-wait_timeout=3600'] : []),
        ],
      }),
    )

    describeUnusualCalls(() => Started.on())

    test.runIf(kind === 'MariaDB')('a prepared session gets the longest timeout that the server allows', async () => {
      await using own = await Started.on()
      const note = makeNote()
      const branch = await own.resource.open({ lockTimeoutMs, budgetMs: 60_000 })
      const { connection } = branch.session.sql as BranchSession
      await branch.session.sql.query(`set sql_mode = 'TRADITIONAL'`)
      await branch.session.sql.query(insert)
      expect((await branch.prepare(note)).kind).toBe('prepared')
      expect(await connection.query('select @@wait_timeout as seconds')).toEqual([{ seconds: 3_600 }])
      expect(await own.resource.finish(note, 'committed')).toBe('done')
    })

    test('floors and tombstones are durable, and texts arrive as they are', async () => {
      await using own = await Started.on()
      const note = makeNote()
      const text = `it's "\\' or 1 = 1 -- `
      const branch = await own.resource.open({ lockTimeoutMs })
      await branch.session.sql.query('insert into entry values (?, ?)', ['a', text])
      expect(await branch.commit({ ...note, rowAlways: false })).toEqual({ kind: 'committed' })
      const other = makeNote()
      expect(await own.resource.tombstone(other.id, other.digest)).toBe('done')
      expect(await own.resource.raiseFloor(groupOf(note.id), parseId(note.id).epoch)).toBe('raised')
      await own.resource.stop()
      await own.resource.start(payments)
      expect([...(await own.resource.floors()).values()]).toEqual([parseId(note.id).epoch])
      expect((await own.resource.look(other.id)).state).toBe('aborted')
      expect(await own.value('a')).toBe(text)
    })

    test.each(['goes on', 'returns'])(
      'an operation that catches a lock time-out and %s cannot commit the rest, which the server has rolled back',
      async (next) => {
        await using own = await Started.on()
        const [holder, branch] = [
          await own.resource.open({ lockTimeoutMs }),
          await own.resource.open({ lockTimeoutMs }),
        ]
        await holder.session.sql.query(insert)
        await branch.session.sql.query(`insert into entry values ('b', 'one half')`)
        const failure = await branch.session.sql.query(insert).catch((error: unknown) => own.resource.explain(error))
        expect(failure).toMatchObject({ code: 'lock-timeout' })
        if (next === 'goes on')
          await branch.session.sql.query(`insert into entry values ('c', 'other half')`).catch(() => undefined)
        expect(await branch.prepare(makeNote())).toMatchObject({ kind: 'refused', reason: { code: 'lock-timeout' } })
        await holder.rollback()
        expect([await own.value('b'), await own.value('c')]).toEqual([undefined, undefined])
      },
    )
  })

  describe('with an account that may have 10 connections', () => {
    async function startLimited(stack: AsyncDisposableStack, user: string) {
      const admin = stack.adopt(await createConnection({ uri: server.url, multipleStatements: true }), (one) =>
        one.end(),
      )
      await admin.query(`create database ${user}; create user ${user}@'127.0.0.1' with max_user_connections 10;
        grant all on ${user}.* to ${user}@'127.0.0.1'`)
      if (kind === 'MySQL') await admin.query(`grant xa_recover_admin on *.* to ${user}@'127.0.0.1'`)
      const pool = stack.adopt(createPool(`mysql://${user}@127.0.0.1:${server.port}/${user}`), (one) => one.end())
      const resource = stack.adopt(mysql({ pool, allowRepeatableRead: true }), (one) => one.stop())
      await resource.start(payments)
      const open = async ({ budgetMs = 60_000 } = {}) =>
        stack.adopt(await resource.open({ lockTimeoutMs, budgetMs }), (one) => one.rollback())
      return { admin, pool, resource, open }
    }

    test('branches may use the whole limit, and free connections for the pool after the peak', async () => {
      await using stack = new AsyncDisposableStack()
      using warn = collectWarnings()
      const { pool, open } = await startLimited(stack, 'peak')
      const branches = []
      while (branches.length < (kind === 'MySQL' ? 8 : 12)) branches.push(await open())
      if (kind === 'MySQL')
        await expect(open({ budgetMs: 0 })).rejects.toMatchObject({
          reason: { code: 'overloaded', message: expect.stringContaining('max_user_connections') },
        })
      for (const branch of branches) await branch.rollback()
      const closed = branches.filter(({ session }) => (session.sql as BranchSession).connection.lost)
      expect(closed).toHaveLength(kind === 'MySQL' ? 2 : 0)
      await vi.waitFor(() => Promise.all([pool.query('select 1'), pool.query('select 1')]))
      expect(JSON.stringify(warn.mock.calls)).not.toContain('max_user_connections')
    })

    test('branches commit on the last two connections, and reuse them', async () => {
      await using stack = new AsyncDisposableStack()
      const { pool, resource, open } = await startLimited(stack, 'tight')
      await pool.query('create table entry (id int auto_increment primary key, session int)')
      await Promise.all(Array.from({ length: 6 }, () => pool.getConnection()))
      for (let round = 0; round < 3; round += 1) {
        const commits = [await open(), await open()].map(async (branch) => {
          const note = makeNote()
          await branch.session.sql.query('insert into entry (session) values (connection_id())')
          await branch.prepare(note)
          return resource.finish(note, 'committed')
        })
        expect(await Promise.all(commits)).toEqual(['done', 'done'])
      }
      const [sessions] = await (await open()).session.sql.query('select count(*) as n from entry group by session')
      expect(sessions).toEqual([{ n: 3 }, { n: 3 }])
    })

    // Other systems have only one loopback address.
    test.runIf(process.platform === 'linux')('another account with the same user name does not count', async () => {
      await using stack = new AsyncDisposableStack()
      const { admin, open } = await startLimited(stack, 'twin')
      await admin.query(`create user twin@'127.0.0.2'`)
      const stream = () => connect({ host: '127.0.0.1', port: server.port, localAddress: '127.0.0.2' })
      const other = stack.adopt(createPool({ user: 'twin', stream }), (one) => one.end())
      await Promise.all(Array.from({ length: 10 }, () => other.getConnection()))
      expect(await ((await open()).session.sql as BranchSession).connection.isLast()).toBe(false)
    })

    test('a branch waits while the pool has all connections', async () => {
      await using stack = new AsyncDisposableStack()
      const { pool, open } = await startLimited(stack, 'busy')
      const taken = await Promise.allSettled(Array.from({ length: 10 }, () => pool.getConnection()))
      const waiting = open()
      await expect(open({ budgetMs: 0 })).rejects.toMatchObject({ reason: { code: 'overloaded', retryable: true } })
      for (const one of taken) if (one.status === 'fulfilled') one.value.destroy()
      await (await waiting).session.sql.query('select 1')
    })
  })

  test('a branch whose server has restarted does not kill the session that now has its connection id', async () => {
    await using own = await Started.on()
    const branch = await own.resource.open({ lockTimeoutMs })
    await branch.session.sql.query(insert)
    const { id } = (branch.session.sql as BranchSession).connection
    await server.restart()
    await expect.poll(() => own.resource.look(makeNote().id).catch(() => undefined)).toBeDefined()
    let stranger = await createConnection(server.url)
    while (stranger.threadId < id) {
      await stranger.end()
      stranger = await createConnection(server.url)
    }
    expect(stranger.threadId).toBe(id)
    await branch.rollback()
    await stranger.query('select 1')
    await stranger.end()
  })
})
