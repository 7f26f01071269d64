import { existsSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock, systemRandom } from '@verdict/runtime'
import { afterEach, beforeEach, expect, test } from 'vitest'
import type { Entry, LogIndex, Term } from '../src/core/log/entry.ts'
import { encodeMembership } from '../src/core/log/membership.ts'
import {
  copyLmdbStore,
  initLmdbStore,
  openLmdbStore,
  type ReplicaId,
  startReplica,
  succeedLmdbStore,
} from '../src/index.ts'
import { LocalBus } from './local-bus.ts'

const members = ['n1', 'n2', 'n3'] as ReplicaId[]
const [n1, successor] = ['n1', 'n1-2abcdef'] as [ReplicaId, ReplicaId]
const identity = { group: 'g', replica: n1, members }

let folder: string
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'verdict-raft-'))
})
afterEach(() => rm(folder, { recursive: true, force: true }))

function entry(index: number, text: string): Entry {
  return { term: 3 as Term, index: index as LogIndex, kind: 'command', command: Buffer.from(text) }
}

test('a restored store leads alone, with the applied entries, and without those not known to be committed', async () => {
  const from = join(folder, 'n1')
  await initLmdbStore({ path: from, ...identity })
  const old = await openLmdbStore({ path: from, ...identity })
  const { membership } = old.state
  await old.write({
    hardState: { term: 3 as Term, votedFor: n1 },
    appliedIndex: 1 as LogIndex,
    membership,
    entries: [entry(1, 'applied'), entry(2, 'perhaps')],
    changes: new Map([['applied', Uint8Array.of(1)]]),
  })
  await old.close()

  const path = join(folder, 'new')
  const created = await succeedLmdbStore({ from, path, replica: successor })
  expect(created).toEqual({ group: 'g', replica: successor, members: [], laterEntries: [entry(2, 'perhaps')] })
  const leading = Promise.withResolvers<number>()
  const applied: string[] = []
  const replica = await startReplica<void>({
    store: await openLmdbStore({ path, ...created }),
    machine: { apply: (_, __, command) => void applied.push(Buffer.from(command).toString()) },
    world: { clock: systemClock, random: systemRandom, bus: new LocalBus().bus() },
    subject: (one, other) => `raft.${one}.${other}`,
    settings: { electionTimeoutMinMs: 100, electionTimeoutMaxMs: 101 },
    onEvent: (event) => event.kind === 'becameLeader' && leading.resolve(event.term),
  })
  expect(await leading.promise).toBeGreaterThan(1_000_000)
  await replica.propose(Buffer.from('next'))
  expect(applied).toEqual(['next'])
  expect(replica.space.get('applied')).toEqual(Buffer.of(1))
  expect(replica.membership()).toEqual({ voters: [successor], learners: [] })
  await replica.stop()
})

test.each([
  ['three', [n1, 'n2', 'n3'] as ReplicaId[], 2],
  ['one', [n1], 5],
])(
  'a store restored from a group of %s on Paxos is one on Raft, with the committed part of the log',
  async (_, founders, retained) => {
    const from = join(folder, 'n1')
    const old = { group: 'g', replica: n1, members: founders, path: from, consensus: 'paxos' } as const
    await initLmdbStore(old)
    const store = await openLmdbStore(old)
    const term = 6 as Term
    const entries = [5, 4, 3, 2, 1].map((first, position) => ({
      ...entry(position + 1, `${first}`),
      ...(position % 2 === 0 ? { term: first as Term } : { term, origin: first as Term }),
    }))
    const changes = new Map([['applied', Uint8Array.of(1)]])
    await store.write({
      ...store.state,
      hardState: { term, votedFor: n1 },
      appliedIndex: 2 as LogIndex,
      entries,
      changes,
    })
    await store.close()
    const path = join(folder, 'new')
    const { laterEntries, ...created } = await succeedLmdbStore({ from, path, replica: successor })
    const inRaft = entries.map(({ index, command }) => ({ term, index, kind: 'command', command }))
    expect(laterEntries).toEqual(inRaft.slice(retained))
    const next = await openLmdbStore({ path, ...created, consensus: 'raft' })
    expect([next.consensus, next.get('applied')]).toEqual(['raft', Buffer.of(1)])
    const [last, ...others] = next.read(1 as LogIndex, 9, 999).toReversed()
    expect(others.toReversed()).toEqual(inRaft.slice(0, retained))
    expect(last).toMatchObject({ kind: 'members', index: retained + 1 })
    await next.close()
  },
)

test('a store restored from a group of one has its whole log, up to a change of the membership', async () => {
  const from = join(folder, 'n1')
  const alone = { ...identity, members: [n1] }
  await initLmdbStore({ path: from, ...alone })
  const old = await openLmdbStore({ path: from, ...alone })
  const joined: Entry = {
    ...entry(3, ''),
    kind: 'members',
    command: encodeMembership({ voters: [n1], learners: ['n2' as ReplicaId] }),
  }
  const { state } = old
  await old.write({ ...state, entries: [entry(1, 'a'), entry(2, 'b'), joined, entry(4, 'c')], changes: new Map() })
  await old.close()
  const path = join(folder, 'new')
  const { laterEntries, ...created } = await succeedLmdbStore({ from, path, replica: successor })
  expect(laterEntries).toEqual([joined, entry(4, 'c')])
  const store = await openLmdbStore({ path, ...created })
  expect(store.read(1 as LogIndex, 9, 999).slice(0, -1)).toEqual([entry(1, 'a'), entry(2, 'b')])
  expect(store.lastIndex).toBe(3)
  await store.close()
})

test('a folder without a store is neither copied nor turned into one', async () => {
  const to = join(folder, 'copy')
  await expect(copyLmdbStore(join(folder, 'nowhere'), to)).rejects.toMatchObject({ code: 'uninitialised' })
  expect(existsSync(to)).toBe(false)
})
