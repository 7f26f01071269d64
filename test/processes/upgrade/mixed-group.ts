/** One half of a mixed system: a replica and a service of the same release. This file also runs on the sources of the last release. */
import { groupIdOf, type Manifest, startCoordinator } from '@verdict/coordinator'
import type { ReplicaId } from '@verdict/raft'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { version } from '../../../packages/cli/src/version.ts'
import { memoryStore } from '../../../packages/testing/src/memory-store.ts'
import { type Name, startVisitedService, type VisitedService } from './visited-service.ts'

export interface MixedGroup {
  /** Of its three replicas only `old` and `new` run, so every entry needs both. */
  readonly manifest: Manifest
  readonly leader: Name
}

export type Half = VisitedService & { role(): Promise<string> }

/** Resolves once the group has a leader. The other replica never times out, so it cannot become the leader. */
export async function startHalf(
  name: Name,
  { manifest, leader }: MixedGroup,
  servers: string,
  end: AsyncDisposableStack,
): Promise<Half> {
  const replica = name as ReplicaId
  const timeoutMs = name === leader ? 500 : 600_000
  const coordinator = await startCoordinator({
    manifest,
    replica,
    store: memoryStore({ group: groupIdOf(manifest), replica, members: manifest.replicas }),
    world: { clock: systemClock, random: systemRandom, bus: end.use(await connectNats({ servers, name })) },
    version,
    raft: { electionTimeoutMinMs: timeoutMs, electionTimeoutMaxMs: 2 * timeoutMs },
  })
  end.defer(() => coordinator.stop())
  return { ...(await startVisitedService(name, servers, end)), role: async () => coordinator.status().role }
}
