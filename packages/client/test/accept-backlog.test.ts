import { channel } from 'node:diagnostics_channel'
import { Socket } from 'node:net'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { afterAcceptBacklog, watchAcceptBacklog } from '../src/queue/accept-backlog.ts'

/** Accepts one connection in each turn, as Node does while connections are waiting. */
async function accept(count: number): Promise<void> {
  for (let accepted = 0; accepted < count; accepted += 1) {
    channel('net.server.socket').publish({ socket: new Socket() })
    await nextTurn()
  }
}

test('a single new connection delays no transaction of an overloaded service', async () => {
  watchAcceptBacklog()
  await accept(1)
  expect(afterAcceptBacklog()).toBeUndefined()
  await nextTurn()
})

test('a backlog of connections delays most transactions of an overloaded service until it is empty', async () => {
  watchAcceptBacklog()
  await accept(2)
  let started = 0
  const turns = Array.from({ length: 10 }, async () => await afterAcceptBacklog()?.then(() => (started += 1)))
  await accept(40)
  expect(started).toBe(2)
  await Promise.all(turns)
  expect(started).toBe(10)
  expect(afterAcceptBacklog()).toBeUndefined()
})
