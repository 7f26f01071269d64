import { ByteReader, ByteWriter } from '../log/bytes.ts'
import { type Entry, entryBytes, type LogIndex, type Term } from '../log/entry.ts'
import {
  checkVersion,
  readEntry,
  readProposedEntry,
  version,
  writeEntry,
  writeProposedEntry,
} from '../log/entry-codec.ts'
import { ConfigurationError, MalformedMessageError } from '../log/errors.ts'
import { decodeMembership, encodeMembership } from '../log/membership.ts'
import { isSpaceKey, maxKeyLength, maxValueBytes } from '../log/space.ts'
import { encodeValues, readValues, type StateImageHeader, valueOverheadBytes, valuesBytes } from '../log/state-image.ts'
import type {
  Append,
  AppendRefusal,
  AppendReply,
  Heartbeat,
  HeartbeatReply,
  Message,
  MissingEntries,
  Prepare,
  PromisePage,
  StateImageChunk,
  StateImageReply,
} from './message.ts'

/** The maximum size of a message, excluding its entries. */
export const maxHeaderBytes = 64

/** The default ages, for a sender that has no store age and has received none. */
const unknownAges: Ages = { own: 0, seen: 0 }

/** On the wire, a kind is encoded as its index in this list. Add new kinds at the end. */
const kinds = [
  'requestPreVote',
  'preVoteReply',
  'requestVote',
  'voteReply',
  'append',
  'appendReply',
  'appendRefusal',
  'heartbeat',
  'heartbeatReply',
  'timeoutNow',
  'snapshotChunk',
  'snapshotReply',
  'rest',
  'prepare',
  'promise',
  'missingEntries',
] as const satisfies readonly Message['kind'][]

/** The store ages follow the body of the message. */
export function encodeMessage(message: Message, { own, seen }: Ages = unknownAges): Uint8Array {
  const writer = new ByteWriter(sizeHint(message)).byte(version).byte(kinds.indexOf(message.kind)).number(message.term)
  writeBody(writer, message)
  return writer.number(own).number(seen).written()
}

function sizeHint(message: Message): number {
  if (message.kind === 'append' || message.kind === 'promise' || message.kind === 'missingEntries')
    return message.entries.reduce((bytes, entry) => bytes + entryBytes(entry), maxHeaderBytes)
  return message.kind === 'snapshotChunk' ? chunkBytes(message) : maxHeaderBytes
}

function writeBody(writer: ByteWriter, message: Message): void {
  switch (message.kind) {
    case 'requestPreVote':
      writer.number(message.lastIndex).number(message.lastTerm)
      return
    case 'requestVote':
      writer
        .number(message.lastIndex)
        .number(message.lastTerm)
        .byte(message.isTransfer ? 1 : 0)
      return
    case 'preVoteReply':
    case 'voteReply':
      writer.byte(message.granted ? 1 : 0)
      return
    case 'append':
      writer.number(message.prevIndex).number(message.prevTerm).number(message.commitIndex)
      writeEntries(writer, message.entries)
      return
    case 'appendReply':
      writer.number(message.receivedIndex).number(message.matchIndex)
      return
    case 'appendRefusal':
      writer.number(message.prevIndex).number(message.hintIndex).number(message.hintTerm)
      return
    case 'heartbeat':
    case 'rest':
      writer.number(message.commitIndex).number(message.round).number(message.sentIndex)
      writer.number(message.matchIndex)
      if (message.kind === 'rest') writer.number(message.restMs)
      return
    case 'heartbeatReply':
      writer.number(message.round).number(message.sentIndex)
      writer.number(message.receivedIndex).number(message.matchIndex)
      return
    case 'timeoutNow':
      return
    case 'snapshotChunk':
      writeChunk(writer, message)
      return
    case 'snapshotReply':
      writeStateImageReply(writer, message)
      return
    case 'prepare':
      writer.number(message.from).byte(message.isTransfer ? 1 : 0)
      return
    case 'promise':
      writer.number(message.prevIndex).number(message.commitIndex)
      writeEntries(writer, message.entries, writeProposedEntry)
      writer.byte(message.done ? 1 : 0)
      return
    case 'missingEntries':
      writer.number(message.prevIndex).number(message.prevTerm)
      writeEntries(writer, message.entries)
      return
  }
}

function writeEntries(writer: ByteWriter, entries: readonly Entry[], write: typeof writeEntry = writeEntry): void {
  writer.number(entries.length)
  for (const entry of entries) write(writer, entry)
}

/**
 * Decodes a message from an untrusted sender, and the store ages that were sent with it. The result keeps no reference
 * to `payload`.
 * @throws MalformedMessageError if the payload is not a message, or is of another version.
 */
