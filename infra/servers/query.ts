import pg from 'pg'

/** Runs SQL on a new connection, and returns the rows of its last statement. With values it is one statement. */
export async function query<Row extends object = Record<string, unknown>>(
  { url }: { readonly url: string },
  text: string,
  values: readonly unknown[] = [],
): Promise<Row[]> {
  const client = new pg.Client(url).on('error', () => undefined) // the query rejects too
  await client.connect()
  try {
    const results: pg.QueryResult<Row> | pg.QueryResult<Row>[] = await client.query<Row>(text, [...values])
    return [results].flat().at(-1)?.rows ?? []
  } finally {
    await client.end()
  }
}
