import { type GroupId, groupOf, parseId } from '@verdict/protocol'
import { transactionOfCall } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import type { ScheduleRow } from '../src/core/job-types.ts'
import {
  dueTimeOf,
  noGroup,
  pauseMs,
  planMove,
  type Schedule,
  type ScheduleMove,
  scheduledKey,
  scheduleGroup,
} from '../src/outbox/core/cron.ts'
import { me } from './names.ts'

const at = (time: string): number => Date.parse(time)
const daily: Schedule = { text: '0 3 * * * UTC', missed: 'newest' }
const three = at('2026-01-02T03:00Z')
const row = { text: daily.text, lastMs: at('2026-01-01T03:00Z') }

/** What an instance plans while its clock and that of the store are the same. */
function plan(
  schedule: Schedule,
  last: ScheduleRow | undefined,
  nowMs: number,
  isStart: boolean,
): ScheduleMove | undefined {
  return planMove(schedule, last, { nowMs, storeMs: nowMs, compared: isStart ? 'none' : 'of-this-group' })
}

describe('a schedule', () => {
  test('that is new counts from now', () => {
    expect(plan(daily, undefined, three + 1, true)).toEqual({ to: { text: daily.text, lastMs: three + 1 } })
  })

  test('moves when its time has come, and not before', () => {
    expect(plan(daily, row, three - 1, false)).toBeUndefined()
    const move = plan(daily, row, three, false)
    expect(move).toEqual({ to: { ...row, lastMs: three }, dueMs: three })
    expect(plan(daily, move?.to, three + 1, false)).toBeUndefined()
  })

  test('that is new counts from the time of the store, though the clock of the instance is an hour behind', () => {
    const move = planMove(daily, undefined, { nowMs: three - 60 * 60_000 + 1, storeMs: three + 1, compared: 'none' })
    expect(move).toEqual({ to: { text: daily.text, lastMs: three + 1 } })
  })

  test('does not repeat a time if an instance starts with another group than before', () => {
    const noon = at('2026-01-02T12:00Z')
    const move = planMove(daily, row, { nowMs: noon, storeMs: noon, compared: 'none', doneMs: three })
    expect(move).toEqual({ to: { ...row, lastMs: three } })
    expect(plan(daily, move?.to, noon + 1, false)).toBeUndefined()
  })

  test('continues from its last time if its instance switches to another group', () => {
    const look = { nowMs: three, storeMs: three, compared: 'of-another-group', doneMs: row.lastMs } as const
    const move = planMove(daily, undefined, look)
    expect(move).toEqual({ to: row })
    expect(plan(daily, move?.to, three + 1, false)?.dueMs).toBe(three)
  })

  test('never moves backwards, even if a clock does', () => {
    expect(plan(daily, { ...row, lastMs: three }, row.lastMs + 1, false)).toBeUndefined()
    const other = { text: '0 4 * * * UTC', lastMs: three }
    expect(plan(daily, other, row.lastMs + 1, true)).toEqual({ to: { text: daily.text, lastMs: three } })
  })

  test('runs the newest missed time, or none, according to its option', () => {
    const late = three + 3 * 24 * 60 * 60_000 + 6 * 60_000
    expect(plan(daily, row, late, true)?.dueMs).toBe(at('2026-01-05T03:00Z'))
    expect(plan({ ...daily, missed: 'none' }, row, late, true)).toBeUndefined()
    expect(plan({ ...daily, missed: 'none' }, row, late - 2 * 60_000, true)?.dueMs).toBe(at('2026-01-05T03:00Z'))
  })
})

describe('a changed cron expression', () => {
  const changed: Schedule = { text: '0 2 * * * UTC', missed: 'newest' }

  test('applies from the start of the instance that has it', () => {
    const noon = at('2026-01-01T12:00Z')
    expect(plan(changed, row, noon, true)).toEqual({ to: { text: changed.text, lastMs: noon } })
  })

  test('loses no due time of the old expression', () => {
    const move = plan(changed, row, three + 1_000, true)
    expect(move).toEqual({ to: { text: changed.text, lastMs: three + 1_000 }, dueMs: three })
  })

  test('leaves the instances of the earlier release their own times, and each writes its own text', () => {
    const brought = { text: changed.text, lastMs: three - 60_000 }
    expect(plan(daily, brought, three, false)).toEqual({ to: { ...row, lastMs: three }, dueMs: three })
    expect(plan(daily, brought, three - 1, false)).toEqual({ to: { ...brought, text: daily.text } })
  })

  test('that was withdrawn neither repeats nor skips a time, even if no instance was restarted', () => {
    const withdrawn = { text: '0 4 * * * UTC', lastMs: at('2026-01-01T12:00Z') }
    const done = plan(daily, withdrawn, three, false)?.to
    expect(plan(daily, done, at('2026-01-02T12:00Z'), true)).toBeUndefined()
    expect(plan(daily, done, at('2026-01-03T03:01Z'), true)?.dueMs).toBe(at('2026-01-03T03:00Z'))
    const seen = plan(daily, withdrawn, withdrawn.lastMs + 60_000, false)?.to
    expect(plan(daily, seen, at('2026-01-02T09:00Z'), true)?.dueMs).toBe(three)
  })

  test.each(['0 3 * * * Moon/Base', 'at three', ''])('replaces %j, which this release cannot read', (text) => {
    expect(plan(changed, { ...row, text }, three, true)).toEqual({ to: { text: changed.text, lastMs: three } })
  })
})

