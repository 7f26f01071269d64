/**
 * One half of a mixed system: a replica and a service of the same release. This file also runs on the sources of the
 * last release.
 */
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

export type Half = VisitedService & {
  role(): Promise<string>
  /** Blocks the process for long enough that a leader in the other half steps down. */
  stall(): Promise<true>
}

const stallMs = 1_500
const yearMs = 365 * 86_400_000

/**
 * Resolves once the group has a leader. The other replica draws its election timeout from a whole year, so it does not
 * become the leader. Its shortest timeout must stay short, because for that long it refuses to vote after a leader's
 * message, even for a leader that has stepped down in a stall.
 */
export async function startHalf(
  name: Name,
  { manifest, leader }: MixedGroup,
  servers: string,
  end: AsyncDisposableStack,
): Promise<Half> {
  const replica = name as ReplicaId
  const coordinator = await startCoordinator({
    manifest,
    replica,
    store: memoryStore({ group: groupIdOf(manifest), replica, members: manifest.replicas }),
    world: { clock: systemClock, random: systemRandom, bus: end.use(await connectNats({ servers, name })) },
    version,
    raft: { electionTimeoutMinMs: 500, electionTimeoutMaxMs: name === leader ? 1_000 : yearMs },
  })
  end.defer(() => coordinator.stop())
  return {
    ...(await startVisitedService(name, servers, end)),
    role: async () => coordinator.status().role,
    async stall() {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs)
      return true
    },
  }
}
