import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Transaction } from '@verdict/client'
import type { OperationContract } from '@verdict/protocol'
import { memoryResource } from '@verdict/testing'
import { startService } from 'verdict'
import { expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { nodeCommand, Process } from '../../../infra/servers/process.ts'
import { hasCommit, previousCommit } from '../../compatibility/data/released-sources.ts'
import { checkOutPreviousRelease } from '../../hosts/release.ts'

interface Peer {
  readonly name: string
  readonly operations: Record<'note' | 'pass', OperationContract<string, void>>
}

const program = `
  import pg from 'pg'
  import { startService } from 'verdict'
  const database = new pg.Pool({ connectionString: process.env.DATABASE_URL })
  async function note(text) {
    const { rows } = await database.query('show transaction_isolation')
    console.log('ran', text, 'at', rows[0].transaction_isolation)
  }
  await startService({ name: 'old', database, operations: { note }, callers: ['shop', 'middle'] })
  console.log('ready')`

const cannotRun = !canRunServers() || !hasCommit(previousCommit)

test.skipIf(cannotRun)('R40: a service of the previous release runs serializable calls at that level', async () => {
  await using end = new AsyncDisposableStack()
  const cluster = end.use(await Cluster.create(['a']))
  const root = join(cluster.folder, 'old')
  const { env } = checkOutPreviousRelease(root, previousCommit)
  writeFileSync(join(root, 'old.mjs'), program)
  const { url } = end.use(await startPostgres())
  await cluster.start()
  const environment = { ...env, DATABASE_URL: url, VERDICT_NATS_URL: await cluster.addressFor('old') }
  const old = new Process({ command: nodeCommand(join(root, 'old.mjs')), environment, ready: /^ready$/ })
  end.defer(() => old.kill())
  await old.start()
  const access = async (name: string) => ({ name, servers: await cluster.addressFor(name), signals: [] })
  const operations = { pass: (text: string, { on }: Pick<Transaction, 'on'>) => on<Peer>('old').note(text) }
  end.use(
    await startService({ ...(await access('middle')), database: memoryResource(), operations, callers: ['shop'] }),
  )
  const shop = end.use(await startService(await access('shop')))
  await shop.transaction((tx) => tx.on<Peer>('middle').pass('plain'), { retry: 'retryable', budgetMs: 60_000 })

  const option = { isolationLevel: 'serializable', budgetMs: 60_000 } as const
  await shop.transaction((tx) => tx.on<Peer>('old').note('direct'), option)
  await shop.submit([shop.call<Peer>('old').note('alone')], option)
  const both = [shop.call<Peer>('old').note('submitted'), shop.call<Peer>('old').note('again')]
  await shop.submit(both, { ...option, id: shop.newId() })
  await shop.transaction((tx) => tx.on<Peer>('middle').pass('chained'), option)
  await shop.transaction((tx) => tx.after<Peer>('old').note('deferred'), option)
  await old.line(/^ran deferred/)
  expect(old.lines.filter((line) => line.startsWith('ran'))).toEqual([
    'ran plain at read committed',
    ...['direct', 'alone', 'submitted', 'again', 'chained'].map((text) => `ran ${text} at serializable`),
    'ran deferred at read committed',
  ])
})
