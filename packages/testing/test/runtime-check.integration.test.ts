import { AsyncLocalStorage } from 'node:async_hooks'
import { afterEach, expect, test, vi } from 'vitest'
import { startInProcess } from '../src/in-process.ts'
import { memoryResource } from '../src/index.ts'

afterEach(() => {
  vi.restoreAllMocks()
})

test.each(['connect', 'serve'])('%s refuses a runtime that loses the context in promises', async (role) => {
  await using verdict = await startInProcess()
  const { world } = verdict
  vi.resetModules()
  const { connect } = await import('@verdict/client')
  const { defineParticipant } = await import('@verdict/participant')
  const shop = defineParticipant({ name: 'shop', resource: memoryResource() })
  const lost = vi.spyOn(AsyncLocalStorage.prototype, 'getStore')
  queueMicrotask(() => lost.mockReturnValue(undefined))
  await expect(role === 'serve' ? shop.serve({ world }) : connect({ world, owner: 'shop' })).rejects.toMatchObject({
    code: 'unsupported-runtime',
    message: expect.stringContaining('after await'),
  })
})
