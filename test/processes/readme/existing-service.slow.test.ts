import { execFile } from 'node:child_process'
import { cpSync, mkdtempDisposableSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { createDatabases } from '../../../infra/examples/example.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { outputOfExample } from './example.ts'
import { root, startDev, startProgram } from './program.ts'
import { typeErrorsIn } from './type-errors.ts'

const run = promisify(execFile)
const tool = (name: string): string => join(root, 'infra/node_modules/.bin', name)
const examples = join(root, 'examples/express-and-nestjs')
const page = readFileSync(join(root, 'docs/start/existing-service.md'), 'utf8')
const readme = readFileSync(join(examples, 'README.md'), 'utf8')
const readPatch = (name: string): string => readFileSync(join(examples, 'shop', `${name}.patch`), 'utf8')
const httpPatches = ['stock', 'orders']
const operationPatches = ['operation-stock', 'operation-orders']

async function applyPatches(folder: string, names: readonly string[], ...flags: readonly string[]): Promise<void> {
  await run('git', ['apply', ...flags, ...names.map((name) => `${name}.patch`)], { cwd: folder })
}

/** The lines that a patch adds or changes, other than in their indentation. */
function changedLines(name: string): readonly string[] {
  const linesOf = (pattern: RegExp) => [...readPatch(name).matchAll(pattern)].map(([, line = '']) => line)
  const added = linesOf(/^\+(?!\+\+ ) *(.+)/gm)
  for (const removed of linesOf(/^-(?!-- ) *(.+)/gm))
    if (added.includes(removed)) added.splice(added.indexOf(removed), 1)
  return added
}

const soldOut = [409, { statusCode: 409, error: 'Conflict', message: 'Sold out.' }]

let server: PostgresServer
let databaseUrls: Readonly<Record<string, string>>
const databaseOf = (name: string): { url: string } => ({ url: server.url.replace(/postgres$/, name) })

beforeAll(async () => {
  server = await startPostgres()
  databaseUrls = await createDatabases('express-and-nestjs', server)
})
afterAll(() => server.stop())

beforeEach(restock)

async function restock(): Promise<void> {
  await query(databaseOf('stock'), "truncate items; insert into items values ('mug', 10)")
  await query(databaseOf('orders'), 'truncate orders restart identity')
}

/** What is left: the free mugs, and the quantity of each order. */
async function left(): Promise<readonly unknown[]> {
  const [mug] = await query<{ free: number }>(databaseOf('stock'), 'select free from items')
  const orders = await query<{ quantity: number }>(databaseOf('orders'), 'select quantity from orders order by id')
  return [mug?.free, orders.map(({ quantity }) => quantity)]
}

/** Copies an example into a separate project. */
function copyOf(example: string) {
  const folder = mkdtempDisposableSync(join(tmpdir(), `verdict-${example}-`))
  cpSync(join(examples, example), folder.path, { recursive: true })
  for (const file of ['package.json', 'tsconfig.json']) cpSync(join(examples, file), join(folder.path, file))
  symlinkSync(join(examples, 'node_modules'), join(folder.path, 'node_modules'))
  return folder
}

/**
 * Builds and starts both services, and orders more mugs than there are, then as many as there are. Returns the replies.
 */
async function sell(
  folder: string,
  env: Readonly<Record<string, string>> = {},
  programs = { stock: 'server.js', orders: 'main.js' },
): Promise<readonly unknown[]> {
  await run(tool('tsc'), ['-p', folder, '--noCheck'])
  const [stock, orders] = [await freePort(), await freePort()]
  await using running = new AsyncDisposableStack()
  const serve = async (file: string, name: string, port: number): Promise<void> => {
    const settings = { STOCK_URL: `http://localhost:${stock}`, PORT: `${port}`, DATABASE_URL: databaseOf(name).url }
    running.use(await startProgram([join(folder, 'built', name, file)], / listens/, { ...env, ...settings }))
  }
  await Promise.all([serve(programs.stock, 'stock', stock), serve(programs.orders, 'orders', orders)])
  const order = async (quantity: number): Promise<unknown> => {
    const body = JSON.stringify({ sku: 'mug', quantity })
    const headers = { 'content-type': 'application/json' }
    const response = await fetch(`http://localhost:${orders}/orders`, { method: 'POST', headers, body })
    return [response.status, await response.json()]
  }
  return [await order(11), await order(10)]
}

test('an order for a sold-out item stays in the unchanged shop, and leaves no trace once its HTTP call or an operation takes part', async () => {
  using folder = copyOf('shop')
  await applyPatches(folder.path, ['email'], '--reverse')
  await applyPatches(folder.path, httpPatches, '--reverse')
  rmSync(join(folder.path, 'orders/confirm.ts'))
  const sold = [201, { id: 2, sku: 'mug', quantity: 10 }]
  expect(await sell(folder.path)).toEqual([soldOut, sold])
  expect(await left()).toEqual([0, [11, 10]])

  await restock()
  await applyPatches(folder.path, httpPatches)
  await using dev = await startDev(folder.path)
  expect(await sell(folder.path, dev.setting)).toEqual([soldOut, sold])
  expect(await left()).toEqual([0, [10]])

  await restock()
  await applyPatches(folder.path, operationPatches)
  const refused = [409, { statusCode: 409, code: 'sold-out', message: 'No mug is left.' }]
  expect(await sell(folder.path, dev.setting)).toEqual([refused, sold])
  expect(await left()).toEqual([0, [10]])
})

test('in the example, an order for a sold-out item leaves no trace, and only the committed order gets an email', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-example-'))
  await using dev = await startDev(folder.path)
  const output = await outputOfExample('express-and-nestjs', folder.path, { ...dev.setting, ...databaseUrls })
  const replies = [...output.matchAll(/POST \/orders: (\d+) (.*)/g)].map(([, status, body = '']) => [
    Number(status),
    JSON.parse(body),
  ])
  expect(replies).toEqual([soldOut, [201, { id: expect.any(Number), sku: 'mug', quantity: 10 }]])
  expect(output).toContain('Confirmation emails were sent to: anna@example.com\n')
  expect(await left()).toEqual([0, [10]])
})