describe('with several groups', () => {
  const yearly: Schedule = { text: '0 0 1 7 * UTC', missed: 'newest' }
  const look = { nowMs: three + 1, storeMs: three + 1, compared: 'none', doneMs: row.lastMs } as const

  test('a text that was replaced in the row of another group does not run', () => {
    const replaced = { text: yearly.text, lastMs: row.lastMs + 1 }
    expect(planMove(yearly, row, { ...look, others: [replaced] })).toEqual({ to: replaced })
  })

  test.each([
    ['is older', { text: yearly.text, lastMs: row.lastMs - 1 }],
    ['is paused', { text: yearly.text, lastMs: Infinity }],
    ['has the same text', { text: daily.text, lastMs: three + 1 }],
  ])('a missed time runs if the row of another group %s', (_, other) => {
    expect(planMove(daily, row, { ...look, others: [other] })?.dueMs).toBe(three)
  })
})

describe('in a time zone', () => {
  /** The times of a text, as an instance does them that looks every 10 minutes. */
  function times(text: string, from: string, hours: number): readonly string[] {
    const schedule: Schedule = { text, missed: 'newest' }
    let last = { text, lastMs: at(from) }
    const done: string[] = []
    for (let nowMs = at(from); nowMs <= at(from) + hours * 3_600_000; nowMs += 600_000) {
      const move = plan(schedule, last, nowMs, false)
      if (move?.dueMs !== undefined) done.push(new Date(move.dueMs).toISOString().slice(5, 16))
      last = move?.to ?? last
    }
    return done
  }

  test('an hour that comes twice counts once', () => {
    expect(times('30 2 * * * Europe/Berlin', '2026-10-24T12:00Z', 38)).toEqual(['10-25T00:30', '10-26T01:30'])
  })

  test('a time that is left out comes right after it', () => {
    expect(times('30 2 * * * Europe/Berlin', '2026-03-28T12:00Z', 38)).toEqual(['03-29T01:00', '03-30T00:30'])
  })

  test('an hourly schedule runs in both occurrences of a repeated hour', () => {
    const hours = ['10-24T23:00', '10-25T00:00', '10-25T01:00', '10-25T02:00']
    expect(times('0 * * * * Europe/Berlin', '2026-10-24T22:30Z', 4)).toEqual(hours)
  })
})

test('an instance checks again at the next scheduled time, and every minute, because clocks may be set', () => {
  expect(pauseMs([daily, { ...daily, text: '* * * * * UTC' }], three + 20_000)).toBe(40_000)
  expect(pauseMs([daily], three + 1)).toBe(60_000)
})

describe('the key of a call', () => {
  const group = 'main_aaaaaaaaaaaab' as GroupId
  const key = scheduledKey(group, me, 'closeBooks', three)

  test('has the group and the time', () => {
    expect(groupOf(transactionOfCall(key))).toBe(group)
    expect(parseId(transactionOfCall(key)).owner).toBe('schedule')
    expect(dueTimeOf(key)).toEqual(new Date(three))
  })

  test('is the same at each instance, and another one for each schedule, time and group', () => {
    expect(scheduledKey(group, me, 'closeBooks', three)).toBe(key)
    const others = [
      scheduledKey(group, me, 'openBooks', three),
      scheduledKey(group, me, 'closeBooks', three + 60_000),
      scheduledKey(noGroup, me, 'closeBooks', three),
    ]
    expect(new Set([key, ...others].map(transactionOfCall)).size).toBe(4)
  })
})

test('all instances choose the same group: the first by name, in its last incarnation', () => {
  const main = 'main_aaaaaaaaaaaac' as GroupId
  const remade = 'main_aaaaaaaaaaaab' as GroupId
  const later = 'other_aaaaaaaaaaaaa' as GroupId
  expect(scheduleGroup([])).toBeUndefined()
  expect(scheduleGroup([later, main, remade])).toBe(remade)
  expect(scheduleGroup([main, remade, later])).toBe(remade)
})
