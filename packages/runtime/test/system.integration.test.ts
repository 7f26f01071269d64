import { createHook } from 'node:async_hooks'
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { systemClock, systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'

test('a timer fires once, and not early by the clock that roles use', async () => {
  const early: number[] = []
  let fired = 0
  const count = 50
  for (let number = 0; number < count; number++) {
    const dueMs = systemClock.nowMs() + number / 3
    systemClock.after(number / 3, () => {
      fired++
      if (systemClock.nowMs() < dueMs) early.push(number)
    })
  }
  await until(() => fired >= count)
  expect({ fired, early }).toEqual({ fired: count, early: [] })
})

test('a timer wakes its process once', async () => {
  const count = 20
  let timerCount = 0
  const hook = createHook({ init: (_, type) => void (type === 'Timeout' && timerCount++) }).enable()
  for (let number = 0; number < count; number++) {
    // Timers of the system do not keep the process alive, but the test's time-out does.
    await new Promise<void>((resolve) => systemClock.after(2, resolve))
  }
  hook.disable()
  expect(timerCount).toBeLessThan(1.5 * count)
})

test('a cancelled timer does not fire, and one in a distant future does not fire at once', async () => {
  const fired: string[] = []
  const called = systemClock.after(1, () => fired.push('called off'))
  const far = systemClock.after(2 ** 40, () => fired.push('far'))
  called.cancel()
  systemClock.after(20, () => fired.push('last'))
  await until(() => fired.includes('last'))
  far.cancel()
  expect(fired).toEqual(['last'])
})

test('a timer does not keep a process alive', async () => {
  const program = "import { systemClock } from '@verdict/runtime'; systemClock.after(3_600_000, () => {})"
  const args = [...startOptions, '--input-type=module', '--eval', program]
  const { stderr } = await promisify(execFile)(process.execPath, args, { cwd: import.meta.dirname })
  expect(stderr).toBe('')
})

test('wall time counts from the Unix epoch', () => {
  expect(new Date(systemClock.wallMs()).getUTCFullYear()).toBeGreaterThanOrEqual(2026)
})

test('random bytes have the requested length, and practically never repeat', () => {
  const drawn = new Set(Array.from({ length: 100 }, () => Buffer.from(systemRandom.bytes(16)).toString('hex')))
  expect(drawn.size).toBe(100)
  expect([...drawn].every((hex) => hex.length === 32)).toBe(true)
  const fraction = systemRandom.fraction()
  expect(fraction >= 0 && fraction < 1).toBe(true)
})

test('random bytes are used once, in any lengths, and share no memory', () => {
  const drawn = [4_000, 100, 0, 10_000, 4_096, 12].map((length) => {
    const bytes = systemRandom.bytes(length)
    expect([bytes.length, bytes.buffer.byteLength]).toEqual([length, length])
    return bytes
  })
  const all = Buffer.concat(drawn)
  const windows = Array.from({ length: all.length - 8 }, (_, at) => all.readBigUInt64BE(at))
  expect(new Set(windows).size).toBe(windows.length)
})
