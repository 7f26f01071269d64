import { expect, test } from 'vitest'
import { KeyCleanup, keysPerBatch } from '../src/keys/key-cleanup.ts'

test('the clean-up of keys hurries through a backlog, survives an error, and stops', async () => {
  const pauses: number[] = []
  const errors: unknown[] = []
  const after = (pauseMs: number, callback: () => void) => {
    pauses.push(pauseMs)
    queueMicrotask(callback)
    return { cancel: () => undefined }
  }
  const batches = [keysPerBatch, 3, new Error('down'), keysPerBatch]
  const deleteExpired = async (): Promise<number> => {
    const batch = batches.shift() ?? 0
    if (batches.length === 0) cleanup.stop()
    if (batch instanceof Error) throw batch
    return batch
  }
  const cleanup = new KeyCleanup({ nowMs: () => 0, wallMs: () => 0, after }, deleteExpired, (error) =>
    errors.push(error),
  )
  cleanup.start()
  cleanup.start()
  await expect.poll(() => batches).toEqual([])
  expect(pauses).toEqual([100, 100, 60_000, 60_000])
  expect(errors).toHaveLength(1)
})
