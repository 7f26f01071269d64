import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import { type MysqlSession, mysql } from '@verdict/mysql'
import { connectionOptions, protectionOf, quotedUser, tableDefinitions, unreached } from '@verdict/mysql/internal'
import { type Resource, ResourceUnfitError } from '@verdict/participant'
import { createPool, type Pool, type RowDataPacket } from 'mysql2/promise'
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

/**
 * If MariaDB ends a prepared transaction while its session is closing, it keeps the locks until a restart. This is
 * twice the delay that the resource uses.
 */
const detachMs = 500

const lockTimeoutS = 5 // the server's default for DROP is a day or more

const sessionSettings = `set autocommit = 1, sql_safe_updates = 0, lock_wait_timeout = ${lockTimeoutS}, innodb_lock_wait_timeout = ${lockTimeoutS}`

const useTls =
  'For TLS, the URL needs the parameter ssl={"verifyIdentity":true} or ssl-mode=VERIFY_IDENTITY. If the server has a private CA, add ssl-ca=FILE, or set NODE_EXTRA_CA_CERTS to its certificate file. See docs/start/requirements.md#logging-in-to-mysql.'

const rowTables = participantTables.map((table) => `verdict_${table}`)
const selectTables = 'select table_name as name from information_schema.tables where table_schema = database()'

/** A service creates this table first, so the statement fails if one has started since the database was found empty. */
const createStore =
  tableDefinitions.find((text) => text.includes(' verdict_store ('))?.replace(' if not exists', '') ??
  assert.fail('verdict_store has a definition')

/** A scratch database in MySQL or MariaDB. */
export class MysqlScratch implements Scratch<MysqlSession> {
  readonly run: string = newRun()
  tls: Scratch<MysqlSession>['tls']
  readonly #name = scratchName(this.run)
  readonly #options: TrialOptions
  readonly #givenUrl: string
  readonly #scratchUrl: string
  /** One connection for each URL. It is a pool so that the cleanup gets a new connection after a loss. */
  readonly #pools = new Map<string, Pool>()
  readonly #configured = new WeakSet<object>()
  #given = { version: '', database: '', user: '' }

  constructor(url: string, options: TrialOptions) {
    this.#options = options
    this.#givenUrl = url
    this.#scratchUrl = options.inPlace ? url : withDatabase(url, this.#name)
  }

