import assert from 'node:assert/strict'
import type { DeferredCallStore, NewCall, ScheduleStore } from '@verdict/participant'
import { type CallKey, encodePayload, type GroupId, groupOf } from '@verdict/protocol'
import { callKey, transactionOfCall } from '@verdict/protocol/internal'
import type { Rule } from './rule.ts'
import type { StoreFixture } from './store-fixture.ts'

const name = 'closeBooks'
const newRow = { text: '0 3 * * * UTC', lastMs: Date.UTC(2026, 0, 1, 2, 15, 0, 7) }
const movedRow = { text: '0 4 * * * UTC', lastMs: Date.UTC(2026, 0, 1, 3) }

/** A schedule that has a row, and the call that is stored when the row advances. */
interface Scheduled {
  readonly group: GroupId
  readonly other: GroupId
  readonly call: NewCall
  /** The schedules of the instance that was started last. */
  readonly schedules: () => ScheduleStore
  readonly calls: () => DeferredCallStore
  /** How many calls of the group are due. */
  readonly due: () => Promise<number>
}

/** A rule for schedules, which are optional for a resource. */
function rule(title: string, check: (scheduled: Scheduled, crash: () => Promise<unknown>) => Promise<void>): Rule {
  return {
    sentence: title,
    needs: 'calls',
    async check(fixture) {
      if (fixture.facts.schedules !== undefined) await check(await schedule(fixture), () => fixture.crash())
    },
  }
}

async function schedule<Session extends object>(fixture: StoreFixture<Session>): Promise<Scheduled> {
  const { group } = fixture
  const call = { key: callKey(fixture.aged(1).id, 1), operation: name, input: encodePayload(undefined, 'an input') }
  const schedules = (): ScheduleStore => {
    assert.ok(fixture.facts.schedules)
    return fixture.facts.schedules
  }
  const calls = (): DeferredCallStore => {
    assert.ok(fixture.facts.calls)
    return fixture.facts.calls
  }
  const due = async () => (await calls().look({ groups: [group], operations: [name] }, 10)).count
  assert.equal(await schedules().move({ group, name, from: undefined, to: newRow }), true)
  return { group, other: groupOf(fixture.note().id), call, schedules, calls, due }
}

