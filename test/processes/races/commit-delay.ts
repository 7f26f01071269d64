import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { pipeline, Transform } from 'node:stream'

/** The statements that commit in one or two phases. A driver writes such a short statement in one piece. */
const commit = /commit prepared|commit\0|xa commit/i

/** A proxy in front of a database, which delays every commit and nothing else. */
export class CommitDelay implements Disposable {
  delayMs = 0
  readonly #server = createServer({ noDelay: true })

  /** Returns the URL that leads to the database through the proxy. */
  async listen(databaseUrl: string): Promise<string> {
    const url = new URL(databaseUrl)
    const port = Number(url.port)
    this.#server.on('connection', (client) => this.#forward(client, port))
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    url.port = String((this.#server.address() as AddressInfo).port)
    return url.href
  }

  [Symbol.dispose](): void {
    this.#server.close()
  }

  #forward(client: Socket, port: number): void {
    const database = connect({ host: '127.0.0.1', port, noDelay: true })
    const delay = new Transform({
      transform: (chunk: Buffer, _, done) => {
        if (this.delayMs > 0 && commit.test(chunk.toString('latin1'))) setTimeout(() => done(null, chunk), this.delayMs)
        else done(null, chunk)
      },
    })
    // An error closes both connections, which the service reports.
    pipeline(client, delay, database, () => undefined)
    pipeline(database, client, () => undefined)
  }
}