  get #isMariaDb(): boolean {
    return this.#given.version.includes('MariaDB')
  }

  async connect(): Promise<string> {
    const [given] = await this.#query<{ version: string; database: string; user: string }>(
      this.#givenUrl,
      'select version() as version, database() as `database`, current_user() as user',
    ).catch((error: unknown) => Promise.reject(connectionError(error)))
    if (!given?.database)
      throw new TrialError('The URL names no database.', 'Use mysql://user:password@host:port/database.')
    this.#given = given
    return `${this.#isMariaDb ? 'MariaDB' : 'MySQL'} ${given.version}`
  }

  async create(): Promise<Lacks> {
    const { database, user } = this.#given
    const remedy = useEmptyDatabase(
      `CREATE DATABASE verdict_scratch; GRANT ALL ON verdict_scratch.* TO ${quotedUser(user)}`,
    )
    // Shows other trials that this one is running.
    await this.#query(this.#givenUrl, 'select get_lock(?, 0)', [this.#name])
    if (this.#options.inPlace) {
      const claim = `select get_lock(concat('verdict_trial_in_', crc32(database())), 0) as isMine`
      const [lock] = await this.#query<{ isMine: unknown }>(this.#givenUrl, claim)
      if (Number(lock?.isMine) !== 1)
        throw new TrialError(`Another trial is running in the database ${database}.`, 'Wait until it has ended.')
      checkEmpty(database, await this.#query(this.#givenUrl, selectTables), remedy)
      await this.#query(this.#givenUrl, createStore).catch(failWith('The tables could not be created', remedy))
    } else {
      await this.#query(this.#givenUrl, `create database ${this.#name}`).catch(
        failWith('The scratch database could not be created', remedy),
      )
      const [reached] = await this.#query(this.#scratchUrl, 'select database() as name')
      checkReached(reached?.name, this.#name, remedy)
    }
    await this.#query(
      this.#scratchUrl,
      `create table ${this.#name} (name varchar(99) primary key, value text not null) engine = InnoDB`,
    ).catch(failWith('The tables could not be created', remedy))
    return { notify: 'this kind of server has no notifications', ...(await this.#lacksLockWaits()) }
  }

  async #lacksLockWaits(): Promise<Lacks> {
    // MySQL checks the privileges without reading any locks, which would stall some versions. MariaDB checks them only
    // when it reads.
    const [text, privilege] = this.#isMariaDb
      ? ['select 1 from information_schema.innodb_lock_waits limit 1', 'PROCESS']
      : [
          'select 1 from performance_schema.data_lock_waits, performance_schema.data_locks, performance_schema.threads limit 0',
          'SELECT on performance_schema',
        ]
    try {
      await this.#query(this.#givenUrl, text)
      return {}
    } catch (error) {
      if (!/ACCESS_DENIED/.test(codeOf(error))) throw error
      return {
        lockWaits: `the user needs the privilege ${privilege}, without which only lock timeouts end deadlocks between databases`,
      }
    }
  }

  instance(): Resource<MysqlSession> {
    const durability = this.#options.durability ?? 'full'
    // The service's pool may choose another level than the server's default.
    return mysql({ uri: this.#scratchUrl, capacity, durability, allowRepeatableRead: true })
  }

  readonly #select = `select value from ${this.#name} where name = ?`

  readonly access: Scratch<MysqlSession>['access'] = {
    read: (session, key) => readValue(session, this.#select, key),
    readForUpdate: (session, key) => readValue(session, `${this.#select} for update`, key),
    write: async ({ sql }, key, value) =>
      void (await sql.query(`insert into ${this.#name} values (?, ?) on duplicate key update value = ?`, [
        key,
        value,
        value,
      ])),
    readBytes: (session, key) =>
      readValue(session, `select unhex(value) as value from ${this.#name} where name = ?`, key),
    writeBytes: (session, key, bytes) => this.access.write(session, key, Buffer.from(bytes).toString('hex')),
    changeSessionState: async ({ sql }) => {
      await sql.query(`set @tenant = 'anna', time_zone = '+05:00', sql_mode = ''`)
      await sql.query('use information_schema')
    },
    readSessionState: async ({ sql }) =>
      (await sql.query('select @tenant, @@time_zone, @@sql_mode, @@character_set_client, database()'))[0],
    committed: async (key) => (await this.#query<{ value: string }>(this.#scratchUrl, this.#select, [key]))[0]?.value,
    // A failed statement rolls back only itself, so the branch ends its own session.
    spoil: async ({ sql }) => void (await sql.query('kill connection_id()')),
  }

  async clear(): Promise<void> {
    for (const prepared of await this.#prepared()) if (prepared.run === this.run) await this.remove(prepared)
    await this.#query(this.#scratchUrl, `delete from ${this.#name}`)
    for (const table of rowTables)
      await this.#query(this.#scratchUrl, `delete from ${table} where participant = ?`, [participantOf(this.run)])
  }

  async leftovers(): Promise<readonly Leftover[]> {
    const { database } = this.#given
    const found = [...(await this.#prepared())]
    const tables = await this.#query(this.#givenUrl, selectTables)
    for (const { name, run } of ofTrials('scratch', tables)) {
      const statements = [...deletionsOf(run, 'verdict_', tables), `DROP TABLE ${name}`]
      found.push({ run, what: tablesOfTrial, database, statements })
    }
    const databases = await this.#query(this.#givenUrl, 'select schema_name as name from information_schema.schemata')
    for (const { name, run } of ofTrials('scratch', databases))
      found.push({ run, what: 'a scratch database', database, statements: [`DROP DATABASE ${name}`] })
    const ended: Leftover[] = []
    for (const leftover of found)
      if (leftover.run === this.run || !(await this.#isLocked(scratchName(leftover.run)))) ended.push(leftover)
    return ended
  }

  async #prepared(): Promise<readonly Leftover[]> {
    const { database } = this.#given
    return (await this.#recover()).map(({ run, name }) => ({
      run,
      what: 'a prepared transaction',
      database,
      statements: [`XA ROLLBACK '${name}'`],
    }))
  }

  async #recover(): Promise<readonly { readonly name: string; readonly run: string }[]> {
    const rows = await this.#query<{ data: string | Buffer }>(this.#givenUrl, 'xa recover').catch((error: unknown) => {
      if (!/XAER_RMERR|ACCESS_DENIED/.test(codeOf(error))) throw error
      throw new TrialError(
        'The user may not list prepared transactions, which Verdict needs for recovery.',
        `Run GRANT XA_RECOVER_ADMIN ON *.* TO ${quotedUser(this.#given.user)} as an administrator.`,
      )
    })
    return ofTrials(
      'prepared',
      rows.map(({ data }) => ({ name: String(data) })),
    )
  }

  async remove({ statements }: Leftover): Promise<void> {
    if (this.#isMariaDb) await this.#untilDetached()
    for (const text of statements) await this.#query(this.#givenUrl, text)
  }

  /**
   * Waits until the sessions of this trial's prepared transactions have ended. Each holds a lock with the name of its
   * transaction.
   */
  async #untilDetached(): Promise<void> {
    const endMs = performance.now() + lockTimeoutS * 1_000
    const own = (await this.#recover()).filter(({ run }) => run === this.run)
    for (const { name } of own)
      while (await this.#isLocked(name)) {
        if (performance.now() > endMs) throw new Error(`The session of the prepared transaction ${name} has not ended.`)
        await pause(detachMs)
      }
    if (own.length > 0) await pause(detachMs)
  }

  async #isLocked(name: string): Promise<boolean> {
    const [lock] = await this.#query<{ owner: unknown }>(this.#givenUrl, 'select is_used_lock(?) as owner', [name])
    return lock?.owner !== null
  }

  async close(): Promise<void> {
    await Promise.allSettled([...this.#pools.values()].map((pool) => pool.end()))
  }

  async #query<Row = { name: string }>(url: string, sql: string, values: string[] = []): Promise<readonly Row[]> {
    const connection = await this.#pool(url).getConnection()
    try {
      if (!this.#configured.has(connection.connection))
        await connection.query({ sql: sessionSettings, timeout: connectTimeoutMs })
      this.#configured.add(connection.connection)
      this.tls = protectionOf(connection.connection)
      const [rows] = await connection.query<(Row & RowDataPacket)[]>({ sql, timeout: statementTimeoutMs }, values)
      return rows
    } catch (error) {
      // Later statements would queue behind this one.
      if (codeOf(error) === 'PROTOCOL_SEQUENCE_TIMEOUT') connection.destroy()
      throw error
    } finally {
      connection.release()
    }
  }

  #pool(url: string): Pool {
    const known = this.#pools.get(url)
    if (known !== undefined) return known
    const pool = createPool({
      ...connectionOptions({ uri: url }),
      connectionLimit: 1,
      connectTimeout: connectTimeoutMs,
      flags: ['-LOCAL_FILES'],
    })
    this.#pools.set(url, pool)
    return pool
  }
}

/** Explains a failed login. The driver and `unreached` advise options, but a trial has only a URL. */
export function connectionError(error: unknown): Error {
  if (error instanceof ResourceUnfitError) return new TrialError(error.message, 'Correct or remove the parameter.')
  if (error instanceof URIError)
    return new TrialError('The URL contains a % that is not part of a valid encoding.', 'Write it as %25.')
  if (codeOf(error) === 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED')
    return new TrialError(
      "The server's password login needs TLS or the server's public key.",
      `${useTls} On a network that you trust, you can add allowPublicKeyRetrieval=true instead.`,
    )
  const failure = unreached(error, undefined)
  return ['HANDSHAKE_SSL_ERROR', 'ER_SECURE_TRANSPORT_REQUIRED'].includes(codeOf(error))
    ? new TrialError(failure.message, useTls)
    : failure
}

async function readValue<Value>({ sql }: MysqlSession, text: string, key: string): Promise<Value | undefined> {
  return (await sql.query<({ value: Value } & RowDataPacket)[]>(text, [key]))[0][0]?.value
}

function codeOf(error: unknown): string {
  return error instanceof Error && 'code' in error ? String(error.code) : ''
}
