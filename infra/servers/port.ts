import { randomInt } from 'node:crypto'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { createServer } from 'node:net'

/**
 * The ports are drawn in blocks from 11000 to 20998. By default, Linux chooses ports from 32768 for outgoing
 * connections and for `listen(0)`, and macOS from 49152. `fetch` refuses port 10080.
 */
const firstPort = 11_000
const blockCount = 3_333
/** `verdict server` listens on three ports in a row. */
const blockSize = 3

/** Returns a free port of 127.0.0.1, which is reserved like those of {@link freePorts}. */
export function freePort(): Promise<number> {
  return freePorts()
}

/**
 * Returns the first of three free ports in a row. Until this process ends, neither the kernel nor this function gives
 * them to anyone else, so they stay free while a server starts or is down.
 * @throws Error if all ports of the range are in use.
 */
export async function freePorts(): Promise<number> {
  // A random start makes it unlikely that a client of an earlier test reconnects to the new server.
  const start = randomInt(blockCount)
  for (let tried = 0; tried < blockCount; tried += 1) {
    const port = firstPort + blockSize * ((start + tried) % blockCount)
    // The reservation comes first, because a probe would disturb the process that has reserved the block.
    if ((await reserve(port)) && (await isBlockFree(port))) return port
  }
  throw new Error(`All ${blockCount} blocks of ports from ${firstPort} are in use. End some of the running tests.`)
}

/**
 * Reserves a TCP port until this process ends, and returns false if it is reserved already. The lock is the UDP port
 * with the same number. Unlike a lock file, it ends with a killed process, and belongs to one network namespace.
 */
export async function reserve(port: number): Promise<boolean> {
  const lock = createSocket('udp4').unref()
  try {
    await once(lock.bind({ port, address: '127.0.0.1', exclusive: true }), 'listening')
    return true
  } catch (error) {
    lock.close()
    if ((error as NodeJS.ErrnoException).code === 'EADDRINUSE') return false
    throw error
  }
}

/** Checks for programs that listen without a reservation. */
async function isBlockFree(port: number): Promise<boolean> {
  const probes = Array.from({ length: blockSize }, (_, offset) => createServer().listen(port + offset, '127.0.0.1'))
  const results = await Promise.allSettled(probes.map((probe) => once(probe, 'listening')))
  await Promise.all(probes.map((probe) => new Promise((resolve) => probe.close(resolve))))
  return results.every(({ status }) => status === 'fulfilled')
}
