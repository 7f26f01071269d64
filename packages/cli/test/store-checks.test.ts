import { readFileSync, writeFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, relative } from 'node:path'
import { groupIdOf, makeManifest } from '@verdict/coordinator'
import { currentVersion, encodeCommand, firstFormat } from '@verdict/coordinator/internal'
import { initLmdbStore, openLmdbStore, type ReplicaId, startReplica } from '@verdict/raft'
import { noopBus, systemClock, systemRandom } from '@verdict/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import { decision, id } from '../../coordinator/test/samples.ts'
import { LmdbEngine } from '../../raft/src/store/lmdb/engine.ts'
import { restoreReplica, saveGroup } from '../src/commands/backup.ts'
import { advanceSavedGroup, saveEarlierGroup } from '../src/snapshots/advance-saved-group.ts'

/** Starts a replica with one decision, and records from then on each folder whose values are checked. */
async function start(consensus: 'raft' | 'paxos' = 'raft') {
  const stack = new AsyncDisposableStack()
  onTestFinished(() => stack.disposeAsync())
  const home = stack.use(await mkdtempDisposable(join(tmpdir(), 'verdict-checks-'))).path
  const manifest = makeManifest('main', ['n1'], systemRandom)
  const paths = { dataFolder: join(home, 'n1'), groupFile: join(home, 'manifest.json') }
  writeFileSync(paths.groupFile, JSON.stringify(manifest))
  const identity = { group: groupIdOf(manifest), replica: 'n1' as ReplicaId, members: manifest.replicas }
  await initLmdbStore({ path: paths.dataFolder, ...identity, consensus })
  const replica = await startReplica({
    store: await openLmdbStore({ path: paths.dataFolder, ...identity }),
    machine: currentVersion.machine,
    world: { clock: systemClock, random: systemRandom, bus: noopBus },
    subject: (from, to) => `raft.${from}.${to}`,
    settings: { heartbeatMs: 10, electionTimeoutMinMs: 20, electionTimeoutMaxMs: 21 },
  })
  stack.defer(() => replica.stop())
  const decide = async (number: number) => {
    const command = encodeCommand({ kind: 'decide', decision: decision(id(number), 'committed') }, firstFormat)
    await vi.waitFor(() => replica.propose(command))
    return { index: replica.status().appliedIndex, term: replica.status().term }
  }
  await decide(1)

  const checked: string[] = []
  const afterCheck = vi.fn<(folder: string) => void>()
  const view: { lookUpAll: LmdbEngine['lookUpAll'] } = Object.getPrototypeOf(LmdbEngine.prototype)
  const { lookUpAll } = view
  const spy = vi.spyOn(view, 'lookUpAll').mockImplementation(function* (this: LmdbEngine, generation) {
    checked.push(relative(home, this.path).replace(/draft-\w+/, 'draft'))
    yield* lookUpAll.call(this, generation)
    afterCheck(this.path)
  })
  stack.defer(() => spy.mockRestore())
  return { saved: join(home, 'saved'), home, paths, replica, decide, checked, afterCheck }
}

/** Changes the key of the first decision in a store's file. */
function damage(folder: string): void {
  const file = join(folder, 'data.mdb')
  const text = readFileSync(file, 'latin1').replaceAll(`record/${id(1)}`, `recorc/${id(1)}`)
  writeFileSync(file, text, { encoding: 'latin1', flag: 'r+' })
}

const neverAborted = new AbortController().signal

test('`group save` checks each copy once, whether the replica runs or not', async () => {
  const { saved, paths, replica, checked } = await start()
  await saveGroup(paths, saved)
  expect(checked.splice(0)).toEqual(['n1/snapshot-1', 'saved.draft/store'])
  await replica.stop()
  await saveGroup(paths, `${saved}-again`)
  expect(checked).toEqual(['saved-again.draft/store'])
})

test('`group save` finds damage that happens after the replica has checked its copy', async () => {
  const { saved, paths, afterCheck } = await start()
  afterCheck.mockImplementationOnce(damage)
  await expect(saveGroup(paths, saved)).rejects.toThrow(/saved\.draft-\w+.store is damaged/)
})

test.each(['raft', 'paxos'] as const)('`group restore` checks a store on %s once', async (consensus) => {
  const { home, paths, replica, checked } = await start(consensus)
  await replica.stop()
  const target = { name: 'new', folder: join(home, 'restored') }
  await restoreReplica(paths.dataFolder, target, { random: systemRandom, wallMs: Date.now })
  expect(checked).toEqual(['restored/new/draft'])
})

// The replica deletes old entries meanwhile, so each check between its two copies lowers the rate that a backup bears.
test('`verdict backup` checks the saved store only after the second copy', async () => {
  const { saved, paths, decide, checked } = await start()
  await saveEarlierGroup(paths, saved)
  await advanceSavedGroup(paths, saved, await decide(2), neverAborted)
  expect(checked).toEqual(['n1/snapshot-1', 'n1/snapshot-2', 'saved/store'])
})

test('`verdict backup` finds damage that the saved store had before it was brought to the snapshot', async () => {
  const { saved, paths, decide } = await start()
  await saveEarlierGroup(paths, saved)
  damage(join(saved, 'store'))
  await expect(advanceSavedGroup(paths, saved, await decide(2), neverAborted)).rejects.toThrow('is damaged')
})
