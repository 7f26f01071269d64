import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { differences } from '../src/branch/pool-differences.ts'
import { SharedSession } from '../src/clients/shared-session.ts'
import { CustomCalls } from '../src/libraries/custom-calls.ts'

/** Runs a wrapper of a pool that sends a further statement beside an inner transaction. */
async function isRefused(text: string, isAwaited: boolean): Promise<boolean> {
  const shared = new SharedSession(
    { lockTimeoutMs: 1_000, budgetMs: undefined, listenersOf: () => [] },
    () => undefined,
  )
  const calls = new CustomCalls()
  const wrapper = calls.marking(async () => {
    await calls.admit() // the statement of the caller
    await setImmediate()
    await calls.admit()
    shared.check(differences.guestWrite, text)
    if (isAwaited) await setImmediate()
  })
  await wrapper()
  await setImmediate()
  return shared.refusal !== undefined
}

const log = "insert into log values ('read')"

test('a log entry that a wrapper does not await may share an inner transaction', async () => {
  expect(await isRefused(log, false)).toBe(false)
})

test('any other write of a wrapper refuses the branch', async () => {
  for (const text of ['update total set n = n + 1', `${log} on conflict (line) do update set line = 'again'`])
    expect(await isRefused(text, false)).toBe(true)
  expect(await isRefused(log, true)).toBe(true)
})
