/**
 * A replica, the participant `ledger` and the client `desk` in one process. `chains.timed.test.ts` runs this file on
 * the sources of an earlier release.
 */
import { connect, isTransactionAborted } from '@verdict/client'
import { groupIdOf, makeManifest, startCoordinator } from '@verdict/coordinator'
import { defineParticipant } from '@verdict/participant'
import type { Reason } from '@verdict/protocol'
import type { ReplicaId } from '@verdict/raft'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { version } from '../../../packages/cli/src/version.ts'
import { memoryDatabase, memoryResource } from '../../../packages/testing/src/memory-resource.ts'
import { memoryStore } from '../../../packages/testing/src/memory-store.ts'
import type { SimulatedSession } from '../../../packages/testing/src/simulated-resource/table.ts'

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

const database = memoryDatabase()
const ledger = defineParticipant({
  name: 'ledger',
  resource: memoryResource(database),
  operations: { book: (key: string, { table }: SimulatedSession) => table.add(key, 1) },
})
export type Ledger = typeof ledger
await ledger.serve({ servers })
const desk = await connect({ servers, owner: 'desk' })

/** Books a key in `ledger`, and calls an operation of `stock` in the same transaction. */
async function transact(operation: 'take' | 'reserve', key: string): Promise<{ value?: unknown; reason?: Reason }> {
  try {
    const { value } = await desk.transaction(async (tx) => {
      await tx.on<Ledger>('ledger').book(key)
      return await tx.on('stock')[operation]?.(key)
    })
    return { value }
  } catch (error) {
    if (isTransactionAborted(error)) return { reason: error.reason }
    throw error
  }
}

/** What the test can ask of this process. */
const commands = {
  version: async () => version,
  transact,
  read: async (key: string) => ({
    value: database.value(key),
    held: database.locks().length + database.prepared().length,
  }),
}
export type Commands = typeof commands

process.on('message', ([name, ...args]: [keyof Commands, ...unknown[]]) => {
  const answer: Promise<unknown> = Reflect.apply(commands[name], undefined, args)
  void answer.then((value) => process.send?.(value))
})
console.log('ready')
