import { execFileSync, spawn } from 'node:child_process'
import { cpSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { startBroker, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { cleanEnvironment, ended, Guard, lineOf, startOptions } from '../../../infra/servers/process.ts'
import { checkOutSources, commits, hasCommit } from '../../compatibility/data/released-sources.ts'
import { Ledgers } from './ledgers.ts'

const release = commits['0.4.0']

test.skipIf(whyNoNatsServer() !== undefined || !hasCommit(release))(
  'the replicas of 0.4.0 move to verdict server on their folders, and keep their decisions',
  async () => {
    await using cluster = await Cluster.create(['n1', 'n2', 'n3'])
    await using nats = await startBroker('nats-server')
    await using stack = new AsyncDisposableStack()
    const [sources, made] = [join(cluster.folder, 'release'), join(cluster.folder, 'made')]
    mkdirSync(sources)
    checkOutSources(release, sources)
    const earlier = [...startOptions, join(sources, 'packages', 'cli', 'src', 'main.ts')]
    const environment = cleanEnvironment({ NODE_COMPILE_CACHE: join(sources, 'compiled'), VERDICT_NATS_URL: nats.url })
    const init = ['group', 'init', '--name', 'main', '--replicas', 'n1,n2,n3', '--folder', made]
    execFileSync(process.execPath, [...earlier, ...init], { env: environment })
    const replicas = cluster.members.map(({ name, data }) => {
      for (const entry of [name, 'manifest.json']) cpSync(join(made, entry), join(data, entry), { recursive: true })
      const own = { VERDICT_GROUP_FILE: join(data, 'manifest.json'), VERDICT_DATA_FOLDER: join(data, name) }
      const child = spawn(process.execPath, [...earlier, 'replica'], {
        env: { ...environment, ...own, VERDICT_REPLICA: name, VERDICT_HTTP_PORT: '0' },
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      const guard = new Guard('KILL')
      guard.watch(child)
      stack.defer(() => {
        child.kill('SIGKILL')
        guard.release()
      })
      return child
    })
    const [[, group] = []] = await Promise.all(
      replicas.map(({ stdout }) => lineOf(stdout, /"group":"([^"]+)".*"msg":"serving"/, 'A replica of 0.4.0')),
    )
    await using ledgers = new Ledgers()
    await ledgers.serve(nats.url, nats.url)
    await ledgers.transfer()
    await ledgers.expectTransfers(1)
    await ledgers.transferHalfway()

    for (const replica of replicas) replica.kill('SIGTERM')
    await Promise.all(replicas.map(ended))
    await cluster.start()
    await ledgers.serve(...(await Promise.all([cluster.addressFor('north'), cluster.addressFor('south')])))

    await ledgers.expectTransfers(2)
    await ledgers.transfer()
    await ledgers.expectTransfers(3)
    expect(await cluster.member('n1').status()).toMatchObject({ group, voters: ['n1', 'n2', 'n3'] })
  },
)
