import pg from 'pg'

/** The types that Verdict's own statements read, besides text and `bytea`, by their OIDs. */
const parsers: ReadonlyMap<number, (text: string) => unknown> = new Map<number, (text: string) => unknown>([
  [16, (text) => text === 't'], // boolean
  [23, Number], // integer
  [701, Number], // double precision
  [1184, (text) => new Date(text)], // timestamptz
  [3802, (text): unknown => JSON.parse(text)], // jsonb
])

/**
 * Type parsers for Verdict's own statements. They ignore parsers that the service sets for its pool, or for the whole
 * process by `pg.types.setTypeParser`.
 */
export const internalTypes: pg.CustomTypesConfig = {
  getTypeParser(type: number, format?: 'text' | 'binary') {
    return (format === 'binary' ? undefined : parsers.get(type)) ?? pg.types.getTypeParser(type, format)
  },
}
