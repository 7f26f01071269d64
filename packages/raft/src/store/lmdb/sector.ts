import { crc32 } from 'node:zlib'

// After a power cut, each sector of a file has either its old or its new contents. Each sector has its own checksum, so
// a wrong checksum proves that the sector was damaged later, and not torn by a power cut.

/** Every disk writes at least this many bytes atomically, and many disks write more. */
export const sectorBytes = 512

const checksumBytes = 4

/** The number of content bytes in each sector. */
export const sectorRoom: number = sectorBytes - checksumBytes

const checksumOfZeros = crc32(Buffer.alloc(sectorRoom))

/** Divides bytes into `count` sectors, numbered from `firstNumber`. The rest is zeros. */
export function toSectors(bytes: Buffer, firstNumber: number, count: number): Buffer {
  const sectors = Buffer.alloc(count * sectorBytes)
  for (let index = 0; index < count; index++) {
    const start = index * sectorBytes
    const from = index * sectorRoom
    let checksum = checksumOfZeros
    if (from < bytes.length) {
      bytes.copy(sectors, start + checksumBytes, from, from + sectorRoom)
      checksum = crc32(sectors.subarray(start + checksumBytes, start + sectorBytes))
    }
    sectors.writeUInt32BE(sectorChecksum(checksum, firstNumber + index), start)
  }
  return sectors
}

/** Returns the contents of sectors, numbered from 0, and the numbers of those that were damaged. */
export function fromSectors(sectors: Buffer): { readonly bytes: Buffer; readonly damaged: ReadonlySet<number> } {
  const count = sectors.length / sectorBytes
  const bytes = Buffer.alloc(count * sectorRoom)
  const damaged = new Set<number>()
  for (let number = 0; number < count; number++) {
    const start = number * sectorBytes
    const held = sectors.subarray(start + checksumBytes, start + sectorBytes)
    held.copy(bytes, number * sectorRoom)
    if (sectors.readUInt32BE(start) !== sectorChecksum(crc32(held), number)) damaged.add(number)
  }
  return { bytes, damaged }
}

/** Mixes the sector's number into its checksum, so that a misplaced or zeroed sector is detected as damaged. */
function sectorChecksum(checksum: number, number: number): number {
  return (checksum ^ number) >>> 0
}
