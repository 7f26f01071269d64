import type { BranchNote, OpenBranch, Resource, ResourceFacts } from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import pg from 'pg'
import {
  type PostgresServer,
  type PostgresOptions as ServerOptions,
  startPostgres,
} from '../../../infra/servers/postgres.ts'
import { makeNote } from '../../participant/test/make-note.ts'
import type { PostgresOptions } from '../src/options.ts'
import { type PostgresSession, postgres } from '../src/resource.ts'

export { makeNote }

export const payments = participantName('payments')
const lockTimeoutMs = 300

/** A PostgreSQL server for one test, the table that its branches change, and instances of the resource on it. */
export class TestDatabase implements AsyncDisposable {
  readonly server: PostgresServer
  readonly #started: Resource<PostgresSession>[] = []

  private constructor(server: PostgresServer) {
    this.server = server
  }

  static async make(options: ServerOptions = {}): Promise<TestDatabase> {
    const testDb = new TestDatabase(await startPostgres(options))
    await testDb.sql('create table account (id text primary key, cents integer not null check (cents >= 0))')
    await testDb.sql("insert into account select 'a' || n, 100 from generate_series(1, 100) n")
    return testDb
  }

  /** Runs statements outside of all branches, each call in a new session. */
  async sql<Row extends object>(text: string, url: string = this.server.url): Promise<Row[]> {
    const client = new pg.Client({ connectionString: url })
    client.on('error', () => undefined)
    await client.connect()
    try {
      return (await client.query<Row>(text)).rows
    } finally {
      await client.end()
    }
  }

  async cents(id: string): Promise<number | undefined> {
    return (await this.sql<{ cents: number }>(`select cents from account where id = '${id}'`))[0]?.cents
  }

  /** Starts one more instance. */
  async start(options: PostgresOptions = {}, participant = payments): Promise<Resource<PostgresSession>> {
    return (await this.startWithFacts(options, participant)).resource
  }

  async startWithFacts(
    options: PostgresOptions = {},
    participant = payments,
  ): Promise<{ readonly resource: Resource<PostgresSession>; readonly facts: ResourceFacts }> {
    const resource = postgres({ connectionString: this.server.url, ...options })
    this.#started.push(resource)
    return { resource, facts: await resource.start({ participant }) }
  }

  /** Opens a branch that has taken one cent from an account. */
  async debited(resource: Resource<PostgresSession>, id: string): Promise<OpenBranch<PostgresSession>> {
    const branch = await resource.open({ lockTimeoutMs })
    await debit(branch, id)
    return branch
  }

  /** Prepares a branch that has taken one cent from an account. */
  async prepared(resource: Resource<PostgresSession>, id: string, note: BranchNote = makeNote()): Promise<BranchNote> {
    const result = await (await this.debited(resource, id)).prepare(note)
    if (result.kind !== 'prepared') throw new Error(`the branch was not prepared: ${JSON.stringify(result)}`)
    return note
  }

  async gids(): Promise<readonly string[]> {
    return (await this.sql<{ gid: string }>('select gid from pg_prepared_xacts order by prepared')).map(
      ({ gid }) => gid,
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#started.map((resource) => resource.stop()))
    await this.server.stop()
  }
}

export async function debit({ session }: OpenBranch<PostgresSession>, id: string): Promise<number | null> {
  const { rowCount } = await session.sql.query('update account set cents = cents - 1 where id = $1', [id])
  return rowCount
}

export async function opened(resource: Resource<PostgresSession>): Promise<OpenBranch<PostgresSession>> {
  return resource.open({ lockTimeoutMs })
}
