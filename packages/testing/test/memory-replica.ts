import {
  type Coordinator,
  type CoordinatorOptions,
  groupIdOf,
  makeManifest,
  startCoordinator,
} from '@verdict/coordinator'
import type { ReplicaId } from '@verdict/raft'
import { systemRandom, type World } from '@verdict/runtime'
import { memoryStore } from '../src/memory-store.ts'

/**
 * Starts a replica in this process, with its store in memory. By default it is the only replica, `n1`, of a new group
 * `main`.
 */
export function startMemoryReplica(world: World, options: Partial<CoordinatorOptions> = {}): Promise<Coordinator> {
  const { replica = 'n1' as ReplicaId, manifest = makeManifest('main', [replica], systemRandom) } = options
  const store = memoryStore({ group: groupIdOf(manifest), replica, members: manifest.replicas })
  return startCoordinator({ manifest, replica, store, world, version: 'test', ...options })
}
