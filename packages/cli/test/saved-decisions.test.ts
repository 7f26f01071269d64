import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { groupIdOf, makeManifest } from '@verdict/coordinator'
import { currentVersion, encodeCommand, firstFormat, recordOf } from '@verdict/coordinator/internal'
import { initLmdbStore, openLmdbStore, type ReplicaId, startReplica } from '@verdict/raft'
import { OverlaySpace } from '@verdict/raft/internal'
import { systemClock, systemRandom } from '@verdict/runtime'
import { describe, expect, test, vi } from 'vitest'
import { decision, id } from '../../coordinator/test/samples.ts'
import { LocalBus } from '../../raft/test/local-bus.ts'
import { restoreReplica, saveGroup } from '../src/commands/backup.ts'

describe.each([
  ['n1', 'raft'],
  ['n1,n2,n3', 'raft'],
  ['n1,n2,n3', 'paxos'],
] as const)('in the new group %s on %s', (names, consensus) => {
  test('a restored backup has every decision that its replica had applied', async () => {
    await using stack = new AsyncDisposableStack()
    const home = stack.use(await mkdtempDisposable(join(tmpdir(), 'verdict-save-'))).path
    const manifest = makeManifest('main', names.split(','), systemRandom)
    const group = groupIdOf(manifest)
    const groupFile = join(home, 'manifest.json')
    await writeFile(groupFile, JSON.stringify(manifest))
    const network = new LocalBus()
    const replicas = await Promise.all(
      manifest.replicas.map(async (name) => {
        const options = { path: join(home, name), group, replica: name, members: manifest.replicas }
        await initLmdbStore({ ...options, consensus })
        const running = await startReplica({
          store: await openLmdbStore(options),
          machine: currentVersion.machine,
          world: { clock: systemClock, random: systemRandom, bus: network.bus() },
          subject: (from, to) => `raft.${from}.${to}`,
          settings: { applyFlushMs: 3_600_000 },
        })
        stack.defer(() => running.stop())
        return { running, dataFolder: options.path }
      }),
    )

    for (const [number, { running, dataFolder }] of replicas.entries()) {
      const decided = decision(id(number), 'committed')
      const command = encodeCommand({ kind: 'decide', decision: decided }, firstFormat)
      await vi.waitFor(() => Promise.any(replicas.map((each) => each.running.propose(command))))
      await expect.poll(() => recordOf(running.space, decided.id)).toBeDefined()
      const { folder } = await saveGroup({ dataFolder, groupFile }, `${dataFolder}-backup`)

      const target = { name: 'new', folder: `${dataFolder}-restored` }
      const restored = await restoreReplica(folder, target, { random: systemRandom, wallMs: Date.now })
      const store = await openLmdbStore({
        path: restored.dataFolder,
        group,
        replica: restored.replica as ReplicaId,
        members: [],
      })
      stack.defer(() => store.close())
      expect(recordOf(new OverlaySpace(store), decided.id)).toMatchObject({
        outcome: 'committed',
        digest: decided.digest,
      })
    }
  }, 60_000)
})
