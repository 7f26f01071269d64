/** A replica and the service `old` in one process. `previous-release.test.ts` runs this file on the sources of the last release. */
import { groupIdOf, makeManifest, startCoordinator } from '@verdict/coordinator'
import type { ReplicaId } from '@verdict/raft'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { version } from '../../../packages/cli/src/version.ts'
import { memoryStore } from '../../../packages/testing/src/memory-store.ts'
import { startVisitedService } from './visited-service.ts'

const [, , servers = ''] = process.argv
const replica = 'n1' as ReplicaId
const manifest = makeManifest('main', [replica], systemRandom)
await startCoordinator({
  manifest,
  replica,
  store: memoryStore({ group: groupIdOf(manifest), replica, members: [replica] }),
  world: { clock: systemClock, random: systemRandom, bus: await connectNats({ servers, name: replica }) },
  version,
  raft: { heartbeatMs: 20, electionTimeoutMinMs: 50, electionTimeoutMaxMs: 100 },
})

const commands = {
  ...(await startVisitedService('old', servers, new AsyncDisposableStack())),
  version: async () => version,
}
export type Commands = typeof commands

process.on('message', ([name, ...args]: [keyof Commands, ...unknown[]]) => {
  const answer: Promise<unknown> = Reflect.apply(commands[name], undefined, args)
  void answer.then((value) => process.send?.(value))
})
console.log('ready')
