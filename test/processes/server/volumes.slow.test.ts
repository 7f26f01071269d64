import { cpSync, mkdirSync, mkdtempDisposableSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { makeManifest } from '@verdict/coordinator'
import { systemRandom } from '@verdict/runtime'
import { describe, expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { memoryFolder } from '../../../infra/servers/memory-folder.ts'
import { startNats } from '../../../infra/servers/nats.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { initGroup } from '../../../packages/cli/src/commands/group-init.ts'

const patience = { timeout: 60_000 }

const formatAt = async (server: Member): Promise<unknown> => Reflect.get(await server.status(), 'format')

describe.skipIf(!canRunServers())('a server', { timeout: 180_000 }, () => {
  test.skipIf(memoryFolder() === tmpdir())(
    'founds no group in memory, but runs on an existing volume there',
    async () => {
      using memory = mkdtempDisposableSync(join(memoryFolder(), 'verdict-volume-'))
      await using cluster = await Cluster.create(['a'])
      const server = cluster.member('a')
      rmSync(server.data, { recursive: true, force: true })
      symlinkSync(memory.path, server.data)
      const inProduction = { environment: { NODE_ENV: 'production' } }
      server.start(inProduction)
      await server.says(/is on tmpfs, .* founds or joins no group/)
      expect(await server.isReady()).toBe(false)
      for (const options of [{}, inProduction]) {
        await server.stop()
        server.start(options)
        await server.ready()
      }
    },
  )

  test('raises a group from format 1 only when every replica has answered', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    const { format: _, ...manifest } = makeManifest('main', ['a', 'b', 'c'], systemRandom)
    const made = join(cluster.folder, 'old')
    await initGroup(manifest, made)
    for (const { name, data } of cluster.members) {
      mkdirSync(data, { recursive: true })
      for (const entry of ['manifest.json', name]) cpSync(join(made, entry), join(data, entry), { recursive: true })
    }
    const [a, b, c] = [cluster.member('a'), cluster.member('b'), cluster.member('c')]
    for (const server of [a, b]) server.start()
    await Promise.all([a.ready(), b.ready()])
    // An epoch lasts longer than the leader's request to the absent replica.
    const epoch = async (): Promise<number> => Number(Reflect.get(await a.status(), 'epoch'))
    await expect.poll(epoch, patience).toBeGreaterThan((await epoch()) + 1)
    expect([await formatAt(a), await formatAt(b)]).toEqual([1, 1])
    c.start()
    await expect.poll(() => Promise.all(cluster.members.map(formatAt)), patience).toEqual([4, 4, 4])
  })
})

test.skipIf(!canRunServers()).each([1, 3])('a plain replica raises its group from format %i to 4', async (format) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-format-'))
  const group = join(folder.path, 'group')
  await initGroup({ ...makeManifest('main', ['n1'], systemRandom), format }, group)
  await using nats = await startNats()
  await using replica = replicaInGroup(group, 'n1', { VERDICT_NATS_URL: nats.url }).spawn()
  const raised = (): string[] => replica.lines.filter((line) => line.includes("raised the group's format"))
  await expect.poll(() => raised().at(-1), patience).toContain('"format":4')
})
