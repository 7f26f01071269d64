import { mysql } from '@verdict/mysql'
import { postgres } from '@verdict/postgres'
import { createPool } from 'mysql2'
import pg from 'pg'
import { expect, test } from 'vitest'

// No resource is started, so nothing connects.
const forms: Readonly<Record<string, (options: object) => unknown>> = {
  'postgres(options)': (options) => postgres(options),
  'postgres(pool, options)': (options) => postgres(new pg.Pool(), options),
  'mysql(options)': (options) => mysql(options),
  'mysql(pool, options)': (options) => mysql(createPool({}), options),
}

test.each(Object.entries(forms))('%s refuses an unknown option, and names it', (_, make) => {
  expect(() => make({ strict: false })).toThrow('has no option strict')
})

test('allowRepeatableRead must be a boolean, so that the text "false" does not set it', () => {
  expect(() => mysql({ allowRepeatableRead: 'false' as never })).toThrow('expected true or false')
})
