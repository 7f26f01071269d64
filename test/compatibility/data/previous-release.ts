/**
 * A replica and the service `old` in one process. `mixed-group.slow.test.ts` runs this file on the sources of the
 * previous release.
 */
import { makeManifest } from '@verdict/coordinator'
import type { ReplicaId } from '@verdict/raft'
import { systemRandom } from '@verdict/runtime'
import { version } from '../../../packages/cli/src/version.ts'
import { type Half, type MixedGroup, startHalf } from './mixed-group.ts'

const [, , servers = ''] = process.argv

const setUp = {
  version: async () => version,
  manifest: async () => makeManifest('main', ['old', 'new', 'down'] as ReplicaId[], systemRandom),
  async start(group: MixedGroup): Promise<true> {
    Object.assign(commands, await startHalf('old', group, servers, new AsyncDisposableStack()))
    return true
  },
}
export type Commands = typeof setUp & Half
const commands = setUp as Commands

process.on('message', ([name, ...args]: [keyof Commands, ...unknown[]]) => {
  const answer: Promise<unknown> = Reflect.apply(commands[name], undefined, args)
  void answer.then((value) => process.send?.(value))
})
console.log('ready')
