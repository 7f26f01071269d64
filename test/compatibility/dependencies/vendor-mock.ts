import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { createServer as createSecureServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { unzipSync } from 'node:zlib'
import type { Certificates } from '../../../infra/servers/nats-keys.ts'

/** A server on loopback that stands for the vendor of a reporting tool. */
export interface VendorMock extends AsyncDisposable {
  readonly url: string
  /** The uncompressed bodies of the requests that have arrived completely. */
  readonly bodies: readonly string[]
}

/** Returns the status and the JSON body that a tool expects. */
export type Reply = (url: URL) => readonly [number, object]

/** Starts the mock, with TLS if it is given a certificate. */
export async function startVendorMock(reply: Reply, certificate?: Certificates['server']): Promise<VendorMock> {
  const bodies: string[] = []
  async function receive(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await buffer(request)
    const isCompressed = /gzip|deflate/.test(request.headers['content-encoding'] ?? '')
    bodies.push((isCompressed ? unzipSync(body) : body).toString('latin1'))
    const [status, json] = reply(new URL(request.url ?? '', url))
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(json))
  }
  const server = certificate
    ? createSecureServer({ cert: readFileSync(certificate.cert), key: readFileSync(certificate.key) })
    : createServer()
  server.on('request', (request, response) => void receive(request, response).catch(() => response.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const url = `${certificate ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`
  const close = async (): Promise<void> => {
    server.closeAllConnections()
    await server[Symbol.asyncDispose]()
  }
  return { url, bodies, [Symbol.asyncDispose]: close }
}
