import { expect, test } from 'vitest'
import { isPlainRead, labelOf, onlyChangesSettings, takesNamedLock } from '../src/branch/statement.ts'

test.each([
  'select 1',
  '  (select name, count(*) from stock where id in (1, 2) group by name) union all select 1, 2',
  'with low as (select * from stock where pieces < 3) select * from low',
  'show tables',
  `select replace(name, ' ', '') from stock`,
  'select name from stock group by name having (count(*) > 1)',
  'select `updated_at`, coalesce(max(pieces), 0) from stock /* of the shop */',
])('%j only reads', (text) => {
  expect(isPlainRead(text)).toBe(true)
})

test.each([
  'insert into stock values (1)',
  'with low as (select 1) delete from stock',
  'select * from stock for update',
  'select * from stock for/**/update skip locked',
  'select * from stock for share',
  'select * from stock lock in share mode',
  'select reserve(7)',
  'select shop.count(7)',
  'select `count me`(7)',
  'select 1 /*!, reserve(7) */',
  'call reserve(7)',
  'replace stock (id) values (1)',
  'with low as (select 1) replace stock select * from low',
  `select shop.replace(name, ' ', '') from stock`,
  'select name from stock group by name having (reserve(7))',
  'execute prepared',
  'select pieces into @pieces from stock',
])('%j may write, or lock what it reads', (text) => {
  expect(isPlainRead(text)).toBe(false)
})

test('a lock by name is found', () => {
  expect(takesNamedLock(`select GET_LOCK ('stock', 1)`)).toBe(true)
  expect(takesNamedLock('select get_locks from stock')).toBe(false)
})

test.each([
  [`select * from card where number = '4111'`, 'select * from card where number ='],
  ['select * from card where number = "4111"', 'select * from card where number ='],
  ['update t1 set pieces = 12\n  where id = 7', 'update t1 set pieces = … where id = …'],
])('the label of %j has no value', (text, label) => {
  expect(labelOf(text)).toBe(label)
})

test.each([
  ["set time_zone = '+00:00';", true],
  ['use shop', true],
  ['set @number = take_number()', false],
  ['set @tenant = 1; delete from stock', false],
  ['set statement max_statement_time = 1 for delete from stock', false],
  ['delete from stock', false],
])('%j only changes settings: %s', (text, expected) => {
  expect(onlyChangesSettings(text)).toBe(expected)
})
