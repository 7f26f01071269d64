import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { RestoredReplica, SavedGroup, UnaccountedTransactions } from '@verdict/cli'
import { parseManifest, startCoordinator } from '@verdict/coordinator'
import { identifyLmdbStore, openLmdbStore } from '@verdict/raft'
import { connectNats, readText, systemClock, systemRandom } from '@verdict/runtime'
import { expect, test, vi } from 'vitest'
import { fieldsIn, releasedFields } from '../../../packages/cli/test/reference.ts'
import { verdict } from '../../../packages/cli/test/replica/replica.ts'
import { Load } from './load.ts'
import { OperatedCluster } from './operated-cluster.ts'

const patience = { timeout: 60_000, interval: 200 }
const timeout = 180_000 // the processes share the machine, and participants inquire only periodically

async function more(load: Load): Promise<void> {
  const before = load.committed
  await vi.waitFor(() => expect(load.committed).toBeGreaterThan(before + 16), patience)
}

/** Starts a restored replica in this process, with a shorter wait for the participants' reports. */
async function run(site: OperatedCluster, { manifest, dataFolder }: RestoredReplica): Promise<AsyncDisposable> {
  const identity = await identifyLmdbStore(dataFolder)
  if (identity === undefined) throw new Error(`${dataFolder} has no store.`)
  const bus = await connectNats({ servers: site.nats.url, name: 'restored' })
  const coordinator = await startCoordinator({
    manifest: parseManifest(readText(manifest)),
    replica: identity.replica,
    namespace: site.namespace,
    store: await openLmdbStore({ path: dataFolder, ...identity }),
    version: 'test',
    world: { clock: systemClock, random: systemRandom, bus },
    settings: { evidenceMs: 5_000 },
  })
  return {
    [Symbol.asyncDispose]: async () => {
      await coordinator.stop()
      await bus.close()
    },
  }
}

test.each([
  ['a backup that was made under load', 'raft', true],
  ['the store of the only replica that is left', 'raft', false],
  ['a backup of a group on Paxos', 'paxos', true],
] as const)(
  'a group goes on from %s, and all that it had begun is committed everywhere or nowhere',
  { timeout },
  async (_, consensus, isSaved) => {
    await using site = await OperatedCluster.begin(['n1', 'n2', 'n3'], consensus)
    await using load = await Load.start(site.place)
    await more(load)
    const backup = join(site.folder, 'backup')
    if (isSaved) {
      const replica = ['--data-folder', join(site.folder, 'n2'), '--group-file', join(site.folder, 'manifest.json')]
      const { code, out, err } = await verdict('group', 'save', '--to', backup, ...replica, '--json')
      expect({ code, err }).toEqual({ code: 0, err: '' })
      expect(JSON.parse(out) as SavedGroup).toMatchObject({ replica: 'n2', folder: backup })
      expect(fieldsIn(JSON.parse(out))).toEqual(releasedFields.SavedGroup)
      await more(load)
    }
    const again = ['restore', 'n1', '--from', join(site.folder, 'n3'), '--folder', join(site.folder, 'early'), '--yes']
    expect(await verdict('group', ...again)).toMatchObject({ code: 1, err: expect.stringContaining('is in use') })
    await Promise.all(['n1', 'n2', 'n3'].map((name) => site.member(name).kill()))
    const late = [
      'save',
      '--to',
      join(site.folder, 'late'),
      '--data-folder',
      join(site.folder, 'n2'),
      '--max-age',
      '0.001',
    ]
    const refused = await verdict('group', ...late, '--group-file', join(site.folder, 'manifest.json'))
    expect(refused).toEqual({
      code: 5,
      out: '',
      err: expect.stringContaining('the last decision that n2 knows of was made at 20'),
    })
    expect(existsSync(join(site.folder, 'late'))).toBe(false)

    const from = isSaved ? backup : join(site.folder, 'n3')
    const target = join(site.folder, 'new')
    const restored = await site.command<RestoredReplica>(
      ...['group', 'restore', 'n1', '--from', from, '--folder', target, '--yes'],
    )
    expect(fieldsIn(restored)).toEqual([...releasedFields.AddedReplica, 'lastDecision'])
    expect((await identifyLmdbStore(restored.dataFolder))?.consensus).toBeUndefined() // on Raft
    expect(Date.parse(restored.lastDecision ?? '')).toBeLessThanOrEqual(Date.now())
    await using _group = await run(site, restored)
    // Transactions without a decision are left to an operator. Their clients are in doubt, or got a commit.
    await vi.waitFor(async () => {
      const { unaccounted } = await site.command<UnaccountedTransactions>('group', 'reconcile')
      for (const { id } of unaccounted.filter(({ ageMs }) => ageMs > 6_000))
        await site.command(
          'txn',
          'commit',
          id,
          '--by',
          'alice',
          '--because',
          'the client may have received a commit',
          '--yes',
        )
      expect(unaccounted).toEqual([])
      await load.gain()
    }, patience)
    await more(load)
    await load.stop()
    expect(await load.gain()).toBe(0)
  },
)
