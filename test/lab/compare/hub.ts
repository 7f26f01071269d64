import type { ConsensusName } from '../../../packages/raft/src/core/log/entry.ts'
import { command, Scene } from '../../../packages/raft/test/scene.ts'
import { median } from '../bench/common/median.ts'
import { type ComparisonOptions, type Figures, forEach } from './comparison.ts'

/** Writes in flight while the leader dies. */
const writers = 8
/** The leader dies with one of its next messages. */
const maxLastMessages = 20
/** Upper limit until another replica leads: five of the longest election time-outs. */
const patienceMs = 5_000

/**
 * Counts the groups of five that elect a leader after theirs has died under load, while the others reach each other
 * through one replica alone: one that lacks the last entries, or any.
 */
export function compareHub({ any, seeds }: ComparisonOptions): Promise<Figures> {
  return forEach(async (consensus) => {
    const readyMs: number[] = []
    for (let seed = 1; seed <= seeds; seed++) {
      const tookMs = await loseLeader(consensus, seed, any)
      if (tookMs !== undefined) readyMs.push(tookMs)
    }
    return `${readyMs.length} of ${seeds}${readyMs.length === 0 ? '' : `, after ${median(readyMs).toFixed(0)} ms`}`
  })
}

/** Returns the time until another replica is ready to serve, or undefined if none is. */
async function loseLeader(consensus: ConsensusName, seed: number, any: boolean): Promise<number | undefined> {
  const scene = new Scene(5, {}, undefined, seed, consensus)
  const { simulation, members } = scene
  const { network, random } = simulation
  const { id, replica } = await scene.leader()
  const followers = members.filter((member) => member !== id)
  const hub = random.pick(followers)
  const rest = followers.filter((member) => member !== hub)
  for (let writer = 1; writer <= writers; writer++) void write(replica, `${writer}`)
  await simulation.run({ untilMs: simulation.nowMs + random.between(20, 40) })
  if (!any) network.partition([id], [hub])
  await simulation.run({ untilMs: simulation.nowMs + random.between(5, 20) })

  // It dies while it sends, so that not all of the others have its last entries.
  const leader = simulation.processes.get(id)
  let left = random.integer(1, maxLastMessages)
  network.observe(({ from }) => {
    if (from === id && --left === 0) leader?.crash()
  })
  await simulation.runUntil(() => leader?.running === false, { withinMs: patienceMs })
  for (const [index, member] of rest.entries()) network.partition([member], rest.slice(index + 1))
  const { nowMs } = simulation
  const before = scene.events.length
  const isLed = (): boolean => scene.events.slice(before).some(({ kind }) => kind === 'becameLeader')
  await simulation.runUntil(() => isLed() || simulation.nowMs > nowMs + patienceMs, { withinMs: 2 * patienceMs })
  if (!isLed()) return undefined
  return simulation.nowMs - nowMs
}

/** Writes one command after the other, until the leader is gone. */
async function write(leader: Awaited<ReturnType<Scene['leader']>>['replica'], name: string): Promise<void> {
  for (let count = 1; ; count++) await leader.propose(command(`${name}/${count}`))
}
