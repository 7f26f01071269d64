import { ByteReader, type ByteWriter } from './bytes.ts'
import { type Entry, type LogIndex, originOf, type Term } from './entry.ts'
import { MalformedMessageError } from './errors.ts'
import { decodeMembership } from './membership.ts'

/** The first byte of each message, and of each entry that is stored outside a block. */
export const version = 1

/** An entry's kind is encoded as its index in this list. Add new kinds at the end. */
const entryKinds = ['noop', 'command', 'members'] as const satisfies readonly Entry['kind'][]

export function checkVersion(reader: ByteReader): void {
  const found = reader.byte()
  if (found !== version) throw new MalformedMessageError(`its version is ${found}, this program reads ${version}`)
}

/** Writes an entry without its index, which follows from its position. */
export function writeEntry(writer: ByteWriter, entry: Entry): void {
  writer.number(entry.term).byte(entryKinds.indexOf(entry.kind)).bytes(entry.command)
}

/** @throws MalformedMessageError if the bytes are not an entry. */
export function readEntry(reader: ByteReader, index: LogIndex): Entry {
  const term = reader.number() as Term
  const kind = entryKinds[reader.byte()]
  if (kind === undefined) throw new MalformedMessageError('the kind of an entry is unknown')
  const command = reader.bytes()
  if (kind === 'members') decodeMembership(command)
  return { term, index, kind, command }
}

/** Writes a Paxos entry together with its origin, because it may have been proposed again in a later term. */
export function writeProposedEntry(writer: ByteWriter, entry: Entry): void {
  writeEntry(writer, entry)
  writer.number(originOf(entry))
}

/** @throws MalformedMessageError if the bytes are not a Paxos entry. */
export function readProposedEntry(reader: ByteReader, index: LogIndex): Entry {
  const entry = readEntry(reader, index)
  const origin = reader.number() as Term
  if (origin === 0 || origin > entry.term)
    throw new MalformedMessageError('an entry was accepted before it was proposed')
  return origin === entry.term ? entry : { ...entry, origin }
}

/**
 * Decodes an entry that is stored outside a block, as in stores of versions 1 and 2. Its index is its key.
 * @throws MalformedMessageError if the bytes are not an entry, or are of another version.
 */
export function decodeEntry(bytes: Uint8Array, index: LogIndex): Entry {
  const reader = new ByteReader(bytes)
  checkVersion(reader)
  const entry = readEntry(reader, index)
  reader.end()
  return entry
}
