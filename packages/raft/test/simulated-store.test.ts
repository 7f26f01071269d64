import { Simulation } from '@verdict/runtime/simulated'
import { describe, expect, test } from 'vitest'
import { MemoryDisk } from '../../testing/src/memory-store.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'
import { describeStateImages } from './state-image-contract.ts'
import { describeStore, type StoreFixture } from './store-contract.ts'
import { batchOf, identity } from './store-samples.ts'

describe('on a simulated disk', () => {
  const run = async (body: (fixture: StoreFixture) => Promise<void>): Promise<void> => {
    const simulation = new Simulation({ seed: 1 })
    let ended: Promise<void> | undefined
    let isOver = false
    const process = simulation.process('n1', (world) => {
      ended = body({
        init: async (identity) => initSimulatedStore({ ...identity, disk: process.disk }),
        open: async (identity) => openSimulatedStore({ ...identity, disk: world.disk }),
      }).finally(() => {
        isOver = true
      })
      return ended
    })
    process.start()
    await simulation.runUntil(() => isOver, { withinMs: 1000 })
    await ended
  }
  describeStore(run)
  describeStateImages(run)
})

test('a store waits for a copy that takes longer than a reader may', async () => {
  const disk = new MemoryDisk()
  initSimulatedStore({ ...identity, disk })
  const commit = disk.commit.bind(disk)
  const { promise: isCopied, resolve: endCopy } = Promise.withResolvers<void>()
  // Writes of a copy are no changes of the store.
  disk.commit = (changes) => (changes.size === 0 ? isCopied : commit(changes))
  const alarms: (() => void)[] = []
  const clock = {
    after: (_: number, ring: () => void) => {
      alarms.push(ring)
      return { cancel: () => undefined }
    },
  }
  const store = openSimulatedStore({ ...identity, disk, reading: { clock } })
  const change = batchOf({ changes: new Map([['key', Buffer.from('value')]]) })
  const copying = store.writeSnapshot?.()
  await store.write(change)
  for (const ring of alarms) ring()
  const completed: string[] = []
  const writing = store.write(change).then(() => completed.push('written'))
  await new Promise((resolve) => setImmediate(resolve))
  completed.push('copied')
  endCopy()
  await Promise.all([copying, writing])
  await store.write(change)
  expect(completed).toEqual(['copied', 'written'])
})
