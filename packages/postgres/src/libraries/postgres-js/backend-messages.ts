import { isUtf8 } from 'node:buffer'
import { BranchMisuseError } from '@verdict/sql'
import type pg from 'pg'

// Messages of PostgreSQL's protocol 3.0 as its server reads and writes them (PostgreSQL's manual, "Message Formats").

/** A message of a client. */
export type ClientMessage =
  | { readonly type: 'startup' | 'tls' | 'cancel' | 'flush' | 'sync' | 'terminate' | 'other' }
  | { readonly type: 'query'; readonly text: string }
  | { readonly type: 'parse'; readonly name: string; readonly text: string; readonly oids: readonly number[] }
  | { readonly type: 'bind'; readonly name: string; readonly values: readonly (string | null)[] }
  | { readonly type: 'describe'; readonly of: 'S' | 'P' }
  | { readonly type: 'execute'; readonly maxRows: number }
  | { readonly type: 'close' }

const headLength = 5 // a letter, and the length that follows
const maxLength = 2 ** 30 // PostgreSQL accepts no longer messages
const codes: Readonly<Record<number, 'tls' | 'cancel'>> = { 80877103: 'tls', 80877102: 'cancel' }

/** Splits received bytes into messages. The first message has no letter. */
export class ClientMessages {
  #rest: Buffer = Buffer.alloc(0)
  #hasStarted = false

  /**
   * Returns the messages that are complete now, for `readMessage`.
   * @throws BranchMisuseError if the bytes are not messages of the protocol
   */
  take(bytes: Uint8Array): readonly Buffer[] {
    const found: Buffer[] = []
    this.#rest = this.#rest.length === 0 ? Buffer.from(bytes) : Buffer.concat([this.#rest, bytes])
    for (;;) {
      const lengthAt = this.#hasStarted ? 1 : 0
      if (this.#rest.length < lengthAt + 4) return found
      const length = this.#rest.readInt32BE(lengthAt)
      if (length < 4 || length > maxLength) throw new BranchMisuseError('This is not the protocol of PostgreSQL.')
      const end = lengthAt + length
      if (this.#rest.length < end) return found
      const message = this.#rest.subarray(0, end)
      this.#rest = this.#rest.subarray(end)
      found.push(this.#hasStarted ? message : Buffer.concat([Buffer.from('\0'), message]))
      this.#hasStarted ||= codes[message.readInt32BE(4)] !== 'tls'
    }
  }
}

/** @throws BranchMisuseError for a message that a branch does not support */
export function readMessage(message: Buffer): ClientMessage {
  const read = new Reader(message)
  switch (String.fromCharCode(message[0] ?? 0)) {
    case '\0':
      return { type: codes[read.int32()] ?? 'startup' }
    case 'Q':
      return { type: 'query', text: read.text() }
    case 'P':
      return { type: 'parse', name: read.text(), text: read.text(), oids: read.list(() => read.int32()) }
    case 'B':
      return readBind(read)
    case 'D':
      return { type: 'describe', of: read.byte() === 'P'.charCodeAt(0) ? 'P' : 'S' }
    case 'E':
      read.text()
      return { type: 'execute', maxRows: read.int32() }
    case 'C':
      return { type: 'close' }
    case 'H':
      return { type: 'flush' }
    case 'S':
      return { type: 'sync' }
    case 'X':
      return { type: 'terminate' }
    default:
      return { type: 'other' }
  }
}

function readBind(read: Reader): ClientMessage {
  read.text() // the portal: a client that uses its name requests some of its rows, which `execute` reports
  const name = read.text()
  const formats = read.list(() => read.int16())
  const values = read.list(() => read.value())
  const isBinary = [...formats, ...read.list(() => read.int16())].some((format) => format !== 0)
  if (isBinary) throw new BranchMisuseError(`A branch supports only values in text format. ${keepOptions}`)
  return { type: 'bind', name, values }
}

export const keepOptions = 'Do not override prepare: false in the options that postgresJs provides.'

class Reader {
  readonly #bytes: Buffer
  #at = headLength

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  byte(): number {
    this.#at += 1
    return this.#bytes.readUInt8(this.#at - 1)
  }

  int16(): number {
    this.#at += 2
    return this.#bytes.readUInt16BE(this.#at - 2)
  }

  int32(): number {
    this.#at += 4
    return this.#bytes.readInt32BE(this.#at - 4)
  }

  text(): string {
    const end = this.#bytes.indexOf(0, this.#at)
    const text = this.#bytes.toString('utf8', this.#at, end)
    this.#at = end + 1
    return text
  }

  value(): string | null {
    const length = this.int32()
    if (length < 0) return null
    const bytes = this.#bytes.subarray(this.#at, this.#at + length)
    this.#at += length
    if (!isUtf8(bytes))
      throw new BranchMisuseError(
        'A value is not valid UTF-8 text. Pass bytes as a Buffer, and store them in a column of type bytea.',
      )
    return bytes.toString('utf8')
  }

  list<T>(one: () => T): readonly T[] {
    return Array.from({ length: this.int16() }, one)
  }
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2)
  bytes.writeUInt16BE(value)
  return bytes
}

function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeInt32BE(value | 0) // an oid is unsigned, and has the same bits
  return bytes
}

function text(value: string): Buffer {
  return Buffer.from(`${value}\0`)
}

function message(letter: string, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts)
  return Buffer.concat([Buffer.from(letter), int32(body.length + 4), body])
}

/** Builds the server's messages. */
export const encode = {
  authenticated: (): Buffer => message('R', int32(0)),
  parameter: (name: string, value: string): Buffer => message('S', text(name), text(value)),
  key: (pid: number): Buffer => message('K', int32(pid), int32(0)),
  ready: (status: 'I' | 'T' | 'E'): Buffer => message('Z', Buffer.from(status)),
  parsed: (): Buffer => message('1'),
  bound: (): Buffer => message('2'),
  closed: (): Buffer => message('3'),
  emptyQuery: (): Buffer => message('I'),
  completed: (tag: string): Buffer => message('C', text(tag)),
  parameters: (oids: readonly number[]): Buffer => message('t', int16(oids.length), ...oids.map(int32)),
  columns: (columns: readonly pg.FieldDef[] | undefined): Buffer =>
    columns === undefined ? message('n') : message('T', int16(columns.length), ...columns.map(column)),
  row: (values: readonly (string | null)[]): Buffer =>
    message('D', int16(values.length), ...values.map((value) => (value === null ? int32(-1) : sized(value)))),
  error: (fields: Readonly<Record<string, string | undefined>>): Buffer =>
    message(
      'E',
      ...Object.entries(fields).map(([letter, value]) =>
        value === undefined ? Buffer.alloc(0) : text(letter + value),
      ),
      Buffer.from('\0'),
    ),
}

function column(of: pg.FieldDef): Buffer {
  const { name, tableID, columnID, dataTypeID, dataTypeSize, dataTypeModifier } = of
  const numbers = [int32(tableID), int16(columnID & 0xffff), int32(dataTypeID), int16(dataTypeSize & 0xffff)]
  return Buffer.concat([text(name), ...numbers, int32(dataTypeModifier), int16(0)])
}

function sized(value: string): Buffer {
  const bytes = Buffer.from(value)
  return Buffer.concat([int32(bytes.length), bytes])
}
