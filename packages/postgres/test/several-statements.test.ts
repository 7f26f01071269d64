import { expect, test } from 'vitest'
import { splitScript } from '../src/branch/several-statements.ts'

const split = (text: string, conforms = 'on') => splitScript(text, new Map([['standard_conforming_strings', conforms]]))

const singles = [
  'create rule twice as on insert to note do also (insert into log values (1); insert into log values (2))',
  "insert into note /* was: /* old */ delete from note; */ values ('a')",
  'select $größe$a; b$größe$',
  String.raw`select $a$ $$; $a$ || E'\'; ' || 'C:\' || ';''; ' as "a;""; b"`,
]

test.each([
  ...singles,
  'create function two() returns int begin atomic select 1; select 2; end',
  "; insert into note values ('a');; -- end; x",
  "select E'a'\n'\\'; b'",
])('a single statement is never cut: %s', (text) => {
  expect(split(text)).toBeUndefined()
})

test.each(singles)('a text is split between its statements: %s', (text) => {
  expect(split(`${text}; select 2;; -- end`)).toEqual([`${text};`, ' select 2;'])
})

test('a text with a backslash is not split if that may be an escape', () => {
  const text = String.raw`select 'it\'s; a \'note'`
  expect(split(text, 'off')).toBeUndefined()
  expect(split(String.raw`set local standard_conforming_strings = off; select 'a\b'`)).toBeUndefined()
  expect(split('select 1; select 2', 'off')).toHaveLength(2)
})

test.each(['begin', '/* /* */ */ commit', 'set transaction read only', 'savepoint a', 'release a', 'rollback to a'])(
  'a text is not split if a part controls the transaction: %s',
  (part) => {
    expect(split(`select 1; ${part}; select 2`)).toBeUndefined()
  },
)
