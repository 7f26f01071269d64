import { execFile, spawn } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { connect } from '@verdict/client'
import { expect, test } from 'vitest'
import type { Inventory } from '../../../examples/quickstart/inventory.ts'
import type { Payments } from '../../../examples/quickstart/payments.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { ended, startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { root, startDev } from './program.ts'

const guide = readFileSync(join(root, 'docs/guides/transactions.md'), 'utf8')
const program = (name: string): string => join(root, 'examples/quickstart', `${name}.ts`)

test.each(['payments', 'inventory', 'checkout'])('the guide shows the %s that is type-checked and run here', (name) => {
  expect(guide).toContain(`\`\`\`ts\n// ${name}.ts\n${readFileSync(program(name), 'utf8')}\`\`\``)
})

test("the guide's services sell a mug, for what it costs, and no second one to a customer who cannot pay", async () => {
  await using resources = new AsyncDisposableStack()
  const data = join(root, '.tools', 'data') // the system's folder for temporary files may lie in memory, where no vote is durable
  mkdirSync(data, { recursive: true })
  const folder = mkdtempDisposableSync(join(data, 'guide-'))
  resources.defer(() => folder.remove())
  const [database, dev] = await Promise.all([startPostgres(), startDev(folder.path)])
  resources.use(database)
  resources.use(dev)
  for (const name of ['payments', 'checkout']) await query(database, `create database ${name}`)
  const databaseOf = (name: string) => ({ url: database.url.replace(/postgres$/, name) })
  await query(databaseOf('payments'), "create table account as select 'anna' as id, 1000 as cents")
  await query(databaseOf('checkout'), 'create table orders (id serial, sku text)')

  const envOf = (name: string) => ({ ...process.env, ...dev.setting, DATABASE_URL: databaseOf(name).url })
  for (const name of ['payments', 'inventory']) {
    const service = spawn(process.execPath, [...startOptions, program(name)], {
      cwd: folder.path,
      env: envOf('payments'),
      stdio: 'inherit',
    })
    resources.defer(async () => {
      service.kill()
      await ended(service)
    })
  }

  // The first transaction waits until both services are there.
  await using verdict = await connect({ owner: 'test', servers: Object.values(dev.setting) })
  const count = () => verdict.transaction((tx) => tx.on<Inventory>('inventory').add({ sku: 'mug', quantity: 0 }))
  await verdict.transaction(
    async (tx) => {
      await tx.on<Inventory>('inventory').add({ sku: 'tea', quantity: 1 })
      await tx.on<Payments>('payments').charge({ account: 'anna', cents: 1 })
    },
    { retry: 'retryable', budgetMs: 50_000 },
  )
  const buy = () =>
    promisify(execFile)(process.execPath, [...startOptions, program('checkout')], { env: envOf('checkout') })
  expect((await buy()).stdout).toMatch(/^{ order: 1, left: 9 }\nlogged at checkout, inventory, payments: /)
  expect((await buy()).stdout).toBe('Nothing was sold: Account anna cannot pay 900 cents.\n')
  expect((await count()).value).toBe(9)
  expect(await query(databaseOf('payments'), 'select cents from account')).toEqual([{ cents: 99 }])
  expect(await query(databaseOf('checkout'), 'select id from orders')).toEqual([{ id: 1 }])
})
