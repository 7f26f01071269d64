import { expect, test } from 'vitest'
import { playLaggard } from './laggard.ts'
import { commandBytes } from './pause.ts'
import { playSlowLink } from './slow-link.ts'

/**
 * How many times as long as Raft's pause the pause of Paxos may be, apart from the time that missing entries need on
 * the link.
 */
const maxFactor = 3

test.each([
  { rate: 500, open: 1_000, seed: 1 },
  { rate: 500, open: 1_000, seed: 2 },
  { rate: 300, open: 5_000, seed: 1 },
  { rate: 300, open: 5_000, seed: 2 },
])(
  "Paxos commits again within three times Raft's pause plus the transfer of $open open commands at $rate KB/s (seed $seed)",
  async ({ seed, ...scene }) => {
    const raftMs = await playSlowLink('raft', seed, scene)
    const transferMs = (scene.open * commandBytes) / scene.rate
    expect(raftMs).toBeLessThan(Infinity)
    expect(await playSlowLink('paxos', seed, scene)).toBeLessThan(maxFactor * raftMs + transferMs)
  },
)

// The backlog is smaller than in the manual's table, because it is slow to build. The majority lacks nothing, so the
// limit includes no time for a transfer.
test.each([1, 2, 3])(
  "a lagging replica does not delay Paxos beyond three times Raft's pause (seed %i)",
  async (seed) => {
    const scene = { rate: 2_000, behind: 2 }
    const raftMs = await playLaggard('raft', seed, scene)
    expect(raftMs).toBeLessThan(Infinity)
    expect(await playLaggard('paxos', seed, scene)).toBeLessThan(maxFactor * raftMs)
  },
)
