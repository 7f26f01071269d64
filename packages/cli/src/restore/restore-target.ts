import { CommandError } from '@verdict/admin'
import { fingerprintOf } from '@verdict/participant/internal'
import { lineageOf, replacementNote, unreached } from '@verdict/postgres/internal'
import { cutText, type KnownStore } from '@verdict/protocol'
import { messageOf } from '@verdict/protocol/internal'
import type { Client } from 'pg'
import { databaseClient } from '../requests/database.ts'
import { libpqEnvironment } from '../snapshots/libpq-environment.ts'
import type { Dump, Locale } from './dump-file.ts'
import { loadDump, runScript, tryStatements, withoutEventTriggers } from './load-dump.ts'

const unknownDatabase = '3D000'

// Extensions that a provider has installed do not count as data.
const selectFacts = `
  select (select system_identifier from pg_control_system())::text as server,
    current_setting('server_version_num')::int / 10000 as version,
    (select oid from pg_database where datname = $1)::text as oid,
    (select pg_encoding_to_char(encoding) from pg_database where datname = $1) as encoding,
    (select jsonb_strip_nulls(jsonb_build_object('collate', datcollate, 'ctype', datctype,
        'provided', coalesce(columns -> 'datlocale', columns -> 'daticulocale'), 'rules', columns -> 'daticurules'))
      from pg_database, to_jsonb(pg_database) as columns where datname = $1) as locale,
    to_regnamespace($2) is not null as "isFilled",
    (select substring(nspname from '\\d+$')::int from pg_namespace where nspname ~ ('^' || $2 || '_\\d+$')) as loaded,
    current_setting('max_locks_per_transaction')::int * current_setting('max_connections')::int as locks,
    array(select name from unnest($3::text[]) as name where to_regrole(name) is null) as "missingRoles",
    current_setting('max_prepared_transactions') = '0' as "cannotPrepare",
    (select rolsuper or rolcreatedb from pg_roles where rolname = current_user) as "mayCreate",
    (select format('%I.%I', nspname, relname) from pg_class join pg_namespace on pg_namespace.oid = relnamespace
      where nspname !~ '^pg_|^information_schema$' and relkind in ('r', 'p', 'v', 'm', 'S', 'f')
        and not exists (select from pg_depend where classid = 'pg_class'::regclass and objid = pg_class.oid and deptype = 'e')
      limit 1) as "anyTable",
    (select count(*)::int from pg_prepared_xacts where database = $1) as prepared`

interface Facts {
  readonly server: string
  readonly version: number
  /** Null if the database does not exist. */
  readonly oid: string | null
  readonly encoding: string | null
  readonly locale: Locale | null
  readonly isFilled: boolean
  /** How many entries of the dump an unfinished load has committed. */
  readonly loaded: number | null
  /** The server has room for at least this many locks. */
  readonly locks: number
  readonly missingRoles: readonly string[]
  readonly cannotPrepare: boolean
  readonly mayCreate: boolean
  readonly anyTable: string | null
  readonly prepared: number
}

/** What a target has now. `filled` means that this restore has committed the dump there, and `partial` a part. */
export interface TargetState {
  readonly content: 'missing' | 'empty' | 'partial' | 'filled' | 'other'
  /** Equal for two variables that lead to one database. */
  readonly place: string
  /** Its identity as a store, which changes if the database is dropped and created again. */
  readonly identity: string
  readonly facts: Facts
}

function contentOf({ oid, isFilled, loaded, anyTable }: Facts): TargetState['content'] {
  if (oid === null) return 'missing'
  if (isFilled) return 'filled'
  if (loaded !== null) return 'partial'
  return anyTable === null ? 'empty' : 'other'
}

function describeText(encoding: string | null | undefined, { collate, ctype, provided, rules }: Locale): string {
  const collation = provided === undefined ? collate : `${provided} (not of libc${rules ? `, rules ${rules}` : ''})`
  return `encoding ${encoding}, collation ${collation}, character type ${ctype}`
}

/** The PostgreSQL database into which one dump is restored. */
export class RestoreTarget {
  readonly variable: string
  readonly database: string
  readonly address: string
  readonly #url: string
  readonly #dump: Dump
  /** An empty schema, which commits together with the dump and shows whose data the database has. */
  readonly #marker: string

  private constructor(variable: string, { database = '', host, port }: Client, url: string, dump: Dump, run: string) {
    this.variable = variable
    this.database = database
    this.address = `${host}:${port}`
    this.#url = url
    this.#dump = dump
    this.#marker = `verdict_restore_${run}`
  }

  /** @throws CommandError if the variable has no URL */
  static async at(variable: string, dump: Dump, run: string): Promise<RestoreTarget> {
    const { client, address } = await databaseClient(variable, 'verdict restore')
    return new RestoreTarget(variable, client, address.connectionString, dump, run)
  }

