import { existsSync, statfsSync } from 'node:fs'
import { tmpdir } from 'node:os'

const memory = '/dev/shm' // a file system in memory, on Linux
const neededBytes = 2 ** 30 // several times what the server of a test writes

/**
 * A folder for the data of a test's database server: in memory if there is room, and otherwise the temporary folder. A
 * flush costs nothing in memory, and what a killed server has written is still there.
 */
export function memoryFolder(): string {
  if (!existsSync(memory)) return tmpdir()
  const { bavail, bsize } = statfsSync(memory)
  return bavail * bsize > neededBytes ? memory : tmpdir()
}
