import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { systemClock, systemRandom } from '@verdict/runtime'
import { expect, test } from 'vitest'
import { initLmdbStore, openLmdbStore, type ReplicaId, startReplica } from '../src/index.ts'
import { LocalBus } from './local-bus.ts'

const n1 = 'n1' as ReplicaId

test('the status shows the age of a write until the disk has finished it', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'verdict-raft-'))
  const options = { group: 'g', replica: n1, members: [n1], path: folder.path }
  await initLmdbStore(options)
  const store = await openLmdbStore(options)
  const write = store.write.bind(store)
  const disk = Promise.withResolvers<void>()
  store.write = (batch) => disk.promise.then(() => write(batch))
  const replica = await startReplica<void>({
    store,
    machine: { apply: () => undefined },
    world: { clock: systemClock, random: systemRandom, bus: new LocalBus().bus() },
    subject: (one, other) => `raft.${one}.${other}`,
  })
  await expect.poll(() => replica.status().writingMs).toBeGreaterThanOrEqual(1_000)
  disk.resolve()
  await expect.poll(() => replica.status().writingMs).toBeUndefined()
  await replica.stop()
})
