import { crc32 } from 'node:zlib'
import { fromSectors, sectorBytes, sectorRoom, toSectors } from './sector.ts'

/** A key and its new value. */
export interface Put {
  readonly key: Buffer
  readonly value: Buffer
}

/**
 * Each record begins on a new page, because a power cut can tear everything that shares a page with the record being
 * written.
 */
export const pageBytes = 4096

/**
 * The length of the salt. The salt is a random value that identifies one pass through the log, so that records of
 * earlier passes are ignored.
 */
export const saltBytes = 8

// A record consists of a checksum over the rest, the salt, a sequence number, the total length of the puts, and the
// puts. Each put begins with the lengths of its key and its value.
const saltAt = 4
const sequenceAt = saltAt + saltBytes
const lengthAt = sequenceAt + 4
const putsAt = lengthAt + 4
const lengthsBytes = 6

const pageRoom = (pageBytes / sectorBytes) * sectorRoom

/** Returns the size of a commit: whole pages. */
export function redoBytes(puts: readonly Put[]): number {
  return Math.ceil((putsAt + lengthOf(puts)) / pageRoom) * pageBytes
}

/** Encodes a commit that is written at offset `start` of the log. */
export function encodeRedo(salt: Buffer, sequence: number, puts: readonly Put[], start: number): Buffer {
  const length = lengthOf(puts)
  const record = Buffer.allocUnsafe(putsAt + length)
  salt.copy(record, saltAt)
  record.writeUInt32BE(sequence, sequenceAt)
  record.writeUInt32BE(length, lengthAt)
  let at = putsAt
  for (const { key, value } of puts) {
    at = record.writeUInt16BE(key.length, at)
    at = record.writeUInt32BE(value.length, at)
    at += key.copy(record, at)
    at += value.copy(record, at)
  }
  record.writeUInt32BE(crc32(record.subarray(saltAt)))
  return toSectors(record, start / sectorBytes, redoBytes(puts) / sectorBytes)
}

/** The commits of one salt. */
export interface Redo {
  /** The puts of all complete commits, in order. */
  readonly puts: readonly Put[]
  /**
   * Whether a later commit reached the disk and was damaged afterwards. If false, either there is no later commit, or a
   * power cut tore it before it was acknowledged.
   */
  readonly isDamaged: boolean
}

/** The contents of a log, with the sector checksums removed. */
interface Pages {
  readonly bytes: Buffer
  /** The number of content bytes in each page. */
  readonly room: number
  readonly damaged: ReadonlySet<number>
}

/**
 * @param hasSectors false for the log of a store of version 4, where a damaged last commit cannot be distinguished from
 *   a torn one
 */
export function decodeRedo(log: Buffer, salt: Buffer, hasSectors: boolean): Redo {
  const pages: Pages = hasSectors
    ? { ...fromSectors(log), room: pageRoom }
    : { bytes: log, room: pageBytes, damaged: new Set() }
  const puts: Put[] = []
  let at = 0
  let sequence = 0
  for (let found = recordAt(pages, at, salt); found?.sequence === sequence; found = recordAt(pages, at, salt)) {
    puts.push(...found.puts)
    at = found.end
    sequence += 1
  }
  if (isDamagedAt(pages, at, salt, sequence)) return { puts, isDamaged: true }
  for (at += pages.room; at < pages.bytes.length; at += pages.room) {
    // A later record, even a torn one, proves that the missing record had reached the disk, so it was damaged
    // afterwards.
    if ((headerAt(pages, at, salt)?.sequence ?? 0) > sequence) return { puts, isDamaged: true }
  }
  return { puts, isDamaged: false }
}

/**
 * Whether the record at `start` has a damaged sector, which a power cut cannot cause. If its first sector is damaged,
 * the record's length is unknown.
 */
function isDamagedAt(pages: Pages, start: number, salt: Buffer, sequence: number): boolean {
  const first = start / sectorRoom
  if (pages.damaged.has(first)) return true
  const header = headerAt(pages, start, salt)
  if (header?.sequence !== sequence) return false
  return [...pages.damaged].some((number) => number > first && number * sectorRoom < header.end)
}

function lengthOf(puts: readonly Put[]): number {
  return puts.reduce((sum, { key, value }) => sum + lengthsBytes + key.length + value.length, 0)
}

interface Header {
  readonly sequence: number
  /** End of its last put. */
  readonly end: number
}

function headerAt({ bytes }: Pages, start: number, salt: Buffer): Header | undefined {
  if (start + putsAt > bytes.length) return undefined
  if (bytes.compare(salt, 0, saltBytes, start + saltAt, start + sequenceAt) !== 0) return undefined
  const end = start + putsAt + bytes.readUInt32BE(start + lengthAt)
  return end > bytes.length ? undefined : { sequence: bytes.readUInt32BE(start + sequenceAt), end }
}

interface Found {
  readonly sequence: number
  readonly puts: readonly Put[]
  /** Start of the next record. */
  readonly end: number
}

function recordAt(pages: Pages, start: number, salt: Buffer): Found | undefined {
  const { bytes, room } = pages
  const header = headerAt(pages, start, salt)
  if (header === undefined || crc32(bytes.subarray(start + saltAt, header.end)) !== bytes.readUInt32BE(start))
    return undefined
  return {
    sequence: header.sequence,
    puts: putsIn(bytes.subarray(start + putsAt, header.end)),
    end: Math.ceil(header.end / room) * room,
  }
}

function putsIn(bytes: Buffer): readonly Put[] {
  const puts: Put[] = []
  for (let at = 0; at < bytes.length;) {
    const keyAt = at + lengthsBytes
    const valueAt = keyAt + bytes.readUInt16BE(at)
    const end = valueAt + bytes.readUInt32BE(at + 2)
    puts.push({ key: bytes.subarray(keyAt, valueAt), value: bytes.subarray(valueAt, end) })
    at = end
  }
  return puts
}
