import { expect, test } from 'vitest'
import { ReadBudget } from '../src/deadlocks/read-budget.ts'

/** Reads as often as the budget allows, and returns the total time of the pauses. */
async function pausesOf(reads: number, readMs: number, result: () => Promise<void> = async () => {}): Promise<number> {
  let nowMs = 0
  const budget = new ReadBudget(() => nowMs)
  const read = (): Promise<void> => {
    nowMs += readMs
    return result()
  }
  for (let done = 0; done < reads; done += 1) {
    await budget.spend(read).catch(() => undefined)
    nowMs += budget.pauseMs
  }
  return nowMs - reads * readMs
}

test('slow reads of lock waits take a quarter of the time, also if they fail', async () => {
  expect(await pausesOf(100, 100)).toBe(29_000)
  expect(await pausesOf(100, 100, () => Promise.reject(new Error('timeout')))).toBe(29_000)
})

test('a short series of reads needs no pause', async () => {
  expect(await pausesOf(10, 25)).toBe(0)
})
