import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer } from 'node:net'

/** A port of 127.0.0.1 that was free a moment ago. */
export async function freePort(): Promise<number> {
  const probe = createServer().listen(0, '127.0.0.1')
  await once(probe, 'listening')
  const { port } = probe.address() as AddressInfo
  probe.close()
  await once(probe, 'close')
  return port
}

const taken = new Set<number>()

/**
 * Returns the first of three free ports in a row. They are below the range of outgoing connections, so they stay free
 * while a server is down.
 */
export async function freePorts(): Promise<number> {
  for (;;) {
    const port = 21_000 + 3 * randomInt(3_000)
    if (taken.has(port)) continue
    taken.add(port)
    const probes = [0, 1, 2].map((offset) => createServer().listen(port + offset, '127.0.0.1'))
    const results = await Promise.allSettled(probes.map((probe) => once(probe, 'listening')))
    await Promise.all(probes.map((probe) => new Promise((resolve) => probe.close(resolve))))
    if (results.every(({ status }) => status === 'fulfilled')) return port
  }
}
