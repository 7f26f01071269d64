import { AsyncLocalStorage } from 'node:async_hooks'
import { expect, test } from 'vitest'
import { Pool } from '../src/connection/pool.ts'

test('idle connections are swept outside the context of the request that has released one', async () => {
  const request = new AsyncLocalStorage<string>()
  const ended = Promise.withResolvers<string | undefined>()
  const end = async (): Promise<void> => ended.resolve(request.getStore())
  const connection = { lost: false, idle: true, isLast: async () => false, destroy: () => undefined, end }
  const pool = new Pool({ open: async () => connection, isOutOfConnections: () => false }, { limit: 1, idleMs: 1 })
  await request.run('an order', async () => pool.release(await pool.acquire()))
  expect(await ended.promise).toBeUndefined()
  await pool.stop()
})
