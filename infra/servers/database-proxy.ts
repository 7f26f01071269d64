import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { pipeline, Transform } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'

/** The statements that commit in one or two phases. A driver writes such a short statement in one piece. */
const commit = /commit prepared|commit\0|xa commit/i

/** Whether a held statement is sent to the database, or lost with its connection. */
export type Fate = 'send' | 'cut'

/** Holds statements until it is disposed. */
export interface Trap extends Disposable {
  /** Whether a statement has matched. */
  readonly isHit: boolean
}

/** A proxy in front of a database, which delays commits, or holds a chosen statement. */
export class DatabaseProxy implements Disposable {
  commitDelayMs = 0
  readonly #server = createServer({ noDelay: true })
  #hold: ((text: string) => Promise<Fate> | undefined) | undefined

  /** Returns the URL that leads to the database through the proxy. */
  async listen(databaseUrl: string): Promise<string> {
    const url = new URL(databaseUrl)
    const port = Number(url.port)
    this.#server.on('connection', (client) => this.#forward(client, port))
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    url.port = String((this.#server.address() as AddressInfo).port)
    return url.href
  }

  /** Holds the next statement that matches while `work` runs. Repeats that arrive meanwhile share its fate. */
  before(statement: RegExp, work: () => Promise<Fate>): Trap {
    let fate: Promise<Fate> | undefined
    let isOver = false
    const end = (): void => {
      isOver = true
    }
    this.#hold = (text) => {
      if (isOver || !statement.test(text)) return undefined
      fate ??= work().finally(end)
      return fate
    }
    return {
      get isHit() {
        return fate !== undefined
      },
      [Symbol.dispose]: end,
    }
  }

  [Symbol.dispose](): void {
    this.#server.close()
  }

  #forward(client: Socket, port: number): void {
    const database = connect({ host: '127.0.0.1', port, noDelay: true })
    const gate = new Transform({
      transform: (chunk: Buffer, _, done) => {
        this.#admit(chunk.toString('latin1')).then(() => done(null, chunk), done)
      },
    })
    // An error closes both connections, which the service reports.
    pipeline(client, gate, database, () => undefined)
    pipeline(database, client, () => undefined)
  }

  async #admit(text: string): Promise<void> {
    if ((await this.#hold?.(text)) === 'cut') throw new Error('The proxy has cut the connection.')
    if (this.commitDelayMs > 0 && commit.test(text)) await sleep(this.commitDelayMs)
  }
}
