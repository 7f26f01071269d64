import type { Resource } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { honouringClient, tlsOfClient, unreached } from '@verdict/postgres/internal'
import pg from 'pg'
import type { Tls } from '../findings/tls.ts'
import type { Leftover } from './report.ts'
import {
  capacity,
  checkEmpty,
  checkReached,
  connectTimeoutMs,
  deletionsOf,
  failWith,
  type Lacks,
  newRun,
  ofTrials,
  participantOf,
  participantTables,
  type Scratch,
  scratchName,
  statementTimeoutMs,
  TrialError,
  type TrialOptions,
  tablesOfTrial,
  useEmptyDatabase,
  withDatabase,
} from './scratch.ts'

/** The trial leaves at least as many prepared transactions to running services as it takes. */
const neededSlots = 2 * capacity

/** It ends with its statement, so a pooler cannot pass it on to another client. */
const lockTimeout = `set local lock_timeout = '5s'`

// Providers install extensions, such as pg_stat_statements, in every new database.
const selectObjects = `
  select relname as name from pg_class join pg_namespace on pg_namespace.oid = relnamespace
  where relkind in ('r', 'p', 'v', 'm', 'f') and nspname !~ '^(pg_|information_schema$)'
    and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = pg_class.oid and deptype = 'e')
  union all select nspname from pg_namespace where nspname = 'verdict' limit 1`

/**
 * A scratch database in PostgreSQL. A schema is not enough, because Verdict's tables are always in the schema
 * `verdict`.
 */
export class PostgresScratch implements Scratch<PostgresSession> {
  readonly run: string = newRun()
  tls: Tls | undefined
  readonly #name = scratchName(this.run)
  readonly #table = `verdict.${this.#name}`
  readonly #options: TrialOptions
  readonly #givenUrl: string
  readonly #scratchUrl: string
  /** One connection for each URL. It is a pool so that the cleanup gets a new connection after a loss. */
  readonly #pools = new Map<string, pg.Pool>()
  readonly #notifications: string[] = []
  #given = { version: '', database: '', role: '', isProxied: false }

  constructor(url: string, options: TrialOptions) {
    this.#options = options
    this.#givenUrl = url
    this.#scratchUrl = options.inPlace ? url : withDatabase(url, this.#name)
  }

  async connect(): Promise<string> {
    let client: pg.PoolClient | undefined
    try {
      client = await this.#pool(this.#givenUrl).connect()
      const { rows } = await client.query<{ version: string; database: string; role: string; isProxied: boolean }>(
        `select current_setting('server_version') as version, current_database() as database, quote_ident(current_user) as role,
          pg_backend_pid() <> $1::bigint as "isProxied"`,
        [Reflect.get(client, 'processID')],
      )
      this.#given = rows[0] ?? this.#given
      this.tls = tlsOfClient(client)
      return `PostgreSQL ${this.#given.version}`
    } catch (error) {
      throw unreached(error, { connectionString: this.#givenUrl })
    } finally {
      client?.release()
    }
  }

  async create(): Promise<Lacks> {
    const { database, role, isProxied } = this.#given
    if (isProxied && this.#options.proxy === undefined)
      throw new TrialError(
        'A connection pooler or proxy, such as PgBouncer, answers at this address. Verdict cannot use a pooler in transaction mode.',
        "Use the server's direct address. If the proxy runs in session mode, use an empty database with --in-place --proxy session.",
      )
    await this.#checkSlots()
    const remedy = useEmptyDatabase(`CREATE DATABASE verdict_scratch OWNER ${role}`)
    if (this.#options.inPlace) checkEmpty(database, await this.#query(this.#givenUrl, selectObjects), remedy)
    else {
      await this.#query(this.#givenUrl, `create database ${this.#name} template template0`).catch(
        failWith('The scratch database could not be created', remedy),
      )
      // The session of a monitoring agent would keep the database from being dropped.
      await this.#query(this.#givenUrl, `revoke connect on database ${this.#name} from public`)
      const [reached] = await this.#query(this.#scratchUrl, 'select current_database() as name').catch(
        failWith('The scratch database could not be reached', remedy),
      )
      checkReached(reached?.name, this.#name, remedy)
    }
    // This is one transaction, so the table proves that this trial has created the schema.
    await this.#query(
      this.#scratchUrl,
      `create schema verdict; create table ${this.#table} (key text primary key, value text not null)`,
    ).catch(failWith('The tables could not be created', remedy))
    return {}
  }

  async #checkSlots(): Promise<void> {
    const [{ most, taken } = { most: 0, taken: 0 }] = await this.#query<{ most: number; taken: number }>(
      this.#givenUrl,
      `select current_setting('max_prepared_transactions')::int as most, count(*)::int as taken from pg_prepared_xacts`,
    )
    if (most === 0)
      throw new TrialError(
        'max_prepared_transactions is 0, so PostgreSQL cannot prepare transactions.',
        "Set it to 200 with ALTER SYSTEM or in your provider's console, and restart the server. If you cannot, see docs/guides/without-prepared-transactions.md.",
      )
    if (most - taken < neededSlots)
      throw new TrialError(
        `Only ${most - taken} of ${most} prepared transactions are free. The trial needs ${neededSlots}, so that it leaves some to running services.`,
        'Raise max_prepared_transactions and restart the server, or run the trial when the server is less busy.',
      )
  }

