import { setTimeout } from 'node:timers/promises'
import { connect } from '@verdict/client'
import { type MysqlSession, mysql, schemaSql } from '@verdict/mysql'
import { defineParticipant, operation, type Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import { startInProcess } from '@verdict/testing'
import { createConnection, createPool, type RowDataPacket } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import type { BranchSession } from '../../../packages/mysql/src/branch/session.ts'
import { makeNote } from '../../../packages/participant/test/make-note.ts'

const longMs = 20_000
/** On a busy machine, an opening with a late pin takes longer than the default pause. */
const snapshotOptions = { budgetMs: longMs, maxPauseMs: 1_000 }
const total = 'select cents from account'

function bank<Session extends MysqlSession | PostgresSession>(
  name: string,
  resource: Resource<Session>,
  run: (session: Session, text: string) => Promise<number>,
) {
  return defineParticipant({
    name,
    resource,
    operations: {
      add: operation({
        input: z.number(),
        async run(cents, session: Session) {
          await run(session, `update account set cents = cents + ${cents}`)
        },
      }),
      total: operation({ input: z.undefined(), run: (_, session: Session) => run(session, total) }),
    },
  })
}

type Bank = ReturnType<typeof bank<MysqlSession>>

async function onMysql({ sql }: MysqlSession, text: string): Promise<number> {
  return Number((await sql.query<RowDataPacket[]>(text))[0][0]?.['cents'])
}

async function onPostgres({ sql }: PostgresSession, text: string): Promise<number> {
  return Number((await sql.query<{ cents: number }>(text)).rows[0]?.cents)
}

/** Lets each snapshot of the resource be pinned late. */
function withLatePin(resource: Resource<MysqlSession>): Resource<MysqlSession> {
  const open = resource.open.bind(resource)
  resource.open = async (options) => {
    const branch = await open(options)
    const steps = branch.snapshot?.()
    if (steps === undefined) return branch
    const pin = steps.pin.bind(steps)
    steps.pin = () => setTimeout(60).then(pin)
    return Object.assign(branch, { snapshot: () => steps })
  }
  return resource
}

/** Repeats `write` until `read` has ended. */
async function whileWriting(write: () => Promise<unknown>, read: () => Promise<void>): Promise<void> {
  const reading = new AbortController()
  const repeat = async (): Promise<void> => {
    while (!reading.signal.aborted) await write()
  }
  await Promise.all([repeat(), read().finally(() => reading.abort())])
}

/** Opens a snapshot up to its closed gate. */
async function closeGate(resource: Resource<MysqlSession>, withinMs = longMs) {
  const branch = await resource.open({ lockTimeoutMs: longMs })
  const steps = branch.snapshot?.()
  if (steps === undefined) throw new Error('the resource has snapshots')
  await steps.join()
  return { branch, steps, closed: steps.close(withinMs) }
}

async function openSnapshot(resource: Resource<MysqlSession>): Promise<MysqlSession> {
  const { branch, steps, closed } = await closeGate(resource)
  await closed
  await steps.pin()
  await steps.reopen()
  return branch.session
}

describe.each([
  ['MySQL', mysqlPrograms()],
  ['MariaDB', mariaDbPrograms()],
] as const)('on %s', (kind, programs) => {
  if (programs === undefined) {
    test.skip('there is no server')
    return
  }
  let server: MysqlServer
  beforeAll(async () => {
    server = await startMysql(programs)
  })
  afterAll(() => server.stop())

  async function administer(text: string): Promise<void> {
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(text)
    await admin.end()
  }

  /** Returns the address of a new database with one account. */
  async function createBank(name: string, more = ''): Promise<string> {
    await administer(`create database ${name}; use ${name}; create table account (id int primary key, cents int);
      insert into account values (1, 100); ${more}`)
    return `${server.url}/${name}`
  }

  async function started(stack: AsyncDisposableStack, resource: Resource<MysqlSession>) {
    await resource.start({ participant: participantName('payments') })
    stack.defer(() => resource.stop())
    return resource
  }

  test('the sum over this server and PostgreSQL is right in each snapshot while transfers run', async () => {
    await using stack = new AsyncDisposableStack()
    const other = await startPostgres()
    stack.defer(() => other.stop())
    await query(other, 'create table account as select 100 as cents')
    const { world } = stack.use(await startInProcess())
    stack.use(
      await bank('north', mysql({ uri: await createBank('north'), allowRepeatableRead: true }), onMysql).serve({
        world,
      }),
    )
    stack.use(
      await bank(
        'south',
        withLatePin(mysql({ uri: await createBank('south'), allowRepeatableRead: true })),
        onMysql,
      ).serve({ world }),
    )
    stack.use(await bank('west', postgres({ connectionString: other.url }), onPostgres).serve({ world }))
    const verdict = stack.use(await connect({ world, owner: 'reports' }))
    const names = ['north', 'south', 'west']
    const transfer = () =>
      verdict.transaction(async (tx) => {
        for (const name of names) await tx.on<Bank>(name).add(name === 'north' ? -2 : 1)
      })
    await whileWriting(transfer, async () => {
      for (const seen = new Set<number>(); seen.size < 4;) {
        const { value } = await verdict.snapshot(
          names,
          (s) => Promise.all(names.map((name) => s.on<Bank>(name).total(undefined))),
          snapshotOptions,
        )
        expect(value.reduce((sum, cents) => sum + cents)).toBe(300)
        seen.add(Math.min(...value))
      }
    })
  })

  test('a late pin does not show a one-phase commit without the one before it', async () => {
    await using stack = new AsyncDisposableStack()
    const { world } = stack.use(await startInProcess())
    stack.use(
      await bank('cause', mysql({ uri: await createBank('cause'), allowRepeatableRead: true }), onMysql).serve({
        world,
      }),
    )
    stack.use(
      await bank(
        'effect',
        withLatePin(mysql({ uri: await createBank('effect'), allowRepeatableRead: true })),
        onMysql,
      ).serve({ world }),
    )
    const verdict = stack.use(await connect({ world, owner: 'reports' }))
    const names = ['cause', 'effect']
    const writeInTurn = async (): Promise<void> => {
      for (const name of names) await verdict.transaction((tx) => tx.on<Bank>(name).add(1))
    }
    await whileWriting(writeInTurn, async () => {
      for (const seen = new Set<number>(); seen.size < 4;) {
        const { value } = await verdict.snapshot(
          names,
          (s) => Promise.all([s.on<Bank>('cause').total(undefined), s.on<Bank>('effect').total(undefined)]),
          snapshotOptions,
        )
        expect(value[0] - value[1]).toBeOneOf([0, 1])
        seen.add(value[0])
      }
    })
  })

  test('a snapshot refuses what would read a later moment, also behind views and functions', async () => {
    await using stack = new AsyncDisposableStack()
    const uri = await createBank(
      'hidden',
      `set global log_bin_trust_function_creators = 1;
      create function plain() returns int reads sql data return (${total});
      create function held() returns int reads sql data return (${total} lock in share mode);
      create view behind as select held() as cents`,
    )
    const session = await openSnapshot(await started(stack, mysql({ uri, allowRepeatableRead: true })))
    await administer('update hidden.account set cents = 0')
    for (const [text, why] of [
      [`${total} /*!50000 lock in share mode */`, 'takes no row locks'],
      [`set @cents = (${total})`, 'only single queries'],
      ['select held() as cents', 'held, which locks rows'],
      ['select cents from behind', 'held, which locks rows'],
    ] as const)
      await expect(onMysql(session, text)).rejects.toThrow(why)
    expect(await onMysql(session, 'select plain() as cents')).toBe(100)
  })

  test('a snapshot finds locks in the schemas that it names, and reads no other schema', async () => {
    await using stack = new AsyncDisposableStack()
    const uri = await createBank(
      'tenants',
      `set global log_bin_trust_function_creators = 1;
      create database first; create database second; create database third; create database unnamed;
      create function second.held() returns int reads sql data return (select cents from tenants.account lock in share mode);
      create view first.behind as select second.held() as cents;
      create function third.shared() returns int reads sql data return (select cents from tenants.account lock in share mode);
      create function unnamed.plain() returns int reads sql data return (select cents from tenants.account lock in share mode);
      create function plain() returns int reads sql data return (${total})`,
    )
    const session = await openSnapshot(await started(stack, mysql({ uri, allowRepeatableRead: true })))
    await administer('update tenants.account set cents = 0')
    await expect(onMysql(session, 'select cents from first.behind')).rejects.toThrow('held, which locks rows')
    expect(await onMysql(session, 'select plain() as cents from account a where a.cents > 1.5')).toBe(100)
    await session.sql.query('use third')
    await expect(onMysql(session, 'select shared() as cents')).rejects.toThrow('shared, which locks rows')
  })

  test('the search for schemas does not replace the result of FOUND_ROWS()', async () => {
    await using stack = new AsyncDisposableStack()
    const resource = await started(stack, mysql({ uri: await createBank('paged', 'do 0'), allowRepeatableRead: true }))
    const session = await openSnapshot(resource)
    const found = 'select found_rows() as cents from account z where z.cents > 0'
    await onMysql(session, 'select sql_calc_found_rows cents from account, (select 1 union select 2) two limit 1')
    expect(await onMysql(session, found)).toBe(2)
    await expect(onMysql(await openSnapshot(resource), found)).rejects.toThrow('Select FOUND_ROWS() by itself')
  })

  test.each([
    ['truncated', 'truncate account', 'A table in «select cents from account» was created, truncated or rebuilt'],
    ['reduced', 'alter table account drop partition low', 'account lost a partition'],
  ])('a snapshot notices a table that was %s, but only if it reads that table', async (name, migration, change) => {
    await using stack = new AsyncDisposableStack()
    const uri = await createBank(
      name,
      `drop table account; create table account (id int primary key, cents int)
      partition by range (id) (partition low values less than (5), partition high values less than (9));
      create table other (id int primary key) partition by hash (id) partitions 2`,
    )
    const { branch, steps, closed } = await closeGate(await started(stack, mysql({ uri, allowRepeatableRead: true })))
    await closed
    await steps.pin()
    await steps.reopen()
    await administer(`use ${name}; ${migration}`)
    await branch.session.sql.query('select id from other')
    expect(await steps.findRefusal?.()).toBeUndefined()
    await branch.session.sql.query(total).catch(() => undefined)
    expect(await steps.findRefusal?.()).toMatchObject({ message: expect.stringContaining(change) })
  })

  test('a user with only the documented privileges takes snapshots, but not of a view that it cannot inspect', async () => {
    await using stack = new AsyncDisposableStack()
    const uri = await createBank(
      'limited',
      `create view opaque as ${total}; create user app; grant select on account to app; grant select on opaque to app;
      ${kind === 'MySQL' ? 'grant xa_recover_admin on *.* to app;' : ''} ${schemaSql({ user: 'app' })}`,
    )
    const session = await openSnapshot(
      await started(stack, mysql({ uri: uri.replace('root', 'app'), allowRepeatableRead: true })),
    )
    expect(await onMysql(session, total)).toBe(100)
    await expect(onMysql(session, 'select cents from opaque')).rejects.toThrow('may not read')
  })

  test.each(['read committed', 'serializable'])('a snapshot stays at its moment if the pool uses %s', async (level) => {
    await using stack = new AsyncDisposableStack()
    const database = level.replace(' ', '_').concat('_bank')
    const pool = createPool({ uri: await createBank(database) })
    stack.defer(() => pool.end())
    pool.pool.on('connection', (one) => one.query(`set session transaction isolation level ${level}`))
    const session = await openSnapshot(await started(stack, mysql({ pool, allowRepeatableRead: true })))
    await administer(`update ${database}.account set cents = 0`)
    await session.sql.query(`set transaction isolation level ${level}`)
    expect(await onMysql(session, total)).toBe(100)
  })

  test('the server opens the gate of a process that hangs, and the waiting commit outlasts its lock timeout', async () => {
    await using stack = new AsyncDisposableStack()
    const resource = await started(stack, mysql({ uri: await createBank('frozen'), allowRepeatableRead: true }))
    const writer = await resource.open({ lockTimeoutMs: 1 })
    await writer.session.sql.query('update account set cents = 0')
    const { branch, steps, closed } = await closeGate(resource, 1_500)
    // A process that hangs does not close its connection.
    const destroy = vi.spyOn((branch.session.sql as BranchSession).connection, 'destroy').mockReturnValue()
    await closed
    expect(await writer.commit({ ...makeNote(), rowAlways: false })).toEqual({ kind: 'committed' })
    destroy.mockRestore()
    await expect(steps.pin()).rejects.toThrow()
    await branch.rollback()
  })

  test.runIf(kind === 'MariaDB')('the gate does not close while a one-phase commit is left prepared', async () => {
    await using stack = new AsyncDisposableStack()
    const resource = await started(stack, mysql({ uri: await createBank('interrupted'), allowRepeatableRead: true }))
    const { id, digest, token } = makeNote()
    const xa = `'verdict_payments_0'`
    await administer(`xa start ${xa}; insert into interrupted.verdict_branch (id, participant, state, mode, digest, token, xa)
      values ('${id}', 'payments', 'committed', 'lone', '${digest}', '${token}', ${xa}); xa end ${xa}; xa prepare ${xa}`)
    const { branch, closed } = await closeGate(resource, 250)
    await expect(closed).rejects.toThrow('timed out')
    await branch.rollback()
  })
})
