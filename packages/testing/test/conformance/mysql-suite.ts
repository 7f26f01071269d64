import { setTimeout as pause } from 'node:timers/promises'
import { type MysqlSession, mysql, schemaSql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { checkRule, type ResourceHarness, rulesFor } from '@verdict/testing'
import { createConnection, type RowDataPacket } from 'mysql2/promise'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type MysqlPrograms, type MysqlServer, performanceSchema, startMysql } from '../../../../infra/servers/mysql.ts'
import { stallsToListLocks } from '../../../mysql/src/server/server-kind.ts'
import { Wire } from '../../../postgres/test/wire.ts'
import { describeCrashKit } from '../crash-kit/mysql-bank.ts'
import { describeTested } from './tested-resources.ts'

const database = 'conformance'
const createEntry = 'create table entry (name varchar(99) primary key, value text not null)'
let server: MysqlServer

/** Runs a statement outside all branches. */
async function query<Row>(name: string, text: string, values: readonly string[] = []): Promise<readonly Row[]> {
  const client = await createConnection({ uri: `${server.url}/${name}`, multipleStatements: true })
  try {
    const [rows] = await client.query(text, [...values])
    return rows as unknown as readonly Row[]
  } finally {
    await client.end()
  }
}

async function value(name: string, text: string, key: string): Promise<string | undefined> {
  return (await query<{ value: string }>(name, text, [key]))[0]?.value
}

/**
 * How long after the end of its session MariaDB lets another session end a transaction, as in `prepared-branches.ts`.
 */
const detachMs = 250

/**
 * Rolls back the branches that a rule has left prepared. MariaDB answers XAER_NOTA until it has noticed that the
 * session of a branch is closed. That session holds a lock with the name of the branch.
 */
async function rollBackPrepared(): Promise<void> {
  const names = (await query<{ data: string }>('', 'xa recover')).map(({ data }) => String(data))
  if (names.length > 0 && (await value('', 'select version() like ? as value', '%MariaDB%'))) {
    for (const name of names)
      await vi.waitFor(async () => expect(await value('', 'select is_used_lock(?) as value', name)).toBeNull(), 60_000)
    await pause(detachMs)
  }
  for (const name of names) await query('', `xa rollback '${name}'`)
}

/** Deletes all rows except the identity of the store. Creating the tables again would take as long as most rules. */
async function emptyTables(): Promise<void> {
  const tables = (await query<Record<string, string>>(database, 'show tables')).flatMap((row) => Object.values(row))
  const deletions = tables.filter((table) => table !== 'verdict_store').map((table) => `delete from ${table}`)
  await query(database, deletions.join(';'))
}

const select = 'select value from entry where name = ?'

interface ValueRow extends RowDataPacket {
  readonly value: string
}

