import { isMember } from '../../src/core/log/membership.ts'
import { openSimulatedStore, succeedSimulatedStore } from '../../src/store/simulated-store.ts'
import type { Group, Member } from './group.ts'
import { encodeCommand, registerValue } from './register-machine.ts'

const key = 'stopped'

/** Upper limit until all replicas have stopped, in shortest election time-outs. */
const stopTimeouts = 6

/**
 * Stops all replicas directly after a reply to a client, in some histories the leader before the others, and restores
 * the group from the store of any one of them. It must have what the client wrote.
 * @throws Error when it does not
 */
export async function restoreAfterStop(group: Group): Promise<void> {
  const { simulation, config, leader } = group
  const { timeoutMs, mayRest, settings } = config
  const withinMs = stopTimeouts * timeoutMs + (mayRest ? (settings.maxRestMs ?? 0) : 0)
  simulation.network.set({ maxDelayMs: timeoutMs / 10 }) // some receive an entry long after others
  let stores: readonly Member[] | undefined
  let stopped = 0
  const isLeaderFirst = simulation.random.fork('order of stops').chance(0.5)
  const proposal = leader?.replica?.propose(encodeCommand({ id: key, call: { kind: 'write', key, value: 'last' } }))
  const stopping = proposal?.then(async () => {
    const members = leader?.replica?.membership()
    stores = group.running.filter(({ id }) => members !== undefined && isMember(members, id))
    const stop = async ({ replica }: Member): Promise<void> => {
      await replica?.stop()
      stopped++
    }
    const first = stores.filter((member) => isLeaderFirst && member === leader)
    await Promise.all(first.map(stop))
    await Promise.all(stores.filter((member) => !first.includes(member)).map(stop))
  })
  stopping?.catch((error: unknown) => group.fail(error))
  await simulation.runUntil(() => stopped === stores?.length, { withinMs })
  const source = simulation.random.fork('restore').pick(stores ?? [])
  let found: string | undefined
  const machine = simulation.process('restoring', async ({ disk }) => {
    const identity = await succeedSimulatedStore(disk, 'restored' as Member['id'])
    found = registerValue(openSimulatedStore({ disk, ...identity }), key)
  })
  machine.disk.restore(source.process.disk.snapshot())
  machine.start()
  await simulation.runUntil(() => found !== undefined, { withinMs })
  if (found !== 'last') throw new Error(`A group restored from ${source.id} lacks a write that a client had a reply to`)
}
