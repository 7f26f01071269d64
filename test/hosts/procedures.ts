// Faults and procedures of several steps, which scenarios share. Their fixed times are part of the fault, and wait for
// nothing.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Instance } from './instance.ts'
import type { Located } from './network.ts'
import { blockMs } from './programs/block-on-signal.ts'
import type { Site } from './site.ts'

const flaps = 8
const flapMs = 1_000
const transfers = 8
const betweenTransfersMs = 1_500
const blocks = 3
const betweenBlocksMs = 2_000

export async function restartEachServer({ servers }: Site): Promise<void> {
  for (const server of servers) await server.restart()
}

/** Passes the leadership from server to server. */
export async function transferRepeatedly(site: Site): Promise<void> {
  const turns = Array.from({ length: transfers }, () => site.servers).flat()
  for (const server of turns.slice(0, transfers)) {
    const { exitCode, output } = await site.transferTo(server)
    if (exitCode !== 0) throw new Error(`The transfer to ${server.name} failed: ${output}`)
    await sleep(betweenTransfersMs)
  }
}

/** Cuts and repairs a link, again and again. */
export async function flap({ network }: Site, one: Located, other: Located): Promise<void> {
  for (let round = 0; round < flaps; round += 1) {
    network.cut(one, other)
    await sleep(flapMs)
    network.heal()
    await sleep(flapMs)
  }
}

export async function blockEventLoop({ program }: Instance): Promise<void> {
  for (let round = 0; round < blocks; round += 1) {
    program.signal('SIGUSR2')
    await sleep(blockMs + betweenBlocksMs)
  }
}

/** Runs ten processes that compute for 20 seconds. */
export async function occupyProcessors({ desk }: Site): Promise<void> {
  const loop = 'for (const endMs = Date.now() + 20_000; Date.now() < endMs; );'
  await Promise.all(Array.from({ length: 10 }, () => desk.output([process.execPath, '-e', loop])))
}
