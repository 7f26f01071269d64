import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { mysql } from '@verdict/mysql'
import { postgres } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import { createConnection } from 'mysql2/promise'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import {
  type MysqlPrograms,
  mariaDbPrograms,
  mysqlPrograms,
  performanceSchema,
  startMysql,
} from '../../../infra/servers/mysql.ts'
import { noPgBouncer, pgBouncerProgram, startPgBouncer } from '../../../infra/servers/pgbouncer.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { MysqlScratch } from '../../../packages/cli/src/trial/mysql.ts'
import { participantTables, withDatabase } from '../../../packages/cli/src/trial/scratch.ts'
import { password, refusal, startTrial } from './command.ts'

vi.setConfig({ testTimeout: 300_000, hookTimeout: 120_000 })
const polling = { timeout: 60_000, interval: 5 }

/**
 * A server with the databases `shop`, which has a prepared transaction, and `vacant`. The role `maker` may create
 * databases, and `clerk` may not.
 */
interface Server {
  readonly url: string
  /** Statements that list prepared transactions, and everything else that a trial must leave unchanged. */
  readonly lists: readonly [prepared: string, ...others: string[]]
  /** The prefix of Verdict's tables. */
  readonly prefix: string
  sql(database: string, text: string): Promise<unknown>
  stop(): Promise<void>
}

async function postgresServer(): Promise<Server> {
  const server = await startPostgres()
  const sql: Server['sql'] = (database, text) => query({ url: withDatabase(server.url, database) }, text)
  const rules = join(server.data, 'pg_hba.conf')
  writeFileSync(rules, `host all clerk 127.0.0.1/32 scram-sha-256\n${readFileSync(rules, 'utf8')}`)
  for (const text of [
    'select pg_reload_conf()',
    'create role maker login createdb connection limit 20',
    `create role clerk login password '${password}' connection limit 20`,
    'create database shop owner maker',
    'create database vacant owner clerk',
  ])
    await query(server, text)
  await sql('shop', 'set role maker; create table orders (id int)')
  await sql('shop', `set role maker; begin; insert into orders values (1); prepare transaction 'verdict_payments_1'`)
  const lists = [
    'select gid from pg_prepared_xacts',
    'select datname from pg_database order by 1',
    'select nspname from pg_namespace order by 1',
  ] as const
  return { url: server.url, lists, prefix: 'verdict.', sql, stop: () => server.stop() }
}

async function mysqlServer(programs: MysqlPrograms): Promise<Server> {
  const server = await startMysql({
    ...programs,
    settings: [...programs.settings, ...(programs.kind === 'MySQL' ? performanceSchema : [])],
  })
  const sql: Server['sql'] = async (database, text) => {
    const client = await createConnection({ uri: `${server.url}/${database}`, multipleStatements: true })
    try {
      return (await client.query(text))[0]
    } finally {
      await client.end()
    }
  }
  for (const user of ['maker', 'clerk', 'guest'])
    await sql('', `create user ${user} identified by '${password}' with max_user_connections 20`)
  await sql(
    '',
    'create database shop; create database vacant; grant all on vacant.* to clerk, guest; grant all on *.* to maker',
  )
  if (programs.kind === 'MySQL') await sql('', 'grant xa_recover_admin on *.* to clerk')
  const xa = `'verdict-call_payments_1'` // which a participant named "payments" would commit
  await sql(
    'shop',
    `create table orders (id int); xa start ${xa}; insert into orders values (1); xa end ${xa}; xa prepare ${xa}`,
  )
  return {
    url: `${server.url}?allowPublicKeyRetrieval=true`, // a password without TLS needs the server's key
    lists: ['xa recover', 'show databases', 'show tables'],
    prefix: 'verdict_',
    sql,
    stop: () => server.stop(),
  }
}

