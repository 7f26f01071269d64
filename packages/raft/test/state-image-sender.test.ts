import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import type { Event } from '../src/core/leader/event.ts'
import type { RaftEvent } from '../src/core/leader/observer-event.ts'
import type { LogIndex, ReplicaId } from '../src/core/log/entry.ts'
import { StateImageSender } from '../src/replica/state-image-sender.ts'
import type { LogStore, StateImageReader } from '../src/store/store.ts'
import { headerAt } from './store-samples.ts'

/** A store whose state images the test completes, and a sender that reads them. */
class Stage {
  appliedIndex = 100
  baseIndex = 50
  nowMs = 0
  /** Follower and index of each state image that was sent. */
  readonly sent: string[] = []
  readonly failures: string[] = []
  readonly released: number[] = []
  /** Why the next state image cannot be written. */
  fault: Error | undefined
  written = 0
  readonly sender: StateImageSender

  constructor({ isWritten = true } = {}) {
    const store = Object.defineProperties(
      { openSnapshot: () => this.#open(), ...(isWritten && { writeSnapshot: async () => this.#open() }) },
      {
        state: { get: () => ({ appliedIndex: this.appliedIndex as LogIndex }) },
        base: { get: () => ({ index: this.baseIndex as LogIndex }) },
      },
    )
    this.sender = new StateImageSender(
      store as unknown as LogStore,
      1000,
      { nowMs: () => this.nowMs },
      {
        enqueue: (event: Event) => {
          if (event.kind === 'stateImageRead') this.sent.push(`${event.to} ${event.header.index}`)
        },
        emit: (event: RaftEvent) => {
          if (event.kind === 'snapshotFailed') this.failures.push(event.error.message)
        },
        fail: (error: unknown) => {
          throw error
        },
      },
    )
  }

  async read(...followers: readonly string[]): Promise<readonly string[]> {
    const before = this.sent.length
    for (const to of followers as ReplicaId[])
      this.sender.read({ kind: 'readStateImage', to, header: undefined, after: '', maxBytes: 1000 })
    await setImmediate()
    return this.sent.slice(before)
  }

  #open(): StateImageReader {
    if (this.fault !== undefined) throw this.fault
    this.written++
    const header = headerAt(this.appliedIndex)
    return {
      header,
      bytes: 7,
      read: () => ({ values: [], done: true }),
      release: () => this.released.push(header.index),
    }
  }
}

test('followers share one state image, which is removed when the last of them has it', async () => {
  const stage = new Stage()
  expect(await stage.read('n2', 'n3')).toEqual(['n2 100', 'n3 100'])
  stage.appliedIndex = 200
  expect(await stage.read('n4')).toEqual(['n4 100'])
  expect([stage.written, stage.sender.oldestIndex, stage.sender.lastBytes]).toEqual([1, 100, 7])
  for (const id of ['n2', 'n3'] as ReplicaId[]) stage.sender.release(id)
  expect(stage.released).toEqual([])
  stage.sender.release('n4' as ReplicaId)
  expect([stage.released, stage.sender.oldestIndex]).toEqual([[100], undefined])
})

test("a follower gets no state image from before the log's beginning, and waits while two others get theirs", async () => {
  const stage = new Stage()
  await stage.read('n2')
  Object.assign(stage, { appliedIndex: 300, baseIndex: 250 })
  expect(await stage.read('n3')).toEqual(['n3 300'])
  Object.assign(stage, { appliedIndex: 500, baseIndex: 450 })
  expect(await stage.read('n4', 'n2')).toEqual(['n2 100'])
  stage.sender.release('n2' as ReplicaId)
  expect(await stage.read('n4')).toEqual(['n4 500'])
})

test('a state image that no follower needs when it is written is removed at once', async () => {
  const stage = new Stage()
  const reading = stage.read('n2')
  expect(stage.sender.oldestIndex).toBe(100)
  stage.sender.release('n2' as ReplicaId)
  expect(await reading).toEqual([])
  expect([stage.released, stage.sender.oldestIndex]).toEqual([[100], undefined])
})

test('a state image that cannot be written is reported, and retried after a while', async () => {
  const stage = new Stage()
  stage.fault = new Error('the disk is full')
  expect(await stage.read('n2')).toEqual([])
  stage.fault = undefined
  expect(await stage.read('n2')).toEqual([])
  stage.nowMs = 10_000
  expect(await stage.read('n2')).toEqual(['n2 100'])
  expect(stage.failures).toEqual(['the disk is full'])
})

test('if a store writes no state images, the store itself is read', async () => {
  const stage = new Stage({ isWritten: false })
  expect(await stage.read('n2')).toEqual(['n2 100'])
})