export function decodeEnvelope(payload: Uint8Array): { readonly message: Message; readonly starts: Ages } {
  const reader = new ByteReader(new Uint8Array(payload)) // copies; `slice` of a Buffer would return a view
  checkVersion(reader)
  const kind = kinds[reader.byte()]
  if (kind === undefined) throw new MalformedMessageError('its kind is unknown')
  const message = readBody(reader, kind, reader.number() as Term)
  const starts = { own: reader.number(), seen: reader.number() }
  reader.end()
  return { message, starts }
}

function readBody(reader: ByteReader, kind: Message['kind'], term: Term): Message {
  switch (kind) {
    case 'requestPreVote':
      return { kind, term, lastIndex: readIndex(reader), lastTerm: reader.number() as Term }
    case 'requestVote': {
      const lastIndex = readIndex(reader)
      return { kind, term, lastIndex, lastTerm: reader.number() as Term, isTransfer: readFlag(reader) }
    }
    case 'preVoteReply':
    case 'voteReply':
      return { kind, term, granted: readFlag(reader) }
    case 'append':
      return readAppend(reader, term)
    case 'appendReply':
      return { kind, term, ...readFollowerIndexes(reader) }
    case 'appendRefusal':
      return readRefusal(reader, term)
    case 'heartbeat':
      return { kind, term, ...readHeartbeat(reader) }
    case 'rest':
      return { kind, term, ...readHeartbeat(reader), restMs: reader.number() }
    case 'heartbeatReply':
      return readHeartbeatReply(reader, term)
    case 'timeoutNow':
      return { kind, term }
    case 'snapshotChunk':
      return readChunk(reader, term)
    case 'snapshotReply':
      return readStateImageReply(reader, term)
    case 'prepare':
      return readPrepare(reader, term)
    case 'promise':
      return readPromise(reader, term)
    case 'missingEntries':
      return readMissingEntries(reader, term)
  }
}

function readAppend(reader: ByteReader, term: Term): Append {
  const prevIndex = readIndex(reader)
  const prevTerm = reader.number() as Term
  const commitIndex = readIndex(reader)
  const entries = readEntries(reader, prevIndex)
  checkTerms(term, prevIndex, prevTerm, entries)
  return { kind: 'append', term, prevIndex, prevTerm, entries, commitIndex }
}

function readMissingEntries(reader: ByteReader, term: Term): MissingEntries {
  const prevIndex = readIndex(reader)
  const prevTerm = reader.number() as Term
  const entries = readEntries(reader, prevIndex)
  checkTerms(term, prevIndex, prevTerm, entries)
  return { kind: 'missingEntries', term, prevIndex, prevTerm, entries }
}

/** Checks that the terms of the entries are possible after the given position, in the log of a replica in `term`. */
function checkTerms(term: Term, prevIndex: LogIndex, prevTerm: Term, entries: readonly Entry[]): void {
  let lastTerm = prevTerm
  for (const entry of entries) {
    if (entry.term < lastTerm) throw new MalformedMessageError('the terms of its entries go back')
    lastTerm = entry.term
  }
  if (lastTerm > term) throw new MalformedMessageError('an entry is of a term above the sender\u2019s')
  if ((prevIndex === 0) !== (prevTerm === 0)) throw new MalformedMessageError('index and term do not belong together')
}

function readEntries(reader: ByteReader, prevIndex: LogIndex, read: typeof readEntry = readEntry): readonly Entry[] {
  const count = reader.number()
  if (count > reader.remaining) throw new MalformedMessageError(`it has no room for ${count} entries`)
  const entries: Entry[] = []
  for (let offset = 1; offset <= count; offset++) {
    entries.push(read(reader, (prevIndex + offset) as LogIndex))
  }
  return entries
}

function readPrepare(reader: ByteReader, term: Term): Prepare {
  const from = readIndex(reader)
  if (from === 0) throw new MalformedMessageError('there is no entry 0')
  return { kind: 'prepare', term, from, isTransfer: readFlag(reader) }
}

function readPromise(reader: ByteReader, term: Term): PromisePage {
  const prevIndex = readIndex(reader)
  const commitIndex = readIndex(reader)
  const entries = readEntries(reader, prevIndex, readProposedEntry)
  if (entries.some((entry) => entry.term === 0 || entry.term > term))
    throw new MalformedMessageError('an entry was accepted under a number above the sender\u2019s')
  const done = readFlag(reader)
  if (entries.length === 0 && !done) throw new MalformedMessageError('it is neither a page nor the end')
  return { kind: 'promise', term, prevIndex, entries, commitIndex, done }
}

function readRefusal(reader: ByteReader, term: Term): AppendRefusal {
  const prevIndex = readIndex(reader)
  const hintIndex = readIndex(reader)
  if (hintIndex >= prevIndex) throw new MalformedMessageError('its hint does not lie before what it refuses')
  return { kind: 'appendRefusal', term, prevIndex, hintIndex, hintTerm: reader.number() as Term }
}

