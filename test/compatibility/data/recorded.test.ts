import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { groupIdOf, parseManifest, restoreGroup } from '@verdict/coordinator'
import { type Command, decisions, epochOf, formatOf, holdersOf, recordOf } from '@verdict/coordinator/internal'
import { type LmdbResource, lmdb } from '@verdict/lmdb'
import { hasCopyMark } from '@verdict/participant/internal'
import { decodePacket, encodePacket, type Revision, type SessionOperation } from '@verdict/protocol'
import { type LogIndex, openLmdbStore, type ReplicaId, succeedLmdbStore } from '@verdict/raft'
import { Unpackr } from 'msgpackr'
import { afterAll, describe, expect, test } from 'vitest'
import { MemorySpace } from '../../../packages/coordinator/test/memory-space.ts'
import { calledList, decision, id, p, q } from '../../../packages/coordinator/test/samples.ts'
import { decodeMessage } from '../../../packages/raft/test/decode-message.ts'
import { callsOfPreparedBranch, checkCallsAndSchedule, checkStoppedCall } from './deferred-calls.ts'
import { type RecordedLog, type RecordedMessages, type RecordedRows, Recording, valuesOf } from './recording.ts'
import { LoneReplica } from './replica.ts'
import { everyKind, filler, inventory, noteOf } from './samples.ts'
import { held, holder, lock, rate, rateRevision, waiter, waiting } from './working-group.ts'

const draft = mkdtempSync(join(tmpdir(), 'verdict-recorded-'))
afterAll(() => rmSync(draft, { recursive: true }))

const recordings = Recording.all()
const manyEntries = 1_000
const bodyAt = 9
/** The first entry of a log is its first leader's, and holds no command. */
const firstCommand = 2

/** A new folder with a recorded store in it. */
function restored(recording: Recording, name: string): string {
  const path = mkdtempSync(join(draft, 'store-'))
  mkdirSync(path, { recursive: true })
  recording.restoreStore(name, path)
  return path
}

function bytesOf(hex: string): Uint8Array {
  return Uint8Array.from(Buffer.from(hex, 'hex'))
}

test('at least one release is recorded', () => {
  expect(recordings.length).toBeGreaterThan(0)
})

/** The machine-readable part of a value. Messages are left out, because they may be reworded. */
function stateOf(value: unknown): object {
  return JSON.parse(JSON.stringify(value), (key, field: unknown) => (key === 'message' ? undefined : field))
}

/** Values of a space, decoded. */
function readable(values: Readonly<Record<string, string>>): object {
  const unpackr = new Unpackr({ useRecords: false })
  return stateOf(Object.fromEntries(Object.entries(values).map(([key, hex]) => [key, unpackr.unpack(bytesOf(hex))])))
}

const replicas = [
  { how: 'was stopped', file: 'log.json', name: 'replica' },
  { how: 'was killed', file: 'killed-log.json', name: 'killed-replica' },
  { how: 'was stopped on Paxos', file: 'paxos-log.json', name: 'paxos-replica' },
  { how: 'was killed on Paxos', file: 'paxos-killed-log.json', name: 'paxos-killed-replica' },
].flatMap(({ how, file, name }) =>
  recordings
    .filter((each) => each.has(file))
    .map((recording) => ({
      version: recording.version,
      how,
      name,
      recording,
      log: recording.readJson<RecordedLog>(file),
    })),
)

