import pg from 'pg'

/** Statements of Verdict's own whose rows are not read. With a name or values the text is one statement, otherwise it may be several. */
export interface Command {
  readonly text: string
  readonly values?: readonly unknown[]
  readonly name?: string
}

/** Sends a command, and resolves with the first word of its last tag. */
export type SendCommand = (command: Command) => Promise<string>

type CommandQuery = new (
  command: Command,
  resolve: (word: string) => void,
  reject: (error: Error) => void,
) => pg.Submittable

/** For each copy of `pg`, since a pipelined client accepts only queries of its own. */
const classes = new WeakMap<typeof pg.Query, CommandQuery>()

/** Returns a function that sends commands by this client. It costs half as much as `query`, which builds a result for each statement. */
export function commandSender(client: pg.Client): SendCommand {
  const Query = queryClassOf(client)
  const Sent = classes.get(Query) ?? extend(Query)
  classes.set(Query, Sent)
  return (command) => new Promise((resolve, reject) => void client.query(new Sent(command, resolve, reject)))
}

/** The class of the queries in a client's copy of `pg`. */
export function queryClassOf(client: pg.Client): typeof pg.Query {
  const { Query = pg.Query } = client.constructor as unknown as { readonly Query?: typeof pg.Query }
  return Query
}

function extend(Query: typeof pg.Query): CommandQuery {
  return class extends Query {
    readonly name: string | undefined
    readonly callback: (error: Error | null) => void
    #tag = ''

    constructor({ text, values, name }: Command, resolve: (word: string) => void, reject: (error: Error) => void) {
      super(text, values as unknown[])
      this.name = name
      this.callback = (error) => (error ? reject(error) : resolve(this.#tag.split(' ', 1)[0] ?? ''))
    }

    handleRowDescription(): void {}

    handleDataRow(): void {}

    handleCommandComplete({ text }: { readonly text: string }): void {
      this.#tag = text
    }
  }
}
