import { connect, type Socket } from 'node:net'

/** A connection to a broker for raw protocol text. */
export class Wire {
  /** Everything received since the greeting. */
  received = ''
  greeting = ''
  readonly #socket: Socket
  readonly #ended: Promise<unknown>

  private constructor(socket: Socket) {
    this.#socket = socket
    this.#ended = new Promise((resolve) => socket.once('close', resolve))
    socket.on('error', () => {}) // the broker may disconnect at any time
    socket.setEncoding('latin1').on('data', (text: string) => {
      this.received += text
      if (this.greeting !== '' || !this.received.includes('\n')) return
      const end = this.received.indexOf('\n') + 1
      this.greeting = this.received.slice(0, end)
      this.received = this.received.slice(end)
    })
  }

  /** Connects, and waits for the greeting. */
  static async open(url: string): Promise<Wire> {
    const wire = new Wire(connect(Number(new URL(url).port), '127.0.0.1'))
    await wire.until(() => wire.greeting !== '')
    return wire
  }

  send(text: string): void {
    this.#socket.write(text, 'latin1')
  }

  /** Sends a text and a `PING`. Returns everything received before the reply, or the end of the connection. */
  async exchange(text: string): Promise<string> {
    const before = this.received.length
    this.send(`${text}PING\r\n`)
    await this.until(() => /(^|\n)PONG\r\n$/.test(this.received.slice(before)))
    return this.received.slice(before).replace(/PONG\r\n$/, '')
  }

  /** Waits for a condition of the received text, or for the end of the connection. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition() && !this.#socket.destroyed) {
      const more = new Promise((resolve) => this.#socket.once('data', resolve))
      await Promise.race([more, this.#ended])
    }
  }

  get isOpen(): boolean {
    return !this.#socket.destroyed
  }

  /** Stops reading, like a process that hangs. */
  pause(): void {
    this.#socket.pause()
  }

  /** Resolves when the broker has closed the connection. */
  async ended(): Promise<void> {
    await this.#ended
  }

  close(): void {
    this.#socket.destroy()
  }
}
