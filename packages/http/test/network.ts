import { once } from 'node:events'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import http, { type IncomingMessage, type RequestOptions } from 'node:http'
import https from 'node:https'
import type { AddressInfo, Server, Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setDefaultCACertificates } from 'node:tls'
import type { Reason } from '@verdict/protocol'
import { makeCertificates } from '../../../infra/servers/nats-keys.ts'

/** Makes a certificate for the loopback address, which all clients of this process trust. */
export function trustedCertificate(): { cert: string; key: string } {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-http-'))
  const { ca, server } = makeCertificates(folder.path, 'IP:127.0.0.1')
  setDefaultCACertificates([readFileSync(ca, 'utf8')])
  return { cert: readFileSync(server.cert, 'utf8'), key: readFileSync(server.key, 'utf8') }
}

/** Starts a server on a free loopback port, and returns its origin. `cleanup` stops the server. */
export async function listen(cleanup: AsyncDisposableStack, server: Server, protocol = 'http:'): Promise<string> {
  const sockets = new Set<Socket>()
  server.on('connection', (socket) => {
    sockets.add(socket)
    socket.once('close', () => sockets.delete(socket))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanup.defer(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `${protocol}//127.0.0.1:${(server.address() as AddressInfo).port}`
}

/** Whether a request has arrived by the network, and not in a transaction. */
export function isFromNetwork({ socket }: Pick<IncomingMessage, 'socket'>): boolean {
  return socket.remoteAddress !== '192.0.2.1'
}

/** Sends a POST request with `node:http`, and returns the text of the response. */
export function send(url: string, options: RequestOptions = {}, body?: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const { request } = url.startsWith('https:') ? https : http
    request(url, { method: 'POST', ...options }, (response) => resolve(text(response)))
      .on('error', reject)
      .end(body)
  })
}

/** Returns why a transaction has aborted, or undefined if it has committed. */
export async function reasonOf(transaction: Promise<unknown>): Promise<Reason | undefined> {
  try {
    await transaction
    return undefined
  } catch (error) {
    if (error instanceof Error && 'reason' in error) return error.reason as Reason
    throw error
  }
}