  instance(): Resource<PostgresSession> {
    const { proxy, durability = 'full' } = this.#options
    return postgres({ connectionString: this.#scratchUrl, capacity, durability, ...(proxy && { proxy }) })
  }

  readonly #select = `select value from ${this.#table} where key = $1`

  readonly access: Scratch<PostgresSession>['access'] = {
    read: async ({ sql }, key) => (await sql.query<{ value: string }>(this.#select, [key])).rows[0]?.value,
    readForUpdate: async ({ sql }, key) =>
      (await sql.query<{ value: string }>(`${this.#select} for update`, [key])).rows[0]?.value,
    write: async ({ sql }, key, value) => {
      const text = `insert into ${this.#table} values ($1, $2) on conflict (key) do update set value = excluded.value`
      await sql.query(text, [key, value])
    },
    readBytes: async ({ sql }, key) => {
      const text = `select decode(value, 'hex') as value from ${this.#table} where key = $1`
      return (await sql.query<{ value: Uint8Array }>(text, [key])).rows[0]?.value
    },
    writeBytes: async ({ sql }, key, value) =>
      void (await sql.query(`insert into ${this.#table} values ($1, encode($2, 'hex'))`, [key, value])),
    // Advisory locks and notifications do not reach other databases.
    changeSessionState: async ({ sql }) =>
      void (await sql.query(`select set_config('app.tenant', 'anna', false), pg_advisory_lock(1)`)),
    readSessionState: async ({ sql }) => {
      const locks = `select count(*) from pg_locks where pid = pg_backend_pid() and locktype = 'advisory'`
      return (await sql.query(`select (${locks}), coalesce(current_setting('app.tenant', true), '') as tenant`)).rows
    },
    notify: async ({ sql }, text) => {
      await this.#query(this.#scratchUrl, `listen ${this.#name}`)
      await sql.query('select pg_notify($1, $2)', [this.#name, text])
    },
    notified: async () => this.#notifications,
    committed: async (key) => (await this.#query<{ value: string }>(this.#scratchUrl, this.#select, [key]))[0]?.value,
    spoil: async ({ sql }) => void (await sql.query('select 1 / 0')),
  }

  async clear(): Promise<void> {
    for (const prepared of await this.#prepared()) if (prepared.run === this.run) await this.remove(prepared)
    const deletions = participantTables.map(
      (table) => `delete from verdict.${table} where participant = '${participantOf(this.run)}'`,
    )
    await this.#query(this.#scratchUrl, [lockTimeout, `delete from ${this.#table}`, ...deletions].join(';'))
    this.#notifications.length = 0
  }

  async leftovers(): Promise<readonly Leftover[]> {
    const { database } = this.#given
    const find = async (text: string): Promise<readonly { name: string; run: string }[]> =>
      ofTrials('scratch', await this.#query(this.#givenUrl, text))
    const found = [...(await this.#prepared())]
    const tables = await this.#query(
      this.#givenUrl,
      `select tablename as name from pg_tables where schemaname = 'verdict'`,
    )
    const qualified = tables.map(({ name }) => ({ name: `verdict.${name}` }))
    for (const { name, run } of ofTrials('scratch', tables)) {
      const statements = [...deletionsOf(run, 'verdict.', qualified), `DROP TABLE verdict.${name}`]
      if (tables.length === 1) statements.push('DROP SCHEMA verdict RESTRICT') // Verdict has not started here
      found.push({ run, what: tablesOfTrial, database, statements })
    }
    for (const { name, run } of await find('select datname as name from pg_database'))
      found.push({ run, what: 'a scratch database', database, statements: [`DROP DATABASE ${name}`] })
    const running = await find('select application_name as name from pg_stat_activity')
    return found.filter(({ run }) => run === this.run || !running.some((other) => other.run === run))
  }

  async #prepared(): Promise<readonly Leftover[]> {
    const text = 'select gid as name, database from pg_prepared_xacts'
    const rows = await this.#query<{ name: string; database: string }>(this.#givenUrl, text)
    return ofTrials('prepared', rows).map(({ run, name, database }) => ({
      run,
      what: 'a prepared transaction',
      database,
      statements: [`ROLLBACK PREPARED '${name}'`],
    }))
  }

  async remove({ what, database, statements }: Leftover): Promise<void> {
    const url = database === this.#name ? this.#scratchUrl : this.#givenUrl
    if (url !== this.#scratchUrl) await this.#disconnect(this.#scratchUrl) // a database in use cannot be dropped
    for (const text of statements) await this.#query(url, what === tablesOfTrial ? `${lockTimeout}; ${text}` : text)
  }

  async close(): Promise<void> {
    for (const url of this.#pools.keys()) await this.#disconnect(url)
  }

  async #disconnect(url: string): Promise<void> {
    await this.#pools.get(url)?.end()
    this.#pools.delete(url)
  }

  async #query<Row extends object = { name: string }>(
    url: string,
    text: string,
    values: unknown[] = [],
  ): Promise<readonly Row[]> {
    return (await this.#pool(url).query<Row>(text, values)).rows
  }

  #pool(url: string): pg.Pool {
    const known = this.#pools.get(url)
    if (known !== undefined) return known
    const pool = new pg.Pool({
      // The name shows other trials that this one is running. As an option, it would not override a name in the URL.
      connectionString: `${url}${url.includes('?') ? '&' : '?'}application_name=${this.#name}`,
      Client: honouringClient(pg.Client),
      max: 1,
      idleTimeoutMillis: 0,
      connectionTimeoutMillis: connectTimeoutMs,
      query_timeout: statementTimeoutMs,
    })
    pool.on('error', () => {}) // the next statement connects again
    pool.on('connect', (client) => {
      client.on('error', () => {}) // the running statement has the error too
      client.on('notification', ({ payload = '' }) => void this.#notifications.push(payload))
    })
    this.#pools.set(url, pool)
    return pool
  }
}
