import { attack, conformance, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const oneDies = 'with one clock an hour ahead, and one process killed in between, after 8 ms'

/** Operations that are called at fixed times. */
export const scheduleMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R33',
    fault: 'a schedule goes by the clock of the instance alone',
    package: 'participant',
    code: 'nowMs: Math.min(...clocks)',
    replacement: 'nowMs: clock.wallMs()',
    caughtBy: [attack('schedules', oneDies)],
  },
  {
    rule: 'R33',
    fault: 'a new schedule counts by the clock of the instance',
    package: 'participant',
    code: 'storeMs: stored.nowMs,',
    replacement: 'storeMs: nowMs,',
    caughtBy: [attack('schedules', 'brought by an instance whose clock is an hour behind')],
  },
  {
    rule: 'R33',
    fault: 'a schedule moves in one transaction, and its job is stored in another',
    package: 'testing',
    code: 'if (!hasMoved) return false',
    replacement: `if (!hasMoved) return false
        await connection.request((backend) => backend.commit())
        await connection.request((backend) => backend.begin(0))`,
    caughtBy: [attack('schedules', oneDies)],
  },
  {
    rule: 'R33',
    fault: 'two instances move a schedule to the same time',
    package: 'lmdb',
    code: 'this.#moving.has(name) ? undefined : ',
    replacement: '',
    caughtBy: [conformance('lmdb', 'of several instances that move a schedule one does, and its call is there once')],
  },
  {
    rule: 'R33',
    fault: 'a new time deletes calls of its schedule that have not failed',
    package: 'lmdb',
    code: "called === undefined && state === 'failed' && operation === call.operation",
    replacement: 'called === undefined && operation === call.operation',
    caughtBy: [conformance('simulated', 'a new time deletes the old failures of its schedule, and no other call')],
  },
  {
    rule: 'R33',
    fault: 'a new time deletes more failed runs of its schedule than the limit allows',
    package: 'lmdb',
    code: '(runs?.size() ?? 0) - maxFailed',
    replacement: 'runs?.size() ?? 0',
    caughtBy: [conformance('lmdb', 'a new time deletes the old failures of its schedule, and no other call')],
  },
  {
    rule: 'R33',
    fault: 'PostgreSQL deletes a call that an operator has had tried again meanwhile',
    package: 'postgres',
    code: "where participant = $1::text and state = 'failed' and key = any (array(",
    replacement: 'where participant = $1::text and key = any (array(',
    caughtBy: [
      test('postgres/schedules', 'a new time deletes no failed call that an operator has had tried again meanwhile'),
    ],
  },
  {
    rule: 'R33',
    fault: 'instances that go by different groups do the same time',
    package: 'lmdb',
    code: 'common !== undefined && common.lastMs >= lastMs',
    replacement: 'lastMs < 0',
    caughtBy: [
      conformance(
        'lmdb',
        'of several groups that move a schedule to the same time one does, and its call is there once',
      ),
    ],
  },
  {
    rule: 'R33',
    fault: 'a schedule counts from each look while its row has another text',
    package: 'participant',
    code: 'const isNewText = isFirst && current.text !== text',
    replacement: 'const isNewText = current.text !== text',
    caughtBy: [test('participant/schedules', 'their own times, and each writes its own text')],
  },
  {
    rule: 'R33',
    fault: 'a text that was withdrawn stays in the row of a schedule',
    package: 'participant',
    code: 'to = { text, lastMs: Math.max(lastMs,',
    replacement: 'to = { text: isNewText ? text : row.text, lastMs: Math.max(lastMs,',
    caughtBy: [
      test(
        'participant/schedules',
        'that was withdrawn neither repeats nor skips a time, even if no instance was restarted',
      ),
    ],
  },
  {
    rule: 'R33',
    fault: 'a start calls a schedule again for a time that was done for another group',
    package: 'participant',
    code: 'Math.max(current.lastMs, doneMs ?? -Infinity)',
    replacement: 'current.lastMs',
    caughtBy: [
      test('participant/schedules', 'does not repeat a time if an instance starts with another group than before'),
    ],
  },
  {
    rule: 'R33',
    fault: 'the new text of a schedule silences a time of the old one that is not done yet',
    package: 'participant',
    code: 'isNewText ? parseStoredText(current.text) :',
    replacement: 'isNewText ? undefined :',
    caughtBy: [test('participant/schedules', 'loses no due time of the old expression')],
  },
  {
    rule: 'R33',
    fault: 'a schedule runs a text that was replaced in the row of another group',
    package: 'participant',
    code: 'isFirst ? currentRow(row, others, storeMs) : row',
    replacement: 'row',
    caughtBy: [test('participant/schedules', 'a text that was replaced in the row of another group does not run')],
  },
  {
    rule: 'R33',
    fault: 'a schedule stops after the clock was ahead',
    package: 'participant',
    code: 'if (reading.store.acceptsAnyName)',
    replacement: 'if (false)',
    caughtBy: [attack('schedules', 'also after a restart, and runs no time twice')],
  },
  {
    rule: 'R33',
    fault: 'a schedule runs a time again that it has not skipped',
    package: 'participant',
    code: ' || !wasSkipped(row, dueMs)',
    replacement: '',
    caughtBy: [attack('schedules', 'also after a restart, and runs no time twice')],
  },
  {
    rule: 'R33',
    fault: 'a paused schedule runs the times that it has skipped',
    package: 'participant',
    code: 'lastMs > laterMs && lastMs < pausedFromMs',
    replacement: 'lastMs > laterMs',
    caughtBy: [test('testing/schedule-problems', 'also within a period that it has skipped, and logs that once')],
  },
  {
    rule: 'R33',
    fault: 'the runs of a schedule pile up without limit',
    package: 'participant',
    code: "const isHeld = backlog?.kind === 'too many waiting runs'",
    replacement: 'const isHeld = false',
    caughtBy: [test('testing/schedule-problems', 'stops at 100 waiting runs, and recovers')],
  },
  {
    rule: 'R33',
    fault: 'an instance queries its group only when it starts',
    package: 'participant',
    code: 'queryGroups: () => storeCheck?.queryGroups(),',
    replacement: 'queryGroups: () => {},',
    caughtBy: [test('testing/schedule-problems', 'and runs when an idle group becomes reachable')],
  },
]
