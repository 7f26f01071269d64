import { AsyncLocalStorage } from 'node:async_hooks'
import { setTimeout } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { inRootContext } from '../src/internal.ts'

test('in the root context no storage has a value, nor in anything started there', async () => {
  const [tenant, attempt] = [new AsyncLocalStorage<string>(), new AsyncLocalStorage<number>()]
  const found = (): unknown[] => [tenant.getStore(), attempt.getStore()]
  await tenant.run('anna', () =>
    attempt.run(1, async () => {
      const later = inRootContext(async () => {
        const now = found()
        tenant.enterWith('left behind')
        await setTimeout(1)
        attempt.enterWith(2)
        return now
      })
      expect(found()).toEqual(['anna', 1])
      expect(await later).toEqual([undefined, undefined])
      expect(found()).toEqual(['anna', 1])
      expect(inRootContext(found)).toEqual([undefined, undefined])
    }),
  )
})
