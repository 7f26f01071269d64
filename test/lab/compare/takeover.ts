import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'
import { decodeMessage } from '../../../packages/raft/test/decode-message.ts'
import { Scene } from '../../../packages/raft/test/scene.ts'
import { type ComparisonOptions, type Figures, forEach } from './comparison.ts'

/**
 * A message takes this long, and a flush a thousandth of it, so the time of a takeover shows how many of each follow
 * one another.
 */
const hopMs = 1
const flushesPerHop = 1_000
const commandBytes = 100

/**
 * Counts what follows one another from the first request for votes until the next leader is ready, and the bytes of all
 * messages.
 */
export function compareTakeover({ open }: ComparisonOptions): Promise<Figures> {
  return forEach(async (consensus) => {
    const { tookMs, bytes } = await takeOver(consensus, open)
    const flushes = Math.round((tookMs / hopMs) * flushesPerHop)
    const hops = Math.floor(flushes / flushesPerHop)
    return `${hops} hops, ${flushes % flushesPerHop} flushes, ${bytes.toLocaleString('en')} bytes`
  })
}

async function takeOver(
  consensus: ConsensusName,
  open: number,
): Promise<{ readonly tookMs: number; readonly bytes: number }> {
  const scene = new Scene(3, {}, undefined, 1, consensus)
  const { simulation } = scene
  simulation.network.set({ minDelayMs: hopMs, maxDelayMs: hopMs })
  for (const { disk } of simulation.processes.values())
    Object.assign(disk.conditions, { minFlushMs: hopMs / flushesPerHop, maxFlushMs: hopMs / flushesPerHop })
  const { id, replica } = await scene.leader()
  await simulation.run({ untilMs: simulation.nowMs + 1_000 })
  for (let count = 0; count < open; count++) replica.propose(Buffer.alloc(commandBytes, `${count} `)).catch(() => {})
  // The followers have the entries now, and the leader does not know that yet.
  await simulation.run({ untilMs: simulation.nowMs + 1.5 * hopMs })
  simulation.processes.get(id)?.crash()

  let begunMs: number | undefined
  let bytes = 0
  simulation.network.observe(({ payload }) => {
    if (decodeMessage(payload).kind === 'requestPreVote') begunMs ??= simulation.nowMs
    if (begunMs !== undefined) bytes += payload.length
  })
  await scene.leader(id)
  return { tookMs: simulation.nowMs - (begunMs ?? 0), bytes }
}
