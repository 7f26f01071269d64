import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import {
  maxBranches,
  maxCallsPerBranch,
  maxOperationsBytes,
  maxOperationsPerBranch,
  maxPayloadBytes,
} from '@verdict/protocol'
import { connect } from 'verdict'
import { expect, test } from 'vitest'
import type { Inventory } from '../../../examples/typed-operations/inventory.ts'
import type { Stock } from '../../../examples/typed-operations/stock.ts'
import { createDatabases } from '../../../infra/examples/example.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { startOptions } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { root, startDev, startProgram } from './program.ts'

const page = (name: string): string => readFileSync(join(root, 'docs', `${name}.md`), 'utf8')
const program = (name: string): string => join(root, 'examples/typed-operations', `${name}.ts`)

test('the documented limits of a transaction are those of the protocol', () => {
  const limits = page('reference/limits')
  const kib = (bytes: number): string => `${bytes / 1024} KiB`
  expect(limits).toContain(`| Participants in one transaction | ${maxBranches} |`)
  expect(limits).toContain(
    `| Calls to one participant in \`transaction\` | ${maxCallsPerBranch.toLocaleString('en')} |`,
  )
  expect(limits).toContain(`| Calls to one participant in \`submit\` | ${maxOperationsPerBranch} |`)
  expect(limits).toContain(`| The argument of one call, or its return value | ${kib(maxPayloadBytes)} |`)
  expect(limits).toContain(`| All arguments of one \`submit\` | ${kib(maxOperationsBytes)} |`)
})

test('the programs of the example for typed operations print their results, and a refused order leaves no row', async () => {
  const data = join(root, '.tools', 'data') // the system's temporary folder may be in memory, where no vote is durable
  mkdirSync(data, { recursive: true })
  using folder = mkdtempDisposableSync(join(data, 'transactions-'))
  await using server = await startPostgres()
  await using dev = await startDev(folder.path)
  const urls = await createDatabases('typed-operations', server)
  const database = (name: string) => ({ url: urls[`${name.toUpperCase()}_DATABASE_URL`] ?? '' })
  const env = (name: string) => ({ ...dev.setting, DATABASE_URL: database(name).url })
  await using _stock = await startProgram([program('stock')], /stock is ready/, env('stock'))
  const run = async (name: string): Promise<string> => {
    const options = { env: { ...process.env, ...env('orders') } }
    return (await promisify(execFile)(process.execPath, [...startOptions, program(name)], options)).stdout
  }
  expect(await run('orders')).toBe('Ordered a mug. Mugs left: 0\n')
  await expect(run('orders')).rejects.toThrow(/TransactionAborted.*sold-out/)
  expect(await query(database('orders'), 'select sku from orders')).toEqual([{ sku: 'mug' }])
  expect(await run('refused')).toBe('stock sold-out\n409 No teapot is left.\n')

  // A refusal in PostgreSQL also rolls back a change in LMDB.
  await using _inventory = await startProgram([program('inventory')], /inventory is ready/, dev.setting, folder.path)
  const servers = dev.setting['VERDICT_NATS_URL'] ?? ''
  await using verdict = await connect<{ inventory: Inventory; stock: Stock }>({ owner: 'orders', servers })
  const sell = () =>
    verdict.transaction(async (tx) => {
      const left = await tx.on('inventory').add({ sku: 'cup', quantity: -1 })
      await tx.on('stock').reserve({ sku: 'cup' })
      return left
    })
  await expect(sell()).rejects.toMatchObject({ reason: { participant: 'stock', code: 'sold-out' } })
  await query(database('stock'), "insert into items values ('cup', 1)")
  expect((await sell()).value).toBe(9)
})
