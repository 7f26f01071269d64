import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'
import { Scene } from '../../../packages/raft/test/scene.ts'
import { limitBandwidth } from '../../../packages/raft/test/simulation/links.ts'
import type { ComparisonOptions } from './comparison.ts'
import { measurePause, paddedCommand } from './pause.ts'

/** Long enough for the leader to send its appends, and too short for a reply to arrive. */
const sendingMs = 0.1

/**
 * One of three replicas is behind a slow link, and the leader dies just after it has sent `open` commands. Every
 * majority that is left needs the slow link.
 * @returns the time until a command is committed again
 */
export async function playSlowLink(
  consensus: ConsensusName,
  seed: number,
  { rate, open }: Pick<ComparisonOptions, 'rate' | 'open'>,
): Promise<number> {
  const scene = new Scene(3, {}, undefined, seed, consensus)
  const { simulation, members } = scene
  const { id, replica } = await scene.leader()
  await simulation.run({ untilMs: simulation.nowMs + 300 })
  const slow = simulation.random.pick(members.filter((member) => member !== id))
  limitBandwidth(simulation, new Map([[slow, 'both']]), rate)
  for (let count = 0; count < open; count++) replica.propose(paddedCommand(count)).catch(() => {})
  await simulation.run({ untilMs: simulation.nowMs + sendingMs })
  simulation.processes.get(id)?.crash()
  return measurePause(scene)
}
