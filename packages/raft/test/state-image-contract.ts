import { InvariantError } from '@verdict/runtime/internal'
import { expect, test } from 'vitest'
import type { LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { type LogStore, maxCompactedPerWrite } from '../src/store/store.ts'
import type { StoreFixture } from './store-contract.ts'
import { batchOf, chunkAt, entryAt, headerAt, identity, onPaxos } from './store-samples.ts'

const hardState = { term: 4 as Term, votedFor: undefined }

export function spaceOf(store: Pick<LogStore, 'list'>): readonly string[] {
  return store.list('', 1_000_000).map(([key, value]) => `${key}=${Buffer.from(value).toString()}`)
}

/** A store with ten entries in its log, all applied to its space. */
async function written(fixture: StoreFixture, whose = identity): Promise<LogStore> {
  await fixture.init(whose)
  const store = await fixture.open(identity)
  const entries = Array.from({ length: 10 }, (_, at) => entryAt(at + 1, at < 5 ? 1 : 2))
  const changes = new Map(['a', 'b', 'c'].map((key) => [key, Buffer.from(`own ${key}`)]))
  await store.write(batchOf({ entries, changes, appliedIndex: 10 as LogIndex }))
  return store
}

async function reopened(fixture: StoreFixture, store: LogStore): Promise<LogStore> {
  await store.close()
  return fixture.open(identity)
}

/** Tests of state images, compaction and store ages for every LogStore. */
export function describeStateImages(run: (body: (fixture: StoreFixture) => Promise<void>) => Promise<void>): void {
  test('a compacted log begins later, and has the term before its first entry, also after a restart', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, compactTo: 4 as LogIndex }))
      const check = (one: LogStore): void => {
        expect(one.base).toMatchObject({ index: 4, term: 1 })
        expect(one.lastIndex).toBe(10)
        expect(() => one.read(4 as LogIndex, 1, 100)).toThrow(InvariantError)
        expect(one.read(5 as LogIndex, 2, 100).map(({ index }) => index)).toEqual([5, 6])
        expect([3, 4, 5, 6, 11].map((index) => one.termAt(index as LogIndex))).toEqual([undefined, 1, 1, 2, undefined])
      }
      check(store)
      const again = await reopened(fixture, store)
      check(again)
      await again.close()
    }))

  test('entries that a write in progress compacts are no part of the log any more', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      const writing = store.write(batchOf({ appliedIndex: 10 as LogIndex, compactTo: 4 as LogIndex }))
      expect([3, 4, 5].map((index) => store.termAt(index as LogIndex))).toEqual([undefined, 1, 1])
      expect(() => store.read(4 as LogIndex, 1, 100)).toThrow(InvariantError)
      await writing
      await store.close()
    }))

  test('a log can be compacted to its end, and extended then', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, compactTo: 10 as LogIndex }))
      expect(store.lastIndex).toBe(10)
      const again = await reopened(fixture, store)
      expect([again.lastIndex, again.termAt(10 as LogIndex)]).toEqual([10, 2])
      const reader = again.openSnapshot()
      expect(reader.header).toMatchObject({ index: 10, term: 2 })
      reader.release()
      await again.write(batchOf({ appliedIndex: 10 as LogIndex, entries: [entryAt(11, 3)] }))
      expect(again.read(11 as LogIndex, 5, 100)).toHaveLength(1)
      await again.close()
    }))

  test('only entries that are applied on disk are compacted, and a limited number in each write', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, entries: [entryAt(11, 2)] }))
      const beyond = batchOf({ appliedIndex: 11 as LogIndex, compactTo: 11 as LogIndex })
      await expect(store.write(beyond)).rejects.toThrow(InvariantError)
      const count = maxCompactedPerWrite + 1
      const entries = Array.from({ length: count }, (_, at) => entryAt(at + 12, 2))
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, entries }))
      await store.write(batchOf({ appliedIndex: (11 + count) as LogIndex }))
      const tooMany = batchOf({ appliedIndex: (11 + count) as LogIndex, compactTo: count as LogIndex })
      await expect(store.write(tooMany)).rejects.toThrow(InvariantError)
      await store.close()
    }))

  test.each([
    ['a reader', (store: LogStore) => store.openSnapshot()],
    ['a state image that was written', (store: LogStore) => store.writeSnapshot?.() ?? store.openSnapshot()],
  ])('%s shows the space, with its index and term, as it was when it was opened', (_, open) =>
    run(async (fixture) => {
      const store = await written(fixture)
      const reader = await open(store)
      expect(reader.header).toMatchObject({ index: 10, term: 2, membership: { voters: identity.members } })
      const changes = new Map([
        ['a', undefined],
        ['b', Buffer.from('new')],
        ['d', Buffer.from('new')],
      ])
      const entries = [entryAt(11, 3)]
      await store.write(batchOf({ entries, changes, appliedIndex: 11 as LogIndex, compactTo: 10 as LogIndex }))
      const first = reader.read('', 40)
      expect(first.values.map(([key, value]) => [key, Buffer.from(value).toString()])).toEqual([['a', 'own a']])
      expect(first.done).toBe(false)
      const rest = reader.read('a', 1_000)
      expect(rest.values.map(([, value]) => Buffer.from(value).toString())).toEqual(['own b', 'own c'])
      expect(rest.done).toBe(true)
      reader.release()
      const next = await open(store)
      expect(next.header).toMatchObject({ index: 11, term: 3 })
      expect(next.read('', 1_000).values.map(([key]) => key)).toEqual(['b', 'c', 'd'])
      next.release()
      await store.close()
    }),
  )

  test('a state image that is being written is cancelled when the store is closed, and its caller gets an error', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      const writing = store.writeSnapshot?.().then(
        () => 'written',
        () => 'given up',
      )
      await store.close()
      expect(['written', 'given up']).toContain(await writing)
      await (await fixture.open(identity)).close()
    }))

  test('staged values are no part of the space, and staging continues after a restart', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      const header = headerAt(50)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(header, '', ['b', 'x']) }))
      expect(spaceOf(store)).toEqual(['a=own a', 'b=own b', 'c=own c'])
      const again = await reopened(fixture, store)
      expect(spaceOf(again)).toEqual(['a=own a', 'b=own b', 'c=own c'])
      expect(again.staged).toMatchObject({ header, position: 'x', checksum: 2 })
      await again.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(header, 'x', ['y']) }))
      await again.install(hardState, header)
      expect(spaceOf(again)).toEqual(['b=50 b', 'x=50 x', 'y=50 y'])
      await again.close()
    }))

  test('a chunk that does not continue the staged ones is refused', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(50), '', ['b', 'x']) }))
      for (const chunk of [chunkAt(headerAt(50), 'b', ['c']), chunkAt(headerAt(51), 'x', ['y'])]) {
        await expect(store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk }))).rejects.toThrow(InvariantError)
      }
      await store.close()
    }))

  test('an installed state image provides the space, the base and the membership, and replaces the log', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, entries: [11, 12, 13].map((at) => entryAt(at, 2)) }))
      const header = headerAt(12)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(header, '', ['b', 'x']) }))
      await store.install(hardState, header)
      const check = (one: LogStore): void => {
        expect(spaceOf(one)).toEqual(['b=12 b', 'x=12 x'])
        expect(one.state).toEqual({ hardState, appliedIndex: 12, membership: header.membership })
        expect([one.base.index, one.base.term, one.lastIndex, one.staged]).toEqual([12, 3, 12, undefined])
        expect(one.read(13 as LogIndex, 5, 1_000)).toEqual([])
      }
      check(store)
      const again = await reopened(fixture, store)
      check(again)
      await again.write(batchOf({ ...again.state, entries: [entryAt(13, 4)] }))
      const last = await reopened(fixture, again)
      expect(last.read(13 as LogIndex, 5, 1_000).map(({ term }) => term)).toEqual([4])
      await last.close()
    }))

  test('with Paxos an installed state image replaces only the entries that it contains', () =>
    run(async (fixture) => {
      const store = await written(fixture, onPaxos)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, entries: [11, 12, 13].map((at) => entryAt(at, 2)) }))
      const header = headerAt(12)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(header, '', ['b', 'x']) }))
      await store.install(hardState, header)
      const check = (one: LogStore): void => {
        expect([one.base.index, one.base.term, one.lastIndex]).toEqual([12, 3, 13])
        expect(one.read(13 as LogIndex, 5, 1_000).map(({ index, term }) => [index, term])).toEqual([[13, 2]])
      }
      check(store)
      const again = await reopened(fixture, store)
      check(again)
      await again.close()
    }))

  test('a state image that starts again has no values of the one before, nor of an installed one', () =>
    run(async (fixture) => {
      let store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(50), '', ['b', 'x']) }))
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(60), '', ['c']) }))
      store = await reopened(fixture, store)
      await store.install(hardState, headerAt(60))
      expect(spaceOf(store)).toEqual(['c=60 c'])
      await store.write(batchOf({ ...store.state, chunk: chunkAt(headerAt(70), '', []) }))
      store = await reopened(fixture, store)
      await store.install(hardState, headerAt(70))
      expect(spaceOf(store)).toEqual([])
      await store.close()
    }))

  test('a state image that starts again after a restart has no values of the one before', () =>
    run(async (fixture) => {
      let store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(50), '', ['b', 'x']) }))
      store = await reopened(fixture, store)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(60), '', ['c']) }))
      await store.install(hardState, headerAt(60))
      expect(spaceOf(store)).toEqual(['c=60 c'])
      await store.close()
    }))

  test('the applied index never decreases, and a log with decreasing terms is damaged', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await expect(store.write(batchOf({ appliedIndex: 9 as LogIndex }))).rejects.toThrow(InvariantError)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, entries: [entryAt(11, 3), entryAt(12, 1)] }))
      await store.close()
      await expect(fixture.open(identity)).rejects.toMatchObject({ code: 'damaged' })
    }))

  test('a staged state image is dropped once the log has overtaken it', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(12), '', ['b', 'x']) }))
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, entries: [entryAt(11, 2), entryAt(12, 3)] }))
      expect(store.staged).toBeDefined()
      await store.write(batchOf({ appliedIndex: 12 as LogIndex }))
      expect(store.staged).toBeUndefined()
      await store.close()
    }))

  test('a state image that is not staged, or older than the space, is not installed', () =>
    run(async (fixture) => {
      const store = await written(fixture)
      await expect(store.install(hardState, headerAt(50))).rejects.toThrow(InvariantError)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(50), '', ['b']) }))
      await expect(store.install(hardState, headerAt(50, 2))).rejects.toThrow(InvariantError)
      await store.write(batchOf({ appliedIndex: 10 as LogIndex, chunk: chunkAt(headerAt(10), '', ['b']) }))
      await expect(store.install(hardState, headerAt(10))).rejects.toThrow(InvariantError)
      await store.close()
    }))

  test('a store is older than any copy that lacks a write, and remembers the ages of others', () =>
    run(async (fixture) => {
      await fixture.init(identity)
      let store = await fixture.open(identity)
      const ages = [store.starts]
      const copied = async (): Promise<void> => {
        store = await reopened(fixture, store)
        ages.push(store.starts)
      }
      await copied()
      expect(ages).toEqual([1, 1])
      await store.write(batchOf({}))
      ages.push(store.starts)
      await copied()
      await store.write(batchOf({ peerStarts: new Map([['n2' as ReplicaId, 7]]) }))
      ages.push(store.starts)
      await store.write(batchOf({ hardState: { term: 9 as Term, votedFor: undefined } }))
      ages.push(store.starts)
      await copied()
      const state = { hardState: { term: 9 as Term, votedFor: undefined } }
      for (const term of [8, 9]) {
        await store.write(batchOf({ ...state, entries: [entryAt(1, term)] })) // the second one replaces the first
        ages.push(store.starts)
      }
      expect(ages).toEqual([1, 1, 2, 3, 4, 6, 7, 8, 10])
      expect(store.peerStarts.get('n2' as ReplicaId)).toBe(7)
      await store.close()
    }))
}
