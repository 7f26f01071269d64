import pg from 'pg'

/** The types that Verdict's own statements read, by their OIDs. All others stay text, including `bigint`. */
const parsers: ReadonlyMap<number, (text: string) => unknown> = new Map<number, (text: string) => unknown>([
  [16, (text) => text === 't'], // boolean
  [17, parseBytes], // bytea
  [23, Number], // integer
  [26, Number], // oid
  [701, Number], // double precision
  [1001, (text) => parseArray(text).map(parseBytes)], // bytea[]
  [1009, parseArray], // text[]
  [1184, (text) => new Date(text)], // timestamptz
  [3802, (text): unknown => JSON.parse(text)], // jsonb
])

/**
 * Type parsers for Verdict's own statements. They ignore parsers that the service sets for its pool, or for the whole
 * process by `pg.types.setTypeParser`.
 */
export const internalTypes: pg.CustomTypesConfig = {
  getTypeParser(type: number, format?: 'text' | 'binary') {
    return format === 'binary' ? pg.types.getTypeParser(type, format) : (parsers.get(type) ?? String)
  },
}

/** Reads both formats of the setting `bytea_output`. */
function parseBytes(text: string): Buffer {
  if (text.startsWith('\\x')) return Buffer.from(text.slice(2), 'hex')
  const decode = (_: string, code: string): string =>
    code === '\\' ? code : String.fromCharCode(Number.parseInt(code, 8))
  return Buffer.from(text.replace(/\\(\\|\d{3})/g, decode), 'latin1')
}

/** Reads an array that has one dimension and no nulls. */
function parseArray(text: string): string[] {
  const elements = text.match(/"[^"\\]*(?:\\.[^"\\]*)*"|[^{},]+/g) ?? []
  return elements.map((one) => (one.startsWith('"') ? one.slice(1, -1).replace(/\\(.)/g, '$1') : one))
}
