import { connect, type Socket } from 'node:net'

/** What happens to one statement. */
export const faults = [
  'fails',
  'takes effect, but reports an error',
  'is the last to reach the server',
  'loses its reply',
  'gets the last reply',
] as const

export type Fault = (typeof faults)[number]

interface Sent {
  readonly text: string
  readonly fault: Fault | undefined
}

const headerBytes = 4
const codes = { query: 0x03, reset: 0x1f }

function packet(sequenceId: number, payload: Buffer): Buffer {
  const header = Buffer.from([0, 0, 0, sequenceId])
  header.writeUIntLE(payload.length, 0, 3)
  return Buffer.concat([header, payload])
}

/** The server refuses a command with an unknown code. */
const unknownCommand = packet(0, Buffer.from([0x7f]))
const interrupted = packet(1, Buffer.concat([Buffer.from([0xff, 0x25, 0x05]), Buffer.from('#70100Interrupted')]))

/**
 * Makes sockets for the option `stream`, and causes faults inside them. A proxy would not do, because Verdict sends no
 * groups through one.
 */
export class FaultySockets {
  /** The statements of all sockets, in one list for each round trip. A reset has the text `reset`. */
  readonly trips: string[][] = []
  #next: { readonly statement: RegExp; readonly fault: Fault } | undefined

  /** Whether the fault is still to come. */
  get isArmed(): boolean {
    return this.#next !== undefined
  }

  /** Causes a fault at the next statement that matches. */
  arm(statement: RegExp, fault: Fault): void {
    this.#next = { statement, fault }
  }

  connect(port: number): Socket {
    const socket = connect({ host: '127.0.0.1', port, noDelay: true })
    const unanswered: Sent[] = []
    this.#watchWrites(socket, unanswered)
    watchReplies(socket, unanswered)
    return socket
  }

  /** The driver writes each command with one call. */
  #watchWrites(socket: Socket, unanswered: Sent[]): void {
    const write = socket.write.bind(socket)
    let trip: string[] = []
    let isCut = false
    socket.write = ((bytes: Buffer, done: () => void) => {
      if (isCut) return true
      if (bytes[headerBytes - 1] !== 0) return write(bytes, done) // a step of the login
      const body = bytes.toString('latin1', headerBytes + 1).replace(/^[^a-z]+/i, '')
      const text = bytes[headerBytes] === codes.reset ? 'reset' : bytes[headerBytes] === codes.query ? body : 'other'
      if (unanswered.length === 0) {
        trip = []
        this.trips.push(trip)
      }
      trip.push(text)
      const fault = this.#next?.statement.test(text) ? this.#next.fault : undefined
      if (fault !== undefined) this.#next = undefined
      unanswered.push({ text, fault })
      isCut = fault === 'is the last to reach the server'
      return write(fault === 'fails' ? unknownCommand : bytes, done)
    }) as Socket['write']
  }
}

function watchReplies(socket: Socket, unanswered: Sent[]): void {
  const push = socket.push.bind(socket)
  let unread: Buffer = Buffer.alloc(0)
  let current: Sent | undefined
  let lastSequenceId = -1
  socket.push = (bytes: Buffer | null) => {
    if (bytes === null) return push(null)
    unread = Buffer.concat([unread, bytes])
    while (unread.length >= headerBytes && unread.length >= headerBytes + unread.readUIntLE(0, 3)) {
      const one = unread.subarray(0, headerBytes + unread.readUIntLE(0, 3))
      unread = unread.subarray(one.length)
      const sequenceId = one.readUInt8(headerBytes - 1)
      const isFirst = sequenceId === 1 && lastSequenceId !== 0 // the numbers of a long reply wrap around
      lastSequenceId = sequenceId
      const wasLast = isFirst && current?.fault === 'gets the last reply'
      if (isFirst) current = unanswered.shift()
      if (wasLast || current?.fault === 'loses its reply' || current?.fault === 'is the last to reach the server')
        socket.destroy()
      if (socket.destroyed) return false
      if (current?.fault !== 'takes effect, but reports an error') push(one)
      else if (isFirst) push(interrupted)
    }
    return true
  }
}