const harness: Omit<ResourceHarness<MysqlSession>, 'lacks'> = {
  async create() {
    const wire = await Wire.to(Number(new URL(server.url).port))
    const url = `mysql://root@127.0.0.1:${new URL(wire.url).port}/${database}`
    const instances: Resource<MysqlSession>[] = []
    const instance = (): Resource<MysqlSession> => {
      const resource = mysql({ uri: url, capacity: 16, allowRepeatableRead: true })
      instances.push(resource)
      return resource
    }
    const read = async ({ sql }: MysqlSession, key: string, text = select): Promise<string | undefined> =>
      (await sql.query<ValueRow[]>(text, [key]))[0][0]?.value
    const write = async ({ sql }: MysqlSession, key: string, text: string): Promise<void> =>
      void (await sql.query('insert into entry values (?, ?) on duplicate key update value = ?', [key, text, text]))
    return {
      isShared: true,
      instance,
      read,
      readForUpdate: (session, key) => read(session, key, `${select} for update`),
      write,
      async readBytes(session, key) {
        const text = await read(session, key)
        return text === undefined ? undefined : Buffer.from(text, 'hex')
      },
      writeBytes: (session, key, bytes) => write(session, key, Buffer.from(bytes).toString('hex')),
      async changeSessionState({ sql }) {
        await sql.query(`set @tenant = 'anna', time_zone = '+05:00', sql_mode = ''`)
        await sql.query('use information_schema')
      },
      readSessionState: async ({ sql }) =>
        (await sql.query('select @tenant, @@time_zone, @@sql_mode, @@character_set_client, database()'))[0],
      committed: (key) => value(database, select, key),
      crash: () => server.restart(),
      failover: () => server.restart({ asReplica: true }),
      // A failed statement rolls back only itself. The end of the session spoils the branch.
      spoil: async ({ sql }) => void (await sql.query('kill connection_id()')),
      losePrepareAnswer: () => wire.loseAnswerTo('xa prepare'),
      loseCommitAnswer: () => wire.loseAnswerTo('xa commit'),
      async unfit() {
        await query('', 'set global innodb_flush_log_at_trx_commit = 2')
        return instance()
      },
      setDefaultIsolation: async (level) => void (await query('', `set global transaction isolation level ${level}`)),
      setReadOnly: async (isReadOnly) => void (await query('', `set global read_only = ${Number(isReadOnly)}`)),
      async setReplaced(isReplaced) {
        const identity = `insert into verdict_store (only_row, id, version) values (1, 'other', 1)`
        if (isReplaced)
          await query('', `create database replacement; use replacement; ${createEntry}; ${schemaSql()} ${identity}`)
        wire.redirect(database, isReplaced ? 'replacement' : database)
      },
      async dispose() {
        await Promise.all(instances.map((resource) => resource.stop()))
        await wire[Symbol.asyncDispose]()
        await query(
          '',
          'set global innodb_flush_log_at_trx_commit = 1, global read_only = 0; set global transaction isolation level repeatable read',
        )
        await rollBackPrepared()
        await emptyTables()
      },
    }
  },
}

/**
 * MySQL shows its lock waits in the performance schema. That slows every start of the server, so it is on only for
 * these rules.
 */
function describeLockWaits(): void {
  describe('and the performance schema', () => {
    const tested = { ...harness, lacks: [] }
    beforeAll(() => server.restart({ settings: performanceSchema }))
    test('mysql has lockWaits unless its version stalls to list them', async () => {
      const [row] = await query<{ version: string }>('', 'select version() as version')
      const stalls = stallsToListLocks(row?.version ?? '')
      await checkRule({ sentence: '', check: async ({ facts }) => expect(!facts.lockWaits).toBe(stalls) }, tested)
    })
    for (const rule of rulesFor(tested))
      if (rule.needs === 'lockWaits') test(rule.sentence, () => checkRule(rule, tested))
  })
}

/** Runs every rule on one kind of server, if that server is available. */
export function describeMysql(name: 'mysql' | 'mariadb', programs: MysqlPrograms | undefined): void {
  describe.skipIf(programs === undefined)(`with ${name}`, () => {
    beforeAll(async () => {
      if (programs === undefined) return
      server = await startMysql(programs)
      await query('', `create database ${database}`)
      await query(database, createEntry)
    })
    afterAll(() => server?.stop())
    describeTested(name, harness, { describe, test })
    test('the cleanup after a rule rolls back a prepared branch whose session ends late', async () => {
      const store = await harness.create()
      const session = await createConnection({ uri: `${server.url}/${database}` })
      await session.query(`select get_lock('late', 0)`)
      for (const text of [
        `xa start 'late'`,
        `insert into entry values ('a', 'b')`,
        `xa end 'late'`,
        `xa prepare 'late'`,
      ])
        await session.query(text)
      await Promise.all([store.dispose(), pause(1_000).then(() => session.end())])
      expect(await query('', 'xa recover')).toEqual([])
    })
    describeCrashKit(name, () => server.url)
    if (name === 'mysql') describeLockWaits()
  })
}
