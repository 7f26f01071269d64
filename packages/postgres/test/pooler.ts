import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

const terminate = 'X'.charCodeAt(0)
const backendKeyData = Buffer.from('K\0\0\0\x0c', 'latin1')
const readyForQuery = Buffer.from('Z\0\0\0\x05I', 'latin1')

/**
 * A pooler with a single server session. It lends the session to one client after another, unchanged, and reports an
 * invented process id. Its clients come one at a time.
 */
export class Pooler implements AsyncDisposable {
  readonly #server: Server
  readonly #session: Socket
  #client: Socket | undefined
  #welcome = Buffer.alloc(0)

  private constructor(serverPort: number) {
    this.#session = connect(serverPort, '127.0.0.1').on('error', () => undefined)
    this.#session.on('data', (bytes: Buffer) => {
      if (this.#isWelcomed) this.#client?.write(bytes)
      else this.#greet(bytes)
    })
    this.#server = createServer((client) => {
      this.#client = client
      client.on('error', () => undefined)
      client.once('data', (startup) => {
        if (this.#isWelcomed) client.write(this.#welcome)
        else this.#session.write(startup)
        client.on('data', (bytes: Buffer) => bytes[0] === terminate || this.#session.write(bytes))
      })
    })
  }

  static async to(serverPort: number): Promise<Pooler> {
    const pooler = new Pooler(serverPort)
    pooler.#server.listen(0, '127.0.0.1')
    await once(pooler.#server, 'listening')
    return pooler
  }

  get url(): string {
    return `postgres://postgres@127.0.0.1:${(this.#server.address() as AddressInfo).port}/postgres`
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#session.destroy()
    this.#client?.destroy()
    this.#server.close()
    await once(this.#server, 'close')
  }

  get #isWelcomed(): boolean {
    return this.#welcome.includes(readyForQuery)
  }

  #greet(bytes: Buffer): void {
    this.#welcome = Buffer.concat([this.#welcome, bytes])
    if (!this.#isWelcomed) return
    this.#welcome.writeInt32BE(1_234_567_890, this.#welcome.indexOf(backendKeyData) + backendKeyData.length)
    this.#client?.write(this.#welcome)
  }
}
