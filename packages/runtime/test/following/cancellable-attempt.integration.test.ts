import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { type AddressInfo, createConnection, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@nats-io/transport-node'
import { expect, onTestFinished, test } from 'vitest'
import { startConfiguredNats } from '../../../../infra/servers/configured-nats.ts'
import { makeCertificates } from '../../../../infra/servers/nats-keys.ts'
import { attemptUntil } from '../../src/nats/cancellable-attempt.ts'
import { connectToResponsive } from '../../src/nats/first-connection.ts'

const never = 600_000

/** Starts a server that is silent on its first connection, and answers like NATS on the others. */
async function silentAtFirst(): Promise<{
  readonly port: number
  readonly servers: string
  readonly sockets: Socket[]
}> {
  const sockets: Socket[] = []
  const server = createServer((socket) => {
    socket.on('error', () => {}).on('data', () => socket.write('PONG\r\n'))
    if (sockets.push(socket) > 1) socket.write('INFO {"version":"2.10.27","max_payload":1024}\r\n')
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy()
    server.close()
  })
  const { port } = server.address() as AddressInfo
  return { port, servers: `127.0.0.1:${port}`, sockets }
}

test('closes the socket of an attempt that has timed out', async () => {
  const { servers, sockets } = await silentAtFirst()
  const attempt = attemptUntil(new AbortController().signal, () => connect({ servers, timeout: 200 }))
  await expect(attempt).rejects.toThrow(/timeout/)
  await expect.poll(() => sockets[0]?.closed).toBe(true)
})

test('cancels an attempt, and leaves the other sockets of the process open', async () => {
  const { port, servers, sockets } = await silentAtFirst()
  const cancel = new AbortController()
  const attempt = attemptUntil(cancel.signal, () => connect({ servers, timeout: never }))
  await expect.poll(() => sockets.length).toBe(1)
  const other = createConnection(port, '127.0.0.1')
  await once(other, 'data')
  cancel.abort()
  await expect(attempt).rejects.toBeInstanceOf(Error)
  expect(other.destroyed).toBe(false)
  other.destroy()
})

test('an attempt that is cancelled during its login over TLS finishes, and does not crash the process', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-attempt-'))
  const { ca, server } = makeCertificates(folder.path, 'IP:127.0.0.1')
  await using nats = await startConfiguredNats(`tls { cert_file: "${server.cert}", key_file: "${server.key}" }`)
  const cancel = new AbortController()
  const options = { servers: `127.0.0.1:${nats.port}`, tls: { caFile: ca, host: '127.0.0.1' } }
  const connection = await attemptUntil(cancel.signal, () =>
    connect({ ...options, authenticator: () => cancel.abort() }),
  )
  expect(cancel.signal.aborted).toBe(true)
  await connection.flush()
  await connection.close()
})

test('a first connection through a load balancer leaves no socket at a silent server', async () => {
  const { servers, sockets } = await silentAtFirst()
  const connection = await connectToResponsive([servers], () => connect({ servers, timeout: never }))
  onTestFinished(() => connection.close())
  await expect.poll(() => sockets[0]?.closed).toBe(true)
  await connection.flush()
  expect(connection.isClosed()).toBe(false)
})
