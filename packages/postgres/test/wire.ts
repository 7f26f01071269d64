import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

/** A connection to a server that a test can cut at any moment. */
export class Wire implements AsyncDisposable {
  readonly #server: Server
  #cutAfter: string | undefined
  /** What replaces a text in the next message that has it. */
  readonly #replacements = new Map<string, string>()
  /** What replaces a text in every message. */
  #redirected: readonly [string, string] | undefined
  #endedWith: string | undefined
  #isSilent = false
  #isStalled = false
  #turns = 0
  #isServersTurn = false
  readonly #clients = new Set<Socket>()

  private constructor(serverPort: number) {
    this.#server = createServer((client) => {
      const server = connect(serverPort, '127.0.0.1')
      let isCut = false
      let isEnded = false
      this.#clients.add(client)
      client.on('error', () => undefined).on('close', () => server.destroy())
      server.on('error', () => undefined).on('close', () => this.#isSilent || client.destroy())
      client.on('data', (bytes: Buffer) => {
        if (!this.#isServersTurn) this.#turns += 1
        this.#isServersTurn = true
        if (this.#cutAfter !== undefined && bytes.includes(this.#cutAfter)) {
          this.#cutAfter = undefined
          isCut = true
        }
        if (this.#endedWith !== undefined && bytes.includes(this.#endedWith)) {
          this.#endedWith = undefined
          isEnded = true
        }
        for (const [text, replacement] of this.#replacements) {
          if (!bytes.includes(text)) continue
          bytes.write(replacement.padEnd(text.length), bytes.indexOf(text))
          this.#replacements.delete(text)
        }
        const [from, to] = this.#redirected ?? []
        if (from && to && bytes.includes(from)) bytes.write(to, bytes.indexOf(from))
        server.write(bytes)
      })
      server.on('data', (bytes: Buffer) => {
        this.#isServersTurn = false
        if (this.#isStalled) server.pause()
        if (this.#isSilent) return
        if (isCut) client.destroy()
        else if (isEnded) client.end(Buffer.concat([bytes, farewell]))
        else client.write(bytes)
      })
    })
  }

  static async to(serverPort: number): Promise<Wire> {
    const wire = new Wire(serverPort)
    wire.#server.listen(0, '127.0.0.1')
    await once(wire.#server, 'listening')
    return wire
  }

  get url(): string {
    return `postgres://postgres@127.0.0.1:${(this.#server.address() as AddressInfo).port}/postgres`
  }

  /** Round trips so far: how often a client sent after the server had. */
  get turns(): number {
    return this.#turns
  }

  /** Forwards the next message with this text, and cuts the connection instead of forwarding its reply. */
  loseAnswerTo(text: string): void {
    this.#cutAfter = text
  }

  /**
   * Changes the next message with this text so that the server refuses it. The replacement is no longer than the text.
   */
  spoil(text: string, replacement: string = '?'.repeat(text.length)): void {
    this.#replacements.set(text, replacement)
  }

  /**
   * Ends the connection as a server does that shuts down, in one packet with its reply to the next message with this
   * text.
   */
  endWithAnswerTo(text: string): void {
    this.#endedWith = text
  }

  /** Ends all connections, and leads new ones to the database `to`, whose name is as long as `from`. */
  redirect(from: string, to: string): void {
    this.#redirected = [from, to]
    for (const client of this.#clients) client.destroy()
  }

  /** Forwards nothing that the server sends from now on, as if its host had vanished. */
  silence(): void {
    this.#isSilent = true
  }

  /** Stops reading from each connection after its next bytes, so that the server cannot finish a large result. */
  stall(): void {
    this.#isStalled = true
  }

  /** Ends all connections, and lets new ones work. */
  reset(): void {
    this.#isStalled = false
    for (const client of this.#clients) client.destroy()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close()
    for (const client of this.#clients) client.destroy()
    await once(this.#server, 'close')
  }
}

const fields = 'SFATAL\0C57P01\0Mterminating connection due to administrator command\0\0'
const farewell = Buffer.concat([Buffer.from('E\0\0\0'), Buffer.from([fields.length + 4]), Buffer.from(fields)])