/** Rules of the contract for schedules. */
export const scheduleRules: readonly Rule[] = [
  rule(
    'the rows of a group, the last times that were done for any, and the time of the store, by which a schedule is due',
    async (scheduled) => {
      const { group, other, schedules } = scheduled
      const { nowMs, rows } = await schedules().read(group)
      assert.ok(nowMs > 0)
      assert.deepEqual([...rows], [[name, newRow]])
      const { rows: others, doneMs } = await schedules().read(other)
      assert.equal(others.size, 0)
      assert.deepEqual([...doneMs], [[name, newRow.lastMs]])
    },
  ),
  rule('a schedule moves together with its call, and both outlive a crash', async (scheduled, crash) => {
    const { group, call, schedules, due } = scheduled
    const first = { atMs: movedRow.lastMs, call, maxFailed: 1 }
    assert.equal(await schedules().move({ group, name, from: newRow, to: movedRow, due: first }), true)
    await crash()
    assert.deepEqual([...(await schedules().read(group)).rows], [[name, movedRow]])
    assert.equal(await due(), 1)
  }),
  rule('a call that is there already is left as it is when its schedule moves', async (scheduled) => {
    const { group, call, schedules, due } = scheduled
    const first = { atMs: movedRow.lastMs, call, maxFailed: 1 }
    assert.equal(await schedules().move({ group, name, from: newRow, to: movedRow, due: first }), true)
    const changed = { atMs: movedRow.lastMs + 1, call: { ...call, operation: 'another' }, maxFailed: 1 }
    assert.equal(await schedules().move({ group, name, from: movedRow, to: newRow, due: changed }), true)
    assert.equal(await due(), 1)
  }),
  rule('of several instances that move a schedule one does, and its call is there once', async (scheduled) => {
    const { group, call, schedules, due } = scheduled
    const move = () =>
      schedules().move({ group, name, from: newRow, to: movedRow, due: { atMs: movedRow.lastMs, call, maxFailed: 1 } })
    const moved = await Promise.all([move(), move(), move()])
    assert.equal(moved.filter(Boolean).length, 1)
    assert.equal(await move(), false, 'the row is not as it was read')
    assert.equal(await schedules().move({ group, name, from: undefined, to: newRow }), false, 'there is a row')
    assert.deepEqual([...(await schedules().read(group)).rows], [[name, movedRow]])
    assert.equal(await due(), 1)
  }),
  rule(
    'of several groups that move a schedule to the same time one does, and its call is there once',
    async (scheduled) => {
      const { group, other, call, schedules, due } = scheduled
      assert.equal(await schedules().move({ group: other, name, from: undefined, to: newRow }), true)
      const move = (of: GroupId) =>
        schedules().move({
          group: of,
          name,
          from: newRow,
          to: movedRow,
          due: { atMs: movedRow.lastMs, call, maxFailed: 1 },
        })
      const moved = await Promise.all([move(group), move(other)])
      assert.equal(moved.filter(Boolean).length, 1)
      assert.deepEqual([await move(group), await move(other)], [false, false])
      assert.deepEqual([...(await schedules().read(other)).doneMs], [[name, movedRow.lastMs]])
      const later = {
        atMs: movedRow.lastMs + 60_000,
        call: { ...call, key: `${call.key}0` as NewCall['key'] },
        maxFailed: 1,
      }
      const [from, of] = moved[0] ? [newRow, other] : [newRow, group]
      assert.equal(await schedules().move({ group: of, name, from, to: movedRow, due: later }), true)
      assert.ok((await due()) !== 0)
    },
  ),
  rule('a new time deletes the old failures of its schedule, and no other call', async (scheduled) => {
    const { group, call, schedules, calls } = scheduled
    const reason = { code: 'no-answer', message: 'No answer.', retryable: false }
    const keyAt = (hour: number) => `${transactionOfCall(call.key)}.2026-01-01T0${hour}:00:00.000Z` as CallKey
    const steps = [
      { key: call.key, fails: true, stays: true }, // deferred by a transaction
      { key: keyAt(3), fails: false, stays: true },
      { key: keyAt(4), fails: true, stays: false },
      { key: keyAt(5), fails: true, stays: true },
      { key: keyAt(6), fails: false, stays: true },
    ]
    let from = newRow
    for (const { key, fails } of steps) {
      const to = { ...newRow, lastMs: from.lastMs + 3_600_000 }
      const due = { atMs: to.lastMs, call: { ...call, key }, maxFailed: 1 }
      assert.equal(await schedules().move({ group, name, from, to, due }), true)
      const last = { key, tries: 1, forgiven: 0, isCounted: false }
      if (fails) assert.equal(await calls().settle(last, { state: 'failed', reason }), true)
      from = to
    }
    const listed = (await calls().list(group)).calls.map(({ key }) => key)
    assert.deepEqual(new Set(listed), new Set(steps.flatMap(({ key, stays }) => (stays ? [key] : []))))
  }),
  rule('a store that returns the rows of other groups returns each of them, and no other row', async (scheduled) => {
    const { group, other, schedules } = scheduled
    assert.equal(await schedules().move({ group: other, name, from: undefined, to: movedRow }), true)
    const { others } = await schedules().read(group)
    if (others !== undefined) assert.deepEqual([...others], [[name, [movedRow]]])
  }),
  rule('a store that accepts any name for a row takes the operation from the call', async (scheduled) => {
    const { group, call, schedules, due } = scheduled
    if (!schedules().acceptsAnyName) return
    const change = { group, name: '(skipped 0123456789abcdef)' }
    const from = { text: '1..2', lastMs: 0 }
    const to = { ...from, lastMs: newRow.lastMs - 60_000 }
    assert.equal(await schedules().move({ ...change, from: undefined, to: from }), true)
    assert.equal(await schedules().move({ ...change, from, to, due: { atMs: to.lastMs, call, maxFailed: 1 } }), true)
    const { rows } = await schedules().read(group)
    assert.deepEqual([rows.get(name), rows.get(change.name)], [newRow, to])
    assert.equal(await due(), 1)
  }),
  rule('a store that reports queues reports them to an instance that knows no group yet', async (scheduled) => {
    const { group, call, schedules, calls } = scheduled
    const due = { atMs: movedRow.lastMs, call, maxFailed: 1 }
    assert.equal(await schedules().move({ group, name, from: newRow, to: movedRow, due }), true)
    if ((await calls().look({ groups: [group], operations: [name] }, 10)).queues === undefined) return
    const { queues, isEmpty } = await calls().look({ groups: [], operations: [] }, 10)
    assert.deepEqual([queues?.map((queue) => queue.group), isEmpty], [[group], false])
  }),
]
