import type { Resource } from '@verdict/participant'
import { type PostgresSession, postgres, schemaSql } from '@verdict/postgres'
import type { ResourceHarness } from '@verdict/testing'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type PgBouncer, type PgBouncerProgram, startPgBouncer } from '../../../../infra/servers/pgbouncer.ts'
import { type PostgresServer, startPostgres } from '../../../../infra/servers/postgres.ts'
import { query as queryOnce } from '../../../../infra/servers/query.ts'
import { Wire } from '../../../postgres/test/wire.ts'
import { describeTested } from './tested-resources.ts'

const database = 'conformance'
const createEntry = 'create table entry (key text primary key, value text not null)'
let server: PostgresServer
/** The connection of the harness, which is opened again after a crash. */
let admin: pg.Pool
let pgBouncer: PgBouncerProgram | undefined
let roles = 0

function urlOf(server: string, database: string): string {
  const url = new URL(server)
  url.pathname = database
  return url.href
}

/** Runs a statement outside all branches. */
async function query(text: string, values: readonly string[] = []): Promise<string | undefined> {
  const results = [await admin.query<{ value: string }>(text, [...values])].flat() // one for each statement
  return results.at(-1)?.rows[0]?.value
}

/** Resets the database. Its tables are emptied, because creating them again takes as long as most rules. */
async function clear(): Promise<void> {
  const gids = await query(
    `select pg_terminate_backend(pid, 10000) from pg_stat_activity where datname = '${database}' and pid <> pg_backend_pid();
     select string_agg(gid, ' ') as value from pg_prepared_xacts`,
  )
  for (const gid of gids?.split(' ') ?? []) await query(`rollback prepared '${gid}'`)
  const deletions = await query(
    `select string_agg(format('delete from %I.%I', schemaname, tablename), ';') as value from pg_tables
     where schemaname in ('public', 'verdict') and tablename <> 'version'`,
  )
  await query(`alter database ${database} reset all; ${deletions}`)
}

/** Restarts the server as a standby and promotes it. Nothing is lost, and its timeline changes. */
async function failOver(): Promise<void> {
  const folder = await query(`select current_setting('data_directory') as value`)
  await query(`copy (select) to '${folder}/standby.signal'`)
  const restarted = server.restart()
  const isStandby = () => query('select pg_is_in_recovery()::text as value')
  await vi.waitFor(async () => expect(await isStandby()).toBe('true'), { timeout: 60_000 })
  await query('select pg_promote()')
  await restarted
}

const harness: Omit<ResourceHarness<PostgresSession>, 'lacks'> = {
  async create() {
    await clear()
    const wire = await Wire.to(server.port)
    // Replies are lost between the server and PgBouncer, so that the resource sees how PgBouncer passes on the loss.
    const proxy: PgBouncer | undefined =
      pgBouncer &&
      (await startPgBouncer(pgBouncer, { server: wire.url, mode: 'session', users: [`clerk_${roles + 1}`] }))
    const { url } = proxy ?? wire
    const instances: Resource<PostgresSession>[] = []
    const listener = new pg.Client({ connectionString: urlOf(server.url, database) })
    const notifications: string[] = []
    listener.on('error', () => {}) // some rules kill the server
    listener.on('notification', ({ payload }) => void notifications.push(payload ?? ''))
    await listener.connect()
    await listener.query('listen conformance')
    const instance = (server = url): Resource<PostgresSession> => {
      const resource = postgres({
        connectionString: urlOf(server, database),
        capacity: 16,
        ...(proxy && { proxy: 'session' }),
      })
      instances.push(resource)
      return resource
    }
    return {
      isShared: true,
      instance: () => instance(),
      async otherRole() {
        roles += 1
        const role = `clerk_${roles}`
        await query(`create role ${role} login in role pg_read_all_data, pg_write_all_data`)
        return instance(url.replace('postgres@', `${role}@`))
      },
      // `for share` would count as a write.
      async read({ sql }, key) {
        const { rows } = await sql.query<{ value: string }>('select value from entry where key = $1', [key])
        return rows[0]?.value
      },
      async readForUpdate({ sql }, key) {
        const text = 'select value from entry where key = $1 for update'
        return (await sql.query<{ value: string }>(text, [key])).rows[0]?.value
      },
      async write({ sql }, key, value) {
        const text = 'insert into entry values ($1, $2) on conflict (key) do update set value = excluded.value'
        await sql.query(text, [key, value])
      },
      async readBytes({ sql }, key) {
        const text = `select decode(value, 'hex') as value from entry where key = $1`
        return (await sql.query<{ value: Uint8Array }>(text, [key])).rows[0]?.value
      },
      writeBytes: async ({ sql }, key, value) =>
        void (await sql.query(`insert into entry values ($1, encode($2, 'hex'))`, [key, value])),
      changeSessionState: async ({ sql }) =>
        void (await sql.query(`select set_config('app.tenant', 'anna', false), pg_advisory_lock(1)`)),
      async readSessionState({ sql }) {
        const locks = `select count(*) from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'`
        return (await sql.query(`select (${locks}), coalesce(current_setting('app.tenant', true), '') as tenant`)).rows
      },
      notify: async ({ sql }, text) => void (await sql.query(`select pg_notify('conformance', $1)`, [text])),
      notified: async () => notifications,
      committed: (key) => query('select value from entry where key = $1', [key]),
      async crash() {
        await server.kill()
        await server.restart()
      },
      failover: failOver,
      spoil: async ({ sql }) => void (await sql.query('select 1 / 0')),
      losePrepareAnswer: () => wire.loseAnswerTo('prepare transaction'),
      loseCommitAnswer: () => wire.loseAnswerTo('commit'),
      async unfit() {
        await query(`alter database ${database} set synchronous_commit = off`)
        return instance()
      },
      async setDefaultIsolation(level) {
        // With statistics of a small table, as after autovacuum, the planner prefers sequential scans, which lock the
        // whole table for SERIALIZABLE.
        await query('vacuum analyze verdict.call')
        await query(`alter database ${database} set default_transaction_isolation = '${level}'`)
      },
      setReadOnly: async (isReadOnly) =>
        void (await query(`alter database ${database} set default_transaction_read_only = ${isReadOnly}`)),
      async setReplaced(isReplaced) {
        if (isReplaced) {
          await queryOnce(server, 'create database replacement')
          const other = new pg.Client({ connectionString: urlOf(server.url, 'replacement') })
          await other.connect()
          try {
            await other.query(`${schemaSql()} ${createEntry}`)
          } finally {
            await other.end()
          }
        }
        wire.redirect(database, isReplaced ? 'replacement' : database)
      },
      async dispose() {
        await Promise.all(instances.map((resource) => resource.stop()))
        await listener.end()
        await proxy?.[Symbol.asyncDispose]()
        await wire[Symbol.asyncDispose]()
      },
    }
  },
}

/** Runs the suite on a new server, through PgBouncer in session mode if its program is given. */
export function describePostgres(through?: PgBouncerProgram): void {
  beforeAll(async () => {
    pgBouncer = through
    server = await startPostgres()
    await queryOnce(server, `create database ${database}`)
    // Some rules change these defaults of the database, and the connection outlives a rule.
    const options =
      '-c default_transaction_isolation=read\\ committed -c synchronous_commit=on -c default_transaction_read_only=off'
    admin = new pg.Pool({ connectionString: urlOf(server.url, database), max: 1, options })
    admin.on('error', () => {}) // some rules kill the server
    await query(createEntry)
  })
  afterAll(async () => {
    await admin.end()
    await server.stop()
  })
  describeTested('postgres', harness, { describe, test })
}