describe.each(replicas)('a replica of $version that $how', ({ recording, log, name }) => {
  const group = groupIdOf(parseManifest(log.manifest))
  const start = (path: string): Promise<LoneReplica> => LoneReplica.start(path, group, manyEntries)

  test('reaches the recorded state when its log is applied from the beginning', () => {
    const space = new MemorySpace()
    for (const [index, command] of log.commands.entries()) {
      decisions.apply(space, (index + firstCommand) as LogIndex, bytesOf(command))
    }
    if (log.space !== undefined) expect(readable(valuesOf(space))).toEqual(readable(log.space))
    for (const record of log.records) expect(stateOf(recordOf(space, record.id))).toMatchObject(stateOf(record))
    expect([epochOf(space), formatOf(space)]).toEqual([log.epoch, log.format])
  })

  test('opens with all that it had acknowledged', async () => {
    await using lone = await start(restored(recording, name))
    await lone.propose(filler) // after the end of its log
    if (log.space !== undefined) expect(readable(valuesOf(lone.space))).toEqual(readable(log.space))
    for (const record of log.records) expect(stateOf(recordOf(lone.space, record.id))).toMatchObject(stateOf(record))
    expect([epochOf(lone.space), formatOf(lone.space)]).toEqual([log.epoch, log.format])
  })

  test('can be restored as a backup, with the state that it had applied', async () => {
    const path = mkdtempSync(join(draft, 'successor-'))
    const from = restored(recording, name)
    const identity = await succeedLmdbStore({ from, path, replica: 'n1-again' as ReplicaId })
    const manifest = parseManifest(log.manifest)
    const store = await openLmdbStore({ path, ...identity })
    const applied = log.records.filter(({ id }) => recordOf(store, id) !== undefined)
    const epoch = await restoreGroup(manifest, identity.replica, store, Date.now())
    expect(epoch).toBeGreaterThan(log.epoch)
    await using lone = await LoneReplica.start(path, group, manyEntries, identity)
    for (const { id, outcome } of applied) expect(recordOf(lone.space, id)).toMatchObject({ outcome })
    expect(epochOf(lone.space)).toBe(epoch)
  })

  test('keeps its old decisions, makes and settles new ones, and has both after a restart', async () => {
    const path = restored(recording, name)
    const [before, fresh] = [
      log.records.find(({ outcome }) => outcome === 'committed'),
      id(1_000, { epoch: log.epoch }),
    ]
    if (before === undefined) throw new Error('A committed one is recorded.')
    {
      await using lone = await start(path)
      const against = { ...decision(before.id, 'aborted'), reason: { code: 'late', message: '', retryable: false } }
      expect(await lone.propose({ kind: 'decide', decision: against })).toMatchObject({ record: before })
      await lone.propose({ kind: 'decide', decision: decision(fresh, 'committed', calledList(p, q)) })
      await lone.propose({ kind: 'settled', ids: [fresh] })
    }
    await using again = await start(path)
    await again.propose(filler)
    expect(recordOf(again.space, fresh)).toMatchObject({ outcome: 'committed', settled: true })
    for (const record of log.records) expect(stateOf(recordOf(again.space, record.id))).toMatchObject(stateOf(record))
  })
})

describe.each(replicas.filter(({ name }) => name === 'killed-replica'))(
  'locks and settings of $version',
  ({ recording, log, name }) => {
    const start = (): Promise<LoneReplica> =>
      LoneReplica.start(restored(recording, name), groupIdOf(parseManifest(log.manifest)), manyEntries)
    const act = (session: Revision, n: number, ...deeds: SessionOperation[]): Command => ({
      kind: 'act',
      session,
      n,
      deeds,
      clockUs: 10_000,
    })

    test('are released by their holder, and pass to the next waiter', async () => {
      await using lone = await start()
      const tokens = (): readonly Revision[] => holdersOf(lone.space, lock).map((claim) => claim.token)
      expect(tokens()).toEqual([held])
      const release = act(holder, 3, { kind: 'release', place: lock, token: held })
      expect(await lone.propose(release)).toMatchObject({ acted: { kind: 'done', changed: [lock] } })
      expect(await lone.propose(release)).toMatchObject({ acted: { kind: 'done', changed: [] } })
      expect(tokens()).toEqual([waiting])
    })

    test('are changed only at the expected revision', async () => {
      await using lone = await start()
      const set = (n: number, expect: Revision): Command => act(waiter, n, { kind: 'set', place: rate, expect })
      expect(await lone.propose(set(3, 1 as Revision))).toMatchObject({
        acted: { done: [{ refused: { code: 'setting-changed' } }] },
      })
      expect(await lone.propose(set(4, rateRevision))).toMatchObject({ acted: { done: [{ revision: 10_000 }] } })
    })

    test('end with their sessions', async () => {
      await using lone = await start()
      const ended = await lone.propose({ kind: 'end', sessions: [holder, waiter], clockUs: 10_000 })
      expect(ended).toMatchObject({ kind: 'changed', keys: expect.arrayContaining([lock]) })
      expect(holdersOf(lone.space, lock)).toEqual([])
    })
  },
)

