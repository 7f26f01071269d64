import { expect, test } from 'vitest'
import { runLockTest } from './lock-test.ts'

test('no write under a lease is lost, whichever process is stopped or killed', async () => {
  const { committed, lost, frozen, killed } = await runLockTest({ guarded: true, strikes: 4 })
  expect({ lost, frozen, killed }).toEqual({ lost: [], frozen: 3, killed: 1 })
  expect(committed).toBeGreaterThan(8)
})

test('writes are lost if writers only rely on having the lock', async () => {
  const { lost } = await runLockTest({ guarded: false, strikes: 1 })
  expect(lost).not.toEqual([])
})
