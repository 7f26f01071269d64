import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  type Entry,
  initLmdbStore,
  type LogIndex,
  type LogStore,
  openLmdbStore,
  type ReplicaId,
  type Term,
} from '@verdict/raft'
import { expect, onTestFinished, test } from 'vitest'
import { encodeMembership } from '../../raft/src/core/log/membership.ts'
import { encodeCommand } from '../src/core/machine/command.ts'
import { epochOf } from '../src/core/machine/retention.ts'
import { replayLog } from '../src/snapshots/replay-log.ts'

const term = 2 as Term

/** Each entry advances the epoch, so the epoch shows how many were applied. */
const advance = encodeCommand({ kind: 'advance', keptEpochs: 100 }, 1)

async function storeWith(last: number, applied: number, kind: Entry['kind'] = 'command'): Promise<LogStore> {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-replay-'))
  const replica = 'n1' as ReplicaId
  const options = { path: folder.path, group: 'main', replica, members: [replica] }
  await initLmdbStore(options)
  const store = await openLmdbStore(options)
  onTestFinished(() => store.close().then(() => folder.remove()))
  const command = kind === 'members' ? encodeMembership({ voters: [replica], learners: [] }) : advance
  const entries = Array.from({ length: last }, (_, at) => ({ term, index: (at + 1) as LogIndex, kind, command }))
  const state = { hardState: { term, votedFor: undefined }, appliedIndex: applied as LogIndex }
  await store.write({ ...store.state, ...state, entries, changes: new Map() })
  return store
}

test('a saved store gets the entries up to the position, and keeps none after it', async () => {
  const saved = await storeWith(8, 2)
  expect(await replayLog(saved, await storeWith(9, 9), { index: 5, term })).toBe('replayed')
  expect([saved.state.appliedIndex, saved.lastIndex, epochOf(saved)]).toEqual([5, 5, 4])
})

test('a replica that has not applied the position is behind', async () => {
  expect(await replayLog(await storeWith(2, 2), await storeWith(9, 4), { index: 5, term })).toBe('behind')
})

test('a store from before a restore is behind, however long its log is', async () => {
  expect(await replayLog(await storeWith(5, 5), await storeWith(5, 5), { index: 5, term: 1_000_002 })).toBe('behind')
})

test('a saved store with entries that follow the position is refused', async () => {
  const later = await storeWith(9, 9)
  expect(await replayLog(await storeWith(6, 6), later, { index: 5, term })).toBe('diverged')
  expect(await replayLog(await storeWith(6, 5), later, { index: 5, term })).toBe('diverged')
})

test('a later copy that has deleted a needed entry is refused', async () => {
  const later = await storeWith(9, 9)
  await later.write({ ...later.state, entries: [], changes: new Map(), compactTo: 3 as LogIndex })
  expect(await replayLog(await storeWith(2, 2), later, { index: 5, term })).toBe('compacted')
  expect(await replayLog(await storeWith(3, 3), later, { index: 5, term })).toBe('replayed')
})

test('a change of the replicas before the position is refused', async () => {
  expect(await replayLog(await storeWith(2, 2), await storeWith(9, 9, 'members'), { index: 5, term })).toBe(
    'reconfigured',
  )
})
