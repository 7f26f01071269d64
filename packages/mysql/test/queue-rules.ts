import type { CallTry, DeferredCallStore, OpenCall } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId, groupOf, participantName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import type { PoolConnection, RowDataPacket } from 'mysql2/promise'
import { describe, expect, onTestFinished, test } from 'vitest'
import { makeNote } from '../../participant/test/make-note.ts'
import { type MysqlSession, mysql, schemaSql } from '../src/index.ts'
import { callsOf, keep, type TestDatabase } from './call-rules.ts'

const payments = { participant: participantName('payments') }
const options = { lockTimeoutMs: 1_000, budgetMs: 10_000 }
const group = groupOf(makeNote().id)
const requested = { groups: [group], operations: ['publish', 'idle'] }
const claiming = { groups: [group], operations: ['publish'], isInterrupted: false, leaseMs: 15_000 }
const reason = { code: 'down', message: 'no answer', retryable: true }

async function select(own: TestDatabase, text: string): Promise<RowDataPacket[]> {
  return (await own.pool.query<RowDataPacket[]>(text))[0]
}

async function claimed(claim: Promise<CallTry | undefined> | undefined): Promise<CallTry> {
  const attempt = await claim
  if (attempt === undefined) throw new Error('Expected a call to be claimed.')
  return attempt
}

async function keepOne(own: TestDatabase): Promise<CallKey> {
  const note = makeNote()
  await keep(own, note, [1])
  return callKey(note.id, 1)
}

/** The rows that the server has read so far, including index entries that the storage engine has filtered out. */
async function rowsRead(own: TestDatabase): Promise<number> {
  const handlers = await select(
    own,
    `show global status where variable_name regexp '^Handler_(read_(key|next|prev|first|last)|icp_attempts)'`,
  )
  const filtered = await select(
    own,
    `select count as Value from information_schema.innodb_metrics where name = 'icp_attempts'`,
  )
  return [...handlers, ...filtered].reduce((sum, row) => sum + Number(row['Value']), 0)
}

/** Rows of each kind in the backlog. A statement that scans one kind reads far more rows than a test allows. */
const backlogRows = 2_000

/** Inserts calls that the operation `publish` of this group has no reason to read. */
async function insertBacklog(own: TestDatabase): Promise<void> {
  const [past, future] = [`utc_timestamp() - interval 1 day`, `utc_timestamp() + interval 30 day`]
  const kinds: readonly (readonly [GroupId | 'foreign', string, string, string, string, boolean])[] = [
    [group, 'payments', 'publish', future, 'waiting', false],
    [group, 'payments', 'hanging', past, 'waiting', false],
    [group, 'payments', 'hanging', past, 'waiting', true],
    [group, 'payments', 'removed', past, 'waiting', false],
    [group, 'payments', 'publish', past, 'failed', false],
    [group, 'payments', 'publish', past, 'discarded', false],
    [group, 'down', 'publish', past, 'waiting', false],
    ['foreign', 'payments', 'publish', past, 'waiting', false],
    ['foreign', 'down', 'publish', past, 'failed', false],
  ]
  const digits = `(${Array.from({ length: 50 }, (_, n) => `select ${n} as n`).join(' union all ')})`
  for (const [kind, [groupId, called, operation, due, state, isBegun]] of kinds.entries())
    await own.pool.query(
      `insert into verdict_call (participant, call_key, group_id, called, operation, input, due, state, begun)
        select 'payments', concat(?, '.', a.n, '.', b.n, '.', c.n), ?, ?, ?, '', ${due}, ?, ? from ${digits} a, ${digits} b, ${digits} c limit ?`,
      [kind, groupId, called, operation, state, isBegun, backlogRows],
    )
}

