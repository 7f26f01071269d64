import { expect, test } from 'vitest'
import { faultInRead } from '../src/snapshots/locking-reads.ts'

const objects = new Map([['held', 'it locks rows']])

test.each([
  'select sum(cents) from account;',
  '/* report */ (select 1) union (select 2)',
  '-- report\nwith one as (select share, mode from account) select * from one',
  'select withheld, held_at into @a, @b from account',
  "set @tenant = '', time_zone = ''",
  'select share /* in percent */, mode from account',
  'use shop',
  'show tables',
])('a snapshot runs %j', (text) => {
  expect(faultInRead(text, objects)).toBeUndefined()
})

test.each([
  'select * from account for update',
  'select * from (select * from account FOR SHARE) one',
  'select * from account lock in share mode',
  'select * from account /*!50000lock in share mode*/',
  'select * from account /*!80000for*/ /*!80000 share */',
  'select * from account lock in share /*!99999 skipped */ # why\n mode',
  'select * from account for/**/share',
  'select * from account for -- a */\n /*/ # */ /*!80000 */ update',
  'set @cents = (select cents from account)',
  '/*M! set @cents = */ (select cents from account)',
  '/*! do */ (select cents from account)',
  'set statement max_statement_time = 1 for call report',
  'do @cents := total()',
  'insert into temporary_copy select * from account',
  'call report()',
  'execute prepared_before',
  'select 1; call report()',
  'select shop.`HELD`()',
])('a snapshot refuses %j, which could read a later moment', (text) => {
  expect(faultInRead(text, objects)).toBeDefined()
})
