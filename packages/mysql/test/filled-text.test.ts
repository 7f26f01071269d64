import { type Connection, format, raw } from 'mysql2'
import { expect, test } from 'vitest'
import { filledText } from '../src/branch/statement.ts'

const client = { config: {}, format: (sql: string, values: []) => format(sql, values) } as unknown as Connection

test.each([
  ['select ??(?)', ['book', 5], 'select `book`(5)'],
  ['select * from t ?', [raw('for update')], 'select * from t for update'],
  ['select ?? from t where a = ?', [`it's`, `get_lock('a') for share`], "select `it's` from t where a = ''"],
  ['select * from t where a in (?)', [['update', 5]], 'select * from t where a in (?)'],
])('%j is classified with its names and SQL filled in, and without its data', (sql, values, expected) => {
  expect(filledText(client, { method: 'query', options: { sql }, values })).toBe(expected)
})