for (const kind of ['PostgreSQL', 'MySQL', 'MariaDB'] as const) {
  const programs = { PostgreSQL: undefined, MySQL: mysqlPrograms, MariaDB: mariaDbPrograms }[kind]?.()
  describe.skipIf(kind !== 'PostgreSQL' && programs === undefined)(`on ${kind}`, () => {
    let server: Server
    let before: unknown
    const urlOf = (role: string, database: string): string =>
      withDatabase(server.url, database).replace(/\/\/\w+@/, `//${role}:${password}@`)
    const state = (): Promise<unknown> =>
      Promise.all(['shop', 'vacant'].flatMap((database) => server.lists.map((text) => server.sql(database, text))))
    const expectPrepared = async (): Promise<void> =>
      expect(await server.sql('shop', server.lists[0])).not.toHaveLength(1)

    const emptyVacant = (): Promise<unknown> =>
      server.sql('vacant', programs ? 'drop database vacant; create database vacant' : 'drop schema verdict cascade')

    beforeAll(async () => {
      server = await (programs ? mysqlServer(programs) : postgresServer())
      before = await state()
    })
    afterEach(async () => expect(await state()).toEqual(before))
    afterAll(() => server.stop())

    test('two whole trials run at once, in a new and in an empty database, and pass only with the lock-wait rules', async () => {
      const first = startTrial(urlOf('maker', 'shop'))
      await vi.waitFor(expectPrepared, polling)
      const second = startTrial(urlOf('clerk', 'vacant'), '--in-place')
      const reports = await Promise.all([first.report(), second.report()])
      await emptyVacant()
      for (const report of reports) {
        expect(report.failed).toEqual([])
        expect(report).toMatchObject({ server: expect.stringContaining(kind) })
        expect(report.passed.length).toBeGreaterThan(100)
        expect(report.passed.filter((rule) => /crash|failover|read-only store/.test(rule))).toEqual([])
      }
      // On MySQL and MariaDB, `clerk` may not read lock waits.
      expect(reports.map(({ result }) => result)).toEqual(['passed', programs ? 'incomplete' : 'passed'])
      expect(reports[0].passed).toContainEqual(expect.stringMatching(/^lockWaits:/))
    })

    test('a wrong password, a missing privilege and a database in use are refused with their remedies', async () => {
      expect(await refusal(urlOf('clerk', 'vacant').replace('@', 'x@'))).toMatch(/Check (the|user and) password/)
      expect(await refusal(urlOf('clerk', 'vacant'))).toMatch(/could not be created.*--in-place/)
      expect(await refusal(urlOf('maker', 'shop'), '--in-place')).toContain('is not empty')
      if (kind === 'MySQL') expect(await refusal(urlOf('guest', 'vacant'))).toContain('GRANT XA_RECOVER_ADMIN')
    })

    test.runIf(programs)('a connection that is led to another database is refused', async () => {
      await server.sql('', `create user stray identified by '${password}'; grant create, drop on *.* to stray`)
      if (kind === 'MySQL') await server.sql('', 'grant xa_recover_admin on *.* to stray')
      await server.sql('', `set global init_connect = 'use shop'`)
      try {
        expect(await refusal(urlOf('stray', 'shop'))).toContain('reached shop instead')
      } finally {
        await server.sql('', `set global init_connect = ''`)
      }
    })

    test('Ctrl-C leaves nothing behind', async () => {
      const trial = startTrial(urlOf('maker', 'shop'))
      await vi.waitFor(expectPrepared, polling)
      trial.child.kill('SIGINT')
      expect(await trial.report()).toMatchObject({ result: 'interrupted', leftovers: [] })
    })

    test('the next trial lists the statements that remove the leftovers of a killed one', async () => {
      const { child } = startTrial(urlOf('maker', 'shop'))
      await vi
        .waitFor(async () => {
          child.kill('SIGCONT')
          await expectPrepared()
          child.kill('SIGSTOP')
          await state() // lets a statement that was sent already take effect
          await expectPrepared()
        }, polling)
        .finally(() => child.kill('SIGKILL'))
      const { result, leftovers } = await startTrial(urlOf('maker', 'shop')).report()
      expect(result).toBe('failed')
      expect(leftovers[0]?.what).toBe('a prepared transaction')
      for (const { database, statements } of leftovers) for (const text of statements) await server.sql(database, text)
    })

    test('the journal stays if a service starts to use the empty database', async () => {
      const trial = startTrial(urlOf('clerk', 'vacant'), '--in-place')
      await vi.waitFor(expectPrepared, polling)
      const [column, value] = programs ? ['', ''] : [', xid', `, '1'`]
      const journal = `${server.prefix}branch`
      await server.sql(
        'vacant',
        `insert into ${journal} (id, participant, state, digest${column}) values ('a', 'orders', 'aborted', 'd'${value})`,
      )
      trial.child.kill('SIGTERM')
      await trial.report()
      expect(await server.sql('vacant', `select participant from ${journal}`)).toEqual([{ participant: 'orders' }])
      await emptyVacant()
    })

    test.runIf(programs)('tables that a service creates just after the check for emptiness are not used', async () => {
      const uri = urlOf('clerk', 'vacant')
      const scratch = new MysqlScratch(uri, { inPlace: true })
      await scratch.connect()
      const client = await createConnection(uri)
      await client.end()
      const driver: { query: (options: { sql?: string }, values: unknown) => Promise<unknown> } =
        Object.getPrototypeOf(client)
      const send = driver.query
      const spy = vi.spyOn(driver, 'query').mockImplementation(async function (this: unknown, options, values) {
        const result = await send.call(this, options, values)
        if (options.sql?.includes('information_schema.tables')) {
          spy.mockRestore()
          const service = mysql({ uri, capacity: 1, allowRepeatableRead: true })
          await service.start({ participant: participantName('orders') })
          await service.stop()
        }
        return result
      })
      try {
        await expect(scratch.create()).rejects.toThrow('already exists')
      } finally {
        await scratch.close()
      }
      await emptyVacant()
    })

    test('the empty tables of an idle service are not dropped, and the next trial does not use them', async () => {
      const url = urlOf('clerk', 'vacant')
      const trial = startTrial(url, '--in-place')
      await vi.waitFor(expectPrepared, polling)
      const service = programs
        ? mysql({ uri: url, capacity: 1, allowRepeatableRead: true })
        : postgres({ connectionString: url, capacity: 1 })
      await service.start({ participant: participantName('orders') })
      await service.stop()
      trial.child.kill('SIGTERM')
      expect(await trial.report()).toMatchObject({ result: 'interrupted', leftovers: [] })
      expect(await refusal(url, '--in-place')).toContain('is not empty')
      for (const table of participantTables)
        expect(await server.sql('vacant', `select participant from ${server.prefix}${table}`)).toEqual([])
      await emptyVacant()
    })
  })
}

