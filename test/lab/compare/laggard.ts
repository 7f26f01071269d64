import { defaultSettings } from '../../../packages/raft/src/core/leader/settings.ts'
import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'
import { Scene } from '../../../packages/raft/test/scene.ts'
import { limitBandwidth } from '../../../packages/raft/test/simulation/links.ts'
import type { ComparisonOptions } from './comparison.ts'
import { commandBytes, measurePause, paddedCommand } from './pause.ts'

const commandsPerMegabyte = 1_000_000 / commandBytes

/**
 * One of five replicas returns over a slow link, `behind` MB behind the others, just after the leader has gone silent.
 * The other three are a majority, and have the whole log and a fast network.
 * @returns the time from the leader's silence until a command is committed again
 */
export async function playLaggard(
  consensus: ConsensusName,
  seed: number,
  { rate, behind }: Pick<ComparisonOptions, 'rate' | 'behind'>,
): Promise<number> {
  const scene = new Scene(5, {}, undefined, seed, consensus)
  const { simulation, members } = scene
  const { network, random } = simulation
  const { id, replica } = await scene.leader()
  const followers = members.filter((member) => member !== id)
  const laggard = random.pick(followers)
  network.partition(
    [laggard],
    members.filter((member) => member !== laggard),
  )
  for (let left = Math.round(behind * commandsPerMegabyte); left > 0; left -= commandsPerMegabyte) {
    const length = Math.min(left, commandsPerMegabyte)
    await scene.outcomes(Array.from({ length }, (_, count) => replica.propose(paddedCommand(count))))
  }

  // The laggard's link holds its requests until the followers no longer expect the leader, so that the laggard is
  // usually the first to request support.
  const { electionTimeoutMinMs, electionTimeoutMaxMs } = defaultSettings
  const silentAtMs = simulation.nowMs + electionTimeoutMaxMs
  const returnAtMs = silentAtMs + electionTimeoutMinMs
  network.heal()
  network.partition([id], [laggard])
  limitBandwidth(simulation, new Map([[laggard, 'both']]), rate, returnAtMs)
  await simulation.run({ untilMs: silentAtMs })
  // Unlike after a crash, the bus does not report that the leader is gone, so the followers wait for their election
  // timeouts.
  network.partition([id], followers)
  return measurePause(scene)
}
