import { expect, test } from 'vitest'
import { BatchWindow } from '../src/core/batch-window.ts'
import { defaultSettings } from '../src/core/settings.ts'
import { id } from './samples.ts'

test('R37: decisions whose votes came early share a batch while further requests wait, and no longer', () => {
  const window = new BatchWindow(defaultSettings)
  const decide = (number: number, nowMs: number, isBacklogged: boolean): number | undefined => {
    window.expect(id(number), nowMs)
    window.collected(id(number), nowMs, isBacklogged)
    return window.closesAtMs
  }
  const closesAtMs = 101 + defaultSettings.maxBatchMs
  expect(decide(1, 100, false)).toBeUndefined()
  expect([decide(2, 101, true), decide(3, 105, true)]).toEqual([closesAtMs, closesAtMs])
  expect(decide(4, 106, false)).toBeUndefined()
})
