import type { ParticipantName, TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { mayHaveCommitted } from '../src/core/machine/forgotten-commits.ts'
import { Log } from './log.ts'
import { calledList, decision, id, p, participant, q, s } from './samples.ts'

const keptEpochs = 3
const stranger = participant('stranger')

/** Decides a transaction of the present epoch, and moves on until it is forgotten. */
function forget(log: Log, of: TransactionId, outcome: 'committed' | 'aborted', ...among: ParticipantName[]): void {
  log.decide(decision(of, outcome, calledList(...among)))
  log.apply({ kind: 'settled', ids: [of] })
  for (let times = 0; times < keptEpochs; times += 1) log.advance(keptEpochs)
}

test('R13: a group remembers for each participant up to which epoch it has deleted its commits', () => {
  const log = new Log()
  forget(log, id(1), 'committed', p, q)
  forget(log, id(2, { epoch: 4 }), 'committed', p, s)
  forget(log, id(3, { epoch: 7 }), 'aborted', p, q)
  const marks = [p, q, s, stranger].map((name) =>
    [1, 4, 7].filter((epoch) => mayHaveCommitted(log.space, name, id(9, { epoch }))),
  )
  expect(marks).toEqual([[1, 4], [1], [1, 4], []])
})

test('R13: commits that were deleted before the upgrade to format 2 count for every participant', () => {
  const log = new Log(1)
  forget(log, id(1), 'committed', p, q)
  expect(mayHaveCommitted(log.space, p, id(1))).toBe(false)
  log.apply({ kind: 'upgrade', to: 2 })
  const may = [1, 2].map((epoch) => mayHaveCommitted(log.space, stranger, id(9, { epoch })))
  expect(may).toEqual([true, false])
})
