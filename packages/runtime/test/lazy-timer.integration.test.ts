import { AsyncLocalStorage, createHook } from 'node:async_hooks'
import { setTimeout } from 'node:timers/promises'
import { systemClock } from '@verdict/runtime'
import { expect, test, vi } from 'vitest'

test('long timers that are cancelled soon share one timer of Node', () => {
  let count = 0
  const hook = createHook({ init: (_, type) => void (type === 'Timeout' && count++) }).enable()
  for (let index = 0; index < 100; index++) systemClock.after(1_000 + index, () => undefined).cancel()
  hook.disable()
  expect(count).toBeLessThanOrEqual(1)
})

test('a long timer fires in the context in which it was set, and not early', async () => {
  const storage = new AsyncLocalStorage<string>()
  const dueMs = systemClock.nowMs() + 250
  const wait = (): Promise<unknown> =>
    new Promise((resolve) => systemClock.after(250, () => resolve(systemClock.nowMs() >= dueMs && storage.getStore())))
  expect(await Promise.all([storage.run('a', wait), storage.run('b', wait), wait()])).toEqual(['a', 'b', undefined])
})

test('a long timer can be cancelled before and after it is armed', async () => {
  const callback = vi.fn()
  systemClock.after(250, callback).cancel()
  systemClock.after(250, () => late.cancel())
  const late = systemClock.after(400, callback)
  await new Promise<void>((resolve) => systemClock.after(450, resolve))
  expect(callback).not.toHaveBeenCalled()
})

test('a long timer that became due while the process was blocked fires before later timers', async () => {
  const storage = new AsyncLocalStorage<string>()
  const fired: unknown[] = []
  storage.run('a', () => systemClock.after(210, () => fired.push(storage.getStore())))
  const later = setTimeout(230)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 250)
  await later
  expect(fired).toEqual(['a'])
})
