import { ByteReader, ByteWriter } from '../core/log/bytes.ts'
import { type Entry, entryBytes, type LogIndex, plus } from '../core/log/entry.ts'
import { decodeEntry, readEntry, readProposedEntry, writeEntry, writeProposedEntry } from '../core/log/entry-codec.ts'
import { MalformedMessageError } from '../core/log/errors.ts'
import { damaged } from './record.ts'
import type { EngineView } from './storage-engine.ts'

// Entries that are written together share a block, because a separate key and value for each entry would cost more than
// the entry itself. A block's key is the index of its last entry, so the first key at or after an index belongs to the
// block that contains that index.

/** The first byte of a block. Entries that are stored individually, as in stores of versions 1 and 2, begin with 1. */
const blockVersion = 2

/** The first byte of a Paxos block that contains entries which were proposed again. */
const proposedVersion = 3

const singleVersion = 1

/** The maximum number of entries in a block. It is small because reading one entry reads its whole block. */
export const maxBlockEntries = 64

/**
 * The maximum size of a block, unless a single entry is larger. It is small because truncating the log inside a block
 * rewrites the rest of the block.
 */
export const maxBlockBytes: number = 16 * 1024

/** Divides consecutive entries into blocks. */
export function blocksOf(entries: readonly Entry[]): readonly (readonly Entry[])[] {
  const blocks: Entry[][] = []
  let bytes = 0
  for (const entry of entries) {
    const size = entryBytes(entry)
    const block = blocks.at(-1)
    if (block === undefined || block.length === maxBlockEntries || bytes + size > maxBlockBytes) {
      blocks.push([entry])
      bytes = 0
    } else block.push(entry)
    bytes += size
  }
  return blocks
}

/** Encodes a block. The index of its last entry is not included; it is the key. */
export function encodeBlock(entries: readonly Entry[]): Uint8Array {
  const size = entries.reduce((bytes, entry) => bytes + entryBytes(entry), blockHeaderBytes)
  const isProposedAgain = entries.some(({ origin }) => origin !== undefined)
  const writer = new ByteWriter(size).byte(isProposedAgain ? proposedVersion : blockVersion).number(entries.length)
  const write = isProposedAgain ? writeProposedEntry : writeEntry
  for (const entry of entries) write(writer, entry)
  return writer.written()
}

const blockHeaderBytes = 8

/**
 * Returns the entries of the block that ends at index `last`.
 * @throws MalformedMessageError if the bytes are not a block, or are of another version.
 */
export function decodeBlock(bytes: Uint8Array, last: LogIndex): readonly Entry[] {
  if (bytes[0] === singleVersion) return [decodeEntry(bytes, last)]
  const reader = new ByteReader(bytes)
  const found = reader.byte()
  if (found !== blockVersion && found !== proposedVersion) {
    throw new MalformedMessageError(
      `its version is ${found}, this program reads ${singleVersion} to ${proposedVersion}`,
    )
  }
  const read = found === proposedVersion ? readProposedEntry : readEntry
  const count = reader.number()
  if (count === 0 || count > last) throw new MalformedMessageError(`${count} entries cannot end at index ${last}`)
  const entries: Entry[] = []
  for (let index = plus(last, 1 - count); index <= last; index = plus(index, 1)) entries.push(read(reader, index))
  reader.end()
  return entries
}

/**
 * Reads the entries in `[from, to]` that are on disk, in order.
 * @throws StoreError `damaged` if an entry is corrupt.
 */
export function* entriesIn(view: EngineView, from: LogIndex, to: LogIndex): Iterable<Entry> {
  for (const [last, bytes] of view.blocks(from, plus(to, maxBlockEntries - 1))) {
    for (const entry of readBlock(view, last, bytes)) {
      if (entry.index > to) return
      if (entry.index >= from) yield entry
    }
  }
}

/** Returns the entries before `index` that share its block. */
export function headOf(view: EngineView, index: LogIndex): readonly Entry[] {
  const [block] = view.blocks(index, plus(index, maxBlockEntries - 1))
  return block === undefined ? [] : readBlock(view, ...block).filter((entry) => entry.index < index)
}

/** Returns the entries after `index` that share its block. */
export function tailOf(view: EngineView, index: LogIndex): readonly Entry[] {
  const [block] = view.blocks(index, plus(index, maxBlockEntries - 1))
  return block === undefined ? [] : readBlock(view, ...block).filter((entry) => entry.index > index)
}

function readBlock(view: EngineView, last: LogIndex, bytes: Uint8Array): readonly Entry[] {
  try {
    return decodeBlock(bytes, last)
  } catch (cause) {
    throw damaged(view.path, `the block of entries up to ${last}`, cause)
  }
}
