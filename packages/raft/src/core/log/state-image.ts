import { crc32 } from 'node:zlib'
import { type ByteReader, ByteWriter } from './bytes.ts'
import type { LogIndex, Term } from './entry.ts'
import { MalformedMessageError } from './errors.ts'
import type { PlacedMembership } from './membership.ts'
import { isSpaceKey } from './space.ts'

/**
 * Identifies a state image, which is the space after all entries up to `index` were applied. `term` is the term of the
 * entry at `index`. State images with the same index and term have the same bytes, whichever replica sends them (Raft
 * paper, section 7; log matching, section 5.3).
 */
export interface StateImageHeader {
  readonly index: LogIndex
  readonly term: Term
  /** The membership at that index. */
  readonly membership: PlacedMembership
}

export function isSameStateImage(one: StateImageHeader, other: StateImageHeader): boolean {
  return one.index === other.index && one.term === other.term
}

/** Values of the space, sorted by key. */
export type SpaceValues = readonly (readonly [key: string, value: Uint8Array])[]

/** An upper estimate of the space that a value needs in a chunk, in addition to its key and its bytes. */
export const valueOverheadBytes = 16

export function valuesBytes(values: SpaceValues): number {
  return values.reduce((bytes, [key, value]) => bytes + key.length + value.length + valueOverheadBytes, 0)
}

export function encodeValues(values: SpaceValues): Uint8Array {
  const writer = new ByteWriter(valuesBytes(values) + valueOverheadBytes).number(values.length)
  for (const [key, value] of values) writer.bytes(Buffer.from(key, 'latin1')).bytes(value)
  return writer.written()
}

/**
 * @throws MalformedMessageError if the bytes are not a list of values, or if their keys do not follow `after` in order.
 */
export function readValues(reader: ByteReader, after: string): SpaceValues {
  const count = reader.number()
  if (count > reader.remaining) throw new MalformedMessageError(`it has no room for ${count} values`)
  const values: (readonly [string, Uint8Array])[] = []
  let last = after
  for (let left = count; left > 0; left--) {
    const key = Buffer.from(reader.bytes()).toString('latin1')
    if (key <= last || !isSpaceKey(key)) throw new MalformedMessageError('the keys of its values are out of order')
    values.push([key, reader.bytes()])
    last = key
  }
  return values
}

/**
 * Extends the checksum of a state image's earlier values with these values. The checksum detects missing and repeated
 * values.
 */
export function checksumAfter(checksum: number, values: SpaceValues): number {
  return crc32(encodeValues(values), checksum)
}

/**
 * The part of an incoming state image that is on disk. Its values are not part of the space until the state image is
 * installed.
 */
export interface StagedStateImage {
  readonly header: StateImageHeader
  /** The last staged key; empty when there is none. */
  readonly position: string
  /** Checksum over all staged values. */
  readonly checksum: number
}

/** Values of a state image that directly follow the staged ones. */
export interface StagedChunk {
  readonly header: StateImageHeader
  /** The position that the chunk continues. Empty for the first chunk, which replaces everything staged before. */
  readonly after: string
  readonly values: SpaceValues
  /** Checksum over the state image's values up to the end of this chunk. */
  readonly checksum: number
}
