import type pg from 'pg'

/**
 * A statement of the extended query protocol. The client gives the parameter types, and parses the columns from text
 * itself.
 */
export interface ExtendedQuery {
  readonly text: string
  /** Types of the parameters. 0: the server infers the type. */
  readonly oids: readonly number[]
  /** Left out to have the statement described, and not run. */
  readonly values?: readonly (string | null)[] | undefined
}

/** The result of a query, with the protocol's additional fields. */
export interface ExtendedResult {
  readonly rows: (readonly (string | null)[])[]
  readonly rowCount: number | null
  readonly command: string
  /** The command tag from the server. Undefined for an empty statement, and for one that was only described. */
  readonly tag?: string | undefined
  readonly parameters?: readonly number[]
  /** Undefined for a statement without rows. */
  readonly columns?: readonly pg.FieldDef[] | undefined
}

/** Runs the statement on a `pg` client that is not pipelined, since a pipeline accepts only queries of `pg` itself. */
export function sendExtended(client: pg.Client, statement: ExtendedQuery): Promise<ExtendedResult> {
  return new Promise((resolve, reject) => {
    client.query(new Submission(statement, resolve, reject))
  })
}

/**
 * A submittable of `pg`. All its messages are sent at once and end with one Sync, so that nothing stays open at the
 * server.
 */
class Submission implements pg.Submittable {
  readonly #statement: ExtendedQuery
  readonly #resolve: (found: ExtendedResult) => void
  readonly #reject: (error: Error) => void
  readonly #rows: (readonly (string | null)[])[] = []
  #parameters: readonly number[] = []
  #columns: readonly pg.FieldDef[] | undefined
  #tag: string | undefined

  constructor(statement: ExtendedQuery, resolve: (found: ExtendedResult) => void, reject: (error: Error) => void) {
    this.#statement = statement
    this.#resolve = resolve
    this.#reject = reject
  }

  submit(connection: pg.Connection): void {
    const { text, oids, values } = this.#statement
    connection.on('parameterDescription', this.#describe)
    connection.parse({ name: '', text, types: oids.map(String) }, true)
    connection.describe({ type: 'S' }, true)
    if (values) {
      connection.bind({ values: [...values] }, true)
      connection.execute(null, true)
    }
    connection.sync()
  }

  handleRowDescription({ fields }: { readonly fields: readonly pg.FieldDef[] }): void {
    this.#columns = fields
  }

  handleDataRow({ fields }: { readonly fields: readonly (string | null)[] }): void {
    this.#rows.push(fields)
  }

  handleCommandComplete({ text }: { readonly text: string }): void {
    this.#tag = text
  }

  handleEmptyQuery(): void {}

  handleCopyInResponse(connection: { sendCopyFail(why: string): void }): void {
    connection.sendCopyFail('no rows are sent here')
  }

  handleCopyData(): void {}

  handleError(error: Error, connection: pg.Connection): void {
    connection.off('parameterDescription', this.#describe)
    this.#reject(error)
  }

  handleReadyForQuery(connection: pg.Connection): void {
    connection.off('parameterDescription', this.#describe)
    const [, command = null, count] = /^(\w+)(?:.* (\d+))?/.exec(this.#tag ?? '') ?? []
    this.#resolve({
      rows: this.#rows,
      rowCount: count === undefined ? null : Number(count),
      // A description reads the catalogue, as EXPLAIN does.
      command: (this.#statement.values ? command : 'EXPLAIN') as string,
      tag: this.#tag,
      parameters: this.#parameters,
      columns: this.#columns,
    })
  }

  readonly #describe = ({ dataTypeIDs }: { readonly dataTypeIDs: readonly number[] }): void => {
    this.#parameters = dataTypeIDs
  }
}