function readHeartbeat(reader: ByteReader): Omit<Heartbeat, 'kind' | 'term'> {
  const commitIndex = readIndex(reader)
  const round = reader.number()
  return { commitIndex, round, sentIndex: readIndex(reader), matchIndex: readIndex(reader) }
}

function readHeartbeatReply(reader: ByteReader, term: Term): HeartbeatReply {
  const round = reader.number()
  const sentIndex = readIndex(reader)
  return { kind: 'heartbeatReply', term, round, sentIndex, ...readFollowerIndexes(reader) }
}

/** Reads how much of the leader's log a follower has received, and how much it has flushed. */
function readFollowerIndexes(reader: ByteReader): Pick<AppendReply, 'receivedIndex' | 'matchIndex'> {
  const receivedIndex = readIndex(reader)
  const matchIndex = readIndex(reader)
  if (matchIndex > receivedIndex) throw new MalformedMessageError('more is flushed than was received')
  return { receivedIndex, matchIndex }
}

function readIndex(reader: ByteReader): LogIndex {
  return reader.number() as LogIndex
}

function readFlag(reader: ByteReader): boolean {
  const value = reader.byte()
  if (value > 1) throw new MalformedMessageError(`${value} stands for neither yes nor no`)
  return value === 1
}

/** The maximum size of a chunk, excluding its values. It has room for sixteen replica ids and a key. */
export const maxChunkHeaderBytes = 2048

function chunkBytes({ values }: StateImageChunk): number {
  return maxChunkHeaderBytes + valuesBytes(values)
}

function writeChunk(writer: ByteWriter, { header, after, values, checksum, done }: StateImageChunk): void {
  const { index, term, membership } = header
  writer.number(index).number(term).number(membership.index).bytes(encodeMembership(membership))
  writePosition(writer, after)
  writer
    .bytes(encodeValues(values))
    .number(checksum)
    .byte(done ? 1 : 0)
}

function readChunk(reader: ByteReader, term: Term): StateImageChunk {
  const header = readHeader(reader)
  if (header.term > term) throw new MalformedMessageError('its state image is of a term above the sender\u2019s')
  const after = readPosition(reader)
  const body = reader.part()
  const values = readValues(body, after)
  body.end()
  return { kind: 'snapshotChunk', term, header, after, values, checksum: reader.number(), done: reader.byte() === 1 }
}

function writeStateImageReply(writer: ByteWriter, { index, snapshotTerm, position, checksum }: StateImageReply): void {
  writer.number(index).number(snapshotTerm)
  writePosition(writer, position)
  writer.number(checksum)
}

function readStateImageReply(reader: ByteReader, term: Term): StateImageReply {
  const index = reader.number() as LogIndex
  const snapshotTerm = reader.number() as Term
  const position = readPosition(reader)
  return { kind: 'snapshotReply', term, index, snapshotTerm, position, checksum: reader.number() }
}

function readHeader(reader: ByteReader): StateImageHeader {
  const index = reader.number() as LogIndex
  const term = reader.number() as Term
  const membershipIndex = reader.number() as LogIndex
  const membership = { index: membershipIndex, ...decodeMembership(reader.bytes()) }
  if (index === 0 || term === 0) throw new MalformedMessageError('its state image is of no entry')
  if (membershipIndex > index) throw new MalformedMessageError('its state image has a membership from after it')
  return { index, term, membership }
}

function writePosition(writer: ByteWriter, position: string): void {
  writer.bytes(Buffer.from(position, 'latin1'))
}

function readPosition(reader: ByteReader): string {
  const position = Buffer.from(reader.bytes()).toString('latin1')
  if (position !== '' && !isSpaceKey(position)) throw new MalformedMessageError('its position is no key')
  return position
}

/**
 * Sent with every message: the age of the sender's store, and the highest age of the receiver's store that the sender
 * has received.
 */
export interface Ages {
  readonly own: number
  readonly seen: number
}

/** The smallest usable payload limit. A chunk of a state image must hold at least one whole value. */
const minPayloadBytes = maxChunkHeaderBytes + maxKeyLength + valueOverheadBytes + maxValueBytes

/**
 * @throws ConfigurationError if the bus cannot carry the largest value of a space. Otherwise every leader would fail at
 * the first value that does not fit.
 */
export function checkPayload(maxPayloadBytes: number): void {
  if (maxPayloadBytes >= minPayloadBytes) return
  throw new ConfigurationError(
    `The bus carries at most ${maxPayloadBytes} bytes in one message; expected at least ${minPayloadBytes}, so that a state image can bring ` +
      'any value of the space. Raise max_payload of the NATS server; 1 MiB, its default, is enough.',
  )
}
