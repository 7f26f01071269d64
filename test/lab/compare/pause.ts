import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'
import { command, type Scene } from '../../../packages/raft/test/scene.ts'
import { type Figures, forEach } from './comparison.ts'

/** A group that commits nothing for this long counts as stopped. */
const patienceMs = 60_000

/** The size of each command in the scenes that measure a pause. */
export const commandBytes = 200

/**
 * Returns a command of `commandBytes`. There are only a few different ones, so that the state of a replica stays small.
 */
export function paddedCommand(count: number): Uint8Array {
  return command(`${count % 10}`.padEnd(commandBytes, '.'))
}

/**
 * Proposes a command to each new leader. Returns the time from now until one is committed, or `Infinity` if the group
 * has stopped.
 */
export async function measurePause({ simulation, events, replicas }: Scene): Promise<number> {
  const begunMs = simulation.nowMs
  let seen = events.length
  let pauseMs = Infinity
  const isOver = (): boolean => pauseMs < Infinity || simulation.nowMs > begunMs + patienceMs
  const committed = (): void => {
    pauseMs = Math.min(pauseMs, simulation.nowMs - begunMs)
  }
  while (!isOver()) {
    await simulation.runUntil(() => isOver() || events.length > seen, { withinMs: 2 * patienceMs })
    for (const { kind, on } of events.slice(seen)) {
      // A proposal fails if its leader is replaced, and the next leader then gets another one.
      if (kind === 'becameLeader')
        replicas
          .get(on)
          ?.propose(command('probe'))
          .then(committed, () => {})
    }
    seen = events.length
  }
  return pauseMs
}

/** Plays a scene once for each seed, and reports the median and the longest of its pauses. */
export function comparePauses(
  seeds: number,
  play: (consensus: ConsensusName, seed: number) => Promise<number>,
): Promise<Figures> {
  return forEach(async (consensus) => {
    const pausesMs: number[] = []
    for (let seed = 1; seed <= seeds; seed++) pausesMs.push(await play(consensus, seed))
    const stopped = pausesMs.filter((pauseMs) => pauseMs === Infinity).length
    if (stopped > 0) return `no commit within ${patienceMs / 1_000} s in ${stopped} of ${seeds}`
    const seconds = pausesMs.toSorted((one, other) => one - other).map((pauseMs) => (pauseMs / 1_000).toFixed(1))
    return `${seconds[Math.floor(seeds / 2)]} s, at most ${seconds.at(-1)} s`
  })
}