describe.each(recordings.filter((each) => each.has('inventory.json')))('an embedded store of $version', (recording) => {
  const { rows, floors = {}, lineage, hasCalls } = recording.readJson<RecordedRows>('inventory.json')
  const start = async (path: string): Promise<LmdbResource> => {
    const resource = lmdb({ path, durability: 'weak' })
    const { store } = await resource.start({ participant: inventory })
    if (lineage !== undefined) expect(store?.lineage).toBe(lineage)
    return resource
  }

  test('opens with its rows and what is prepared, which ends and is there at the next start', async () => {
    const path = restored(recording, 'inventory')
    const resource = await start(path)
    for (const [number, row] of Object.entries(rows)) {
      expect(await resource.look(noteOf(Number(number), inventory).id)).toMatchObject(row)
    }
    expect(Object.fromEntries(await resource.floors())).toEqual(floors)
    expect(hasCopyMark(await resource.floors())).toBe(recording.isAtLeast('0.13.0'))
    if (lineage !== undefined) expect(resource.read('kinds')).toEqual(everyKind)
    expect([1, 2, 3, 4, 5].map((number) => resource.read(`item/${number}`))).toEqual([
      { left: 1 },
      { left: 2 },
      undefined,
      undefined,
      undefined,
    ])
    const prepared = noteOf(5, inventory)
    expect(await resource.inDoubt(0, 10)).toMatchObject([{ id: prepared.id, digest: prepared.digest }])
    const rival = await resource.open({ lockTimeoutMs: 10 })
    await expect(rival.session.store.put('item/5', { left: 0 })).rejects.toThrow()
    await rival.rollback()
    expect(await resource.finish(prepared, 'committed')).toBe('done')
    const copy = await resource.open({ lockTimeoutMs: 100 })
    await copy.session.store.put('item/1', { left: 0 })
    expect(await copy.prepare(noteOf(1, inventory))).toEqual({ kind: 'exists' })
    await resource.stop()

    const again = await start(path)
    expect(again.read('item/5')).toEqual({ left: 5 })
    expect(again.read('item/1')).toEqual({ left: 1 })
    await again.stop()
  })

  test.runIf(hasCalls)(
    'opens with its deferred calls and its schedule, and commits the calls of its prepared branch',
    async () => {
      const resource = lmdb({ path: restored(recording, 'inventory'), durability: 'weak' })
      const facts = await resource.start({ participant: inventory })
      expect(await callsOfPreparedBranch(facts)).toEqual(['printer.print'])
      expect(await resource.finish(noteOf(5, inventory), 'committed')).toBe('done')
      expect(await callsOfPreparedBranch(facts)).toEqual(['publish'])
      if (recording.isAtLeast('0.13.0')) await checkStoppedCall(facts)
      await checkCallsAndSchedule(facts, inventory, () => resource.open({ lockTimeoutMs: 1_000 }))
      await resource.stop()
    },
  )
})

/** The fields that earlier releases send, and that neither this release nor the previous one acts on. */
const retiredFields: Readonly<Record<string, readonly string[]>> = {
  call: ['onlyAfterLocks', 'strictHttp'],
  result: ['keepsReadView', 'locked', 'strictHttp'],
  commit: ['waitForCommits'],
  prepare: ['waitForCommits'],
  announce: ['detectsDeadlocks', 'reportsVisibility'],
  recalled: ['detectsDeadlocks', 'reportsVisibility'],
}

function withoutRetiredFields(type: string, written: unknown): object {
  const message = Object(written)
  for (const field of retiredFields[type] ?? []) delete (type === 'result' ? message.result : message)[field]
  return message
}

const bodyOf = (packet: Uint8Array) =>
  new Unpackr({ useRecords: false, mapsAsObjects: true }).unpack(packet.subarray(bodyAt))

/** The samples have every value that their release could read. No process since 0.13.0 sends `after-locks`. */
function withoutRetiredValue(type: string, packet: Uint8Array): Uint8Array {
  const { waitForCommits, ...message } = bodyOf(packet)
  return type === 'call' && waitForCommits === 'after-locks' ? encodePacket({ request: 1, message }) : packet
}

describe.each(recordings.filter((each) => each.has('messages.json')))('messages of $version', (recording) => {
  const { packets, raft } = recording.readJson<RecordedMessages>('messages.json')

  test.each(Object.entries(packets))('%s is read, with every field that it had', (type, samples) => {
    for (const hex of samples) {
      const packet = withoutRetiredValue(type, bytesOf(hex))
      const { request, message } = decodePacket(packet)
      expect(message).toMatchObject(withoutRetiredFields(type, bodyOf(packet)))
      expect(message.type).toBe(type)
      expect(decodePacket(encodePacket({ request, message }))).toEqual({ request, message })
    }
  })

  test.each(Object.entries(raft))("the replicas' own %s is read", (kind, hex) => {
    expect(decodeMessage(bytesOf(hex)).kind).toBe(kind)
  })
})
