import { once } from 'node:events'
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { startBroker } from '../src/index.ts'
import { Wire } from './wire.ts'

const quiet = 'CONNECT {"verbose":false}\r\n'

test('a client that does not read is disconnected at the limit, and does not delay the others', async () => {
  await using broker = await startBroker({ port: 0, maxPendingBytes: 1024 * 1024 })
  const url = `nats://127.0.0.1:${broker.port}`
  const [slow, quick, sender] = [await Wire.open(url), await Wire.open(url), await Wire.open(url)]
  for (const wire of [slow, quick]) await wire.exchange(`${quiet}SUB a 1\r\n`)
  await slow.exchange('SUB slow r 2\r\n')
  slow.pause()
  const reply = 'CONNECT {"verbose":false,"headers":true,"no_responders":true}\r\nSUB r 1\r\n'
  await sender.exchange(reply)
  const payload = 'x'.repeat(100_000)
  let sent = 0
  // The operating system also buffers some megabytes.
  while (!sender.received.includes('503') && sent < 1000) {
    await sender.exchange(`PUB a 100000\r\n${payload}\r\nPUB slow r 0\r\n\r\n`)
    sent += 1
  }
  expect(sent).toBeLessThan(1000)
  await quick.exchange('')
  expect(quick.received.split('MSG a 1 100000').length - 1).toBe(sent)
  for (const wire of [slow, quick, sender]) wire.close()
})

test('a port in use is refused, and free again after a stop', async () => {
  const first = await startBroker({ port: 0 })
  const { port } = first
  const wire = await Wire.open(`nats://127.0.0.1:${port}`)
  await expect(startBroker({ port })).rejects.toMatchObject({ code: 'EADDRINUSE' })
  await Promise.all([first.stop(), first.stop()])
  await wire.ended()
  await using second = await startBroker({ port })
  expect(second.port).toBe(port)
})

test('the same history chooses the same members of a group, and each of them', async () => {
  const play = async (): Promise<string[]> => {
    await using broker = await startBroker({ port: 0 })
    const wire = await Wire.open(`nats://127.0.0.1:${broker.port}`)
    const received = await wire.exchange(
      `${quiet}SUB a q 1\r\nSUB a q 2\r\nSUB a q 3\r\n${'PUB a 0\r\n\r\n'.repeat(60)}`,
    )
    wire.close()
    return Array.from(received.matchAll(/MSG a (\d)/g), ([, sid]) => sid ?? '')
  }
  const [once, again] = [await play(), await play()]
  expect(again).toEqual(once)
  expect(once).toHaveLength(60)
  for (const sid of ['1', '2', '3']) expect(once.filter((each) => each === sid).length).toBeGreaterThan(10)
})

test.skipIf(process.platform !== 'linux')('the broker listens on 127.0.0.1 only', async () => {
  await using broker = await startBroker({ port: 0 })
  const neighbour = createServer().listen(broker.port, '127.0.0.2') // in use, if the broker listened everywhere
  await once(neighbour, 'listening')
  neighbour.close()
})
