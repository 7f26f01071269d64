import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect, TransactionAborted, type Verdict } from '@verdict/client'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { type MysqlSession, mysql } from '@verdict/mysql'
import { defineParticipant, type Resource, type ServeOptions } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { startInProcess } from '@verdict/testing'
import { createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import {
  type MysqlPrograms,
  mariaDbPrograms,
  mysqlPrograms,
  startMysql,
  withPerformanceSchema,
} from '../../../infra/servers/mysql.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'

const programs = [mysqlPrograms(), mariaDbPrograms()].filter((found) => found !== undefined)
const createAccount = 'create table account (id int primary key, cents int); insert into account values (1, 0)'
const addCent = 'update account set cents = cents + 1 where id = 1'

/** No lock timeout can end a deadlock of these tests, except where a test sets another one. */
const patient = { settings: { lockTimeoutMs: 60_000 } }
const once = { retry: 'never', budgetMs: 120_000 } as const

const stack = new AsyncDisposableStack()
const urls = new Map<string, string>()
let world: NonNullable<ServeOptions['world']>
let verdict: Verdict
/** The second call of each transaction waits until all first calls have their locks. */
let firstCalls = { left: 0, done: Promise.withResolvers<void>() }

function bank<Session extends object>(
  name: string,
  resource: Resource<Session>,
  add: (session: Session) => Promise<unknown>,
  pause?: (session: Session) => Promise<unknown>,
) {
  const input = z.null()
  const first = async (_: null, session: Session): Promise<void> => {
    await add(session)
    firstCalls.left -= 1
    if (firstCalls.left === 0) firstCalls.done.resolve()
  }
  const afterFirstCalls = (work: typeof pause) => async (_: null, session: Session) => {
    await firstCalls.done.promise
    await work?.(session)
  }
  const operations = {
    first: { input, run: first },
    second: { input, run: afterFirstCalls(add) },
    slow: { input, run: afterFirstCalls(pause) },
  }
  return defineParticipant({ name, resource, operations })
}

type Bank = ReturnType<typeof bank>

function mysqlBank(name: string, uri: string) {
  const run = (text: string) => (session: MysqlSession) => session.sql.query(text)
  return bank(name, mysql({ uri, allowRepeatableRead: true }), run(addCent), run('do sleep(0.5)'))
}

/**
 * Starts a server with the databases `bank` and `hidden`. The user `app` may use the second, and has none of the
 * optional privileges.
 */
async function startServer(found: MysqlPrograms): Promise<void> {
  const server = stack.use(await startMysql(found.kind === 'MySQL' ? withPerformanceSchema(found) : found))
  const admin = await createConnection({ uri: server.url, multipleStatements: true })
  for (const name of ['bank', 'hidden']) await admin.query(`create database ${name}; use ${name}; ${createAccount}`)
  await admin.query(`create user app@'%', app@localhost; grant all on hidden.* to app@'%', app@localhost`)
  if (found.kind === 'MySQL') await admin.query(`grant xa_recover_admin on *.* to app@'%', app@localhost`)
  await admin.end()
  urls.set(found.kind.toLowerCase(), server.url)
}

function interactive(first: string, second: string): Promise<unknown> {
  return verdict.transaction(async (tx) => {
    await tx.on<Bank>(first).first(null)
    await tx.on<Bank>(second).second(null)
  }, once)
}

function oneShot(first: string, second: string): Promise<unknown> {
  return verdict.submit([verdict.call<Bank>(first).first(null), verdict.call<Bank>(second).second(null)], once)
}

/**
 * Runs one transaction for each bank, which locks the account there and then in the next bank. Returns the reasons of
 * those that were aborted.
 */
async function runCycle(run: typeof interactive, banks: readonly string[]) {
  firstCalls = { left: banks.length, done: Promise.withResolvers() }
  const results = await Promise.allSettled(banks.map((name, at) => run(name, banks[(at + 1) % banks.length] ?? '')))
  return results.flatMap((result) => {
    if (result.status === 'fulfilled') return []
    if (!(result.reason instanceof TransactionAborted)) throw result.reason
    return [result.reason.reason]
  })
}

describe.skipIf(programs.length < 2)('with two instances on MySQL and two on MariaDB', () => {
  beforeAll(async () => {
    await Promise.all(programs.map(startServer))
    world = stack.use(await startInProcess()).world
    for (const [name, url] of [...urls, ...urls])
      stack.use(await mysqlBank(name, `${url}/bank`).serve({ world, ...patient }))
    verdict = stack.use(await connect({ world, owner: 'teller' }))
  })
  afterAll(() => stack.disposeAsync())

  test.each([
    ['interactive', interactive],
    ['one-shot', oneShot],
  ])('one of two %s transactions in a cycle is aborted as a deadlock, and the other commits', async (_, run) => {
    for (const banks of [[...urls.keys()], [...urls.keys()].toReversed()]) {
      const message = expect.stringMatching(/\(a row of bank\.account\).*\(a row of bank\.account\)/)
      expect(await runCycle(run, banks)).toMatchObject([{ code: 'deadlock', retryable: true, message }])
    }
  })

  test.each([
    ['mysql', 'mariadb'],
    ['mariadb', 'mysql'],
  ])(
    'waiting in %s for a holder that is slow in %s is no deadlock, even right after a real one',
    async (here, there) => {
      expect(await runCycle(interactive, [here, there])).toMatchObject([{ code: 'deadlock' }])
      firstCalls = { left: 2, done: Promise.withResolvers() }
      const slow = verdict.transaction(async (tx) => {
        await tx.on<Bank>(here).first(null)
        await tx.on<Bank>(there).slow(null)
      }, once)
      await expect(Promise.all([slow, interactive(there, here)])).resolves.toHaveLength(2)
    },
  )

  test('without the optional privileges a deadlock ends with a lock timeout, and no failure is reported', async () => {
    await using services = new AsyncDisposableStack()
    const events: string[] = []
    for (const [name, url] of urls) {
      const hidden = mysqlBank(`hidden-${name}`, `${url.replace('root', 'app')}/hidden`)
      const onEvent = ({ kind }: { readonly kind: string }): void => void events.push(kind)
      services.use(await hidden.serve({ world, settings: { lockTimeoutMs: 1_000 }, onEvent }))
    }
    const reasons = await runCycle(interactive, ['hidden-mysql', 'hidden-mariadb'])
    expect(new Set(reasons.map(({ code }) => code))).toEqual(new Set(['lock-timeout']))
    expect(events).not.toContain('failed')
  })

  test('a cycle through PostgreSQL, MySQL, MariaDB and LMDB has one victim, whose error names all four', async () => {
    await using services = new AsyncDisposableStack()
    const path = services.adopt(mkdtempSync(join(tmpdir(), 'verdict-cycle-')), (folder) =>
      rmSync(folder, { recursive: true, force: true }),
    )
    const server = services.adopt(await startPostgres(), (started) => started.stop())
    await query(server, createAccount)
    const addRow = ({ sql }: PostgresSession) => sql.query(addCent)
    const addKey = ({ store }: LmdbSession) => store.put('account', 1)
    services.use(
      await bank('postgres', postgres({ connectionString: server.url }), addRow).serve({ world, ...patient }),
    )
    services.use(await bank('lmdb', lmdb({ path, durability: 'weak' }), addKey).serve({ world, ...patient }))
    const banks = ['postgres', 'mysql', 'mariadb', 'lmdb']
    for (const run of [interactive, oneShot]) {
      const reasons = await runCycle(run, banks)
      expect(reasons).toMatchObject([{ code: 'deadlock' }])
      for (const name of banks) expect(reasons[0]?.message).toContain(`waits in ${name} (`)
    }
  })
})
