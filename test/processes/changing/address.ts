import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/**
 * A port that forwards to a server, and can be moved like a DNS name: connections that are open stay with the old
 * server.
 */
export class Address implements Disposable {
  /** The server that new connections reach. */
  target: { readonly port: number }
  readonly #clients = new Set<Socket>()
  readonly #listener = createServer({ noDelay: true }, (client) => {
    const server = connect({ port: this.target.port, host: '127.0.0.1', noDelay: true })
    this.#clients.add(client)
    client.on('error', () => server.destroy()).on('close', () => this.#clients.delete(client))
    server.on('error', () => client.resetAndDestroy())
    client.pipe(server).pipe(client)
  })

  private constructor(target: { readonly port: number }) {
    this.target = target
  }

  static async of(target: { readonly port: number }): Promise<Address> {
    const address = new Address(target)
    await once(address.#listener.listen(0, '127.0.0.1'), 'listening')
    return address
  }

  get port(): number {
    return (this.#listener.address() as AddressInfo).port
  }

  [Symbol.dispose](): void {
    this.#listener.close()
    for (const client of this.#clients) client.resetAndDestroy()
  }
}
