/**
 * All instances of one service, each with its own connections. They share a process, so that ten of them need no
 * longer warm-up than one. The caller, `orders`, reads turns from its standard input and prints their results.
 */
import { createInterface } from 'node:readline'
import { type RunningService, startService } from 'verdict'
import { z } from 'zod'
import { startClient } from '../common/client.ts'
import { emptyResource } from './empty-resource.ts'

export interface ServiceSettings {
  readonly name: string
  readonly servers: string
  readonly instances: number
  readonly oldRowsPerEpoch: number
}

export interface Turn {
  readonly number: number
  readonly inFlight: number
  readonly ms: number
}

export interface Counts {
  committed: number
  failed: number
}

const { name, servers, instances, oldRowsPerEpoch }: ServiceSettings = JSON.parse(process.argv[2] ?? '')
const database = emptyResource(oldRowsPerEpoch)

function startParticipant() {
  const change = { input: z.object({ item: z.number() }), async run(): Promise<void> {} }
  return startService({ name, servers, database, signals: [], callers: ['orders'], operations: { change } })
}

type Participant = Awaited<ReturnType<typeof startParticipant>>

async function runTurn(callers: readonly RunningService[], { inFlight, ms }: Turn): Promise<Counts> {
  const counts: Counts = { committed: 0, failed: 0 }
  const endMs = performance.now() + ms
  let begun = 0
  const loop = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const item = begun++
      try {
        await callers[item % callers.length]?.transaction(async (tx) => {
          await tx.on<Participant>('inventory').change({ item })
          await tx.on<Participant>('payments').change({ item })
        })
        counts.committed += 1
      } catch (error) {
        if (counts.failed++ === 0) console.error(String(error))
      }
    }
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
  return counts
}

const callers: RunningService[] = []
for (let started = 0; started < instances; started += 1) {
  if (name === 'orders') callers.push(await startClient({ name, servers }))
  else await startParticipant()
}
console.log(JSON.stringify({ msg: 'serving' }))
for await (const line of createInterface({ input: process.stdin })) {
  const turn: Turn = JSON.parse(line)
  console.log(JSON.stringify({ msg: `turn ${turn.number}`, ...(await runTurn(callers, turn)) }))
}
