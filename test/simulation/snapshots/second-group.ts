import { groupIdOf, makeManifest, startCoordinator } from '@verdict/coordinator'
import type { GroupId } from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import { initSimulatedStore, openSimulatedStore } from '@verdict/raft/internal'
import type { Simulation } from '@verdict/runtime/simulated'

export const secondGroupName = 'other'

/**
 * Starts another coordinator group, whose only replica never fails. Its commits pass the barriers of the main group.
 */
export function startSecondGroup(simulation: Simulation): GroupId {
  const replica = 'o1' as ReplicaId
  const manifest = makeManifest(secondGroupName, [replica], simulation.random.fork('second group'))
  const identity = { group: groupIdOf(manifest), replica, members: [replica] }
  const process = simulation.process(replica, async (world) => {
    const store = openSimulatedStore({ disk: world.disk, ...identity })
    await startCoordinator({ manifest, replica, store, world, version: 'simulated', settings: { maxBatchMs: 0 } })
  })
  initSimulatedStore({ disk: process.disk, ...identity })
  process.start()
  return identity.group
}