describe('other setups', () => {
  test('a database that silently loses writes fails, and keeps no data of the trial', async () => {
    await using server = await startPostgres()
    await query(
      server,
      `create function lose() returns trigger language plpgsql as 'begin return null; end';
      create function spoil() returns event_trigger language plpgsql as $$ declare name text; begin
        for name in select object_identity from pg_event_trigger_ddl_commands() where object_type = 'table' and object_identity ~ 'verdict_trial' loop
          execute format('create trigger lose before insert on %s for each row execute function lose()', name);
        end loop; end $$;
      create event trigger spoil on ddl_command_end when tag in ('CREATE TABLE') execute function spoil()`,
    )
    const { result, failed } = await startTrial(server.url, '--in-place').report()
    expect(result).toBe('failed')
    expect(failed.map(({ check }) => check)).toContain('operations see what their own branch wrote, and no others do')
    expect(
      await query(
        server,
        `select gid from pg_prepared_xacts union select participant from verdict.branch union select tablename from pg_tables where tablename ~ 'trial'`,
      ),
    ).toEqual([])
  })

  test.each([
    ['max_prepared_transactions is 0', { maxPreparedTransactions: 0 }],
    ['Only 8 of 8 prepared transactions are free', { maxPreparedTransactions: 8 }],
    ['fsync is off', { settings: { fsync: 'off' } }],
  ])('a server is refused with "%s"', async (message, options) => {
    await using server = await startPostgres(options)
    expect(await refusal(server.url)).toContain(message)
  })

  test('a pooler is refused in transaction mode, and passes in session mode', async ({ skip }) => {
    const program = pgBouncerProgram() ?? skip(noPgBouncer)
    const options = ['--in-place', '--proxy', 'session', '--durability', 'trust-storage']
    await using server = await startPostgres({ settings: { fsync: 'off' } })
    await using sharing = await startPgBouncer(program, { server: server.url, mode: 'transaction' })
    expect(await refusal(sharing.url)).toContain('direct address')
    expect(await refusal(sharing.url, ...options)).toContain('probably a pooler in transaction mode')
    await query(server, 'drop schema if exists verdict cascade')
    await using keeping = await startPgBouncer(program, { server: server.url, mode: 'session' })
    expect(await startTrial(keeping.url, ...options).report()).toMatchObject({ result: 'passed', failed: [] })
  })
})