test('the services have no type errors: as they are, before the email patch, with an operation, in other setups, and swapped', async () => {
  using folder = copyOf('shop')
  using earlier = copyOf('shop')
  await applyPatches(earlier.path, ['email'], '--reverse')
  for (const name of ['stock', 'orders'])
    cpSync(join(earlier.path, name), join(folder.path, 'earlier', name), { recursive: true })
  await applyPatches(earlier.path, operationPatches)
  for (const name of ['stock', 'orders'])
    cpSync(join(earlier.path, name), join(folder.path, 'operation', name), { recursive: true })
  const [, section = ''] = readme.split('\n## Calling an operation from NestJS\n')
  const [, nest = ''] = /```ts\n([\s\S]*?)```/.exec(section) ?? []
  const others = `
      import { DataSource } from 'typeorm'
      import { type Contract, type Implements, startService } from 'verdict'
      import { lmdb } from 'verdict/lmdb'
      import { VerdictModule } from 'verdict/nestjs'
      import { confirm } from './confirm.js'
      import { source } from './data-source.js'
      export const imported = [${nest}]
      const verdict = await startService({ name: 'orders', database: source, callers: [], operations: { confirm } })
      await verdict.transaction(async (tx) => tx.after<typeof verdict>('orders').confirm({ to: 'anna', order: 1 }))
      export type Checked = Implements<typeof verdict, { confirm(sent: { to: string; order: number }): Promise<void> }>
      const embedded = await startService({ name: 'orders', database: lmdb({ path: '.' }), operations: {} })
      await embedded.transaction((tx) => tx.local(embedded, ({ store }) => store.put('order', 1)))
      const caller = await startService<{ stock: Contract<{ reserve(): void }> }>({ name: 'orders', database: source })
      await caller.transaction((tx) => tx.local(caller, () => source.query('select 1')))`
  writeFileSync(join(folder.path, 'orders/others.ts'), others)
  cpSync(join(examples, 'swapped'), join(folder.path, 'swapped'), { recursive: true })
  expect(await typeErrorsIn(folder.path, ['*/*.ts', 'swapped/*/*.ts', 'earlier/*/*.ts', 'operation/*/*.ts'])).toEqual(
    [],
  )
})

test('the services with swapped frameworks sell as the patched ones do', async () => {
  using folder = copyOf('swapped')
  await using dev = await startDev(folder.path)
  const refused = [409, { code: 'ConflictException', message: 'No mug is left.' }]
  const sold = [201, { id: expect.any(Number), sku: 'mug', quantity: 10 }]
  expect(await sell(folder.path, dev.setting, { stock: 'main.js', orders: 'server.js' })).toEqual([refused, sold])
  expect(await left()).toEqual([0, [10]])
})

test('the pages state how many lines the patches change', () => {
  const [stock = 99, orders = 99] = httpPatches.map(
    (name) => changedLines(name).filter((line) => !line.startsWith('import ')).length,
  )
  expect(Math.max(stock, orders)).toBeLessThanOrEqual(8)
  expect(page).toContain(`${stock} lines in \`stock\` and ${orders} in \`orders\`, besides imports`)
  const [called = 99, calling = 99] = operationPatches.map((name) => changedLines(name).length)
  expect(Math.max(called, calling)).toBeLessThanOrEqual(5)
  expect(readme).toContain(`${called} lines in the service that is called, and ${calling} in the service that calls`)
})
