// Random histories rarely leave exactly a majority in which several replicas lack compacted entries, so these tests
// create that state.
import { describe, expect, test } from 'vitest'
import { majorityOf } from '../../src/core/leader/quorum.ts'
import { drawHistoryConfig } from './fault-rates.ts'
import { Group, simulationOf } from './group.ts'
import { commitsWithin, propose, servingLeader } from './slow-takeover.ts'

const seeds = 10
const timeoutMs = 500
/**
 * As long as the histories with broken links allow. On Paxos, each round that a lagging replica begins ends without a
 * winner.
 */
const withinMs = 60 * timeoutMs
const settings = { retainedEntries: 1, entriesInMemory: 1, applyFlushEntries: 1 }

describe.each(['raft', 'paxos'] as const)('a bare majority', (consensus) => {
  test.each([3, 5, 7] as const)(`of %i on ${consensus} commits if all but one lack compacted entries`, async (size) => {
    for (let seed = 1; seed <= seeds; seed++) {
      const simulation = simulationOf(seed)
      const drawn = drawHistoryConfig(simulation.random.fork('circumstances'), consensus)
      const group = new Group(simulation, { ...drawn, size, timeoutMs, settings, mayRest: false }, consensus)
      group.revive()
      await simulation.runUntil(() => servingLeader(group) !== undefined && group.isCaughtUp, { withinMs })
      const leader = servingLeader(group) ?? expect.fail('There is no leader')
      const [survivor, ...others] = group.members.filter((member) => member !== leader)
      const laggards = others.splice(0, majorityOf(size) - 1)
      const lastIndex = leader.replica?.status().appliedIndex ?? Infinity

      for (const { process } of laggards) process.crash()
      propose(leader, 'lag', { commands: 10, bytes: 0 })
      await simulation.runUntil(() => (survivor?.store?.base.index ?? 0) > lastIndex, { withinMs })
      await simulation.run({ untilMs: simulation.nowMs + timeoutMs }) // the compaction reaches the disk
      for (const { process } of [leader, ...others]) process.crash()
      for (const { process } of laggards) process.start()
      // The laggards may begin the first election.
      survivor?.process.crash()
      survivor?.process.start()

      expect(await commitsWithin(group, withinMs), `seed ${seed}`).toBe(true)
    }
  })
})
