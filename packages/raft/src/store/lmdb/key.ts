import type { LogIndex } from '../../core/log/entry.ts'
import type { RecordName } from '../storage-engine.ts'

// The prefixes of the keys in a store. The first generation of the space uses S, as stores without generations did.
const logPrefix = 'L'

const firstGenerationPrefix = 'S'

const generationPrefix = 'G'

const afterAllKeys = Buffer.from([0xff])

export const recordKeys: Readonly<Record<RecordName, Buffer>> = {
  identity: Buffer.from('I'),
  state: Buffer.from('H'),
  base: Buffer.from('B'),
  runs: Buffer.from('R'),
  staged: Buffer.from('N'),
}

/** Key of the redo log's salt, while there is a redo log. */
export const redoKey: Buffer = Buffer.from('W')

/**
 * Whether a small commit with this key may go to the redo log. That holds for log blocks, and for the records of the
 * hard state and the ages, which are not read while the store is open.
 */
export function mayBeInRedoLog(key: Buffer): boolean {
  return isLogKey(key) || key.equals(recordKeys.state) || key.equals(recordKeys.runs)
}

export function isLogKey(key: Buffer): boolean {
  return key[0] === logPrefix.charCodeAt(0)
}

export function logKey(index: number): Buffer {
  const key = Buffer.allocUnsafe(9)
  key[0] = logPrefix.charCodeAt(0)
  key.writeUInt32BE(Math.floor(index / 2 ** 32), 1)
  key.writeUInt32BE(index % 2 ** 32, 5)
  return key
}

export function indexOf(key: Buffer): LogIndex {
  return (key.readUInt32BE(1) * 2 ** 32 + key.readUInt32BE(5)) as LogIndex
}

/** Returns the prefix of all keys in one generation of the space. Each character is one byte. */
export function spacePrefix(generation: number): string {
  if (generation === 0) return firstGenerationPrefix
  const byte = (shift: number): number => (generation >>> shift) & 0xff
  return generationPrefix + String.fromCharCode(byte(24), byte(16), byte(8), byte(0))
}

export function spaceKey(prefix: string, key: string): Buffer {
  return Buffer.from(prefix + key, 'latin1')
}

export function nameOf(prefix: string, key: Buffer): string {
  return key.toString('latin1', prefix.length)
}

/** Returns a key after all keys with this prefix. */
export function endOf(prefix: Buffer): Buffer {
  return Buffer.concat([prefix, afterAllKeys])
}

/**
 * Returns the key range of `generation` and all later ones. It never includes generation 0, which has a different
 * prefix.
 */
export function generationsFrom(generation: number): { readonly start: Buffer; readonly end: Buffer } {
  return { start: spaceKey(spacePrefix(generation), ''), end: endOf(Buffer.from(generationPrefix)) }
}

export function generationOf(key: Buffer): number {
  return key.readUInt32BE(1)
}