/** Runs a call and relays another one, and returns the rows that each step has read. */
async function measure(own: TestDatabase): Promise<Readonly<Record<string, number>>> {
  const calls = callsOf(own)
  const costs: Record<string, number> = {}
  const step = async <T>(name: string, work: () => Promise<T>): Promise<T> => {
    const before = await rowsRead(own)
    const result = await work()
    costs[name] = (await rowsRead(own)) - before
    return result
  }
  const [, fresh] = [await keepOne(own), await keepOne(own)]
  const mailer = participantName('mailer')
  await keep(own, makeNote(), [1], { called: mailer })
  const first = await step('claimNew', () => claimed(calls.claimNew?.(fresh, 15_000)))
  const found = await step('look', () => calls.look({ groups: [group], operations: ['publish', 'hanging'] }, 10))
  expect(found.queues?.map(({ operation, count }) => `${operation} ${count}`).sort()).toEqual([
    'hanging 10',
    'publish 0',
    'publish 1',
    'removed 0',
  ])
  await step('look with few others', () => calls.look({ groups: [group], operations: ['publish'] }, 1))
  const second = await step('claim', () => claimed(calls.claim(claiming)))
  expect(await step('claim of nothing', () => calls.claim(claiming))).toBeUndefined()
  expect(
    await step('claim of no interrupted call', () => calls.claim({ ...claiming, isInterrupted: true })),
  ).toBeUndefined()
  await step('claim from a backlog', () => claimed(calls.claim({ ...claiming, operations: ['hanging'] })))
  for (const attempt of [first, second])
    expect(await step('open', async () => (await calls.open(attempt, options))?.commit())).toEqual({
      kind: 'committed',
    })
  expect(await step('destinations', () => calls.destinations([group], 8))).toHaveLength(2)
  for (const called of [mailer, participantName('down')]) {
    const branch = await own.resource.open(options)
    const taking = { called, group, limit: 1, skip: 0, maxBytes: 1_000 }
    expect(await step(`take for ${called}`, () => calls.take(branch.session, taking))).toHaveLength(1)
    await branch.rollback()
  }
  return costs
}

/** Starts the resource again on the tables of 0.3.0, after `meanwhile` has run. */
async function upgrade(own: TestDatabase, meanwhile: () => Promise<unknown>): Promise<DeferredCallStore> {
  await own.resource.stop()
  await own.pool.query('drop index verdict_call_queue on verdict_call')
  await meanwhile()
  return callsOf({ facts: await own.resource.start(payments) })
}

async function hasIndex(own: TestDatabase): Promise<boolean> {
  return (await select(own, `show index from verdict_call where key_name = 'verdict_call_queue'`)).length > 0
}

async function lockRow(own: TestDatabase, key: CallKey): Promise<PoolConnection> {
  const locker = await own.pool.getConnection()
  await locker.query('begin')
  await locker.query(`select 1 from verdict_call where participant = 'payments' and call_key = ? for update`, [key])
  return locker
}

