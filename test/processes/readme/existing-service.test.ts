import { execFile } from 'node:child_process'
import { cpSync, mkdtempDisposableSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { freePort } from '../../../infra/servers/port.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { root, startDev, startProgram } from './program.ts'

const run = promisify(execFile)
const tool = (name: string): string => join(root, 'infra/node_modules/.bin', name)
const examples = join(root, 'examples/express-and-nestjs')
const page = readFileSync(join(root, 'docs/start/existing-service.md'), 'utf8')
const patches = ['stock', 'orders'].map((name) => {
  const path = join(examples, 'shop', `${name}.patch`)
  const text = readFileSync(path, 'utf8')
  return { name, path, text, added: text.split('\n').filter((line) => /^\+(?!\+\+ )/.test(line)).length }
})

let server: PostgresServer
const databaseOf = (name: string): { url: string } => ({ url: server.url.replace(/postgres$/, name) })

beforeAll(async () => {
  server = await startPostgres()
  for (const name of ['stock', 'orders']) await query(server, `create database ${name}`)
  await query(databaseOf('stock'), 'create table items (sku text primary key, free int not null)')
  await query(databaseOf('orders'), 'create table orders (id serial primary key, sku text, quantity int)')
})
afterAll(() => server.stop())

beforeEach(async () => {
  await query(databaseOf('stock'), "truncate items; insert into items values ('mug', 10)")
  await query(databaseOf('orders'), 'truncate orders restart identity')
})

/** What is left: the free mugs, and the quantity of each order. */
async function left(): Promise<readonly unknown[]> {
  const [mug] = await query<{ free: number }>(databaseOf('stock'), 'select free from items')
  const orders = await query<{ quantity: number }>(databaseOf('orders'), 'select quantity from orders order by id')
  return [mug?.free, orders.map(({ quantity }) => quantity)]
}

/** A copy of an example, as a project of its own. */
function copyOf(example: string) {
  const folder = mkdtempDisposableSync(join(tmpdir(), `verdict-${example}-`))
  cpSync(join(examples, example), folder.path, { recursive: true })
  for (const file of ['package.json', 'tsconfig.json']) cpSync(join(examples, file), join(folder.path, file))
  symlinkSync(join(examples, 'node_modules'), join(folder.path, 'node_modules'))
  return folder
}

/** Builds and starts both services, and orders more mugs than there are, then as many as there are. Returns the replies. */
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

test('before, an order of what is sold out stays', async () => {
  using folder = copyOf('shop')
  const sold = [201, { id: 2, sku: 'mug', quantity: 10 }]
  expect(await sell(folder.path)).toEqual([[500, expect.anything()], sold])
  expect(await left()).toEqual([0, [11, 10]])
})

describe('with the patches of the page', () => {
  const folder = copyOf('shop')
  afterAll(() => folder.remove())
  beforeAll(() => run('git', ['apply', ...patches.map(({ path }) => path)], { cwd: folder.path }))

  test('an order of what is sold out leaves no trace', async () => {
    await using dev = await startDev(folder.path)
    const refused = [409, { statusCode: 409, code: 'sold-out', message: 'No mug is left.' }]
    const sold = [201, { id: expect.any(Number), sku: 'mug', quantity: 10 }]
    expect(await sell(folder.path, dev.setting)).toEqual([refused, sold])
    expect(await left()).toEqual([0, [10]])
  })

  test('the services are formatted as before, in lines of 80 characters', async () => {
    cpSync(join(root, 'biome.json'), join(folder.path, 'biome.json'))
    const options = ['--line-width=80', '--vcs-enabled=false']
    await run(tool('biome'), ['format', ...options, 'stock', 'orders'], { cwd: folder.path })
  })

  test('the types are right, also with the line for a DataSource that Nest makes, and with the frameworks swapped', async () => {
    const [, section = ''] = page.split('\n## The service that calls\n')
    const [, nest = ''] = /```ts\n([\s\S]*?)```/.exec(section) ?? []
    const imports = `
      import { DataSource } from 'typeorm'
      import { VerdictModule } from 'verdict/nestjs'
      import { postgres } from 'verdict/postgres'`
    writeFileSync(join(folder.path, 'orders/others.ts'), `${imports}\nexport const imported = [${nest}]\n`)
    cpSync(join(examples, 'swapped'), join(folder.path, 'swapped'), { recursive: true })
    const compilerOptions = { emitDecoratorMetadata: true, erasableSyntaxOnly: false, incremental: false }
    const settings = { extends: join(root, 'tsconfig.json'), compilerOptions, include: ['*/*.ts', 'swapped/*/*.ts'] }
    writeFileSync(join(folder.path, 'types.json'), JSON.stringify(settings))
    await run(tool('tsc'), ['-p', join(folder.path, 'types.json')])
  })
})

test('the page shows the services of the other frameworks, which sell as the patched ones do', async () => {
  for (const file of ['stock/stock.module.ts', 'orders/server.ts']) {
    expect(page).toContain(`\`\`\`ts\n// ${file}\n${readFileSync(join(examples, 'swapped', file), 'utf8')}\`\`\``)
  }
  using folder = copyOf('swapped')
  await using dev = await startDev(folder.path)
  const refused = [409, { code: 'ConflictException', message: 'No mug is left.' }]
  const sold = [201, { id: expect.any(Number), sku: 'mug', quantity: 10 }]
  expect(await sell(folder.path, dev.setting, { stock: 'main.js', orders: 'server.js' })).toEqual([refused, sold])
  expect(await left()).toEqual([0, [10]])
})

test('the page shows every line that changes, and says how many there are', () => {
  for (const { text } of patches) expect(page).toContain(`\`\`\`diff\n${text}\`\`\``)
  const [called = 99, calling = 99] = patches.map(({ added }) => added)
  expect(Math.max(called, calling)).toBeLessThanOrEqual(13)
  expect(page.replaceAll(/\s+/g, ' ')).toContain(
    `${called} lines in the service that is called, ${calling} in the one that calls`,
  )
})

test('from the first word of the README to the first transaction there are fewer than 1,000', () => {
  const [toPage = '', more] = readFileSync(join(root, 'README.md'), 'utf8').split('(docs/start/existing-service.md)')
  const [path = '', rest] = page.split('\n## Where yours is another\n')
  expect([more, rest]).not.toContain(undefined)
  expect(`${toPage} ${path}`.split(/\s+/).length).toBeLessThan(1_000)
})
