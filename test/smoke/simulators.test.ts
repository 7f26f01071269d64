import { expect, test } from 'vitest'
import { drawText } from '../../packages/cli/src/picture/text.ts'
import { runHistory as runHistoryOfTheLog } from '../../packages/raft/test/simulation/history.ts'
import { ClockChecker } from '../simulation/clock-checker.ts'
import { runHistory } from '../simulation/history.ts'
import { HistoryRecorder } from '../simulation/history-recorder.ts'
import type { System } from '../simulation/system.ts'

// The integration tests run many more seeds.

test('one history of the whole system keeps every promise, and is the same when it is run again', async () => {
  const given = [['clockSpread', 0]] as const
  const recorders: HistoryRecorder[] = []
  const clocks: ClockChecker[] = []
  const observe = (system: System): void => {
    recorders.push(new HistoryRecorder(system))
    clocks.push(new ClockChecker(system.simulation))
  }
  const observed = await runHistory(7, { given, observe })
  expect(await runHistory(7, { given })).toEqual(observed)
  expect(clocks).toEqual([expect.objectContaining({ wrong: [] })])
  expect(clocks[0]?.checked).toBeGreaterThan(10)
  const pictures = recorders.flatMap((recorder) => recorder.decided.map((id) => drawText(recorder.picture(id))))
  expect(pictures.length).toBeGreaterThanOrEqual(observed.committed - observed.lone)
  for (const picture of pictures) expect(picture).toMatch(/ (COMMITTED|ABORTED): on a majority of disks/)
})

test('one history of the log keeps every promise, and is the same when it is run again', async () => {
  expect(await runHistoryOfTheLog(7)).toEqual(await runHistoryOfTheLog(7))
})

test.each([1, 2, 3, 4])('the history of the whole system with seed %i keeps every promise', async (seed) => {
  await expect(runHistory(seed)).resolves.toHaveProperty('committed')
})