  /** Changes nothing. @throws CommandError if the server is unreachable */
  async examine(): Promise<TargetState> {
    await using cleanup = new AsyncDisposableStack()
    const client = await this.#connect(cleanup)
    const [facts] = (await client.query<Facts>(selectFacts, [this.database, this.#marker, this.#dump.roles])).rows
    if (facts === undefined) throw new Error('broken invariant: the facts of a server are one row')
    const content = contentOf(facts)
    return { content, place: `${facts.server}/${this.database}`, identity: `${facts.server}/${facts.oid}`, facts }
  }

  /** Says why the dump must not be restored here. */
  faultIn({ content, facts }: TargetState): string | undefined {
    const { version, encoding, missingRoles, anyTable, prepared } = facts
    const noRename =
      prepared > 0
        ? ' It has prepared transactions, so it cannot be renamed or dropped until they are rolled back.'
        : ''
    if (content === 'other')
      return `The database in ${this.variable} already has data, such as ${anyTable}. Put the name of a new database into that URL, and the command creates it.${noRename}`
    if (content === 'missing' && !facts.mayCreate)
      return `The database in ${this.variable} does not exist, and its role may not create one. Create it empty, or use an administrator's URL.`
    if (version < this.#dump.version)
      return `The server in ${this.variable} runs PostgreSQL ${version}, but the dump needs ${this.#dump.version} or later.`
    if (encoding !== null && encoding !== 'UTF8' && encoding !== this.#dump.encoding)
      return `The database in ${this.variable} has the encoding ${encoding}, but the dump has ${this.#dump.encoding}. Put the name of a new database into that URL, and the command creates it.`
    if (missingRoles.length > 0)
      return `The server in ${this.variable} lacks the role ${missingRoles.join(', ')}. Create it first.`
    return undefined
  }

  /** Says how the result will differ from a database that the dump creates. The difference may be intended. */
  differenceIn({ facts: { encoding, locale } }: TargetState): string | undefined {
    if (locale === null) return undefined
    const found = describeText(encoding, locale)
    const dumped = describeText(this.#dump.encoding, this.#dump.locale)
    const normalize = (text: string): string => text.replaceAll(/utf-?8/gi, 'UTF8')
    if (normalize(found) === normalize(dumped)) return undefined
    return `The database in ${this.variable} may sort and compare text differently from the original. It has ${found}, but the dump has ${dumped}. To avoid that, restore into a database that does not exist yet.`
  }

  /** Says why this target seems to be meant for the dump of another one. */
  mixUpWith(targets: readonly RestoreTarget[]): string | undefined {
    const renamed = targets.filter((one) => one.database !== one.#dump.database)
    const other = renamed.find((one) => one.#dump.database === this.database)
    if (other === undefined || !renamed.includes(this)) return undefined
    return `The dump of the database ${this.#dump.database} would go to ${this.database}, and that of ${this.database} to ${other.database}. Check whether ${this.variable} and ${other.variable} are swapped.`
  }

  /**
   * Does what is still missing of creating the database, filling it and applying its properties.
   * @returns the server's error if it has refused a property, as a provider may
   * @throws CommandError
   */
  async fill({ content, facts }: TargetState, onTable: (name: string) => void): Promise<string | undefined> {
    await using cleanup = new AsyncDisposableStack()
    const client = await this.#connect(cleanup)
    const name = client.escapeIdentifier(this.database)
    const reached = await libpqEnvironment(client, this.#url, cleanup)
    const env = { ...reached, PGDATABASE: this.database }
    // A newer `pg_dump` names the provider also for a server that has only one.
    const creation = this.#dump.creation(name).replace(facts.version < 15 ? ' LOCALE_PROVIDER = libc' : '', '')
    const failure = content === 'missing' ? await runScript(reached, [creation]) : undefined
    if (failure !== undefined)
      throw new CommandError('failure', `The database in ${this.variable} could not be created: ${failure}`)
    if (content !== 'filled') {
      // The owner may be the only role that can create objects, and a materialized view may depend on a setting. If the
      // server refuses either, the properties report it.
      await tryStatements(env, `${this.#dump.ownership(name)}\n${this.#dump.settings(name)}`)
      const { version, locks, loaded } = facts
      await loadDump(this.#dump, { env, version, locks, marker: this.#marker, loaded: loaded ?? 0 }, onTable)
    }
    const properties = this.#dump.properties(name)
    const undecodable = properties.includes('\uFFFD')
      ? 'Some of them have text that is not UTF-8, which was changed.'
      : undefined
    return (await tryStatements(env, properties)) ?? undecodable
  }

  /** What a service on the restored database reports to its group. */
  async asStore(): Promise<KnownStore> {
    const { identity } = await this.examine()
    await using cleanup = new AsyncDisposableStack()
    const client = await this.#connect(cleanup)
    const { rows } = await client.query<{ note: string | null }>(
      `select obj_description(to_regclass('verdict.branch'), 'pg_class') as note`,
    )
    const note = rows[0]?.note
    const replacement = note?.startsWith(replacementNote) ? note.slice(replacementNote.length) : null
    return {
      mark: fingerprintOf(lineageOf(identity, replacement)),
      text: cutText(`the restored PostgreSQL database ${this.database} at ${this.address}`),
    }
  }

  /** Removes the marker, once the state of the restore has this database. */
  async unmark(): Promise<void> {
    await using cleanup = new AsyncDisposableStack()
    const drop = withoutEventTriggers(`drop schema if exists ${this.#marker}`)
    await (await this.#connect(cleanup)).query(`begin read write; ${drop}; commit`)
  }

  /** Connects to the database, or to `postgres` on its server if it does not exist yet. */
  async #connect(cleanup: AsyncDisposableStack, database?: string): Promise<Client> {
    const { client, address } = await databaseClient(this.variable, 'verdict restore', database)
    try {
      await client.connect()
    } catch (error) {
      if (Object(error).code === unknownDatabase && database === undefined)
        return await this.#connect(cleanup, 'postgres')
      throw new CommandError('failure', `${this.variable}: ${messageOf(unreached(error, address))}`)
    }
    cleanup.defer(() => client.end())
    return client
  }
}