/** How calls are found and claimed, and how the index for that is added. */
export function describeQueues(kind: 'MySQL' | 'MariaDB', start: () => Promise<TestDatabase>, url: () => string): void {
  describe('queues of deferred calls', () => {
    test('a poll reports each operation, and does not take a running call for an interrupted one', async () => {
      await using own = await start()
      const calls = callsOf(own)
      const [running, crashed, due] = [await keepOne(own), await keepOne(own), await keepOne(own)]
      const [later] = await keep(own, makeNote(), [1], { operation: 'Publish', delayMs: 60_000 })
      const open = await calls.open(await claimed(calls.claimNew?.(running, 0)), options)
      await claimed(calls.claimNew?.(crashed, 0))
      expect(await calls.claimNew?.(crashed, 0)).toBeUndefined()
      const { queues, ...totals } = await calls.look(requested, 10)
      expect(totals).toMatchObject({ count: 1, hasInterrupted: true })
      expect(queues).toMatchObject([
        { operation: 'publish', group, count: 1, first: { key: due }, interrupted: { key: crashed, tries: 1 } },
        { operation: 'Publish', group, count: 0, first: { key: later } },
      ])
      expect(queues?.[1]?.first?.dueForMs).toBeLessThan(0)
      await open?.rollback()
    })

    test('concurrent claims share a transaction, and skip a locked call', async () => {
      await using own = await start()
      const calls = callsOf(own)
      const [a, locked, b, c] = [await keepOne(own), await keepOne(own), await keepOne(own), await keepOne(own)]
      await keepOne(own)
      const locker = await lockRow(own, locked)
      const countUpdates = async (): Promise<number> =>
        Number((await select(own, `show global status like 'Com_update_multi'`))[0]?.['Value'])
      const before = await countUpdates()
      const claims = await Promise.all([1, 2, 3].map(() => claimed(calls.claim(claiming))))
      expect((await countUpdates()) - before).toBe(1)
      await locker.query('rollback')
      locker.release()
      expect(new Set(claims.map(({ key, tries }) => `${key} ${tries}`))).toEqual(
        new Set([`${a} 1`, `${b} 1`, `${c} 1`]),
      )
      expect(await select(own, 'select 1 from verdict_call where begun and tries = 1')).toHaveLength(3)
    })

    test('a poll finds its own operations behind more other operations than it reports', async () => {
      await using own = await start()
      const note = makeNote()
      const input = encodePayload(null, 'an input')
      const calls = Array.from({ length: 40 }, (_, n) => ({ key: callKey(note.id, n + 1), operation: `a${n}`, input }))
      await (await own.resource.open(options)).commit({ ...note, calls, rowAlways: false })
      await keepOne(own)
      const { queues } = await callsOf(own).look(requested, 2)
      expect(queues?.map(({ operation }) => operation)).toEqual(['publish', 'a0', 'a1'])
    })

    test('calls to a name with a trailing space do not hide the calls to the right name', async () => {
      await using own = await start()
      const numbers = Array.from({ length: 20 }, (_, n) => n + 1)
      await keep(own, makeNote(), numbers, { operation: 'publish ' })
      await keepOne(own)
      expect((await callsOf(own).look(requested, 100)).queues).toMatchObject([{ operation: 'publish', count: 21 }])
    })

    test('polls, claims and attempts read few rows beside a backlog, whatever the statistics say', async () => {
      await using own = await start()
      if (kind === 'MySQL') await own.pool.query(`set global innodb_monitor_enable = 'icp_attempts'`)
      await own.pool.query('alter table verdict_call stats_auto_recalc = 0')
      await insertBacklog(own)
      for (const statistics of ['of the empty table', 'current']) {
        if (statistics === 'current') await own.pool.query('analyze table verdict_call')
        const costs = await measure(own)
        expect(
          Object.entries(costs).filter(([, rows]) => rows > 500),
          statistics,
        ).toEqual([])
        await own.pool.query(
          `delete from verdict_call where participant = 'payments' and state = 'waiting' and begun = false and called = 'mailer'`,
        )
      }
    })

    test('a hanging attempt does not block new calls when a page is split at its row', async () => {
      await using own = await start()
      const calls = callsOf(own)
      const note = makeNote()
      const large = { input: encodePayload('x'.repeat(3_000), 'an input') } // A page holds five such rows.
      const attempts: (OpenCall | undefined)[] = []
      for (const key of await keep(own, note, [200, 300, 400, 500], large))
        attempts.push(await calls.open(await claimed(calls.claimNew?.(key, 15_000)), { ...options, budgetMs: 60_000 }))
      for (const offset of [1, 2, 3, 4, 5, 6])
        await keep(own, note, [100 + offset, 200 + offset, 300 + offset, 400 + offset], large)
      for (const open of attempts) {
        await (open?.session as MysqlSession | undefined)?.sql.query('use information_schema')
        expect(await open?.commit()).toEqual({ kind: 'committed' })
      }
      expect(await select(own, 'select count(*) as count from verdict_call')).toEqual([{ count: 24 }])
    })

    test('an attempt waits for another instance that locks its row for a moment', async () => {
      await using own = await start()
      const calls = callsOf(own)
      const commit = async (of: CallTry): Promise<boolean> =>
        (await (await calls.open(of, options))?.commit())?.kind === 'committed'
      const fail = (of: CallTry): Promise<boolean> => calls.settle(of, { state: 'failed', reason })
      for (const step of [commit, fail]) {
        const attempt = await claimed(calls.claimNew?.(await keepOne(own), 15_000))
        const locker = await lockRow(own, attempt.key)
        const done = step(attempt)
        const waiting = `select 1 from information_schema.processlist where info like '%for update'`
        await expect.poll(() => select(own, waiting), { interval: 10 }).toHaveLength(1)
        await locker.query('commit')
        locker.release()
        expect(await done, step.name).toBe(true)
      }
    })

    test.runIf(kind === 'MariaDB')(
      'with innodb_snapshot_isolation, only the operation starts the read view of an attempt',
      async () => {
        await using own = await start()
        await own.pool.query(`insert into entry values ('a', '')`)
        const calls = callsOf(own)
        for (const [isolation, hasRead, error] of [
          ['serializable', false, undefined],
          ['repeatable read', false, undefined],
          ['repeatable read', true, 1020],
        ] as const) {
          await own.resource.stop()
          await own.pool.query(`set global transaction isolation level ${isolation}`)
          await own.pool.query('set global innodb_snapshot_isolation = on')
          try {
            await own.resource.start(payments)
            const open = await calls.open(await claimed(calls.claimNew?.(await keepOne(own), 15_000)), options)
            if (open === undefined) throw new Error('Expected the call to open.')
            const { sql } = open.session as MysqlSession
            if (hasRead) await sql.query('select * from entry')
            const update = `update entry set value = concat(value, 'x') where name = 'a'`
            await own.pool.query(update)
            const failure = await sql.query(update).then(
              () => undefined,
              ({ errno }: { errno: number }) => errno,
            )
            await open.rollback()
            expect(failure, isolation).toBe(error)
          } finally {
            await own.pool.query(`set global innodb_snapshot_isolation = default, global tx_isolation = default`)
          }
        }
      },
    )
  })

  describe('adding the queue index to the tables of 0.3.0', () => {
    const uriOf = async (own: TestDatabase): Promise<string> =>
      `${url()}/${(await select(own, 'select database() as name'))[0]?.['name']}`

    test('instances that start at the same time add it once', async () => {
      await using own = await start()
      const key = await keepOne(own)
      const uri = await uriOf(own)
      const others = [
        mysql({ uri, allowRepeatableRead: true }),
        mysql({ uri, allowRepeatableRead: true }),
        mysql({ uri, allowRepeatableRead: true }),
      ]
      onTestFinished(async () => void (await Promise.all(others.map((other) => other.stop()))))
      const calls = await upgrade(own, () => Promise.all(others.map((other) => other.start(payments))))
      expect(await hasIndex(own)).toBe(true)
      expect((await calls.look(requested, 10)).queues).toMatchObject([{ first: { key } }])
    })

    test('a prepared transaction without a session postpones the index, and keeps its rows', async () => {
      await using own = await start()
      const [deleted, retained] = [await keepOne(own), await keepOne(own)]
      const calls = await upgrade(own, async () => {
        const session = await own.pool.getConnection()
        for (const text of [
          `xa start 'detached'`,
          `insert into verdict_call (participant, call_key, group_id, called, operation, input, due)
            values ('payments', 'inserted', '${group}', 'payments', 'publish', '', '2020-01-01')`,
          `delete from verdict_call where participant = 'payments' and call_key = '${deleted}'`,
          `xa end 'detached'`,
          `xa prepare 'detached'`,
        ])
          await session.query(text)
        session.destroy()
        await expect
          .poll(() => select(own, `select 1 from information_schema.processlist where id = ${session.threadId}`))
          .toEqual([])
      })
      expect(await hasIndex(own)).toBe(false)
      expect(await calls.claim(claiming)).toMatchObject({ key: retained })
      await own.pool.query(`xa commit 'detached'`)
      // The next attempt comes after 5 s, which is as long as the runner of mutants waits by default.
      await expect.poll(() => hasIndex(own), { timeout: 60_000 }).toBe(true)
      expect(await select(own, 'check table verdict_call')).toMatchObject([{ Msg_text: 'OK' }])
      const indexed = await select(
        own,
        `select call_key from verdict_call force index (verdict_call_queue) where participant = 'payments' order by begun`,
      )
      expect(indexed).toEqual([{ call_key: 'inserted' }, { call_key: retained }])
    })

    test('a user who may not add it runs calls without it, and gets SQL that adds it', async () => {
      await using own = await start()
      const key = await keepOne(own)
      await own.resource.stop()
      await own.pool.query('drop index verdict_call_queue on verdict_call')
      const uri = await uriOf(own)
      const user = `'unprivileged'@'localhost'`
      await own.pool.query(`create user ${user}`)
      await own.pool.query(`grant select, insert, update, delete on ${uri.split('/').at(-1)}.* to ${user}`)
      if (kind === 'MySQL') await own.pool.query(`grant xa_recover_admin on *.* to ${user}`)
      const warnings: string[] = []
      const onWarning = ({ message }: Error): void => void warnings.push(message)
      process.on('warning', onWarning)
      const resource = mysql({ uri: uri.replace('root@', 'unprivileged@'), allowRepeatableRead: true })
      onTestFinished(async () => {
        process.off('warning', onWarning)
        await resource.stop()
      })
      const calls = callsOf({ facts: await resource.start(payments) })
      const sql = expect.stringContaining('create index verdict_call_queue on verdict_call')
      await expect.poll(() => warnings).toContainEqual(sql)
      expect((await resource.examine?.())?.findings).toMatchObject([{ severity: 'warning', cure: sql }])
      expect(await calls.look(requested, 10)).toMatchObject({ count: 1 })
      const attempt = await claimed(calls.claim(claiming))
      expect(attempt.key).toBe(key)
      expect(await (await calls.open(attempt, options))?.commit()).toEqual({ kind: 'committed' })

      const admin = await own.pool.getConnection()
      for (const text of schemaSql().split(';\n')) if (text !== '') await admin.query(text)
      for (const text of schemaSql().match(/^ {2}(?:set|create index) .*/gm) ?? []) await admin.query(text)
      admin.release()
      expect((await resource.examine?.())?.findings).toEqual([])
    })
  })
}
