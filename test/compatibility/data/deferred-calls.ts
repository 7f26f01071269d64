// The deferred calls and the schedule that are recorded in each store of a participant, and what a later version must
// find of them.

import assert from 'node:assert/strict'
import type { NewCall, ResourceFacts } from '@verdict/participant'
import {
  type CallKey,
  decodePayload,
  encodePayload,
  type Operation,
  type ParticipantName,
  participantName,
} from '@verdict/protocol'
import { callKey, decodeUndoNote, encodeRefusal } from '@verdict/protocol/internal'
import { group, id } from '../../../packages/coordinator/test/samples.ts'
import { scheduledKey } from '../../../packages/participant/src/outbox/core/cron.ts'
import { encodeUndo } from '../../../packages/protocol/src/outbox/undo.ts'

const mailer = participantName('mailer')
const printer = participantName('printer')
const order = { order: 7, cents: 90n, at: new Date(0) }
const input = encodePayload(order, 'An input')
const cancel: Operation = { name: 'cancel', args: input }
const refusal = { code: 'declined', message: 'The card was declined.', retryable: false }
const operatorNote = { code: 'operator-aborted', message: 'alice (cli): wrong card', retryable: false }
const later = new Date('2100-01-01T00:00:00.007Z')
const schedule = { name: 'closeBooks', row: { text: '0 3 * * * UTC', lastMs: Date.UTC(2026, 0, 1, 3) } }
const opening = { lockTimeoutMs: 1_000, budgetMs: 10_000 }

const keys = {
  due: callKey(id(2), 1),
  delayed: callKey(id(2), 2),
  failed: callKey(id(2), 3),
  discarded: callKey(id(2), 4),
  compensating: callKey(id(2), 5),
  forMailer: callKey(id(2), 6),
  forPrinter: callKey(id(2), 7),
  stopped: callKey(id(2), 8),
  prepared: callKey(id(5), 1),
}

/** The calls of a branch that is committed. */
export const committedCalls: readonly NewCall[] = [
  { key: keys.due, operation: 'charge', input, undo: encodeUndo({ participant: mailer, operation: cancel }) },
  { key: keys.delayed, operation: 'remind', input, at: later },
  { key: keys.failed, operation: 'charge', input },
  { key: keys.discarded, operation: 'charge', input },
  { key: keys.compensating, operation: 'cancel', input, undo: encodeRefusal(refusal, mailer) },
  { key: keys.forMailer, operation: 'send', input, called: mailer, at: later },
  { key: keys.forPrinter, operation: 'print', input, called: printer },
  { key: keys.stopped, operation: 'charge', input },
]

/** The calls of the branch that stays prepared. */
export const preparedCalls: readonly NewCall[] = [{ key: keys.prepared, operation: 'publish', input }]

function storesOf({ calls, schedules }: ResourceFacts): Required<Pick<ResourceFacts, 'calls' | 'schedules'>> {
  assert.ok(calls && schedules, 'The resource stores deferred calls and schedules.')
  return { calls, schedules }
}

function firstTry(key: CallKey) {
  return { key, tries: 1, forgiven: 0, isCounted: false }
}

function takeFor(called: ParticipantName, facts: ResourceFacts, session: object) {
  return storesOf(facts).calls.take(session, { called, group, limit: 10, skip: 0, maxBytes: 100_000 })
}

/** Lets the branch that will stay prepared pass on one of the committed calls. */
export async function passOneCallOn(facts: ResourceFacts, session: object): Promise<void> {
  assert.equal((await takeFor(printer, facts, session)).length, 1)
}

/**
 * Lets one committed call fail, discards another, stops a third after an error, and writes a schedule with the call for
 * one of its times.
 */
