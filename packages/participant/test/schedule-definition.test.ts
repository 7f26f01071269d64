import type { StandardSchemaV1 } from '@standard-schema/spec'
import { describe, expect, test } from 'vitest'
import { defineParticipant, type ParticipantError } from '../src/index.ts'
import { CronTimes } from '../src/outbox/core/cron-times.ts'
import { readSchedules } from '../src/outbox/cron-options.ts'
import { MemoryStore } from './memory-store.ts'

/** A schema that takes numbers. */
const cents: StandardSchemaV1<number> = {
  '~standard': {
    version: 1,
    vendor: 'test',
    validate: (value) => (typeof value === 'number' ? { value } : { issues: [{ message: 'expected a number' }] }),
  },
}
const operations = {
  closeBooks(): void {},
  sendReports: (to = 'everybody') => to,
  charge: ({ account }: { readonly account: string }) => account,
  refund: { input: cents, run: () => 1 },
}
const name = 'books'
const resource = new MemoryStore().resource()

test('a schedule names an operation that needs no input', () => {
  defineParticipant({ name, resource, operations, schedules: { closeBooks: '0 3 * * *' } })
  defineParticipant({ name, resource, operations, schedules: { sendReports: { cron: '@daily', zone: 'Asia/Tokyo' } } })
  // @ts-expect-error: its function takes input
  defineParticipant({ name, resource, operations, schedules: { charge: '0 3 * * *' } })
  // @ts-expect-error: its schema refuses to have none
  expect(() => defineParticipant({ name, resource, operations, schedules: { refund: '0 3 * * *' } })).toThrow(
    'The schedule books.refund cannot be used: its operation needs input',
  )
  // @ts-expect-error: there is no such operation
  expect(() => defineParticipant({ name, resource, operations, schedules: { closeBook: '0 3 * * *' } })).toThrow(
    'The schedule books.closeBook cannot be used: there is no operation of this name. Expected closeBooks.',
  )
})

const read = (given: unknown) =>
  readSchedules(name, given, defineParticipant({ name, resource, operations: { closeBooks(): void {} } }).operations)

describe('schedules', () => {
  test.each([
    ['0 3 * * *', '0 3 * * * UTC', 'newest'],
    [' 0  3 * *\t* ', '0 3 * * * UTC', 'newest'],
    [{ cron: '@daily', zone: 'Europe/Berlin', missed: 'none' }, '@daily Europe/Berlin', 'none'],
  ])('%j are read as %j', (given, text, missed) => {
    expect([...read({ closeBooks: given })]).toEqual([['closeBooks', { text, missed }]])
  })

  test.each([
    ['0/15 * * * *', '0,15,30,45 * * * *'],
    ['5/10 * * * *', '5,15,25,35,45,55 * * * *'],
    ['/20 * * * *', '0,20,40 * * * *'],
    ['0 1/6 * * ?', '0 1,7,13,19 * * *'],
    ['0 0 2/10 * *', '0 0 2,12,22 * *'],
    ['0 0 1 FEB/3 *', '0 0 1 2,5,8,11 *'],
    ['0 0 * * FRIL', '0 0 * * 5L'],
  ])('%j has the same times as %j', (given, listed) => {
    const timesOf = (cron: string): number[] => {
      const times = new CronTimes(read({ closeBooks: cron }).get('closeBooks')?.text ?? '')
      let atMs = Date.UTC(2027, 0, 1)
      return Array.from({ length: 8 }, () => {
        atMs = times.next(atMs) ?? expect.unreachable()
        return atMs
      })
    }
    expect(timesOf(given)).toEqual(timesOf(listed))
  })

  test('may be left out', () => {
    expect([...read(undefined), ...read({ closeBooks: undefined })]).toEqual([])
  })

  test.each<[unknown, string]>([
    ['0 3 * *', '"0 3 * *" has 4 fields: expected minute, hour,'],
    ['', '"" has 0 fields'],
    ['0 0 3 * * *', 'Leave out the seconds'],
    ['0 0 3 * * MON', 'Leave out the seconds'],
    ['0/15 * * * ? *', 'Leave out the year (last field)'],
    ['0 8 ? * 2 *', 'because 1 is Monday here'],
    ['0 0/15 * 1/1 * ? *', 'Leave out the seconds (first field) and the year (last field)'],
    ['0 3 * * Monday', 'has the name Monday: write only its first three letters, Mon'],
    ['0 3 1 april *', 'has the name april'],
    ['@every 5m', "is an interval, which is not supported: use a step, as in '*/5 * * * *'"],
    ['60/5 * * * *', 'Invalid value for minute: 60'],
    ['0 3 * * * Europe/Berlin', "Put the time zone in a separate option: zone: 'Europe/Berlin'"],
    ['CRON_TZ=Europe/Berlin 0 3 * * *', "zone: 'Europe/Berlin'"],
    ['0 25 * * *', '"0 25 * * * UTC" cannot be parsed (Invalid value for hour: 25): expected minute, hour,'],
    ['0 3 30 2 *', 'specifies a date that never occurs'],
    ['2027-01-01T00:00:00Z', 'has a colon'],
    ['0 3:00 * * *', '"0 3:00 * * *" has a colon: expected minute, hour,'],
    ['0 9:00-17:00 * * *', 'has a colon'],
    ['@daily 3:00', 'has a colon'],
    ['@reboot', '@reboot is not supported'],
    [5, 'its cron expression is a number'],
    [{ zone: 'Europe/Berlin' }, 'its cron expression is undefined'],
    [{ cron: '0 3 * * *', zone: 'Berlin' }, 'there is no time zone "Berlin": expected one such as \'Europe/Berlin\''],
    [{ cron: '0 3 * * *', zone: 'Europe/Berln' }, "such as 'Europe/Berlin'"],
    [{ cron: '0 3 * * *', zone: 'BST' }, "such as 'Europe/London'"],
    [{ cron: '0 3 * * *', zone: 'est' }, "such as 'America/New_York'"],
    [{ cron: '0 3 * * *', zone: 'PST' }, "such as 'America/Los_Angeles'"],
    [{ cron: '0 3 * * *', timezone: 'Europe/Berlin' }, 'it has no option timezone, expected cron, zone, missed'],
    [{ cron: '0 3 * * *', missed: 'all' }, "missed is the text 'all': expected 'newest' or 'none'"],
  ])('%j are refused', (given, message) => {
    expect(() => read({ closeBooks: given })).toThrow(
      expect.objectContaining<Partial<ParticipantError>>({
        code: 'bad-definition',
        message: expect.stringContaining(message) as string,
      }),
    )
  })

  test.each(['UTC', 'GMT', 'CET', 'EST5EDT'])('may have the zone %s', (zone) => {
    expect(() => read({ closeBooks: { cron: '0 3 * * *', zone } })).not.toThrow()
  })

  test.each(['0 3 * * *', ['0 3 * * *'], null])('that are %j are refused', (given) => {
    expect(() => read(given)).toThrow('expected an object of cron expressions by operation name')
  })
})
