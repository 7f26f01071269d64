import { connectNats } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { describeBrokers } from '../../../infra/servers/both-brokers.ts'

describeBrokers('the NATS bus', (start) => {
  test('closing the connection does not wait for a server that hangs', async () => {
    await using server = await start()
    const bus = await connectNats({ servers: server.url, name: 'alice' })
    await server.pause()
    const sinceMs = performance.now()
    await bus.close()
    expect(performance.now() - sinceMs).toBeLessThan(8_000)
  })
})
