import { mysql } from '@verdict/mysql'
import { postgres } from '@verdict/postgres'
import { createPool } from 'mysql2'
import pg from 'pg'
import { expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

// No resource is started, so nothing connects.
const forms: Readonly<Record<string, (options: object) => unknown>> = {
  'postgres(options)': (options) => postgres(options),
  'postgres(pool, options)': (options) => postgres(new pg.Pool(), options),
  'mysql(options)': (options) => mysql(options),
  'mysql(pool, options)': (options) => mysql(createPool({}), options),
}

test.each(Object.entries(forms))('%s accepts strict: true, and refuses strict: false with the remedies', (_, make) => {
  using warnings = collectWarnings()
  make({ strict: true })
  expect(warnings).not.toHaveBeenCalled()
  expect(() => make({ strict: false })).toThrow(/^strict is false.* outside\(.* allow /)
})

test('allowRepeatableRead must be a boolean, so that the text "false" does not set it', () => {
  expect(() => mysql({ allowRepeatableRead: 'false' as never })).toThrow('expected true or false')
})
