import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { runSmallService } from './small-service.ts'

test('a collector that hangs delays the stop by two seconds, and changes no exit code', async () => {
  // It accepts every connection and never replies.
  const server = createServer((socket) => socket.on('error', () => {})).listen(0, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  const { port } = server.address() as AddressInfo
  const { code, lines } = await runSmallService({ OTEL_EXPORTER_OTLP_ENDPOINT: `http://127.0.0.1:${port}` })
  expect(code).toBe(0)
  const stopMs = lines.find(({ msg }) => msg === 'stopped')?.stopMs ?? 0
  expect(stopMs).toBeGreaterThan(1_500) // the service waited for it
  expect(stopMs).toBeLessThan(4_000)
})
