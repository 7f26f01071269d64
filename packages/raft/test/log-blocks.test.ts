import { Simulation } from '@verdict/runtime/simulated'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import type { ConsensusName, Entry, LogIndex, Term } from '../src/core/log/entry.ts'
import { entryBytes } from '../src/core/log/entry.ts'
import { MalformedMessageError } from '../src/core/log/errors.ts'
import { blocksOf, decodeBlock, encodeBlock, maxBlockBytes, maxBlockEntries } from '../src/store/log-blocks.ts'
import { initSimulatedStore, openSimulatedStore } from '../src/store/simulated-store.ts'
import type { LogStore } from '../src/store/store.ts'
import { batchOf, entryAt, identity } from './store-samples.ts'

function entriesFrom(first: number, sizes: readonly number[]): readonly Entry[] {
  return sizes.map((size, position) => ({
    index: (first + position) as LogIndex,
    term: 3 as Term,
    kind: position % 5 === 0 ? 'noop' : 'command',
    command: new Uint8Array(size).fill(position),
  }))
}

const someEntries = fc
  .tuple(fc.integer({ min: 1, max: 2 ** 40 }), fc.array(fc.nat(2_000), { minLength: 1, maxLength: 200 }))
  .map(([first, sizes]) => entriesFrom(first, sizes))

test('blocks have all entries in order, and are decoded as they were encoded', async () => {
  await fc.assert(
    fc.property(someEntries, fc.integer({ min: 1, max: 300 }), (written, step) => {
      // With Paxos some entries were first proposed under a lower number.
      const entries = written.map((entry) => (entry.index % step === 0 ? { ...entry, origin: 2 as Term } : entry))
      const read = [...blocksOf(entries)].flatMap((block) => {
        const last = block.at(-1)?.index ?? (0 as LogIndex)
        return decodeBlock(new Uint8Array(encodeBlock(block)), last) // a Buffer would return Buffers
      })
      expect(read).toEqual(entries)
    }),
  )
})

test('a block stays within its limits, unless a single entry is larger', async () => {
  await fc.assert(
    fc.property(someEntries, (entries) => {
      for (const block of blocksOf(entries)) {
        expect(block.length).toBeLessThanOrEqual(maxBlockEntries)
        const bytes = block.reduce((sum, entry) => sum + entryBytes(entry), 0)
        if (block.length > 1) expect(bytes).toBeLessThanOrEqual(maxBlockBytes)
      }
    }),
  )
  expect([...blocksOf(entriesFrom(1, [10, 2 * maxBlockBytes, 10]))].map((block) => block.length)).toEqual([1, 1, 1])
})

test('a block is refused with another version, no entry, more entries than indexes, or bytes after its end', () => {
  const bytes = encodeBlock([entryAt(1, 1), entryAt(2, 1)])
  const wrong = [[9, ...bytes.slice(1)], [2, 0], [...bytes, 0], bytes.slice(0, -1)].map((found) =>
    Uint8Array.from(found),
  )
  for (const found of wrong) expect(() => decodeBlock(found, 2 as LogIndex)).toThrow(MalformedMessageError)
  expect(() => decodeBlock(bytes, 1 as LogIndex)).toThrow(MalformedMessageError)
})

/** Changes of a log: entries are appended, overwritten, or compacted. */
type Change = { readonly kind: 'append' | 'overwrite' | 'compact'; readonly position: number; readonly count: number }

const someChanges: fc.Arbitrary<readonly Change[]> = fc.array(
  fc.record({
    kind: fc.constantFrom('append', 'append', 'overwrite', 'compact'),
    position: fc.nat(1_000),
    count: fc.integer({ min: 1, max: 150 }),
  }),
  { maxLength: 12 },
)

test('a log in blocks has the right entries after any appends, truncations, overwrites and compactions', () =>
  checkChanges('raft'))

test('a log of Paxos has the right entries after any writes, which keep all that follows', () => checkChanges('paxos'))

async function checkChanges(consensus: ConsensusName): Promise<void> {
  await fc.assert(
    fc.property(someChanges, (changes) =>
      onSimulatedDisk(consensus, async (open) => {
        let store = open()
        let log: readonly Entry[] = []
        for (const [term, { kind, position, count }] of changes.entries()) {
          const base = store.base.index
          const room = store.lastIndex - base
          if (kind === 'compact') {
            const compactTo = (base + Math.min(room, 1 + (position % 100))) as LogIndex
            const appliedIndex = Math.max(compactTo, store.state.appliedIndex) as LogIndex
            await store.write(batchOf({ appliedIndex }))
            if (compactTo > base) await store.write(batchOf({ appliedIndex, compactTo }))
          } else {
            const applied = store.state.appliedIndex
            const first =
              kind === 'append' ? store.lastIndex + 1 : applied + 1 + (position % (store.lastIndex - applied + 1))
            const entries = Array.from({ length: count }, (_, offset) => entryAt(first + offset, term + 1))
            await store.write(batchOf({ appliedIndex: applied, entries }))
            const retained = consensus === 'paxos' ? log.slice(first - 1 + count) : []
            log = [...log.slice(0, first - 1), ...entries, ...retained]
          }
          expect(describeLog(store)).toEqual(described(log.slice(store.base.index)))
          store = open()
          expect(describeLog(store)).toEqual(described(log.slice(store.base.index)))
          expect(store.lastIndex).toBe(log.length)
        }
      }),
    ),
    { numRuns: 60 },
  )
}

function describeLog(store: LogStore): readonly string[] {
  const first = (store.base.index + 1) as LogIndex
  return described(store.read(first, Number.MAX_SAFE_INTEGER - first, Number.POSITIVE_INFINITY))
}

function described(entries: readonly Entry[]): readonly string[] {
  return entries.map(({ index, term, command }) => `${index} ${term} ${Buffer.from(command).toString()}`)
}

async function onSimulatedDisk(consensus: ConsensusName, body: (open: () => LogStore) => Promise<void>): Promise<void> {
  const simulation = new Simulation({ seed: 1 })
  let ended: Promise<void> | undefined
  let isOver = false
  const process = simulation.process('n1', (world) => {
    ended = body(() => openSimulatedStore({ ...identity, disk: world.disk })).finally(() => {
      isOver = true
    })
    return ended
  })
  initSimulatedStore({ ...identity, consensus, disk: process.disk })
  process.start()
  await simulation.runUntil(() => isOver, { withinMs: 100_000 })
  await ended
}