export async function writeStatesAndSchedule(facts: ResourceFacts, participant: ParticipantName): Promise<void> {
  const { calls, schedules } = storesOf(facts)
  assert.ok(await calls.settle(firstTry(keys.failed), { state: 'failed', reason: refusal }))
  assert.ok(await calls.settle(firstTry(keys.discarded), { state: 'discarded', reason: refusal }))
  assert.ok(await calls.settle(firstTry(keys.stopped), { state: 'waiting', reason: refusal, pauseMs: 60_000 }))
  assert.deepEqual(await calls.bulk?.stop([keys.stopped], operatorNote), [keys.stopped])
  const { name, row } = schedule
  const from = { ...row, lastMs: row.lastMs - 60_000 }
  const key = scheduledKey(group, participant, name, row.lastMs)
  const due = { atMs: row.lastMs, call: { key, operation: name, input }, maxFailed: 1 }
  assert.ok(await schedules.move({ group, name, from: undefined, to: from }))
  assert.ok(await schedules.move({ group, name, from, to: row, due }))
}

/** Checks that the stopped call has the operator's note and its last error. It is recorded from 0.13.0 on. */
export async function checkStoppedCall(facts: ResourceFacts): Promise<void> {
  const call = await storesOf(facts).calls.find(keys.stopped)
  const { code, message: reason } = operatorNote
  assert.partialDeepStrictEqual(call, { state: 'failed', code, reason, lastError: refusal.message })
}

/** Checks the committed calls and the schedule of a recorded store, and completes the calls that are due. */
export async function checkCallsAndSchedule(
  facts: ResourceFacts,
  participant: ParticipantName,
  open: () => Promise<{ readonly session: object; rollback(): Promise<void> }>,
): Promise<void> {
  const { calls, schedules } = storesOf(facts)
  assert.partialDeepStrictEqual(await calls.find(keys.delayed), { state: 'waiting', due: later, tries: 0 })
  assert.partialDeepStrictEqual(await calls.find(keys.failed), { state: 'failed', tries: 1 })
  assert.match((await calls.find(keys.failed))?.reason ?? '', /declined/)
  assert.partialDeepStrictEqual(await calls.find(keys.discarded), { state: 'discarded' })
  assert.deepEqual([...(await schedules.read(group)).rows], [[schedule.name, schedule.row]])

  const made = new Map<CallKey, object>()
  const operations = ['charge', 'remind', 'cancel', schedule.name]
  const claim = () => calls.claim({ groups: [group], operations, isInterrupted: false, leaseMs: 60_000 })
  for (let claimed = await claim(); claimed !== undefined; claimed = await claim()) {
    const call = await calls.open(claimed, opening)
    assert.ok(call)
    assert.deepEqual(decodePayload(call.input, 'The input'), order)
    const undo = decodeUndoNote(call.undo)
    const otherwise = undo.calls?.map(({ participant: called, operation }) => `${called}.${operation.name}`)
    made.set(claimed.key, [call.operation, otherwise ?? undo.refusal])
    assert.deepEqual(await call.commit(), { kind: 'committed' })
  }
  assert.deepEqual(Object.fromEntries(made), {
    [keys.due]: ['charge', ['mailer.cancel']],
    [keys.compensating]: ['cancel', { ...refusal, participant: mailer }],
    // A later version must compute the same key, or it would call the operation twice for one time.
    [scheduledKey(group, participant, schedule.name, schedule.row.lastMs)]: [schedule.name, undefined],
  })

  const branch = await open()
  const passed = await takeFor(mailer, facts, branch.session)
  await branch.rollback()
  assert.partialDeepStrictEqual(passed, [{ key: keys.forMailer, operation: 'send', at: later }])
}

/**
 * The operations of the calls that the prepared branch changes: `printer.print` before its commit, and `publish`
 * afterwards.
 */
export async function callsOfPreparedBranch(facts: ResourceFacts): Promise<readonly string[]> {
  const found = await Promise.all([keys.forPrinter, keys.prepared].map((key) => storesOf(facts).calls.find(key)))
  return found.flatMap((call) => call?.operation ?? [])
}
