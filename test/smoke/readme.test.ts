import { execFile } from 'node:child_process'
import { globSync, mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePort } from '../../infra/servers/port.ts'
import { startPostgres } from '../../infra/servers/postgres.ts'
import { query } from '../../infra/servers/query.ts'
import { root, startDev, startProgram } from '../processes/readme/program.ts'

const read = (path: string): string => readFileSync(join(root, path), 'utf8')
const { scripts } = JSON.parse(read('package.json')) as { scripts: Record<string, string> }

/** What a command of package.json prints, run by this Node. */
async function printedBy(command: string): Promise<string> {
  const [, program = ''] = / node (.*)$/.exec(scripts[command] ?? '') ?? []
  return (await promisify(execFile)(process.execPath, program.split(' '), { cwd: root })).stdout
}

const program = (name: string): string => join(root, 'test/processes/readme/front-page', `${name}.ts`)

test('the code on the front page is that of two programs, which commit in both databases or in neither', async () => {
  const blocks = [...read('README.md').matchAll(/```ts\n([\s\S]*?)```/g)].map(([, shown]) => shown)
  const [stock, orders, ...others] = blocks
  const [errorHandler] =
    /^const handleError[\s\S]*?^app\.use\(handleError\)$/m.exec(read('docs/guides/errors-and-retries.md')) ?? []
  expect(readFileSync(program('stock'), 'utf8')).toBe(stock)
  expect(readFileSync(program('orders'), 'utf8')).toBe(orders)
  expect(readFileSync(program('orders'), 'utf8')).toContain(errorHandler)
  expect(errorHandler).toContain('error.answer')
  expect(others).toEqual([])

  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-front-page-'))
  await using server = await startPostgres()
  await using dev = await startDev(folder.path)
  await query(server, 'create database stock')
  const ofStock = { url: server.url.replace(/postgres$/, 'stock') }
  await query(ofStock, "create table items as select 'mug' as sku, 1 as free")
  await query(server, 'create table orders (sku text)')
  const [stockPort, ordersPort, withoutNatsPort, unusedPort] = [
    await freePort(),
    await freePort(),
    await freePort(),
    await freePort(),
  ]
  const urls = {
    STOCK_DATABASE_URL: ofStock.url,
    ORDERS_DATABASE_URL: server.url,
    STOCK_URL: `http://localhost:${stockPort}`,
  }
  const start = (name: string, port: number, setting = dev.setting) =>
    startProgram([program(name)], /started|listens/, { ...setting, ...urls, PORT: `${port}` })
  const order = async (port: number, headers = {}): Promise<readonly unknown[]> => {
    const response = await fetch(`http://localhost:${port}/orders`, { method: 'POST', headers })
    return [response.status, await response.text()]
  }
  await using _stock = await start('stock', stockPort)
  await using _orders = await start('orders', ordersPort)
  const key = { 'Idempotency-Key': 'first' }
  expect(await order(ordersPort, key)).toEqual([201, 'Created'])
  expect(await order(ordersPort, key), 'a repeat').toEqual([201, 'Created'])
  expect(await order(ordersPort)).toEqual([409, expect.stringContaining('"code":"http-409"')])
  await using _withoutNats = await start('orders', withoutNatsPort, {
    VERDICT_NATS_URL: `nats://127.0.0.1:${unusedPort}`,
  })
  expect(await order(withoutNatsPort)).toEqual([503, expect.stringContaining('"code":"unavailable"')])
  await expect.poll(() => query(server, 'select sku from orders')).toEqual([{ sku: 'mug' }])
  await expect.poll(() => query(ofStock, 'select free from items')).toEqual([{ free: 0 }])
})

test('`npm run first` commits a transfer without a server', async () => {
  expect(await printedBy('first')).toBe('[ 30, 70 ]\n')
})

test('the index of the manual links to every page except the runbooks', () => {
  const pages = globSync('*/*.md', { cwd: join(root, 'docs') })
  expect(pages.length).toBeGreaterThan(0)
  expect(pages.filter((page) => !read('docs/README.md').includes(`](${page})`))).toEqual([])
})

test('each script is in the README or in CONTRIBUTING.md', () => {
  const documented = `${read('README.md')}${read('CONTRIBUTING.md')}`
  const missing = Object.keys(scripts).filter(
    (name) => !new RegExp(`npm (run )?(-s )?${name}(?![\\w:])`).test(documented),
  )
  expect(missing.filter((name) => !name.startsWith('check:') && name !== 'prepare')).toEqual([])
  expect(Object.keys(scripts).length).toBeLessThanOrEqual(20)
})

test('`npm run lab` lists its tools, and passes the arguments and the exit code of one on', async () => {
  expect(await printedBy('lab')).toContain('npm run lab -- simulate --seeds')
  const lab = (...args: string[]) => promisify(execFile)(process.execPath, ['infra/lab.ts', ...args], { cwd: root })
  await expect(lab('bench', 'speed')).rejects.toMatchObject({
    code: 2,
    stderr: expect.stringContaining('no benchmark speed'),
  })
  await expect(lab('simulator')).rejects.toMatchObject({ code: 2, stderr: expect.stringContaining('one of simulate,') })
})
