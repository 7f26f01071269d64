import { expect, test } from 'vitest'
import { ConnectionQueue } from '../src/connection/connection-queue.ts'
import { Pool, type PooledConnection } from '../src/connection/pool.ts'

const scarce = new Error('no connection to spare')

function queueAt(server: { free: number; nowMs: number }): ConnectionQueue<PooledConnection> {
  const open = async (): Promise<PooledConnection> => {
    if (server.free === 0) throw scarce
    server.free -= 1
    return { lost: false, idle: true, isLast: async () => false, destroy: () => undefined, end: async () => undefined }
  }
  const connector = { open, isOutOfConnections: (error: unknown) => error === scarce }
  return new ConnectionQueue(new Pool(connector, { limit: 9, idleMs: 30_000 }), connector, () => server.nowMs)
}

test('branches are served in order, also beyond 3 s while the queue advances', async () => {
  const server = { free: 1, nowMs: 0 }
  const queue = queueAt(server)
  const connection = await queue.acquire(60_000)
  for (const waiter of [1, 2, 3].map(() => queue.acquire(60_000))) {
    await expect(queue.acquire(0)).rejects.toBe(scarce) // its budget is spent, and the others keep waiting
    server.nowMs += 2_000
    queue.release(connection)
    expect(await waiter).toBe(connection)
  }
  await queue.stop()
})

test('a branch gets a connection that another process has closed', async () => {
  const server = { free: 0, nowMs: 0 }
  const queue = queueAt(server)
  const waiter = queue.acquire(60_000)
  server.free = 1
  expect(await waiter).toMatchObject({ idle: true })
  await queue.stop()
})

test('a patient branch keeps waiting in a stalled queue', async () => {
  const server = { free: 0, nowMs: 0 }
  const queue = queueAt(server)
  const [patient, other] = [queue.acquire(60_000, 48_000), queue.acquire(60_000)]
  await expect(queue.acquire(0)).rejects.toBe(scarce)
  server.nowMs = 47_000
  await expect(other).rejects.toBe(scarce)
  server.free = 1
  expect(await patient).toMatchObject({ idle: true })
  await queue.stop()
})

test.each(['stalls', 'stops'])('a branch is refused if the queue %s', async (event) => {
  const server = { free: 0, nowMs: 0 }
  const queue = queueAt(server)
  const waiter = queue.acquire(60_000)
  await expect(queue.acquire(0)).rejects.toBe(scarce)
  if (event === 'stops') void queue.stop()
  else server.nowMs = 3_000
  await expect(waiter).rejects.toBe(scarce)
})
