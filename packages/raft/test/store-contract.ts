import { expect, test } from 'vitest'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import type { StoreError } from '../src/core/log/errors.ts'
import type { LogStore, StoreIdentity } from '../src/store/store.ts'
import { batchOf, entryAt, identity, membership, onPaxos } from './store-samples.ts'

/** How a kind of store is made, opened and left. Each test has its own. */
export interface StoreFixture {
  init(identity: StoreIdentity): Promise<void>
  open(identity: StoreIdentity): Promise<LogStore>
}

function texts(list: readonly (readonly [string, Uint8Array])[]): readonly string[] {
  return list.map(([key, value]) => `${key}=${Buffer.from(value).toString()}`)
}

/** Entries in a form that can be compared, because stores return their bytes in different kinds of arrays. */
function describeEntries(entries: readonly Entry[]): readonly string[] {
  return entries.map(({ index, term, kind, command }) => `${index} ${term} ${kind} ${Buffer.from(command).toString()}`)
}

/** Tests for every LogStore. `run` gives each test an empty store, and cleans up after it. */
export function describeStore(run: (body: (fixture: StoreFixture) => Promise<void>) => Promise<void>): void {
  test('everything written is there when the store is opened again', () =>
    run(async (fixture) => {
      await fixture.init(identity)
      const store = await fixture.open(identity)
      const hardState = { term: 3 as Term, votedFor: 'n2' as ReplicaId }
      const changes = new Map([['decision/1', Buffer.from('commit')]])
      await store.write(
        batchOf({ hardState, entries: [entryAt(1, 1), entryAt(2, 3)], appliedIndex: 1 as LogIndex, changes }),
      )
      await store.close()
      const again = await fixture.open(identity)
      expect(again.state).toEqual({ hardState, appliedIndex: 1, membership })
      expect(again.lastIndex).toBe(2)
      expect(describeEntries(again.read(1 as LogIndex, 10, 1000))).toEqual(
        describeEntries([entryAt(1, 1), entryAt(2, 3)]),
      )
      expect(texts(again.list('', 10))).toEqual(['decision/1=commit'])
      await again.close()
    }))

  test('new entries replace everything from the first of them on, and nothing before', () =>
    run(async (fixture) => {
      await fixture.init(identity)
      const store = await fixture.open(identity)
      await store.write(batchOf({ entries: [1, 2, 3, 4, 5].map((index) => entryAt(index, 1)) }))
      await store.write(batchOf({ entries: [entryAt(3, 2)] }))
      expect(store.lastIndex).toBe(3)
      await store.close()
      const again = await fixture.open(identity)
      expect(again.lastIndex).toBe(3)
      expect(describeEntries(again.read(1 as LogIndex, 10, 1000))).toEqual(
        describeEntries([entryAt(1, 1), entryAt(2, 1), entryAt(3, 2)]),
      )
      await again.close()
    }))

  test('with Paxos new entries replace only those at their indexes, and terms may go back', () =>
    run(async (fixture) => {
      await fixture.init(onPaxos)
      const store = await fixture.open(identity)
      expect(store.consensus).toBe('paxos')
      await store.write(batchOf({ entries: [1, 2, 3, 4, 5].map((index) => entryAt(index, 1)) }))
      const { starts } = store
      await store.write(batchOf({ entries: [entryAt(2, 2), entryAt(3, 2)] }))
      expect(store.starts).toBeGreaterThan(starts)
      await store.write(batchOf({ entries: [entryAt(6, 2)] }))
      const expected = describeEntries([1, 2, 2, 1, 1, 2].map((term, position) => entryAt(position + 1, term)))
      expect(describeEntries(store.read(1 as LogIndex, 10, 1000))).toEqual(expected)
      await store.close()
      const again = await fixture.open(onPaxos)
      expect(describeEntries(again.read(1 as LogIndex, 10, 1000))).toEqual(expected)
      await again.close()
    }))

  test('reading stops at either limit, but returns at least one entry', () =>
    run(async (fixture) => {
      await fixture.init(identity)
      const store = await fixture.open(identity)
      await store.write(batchOf({ entries: [1, 2, 3, 4].map((index) => entryAt(index, 1)) }))
      expect(store.read(2 as LogIndex, 2, 1000).map(({ index }) => index)).toEqual([2, 3])
      expect(store.read(2 as LogIndex, 4, 1).map(({ index }) => index)).toEqual([2])
      expect(store.read(5 as LogIndex, 4, 1000)).toEqual([])
      await store.close()
    }))

  test('the space lists keys in order, by prefix, after a key, up to a limit', () =>
    run(async (fixture) => {
      await fixture.init(identity)
      const store = await fixture.open(identity)
      const keys = ['a/10', 'a/2', 'a/1', 'b/1', 'a', 'A/1', 'a0']
      await store.write(batchOf({ changes: new Map(keys.map((key) => [key, Buffer.from(key)])) }))
      await store.write(batchOf({ changes: new Map([['a/2', undefined]]) }))
      const names = (...args: Parameters<LogStore['list']>): readonly string[] =>
        store.list(...args).map(([key]) => key)
      expect(names('', 10)).toEqual(['A/1', 'a', 'a/1', 'a/10', 'a0', 'b/1'])
      expect(names('a/', 10)).toEqual(['a/1', 'a/10'])
      expect(names('a', 2)).toEqual(['a', 'a/1'])
      expect(names('a/', 10, 'a/1')).toEqual(['a/10'])
      expect(names('a/', 10, 'A')).toEqual(['a/1', 'a/10'])
      expect(names('a/', 10, 'b')).toEqual([])
      expect(store.get('a/2')).toBeUndefined()
      await store.close()
    }))

  test.each([
    ['another replica', { ...identity, replica: 'n2' as ReplicaId }, 'foreign'],
    ['another group', { ...identity, group: 'shop.bbbb' }, 'foreign'],
    ['other members', { ...identity, members: ['n1', 'n2', 'n4'] as ReplicaId[] }, 'foreign'],
    ['another algorithm', onPaxos, 'foreign'],
  ])('the store of %s is refused, with what was found and what was expected', (_, wanted, code) =>
    run(async (fixture) => {
      await fixture.init(identity)
      const error = await fixture.open(wanted).then(
        () => undefined,
        (reason: unknown) => reason as StoreError,
      )
      expect(error).toMatchObject({ name: 'StoreError', code })
      expect(error?.message).toContain('replica n1 of group shop.aaaa with the members n1,n2,n3')
      expect(error?.message).toContain(`replica ${wanted.replica} of group ${wanted.group}`)
    }),
  )

  test('a store must be initialised before it is opened, and only once', () =>
    run(async (fixture) => {
      await expect(fixture.open(identity)).rejects.toMatchObject({ code: 'uninitialised' })
      await fixture.init(identity)
      await expect(fixture.init(identity)).rejects.toMatchObject({ code: 'initialised' })
    }))
}
