import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { groupIdOf, makeManifest, restoreGroup } from '@verdict/coordinator'
import { identifyLmdbStore, initLmdbStore, openLmdbStore, type ReplicaId } from '@verdict/raft'
import { systemRandom } from '@verdict/runtime'
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest'
import { Volume } from '../../server/src/server/volume.ts'
import { restoreReplica } from '../src/commands/backup.ts'

const manifest = makeManifest('main', ['a'], systemRandom)
const group = groupIdOf(manifest)
const card = { name: 'a', process: '1', peers: ['a'], isRunning: false }
let data: string
let volume: Volume

beforeEach(async () => {
  data = mkdtempSync(join(tmpdir(), 'verdict-volume-'))
  volume = new Volume(data, 'a')
  await volume.found(manifest)
})

afterEach(() => {
  volume.release()
  rmSync(data, { recursive: true })
})

const memory = '/dev/shm'
const tmpfs = 0x01021994

test.runIf(existsSync(memory) && statfsSync(memory).type === tmpfs).each([
  ['production', 'tmpfs'],
  ['test', undefined],
])('with NODE_ENV=%s, the unfit file system of a volume in memory is %s', (mode, fileSystem) => {
  vi.stubEnv('NODE_ENV', mode)
  const folder = mkdtempSync(join(memory, 'verdict-volume-'))
  const inMemory = new Volume(folder, 'a')
  onTestFinished(() => {
    vi.unstubAllEnvs()
    inMemory.release()
    rmSync(folder, { recursive: true })
  })
  expect(inMemory.unfitFileSystem).toBe(fileSystem)
})

test('a store without a log and a manifest is what a crash has left', async () => {
  expect(await volume.isUnfinished()).toBe(false)
  rmSync(volume.location.manifest)
  expect(await volume.isUnfinished()).toBe(true)
})

test('a store with a log keeps its group if the manifest is deleted', async () => {
  const replica = 'a' as ReplicaId
  const store = await openLmdbStore({ path: volume.location.dataFolder, group, replica, members: [replica] })
  await restoreGroup(manifest, replica, store, Date.now(), []) // writes some entries
  rmSync(volume.location.manifest)
  expect(await volume.isUnfinished()).toBe(false)
  expect(await volume.read()).toMatchObject({ group, replica })
})

test('the error for a damaged server.json tells the only server to restore its group', async () => {
  writeFileSync(join(data, 'server.json'), '{')
  await expect(volume.read()).rejects.toThrow('restore the group if it is the only server')
})

test('a volume reports the epoch of the restore that made its store', async () => {
  expect(await volume.read()).toMatchObject({ restoreEpoch: 0 })
  const old = join(data, 'a-old')
  renameSync(volume.location.dataFolder, old)
  const wallMs = Date.UTC(2026, 5, 1)
  await restoreReplica(old, { name: 'a', folder: data }, { random: systemRandom, wallMs: () => wallMs })
  expect(await volume.read()).toMatchObject({ restoreEpoch: wallMs / 1_000 })
})

test('a new store does not deny a restore before it has applied the log', async () => {
  const path = volume.location.dataFolder
  rmSync(path, { recursive: true })
  await initLmdbStore({ path, group, replica: 'a-2bbbbbb' as ReplicaId, members: [] })
  expect(await volume.read()).toMatchObject({ replica: 'a-2bbbbbb', restoreEpoch: undefined })
})

test('a volume with a store in another folder is not taken for empty', async () => {
  rmSync(volume.location.manifest)
  renameSync(volume.location.dataFolder, join(data, 'store'))
  await expect(volume.read()).rejects.toThrow('this volume is not empty')
})

test('a new store never overwrites one that another process has put in place', async () => {
  await expect(volume.found(makeManifest('main', ['a'], systemRandom))).rejects.toThrow('was kept')
  expect(await identifyLmdbStore(volume.location.dataFolder)).toMatchObject({ group })
})

test("the count of a replica is in its store's folder, and those of its peers stay on the volume", async () => {
  await volume.write({ ...card, ...(await volume.read()), counts: { a: 4, b: 7 } })
  rmSync(join(volume.location.dataFolder, 'count'))
  expect((await volume.read()).counts).toEqual({ a: 0, b: 7 })
})

test('a stopped replica writes nothing into the folder in which an operator restores', async () => {
  const content = await volume.read()
  renameSync(volume.location.dataFolder, join(data, 'a-old'))
  mkdirSync(volume.location.dataFolder)
  await volume.write({ ...card, ...content, counts: { ...content.counts, b: 7 } })
  expect([existsSync(join(volume.location.dataFolder, 'count')), volume.hasChanged]).toEqual([false, true])
  expect(await volume.read()).toEqual({ group, counts: { a: 0, b: 7 }, voters: [], learners: [] })
})
