import { once } from 'node:events'
import { createServer, request } from 'node:http'
import { connect, constants, createServer as createHttp2Server } from 'node:http2'
import type { AddressInfo, Server } from 'node:net'
import type { Readable, Writable } from 'node:stream'
import type { Program } from './program.ts'

/** A message whose head has arrived over loopback, and the side that sends its body. */
export interface Connection extends Disposable {
  readonly incoming: Readable
  readonly body: Writable
  /** Makes the sender go away. */
  readonly cut: () => void
}

function ignore(): void {}

async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

async function overHttp1(isUpload: boolean): Promise<Connection> {
  const server = createServer()
  const client = request(await listen(server), { method: 'POST', agent: false }).on('error', ignore)
  client.flushHeaders()
  const [received, response] = await once(server, 'request')
  const close = (): void => server.close().closeAllConnections()
  if (isUpload) {
    received.on('end', () => response.end())
    return { incoming: received, body: client, cut: () => client.destroy(), [Symbol.dispose]: close }
  }
  client.end()
  response.flushHeaders()
  const [incoming] = await once(client, 'response')
  return { incoming, body: response, cut: () => response.destroy(), [Symbol.dispose]: close }
}

async function overHttp2(isUpload: boolean): Promise<Connection> {
  const server = createHttp2Server()
  const session = connect(await listen(server)).on('error', ignore)
  const client = session.request({ ':method': 'POST' }).on('error', ignore)
  const [received, response] = await once(server, 'request')
  function close(): void {
    session.destroy()
    server.close()
  }
  if (isUpload) {
    received.on('end', () => response.end())
    return { incoming: received, body: client.resume(), cut: () => session.destroy(), [Symbol.dispose]: close }
  }
  client.end()
  response.writeHead(constants.HTTP_STATUS_OK)
  await once(client, 'response')
  return { incoming: client, body: response, cut: () => response.destroy(new Error('cut')), [Symbol.dispose]: close }
}

export function openConnection(transport: Program['transport']): Promise<Connection> {
  const open = transport.startsWith('HTTP/2') ? overHttp2 : overHttp1
  return open(transport.endsWith('upload'))
}
