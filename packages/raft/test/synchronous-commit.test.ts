import { expect, test } from 'vitest'
import type { LogStore, StoreBatch } from '../src/store/store.ts'
import { command, Scene } from './scene.ts'

/** A write that a replica requested from its store. */
interface Write {
  readonly by: string
  readonly entries: number
  /** Whether the store may block the thread. */
  readonly isSynchronous: boolean
  /** Whether a message of this turn has not left the process yet. */
  readonly hasSent: boolean
}

/**
 * All writes of three replicas since their first election, while so many clients each propose one command after the
 * other.
 */
async function written(clients: number): Promise<{ readonly leader: string; readonly writes: readonly Write[] }> {
  const writes: Write[] = []
  const sentAtMs = new Map<string, number>()
  let opened = 0
  const watch = (store: LogStore): LogStore => {
    const by = `n${++opened}` // the scene opens them in this order
    const write = store.write.bind(store)
    return Object.assign(store, {
      write: (batch: StoreBatch, isSynchronous = false) => {
        const hasSent = sentAtMs.get(by) === scene.simulation.nowMs
        writes.push({ by, entries: batch.entries.length, isSynchronous, hasSent })
        return write(batch, isSynchronous)
      },
    })
  }
  const scene = new Scene(3, {}, watch)
  scene.simulation.network.observe(({ from }) => sentAtMs.set(from, scene.simulation.nowMs))
  const { id, replica } = await scene.leader()
  // Slow enough for an append to arrive while another is written.
  for (const { disk } of scene.simulation.processes.values())
    Object.assign(disk.conditions, { minFlushMs: 1, maxFlushMs: 2 })
  writes.length = 0
  const client = async (): Promise<void> => {
    for (let turn = 0; turn < 50; turn++) await replica.propose(command('c'))
  }
  await scene.outcomes(Array.from({ length: clients }, client))
  return { leader: id, writes }
}

test('a follower writes a few entries synchronously, but not many; a leader writes nothing synchronously', async () => {
  const [few, many] = [await written(1), await written(20)]
  for (const { leader, writes } of [few, many]) {
    expect(writes.filter(({ by, isSynchronous }) => by === leader && isSynchronous)).toEqual([])
    expect(writes.filter(({ entries, isSynchronous }) => entries > 4 && isSynchronous)).toEqual([])
  }
  expect(few.writes.filter(({ by, isSynchronous }) => by !== few.leader && isSynchronous).length).toBeGreaterThan(50)
  expect(many.writes.filter(({ by, entries }) => by !== many.leader && entries > 4).length).toBeGreaterThan(50)
})

test('no message waits for a synchronous write', async () => {
  const { leader, writes } = await written(3)
  const afterSending = writes.filter(({ by, entries, hasSent }) => by !== leader && entries <= 4 && hasSent)
  expect(afterSending.length).toBeGreaterThan(0)
  expect(afterSending.filter(({ isSynchronous }) => isSynchronous)).toEqual([])
})
