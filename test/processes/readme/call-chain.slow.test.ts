import { randomUUID } from 'node:crypto'
import { mkdtempDisposableSync, readFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { audit } from '../../../examples/call-chain/audit.ts'
import { createDatabases } from '../../../infra/examples/example.ts'
import { startPostgres } from '../../../infra/servers/postgres.ts'
import { outputOfExample } from './example.ts'
import { root, startDev } from './program.ts'

const running = new AsyncDisposableStack()
let databases: Parameters<typeof audit>[0]
let urls: Readonly<Record<string, string>>
let output: string

beforeAll(async () => {
  urls = await createDatabases('call-chain', running.use(await startPostgres()))
  const open = (name: string): pg.Pool =>
    running.adopt(new pg.Pool({ connectionString: urls[`${name}_DATABASE_URL`] }), (pool) => pool.end())
  databases = { orders: open('ORDERS'), stock: open('STOCK'), ledger: open('LEDGER') }
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-example-'))
  await using dev = await startDev(folder.path)
  output = await outputOfExample('call-chain', folder.path, { ...dev.setting, ...urls, ORDERS: '6' })
})
afterAll(() => running.disposeAsync())

const numbersIn = (pattern: RegExp): number[] => pattern.exec(output)?.slice(1).map(Number) ?? []

test.each(['orders', 'stock', 'ledger'])('%s has at most four lines of Verdict, and all are marked', (name) => {
  const lines = readFileSync(join(root, 'examples/call-chain', `${name}.ts`), 'utf8').split('\n')
  const added = lines.filter(
    (line) =>
      !line.startsWith('import ') &&
      /verdict|startService|callers|participant|joinHttp|postgres\(|\.serve\(|\.cause/i.test(line),
  )
  expect(added.filter((line) => !line.includes(' // Verdict'))).toEqual([])
  expect(added.length).toBeGreaterThan(0)
  expect(added.length).toBeLessThanOrEqual(4)
})

test('an order commits in all three services, and one that the last service or the guard refuses leaves no rows', () => {
  const cannotPay = 'acme cannot pay 180000000 cents.'
  const responses = [...output.matchAll(/^ {2}Response: (\d+) (.*)/gm)]
  expect(responses.map(([, status, body = '']) => [Number(status), JSON.parse(body)])).toMatchObject([
    [201, { cents: 1800 }],
    [402, { message: cannotPay }],
    [403, { message: 'Forbidden resource' }],
    [402, { message: cannotPay }],
  ])
  expect(output.match(/Orders: .*/g)).toEqual(Array(4).fill('Orders: 1. Reservations: 1. Charges: 1.'))
})

test.each([
  ['ledger', /^(201|503) /], // the first call to a service is sent again, so the restarted process may serve it
  ['stock', /^503 /],
  ['orders', /^no response$/],
])('the kill of %s interrupts an order that has written there', (name, response) => {
  const [open] = numbersIn(new RegExp(`Killed ${name} with SIGKILL. Its transactions with uncommitted writes: (\\d+)`))
  expect(open).toBeGreaterThan(0)
  expect(new RegExp(`Restarted ${name}. Response to an interrupted order: (.*)`).exec(output)?.[1]).toMatch(response)
})

test('after the kills, the databases have the same orders, and as many as the responses allow', async () => {
  const [placed = 0, refused, , unknown = 0] = numbersIn(/(\d+) placed, (\d+) refused, (\d+) aborted, (\d+) unknown/)
  expect(placed).toBeGreaterThan(4 * 6)
  expect(refused).toBeGreaterThan(3)
  const { rows } = await databases.orders.query('select id, tenant, quantity from orders order by id')
  expect((await databases.stock.query('select id, tenant, quantity from reservations order by id')).rows).toEqual(rows)
  const charges = await databases.ledger.query('select id, tenant, cents / 900 as quantity from charges order by id')
  expect(charges.rows).toEqual(rows)
  expect(rows.length).toBeGreaterThanOrEqual(placed)
  expect(rows.length).toBeLessThanOrEqual(placed + unknown)
  expect(output).toContain('The books of every tenant balance, and no prepared transaction is left.')
})

test('the rehearsal of `npm test` passes without NATS, and leaves the books as they were', async () => {
  const { scripts } = JSON.parse(readFileSync(join(root, 'examples/call-chain/package.json'), 'utf8'))
  const args = scripts.test.replace('tsc && node ', '').split(' ')
  const before = await audit(databases, new Map())
  using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-example-'))
  expect(await outputOfExample('call-chain', folder.path, urls, args)).toContain('4 of 4 scenes ran, 0 of them')
  expect(await audit(databases, new Map())).toEqual(before)
})

test('the audit finds lost, partial and refused orders, books that do not balance, and prepared transactions', async () => {
  const [lost, partial] = [randomUUID(), randomUUID()]
  const [{ id: stored }] = (await databases.orders.query('select id from orders limit 1')).rows
  await databases.orders.query("insert into orders values ($1, 'hooli', 'mug', 1)", [partial])
  await databases.stock.query("begin; prepare transaction 'forgotten'")
  onTestFinished(async () => {
    await databases.orders.query('delete from orders where id = $1', [partial])
    await databases.stock.query("rollback prepared 'forgotten'")
  })
  const outcomes = new Map([
    [lost, 'placed'],
    [partial, 'unknown'],
    [stored, 'refused'],
  ] as const)
  expect((await audit(databases, outcomes)).problems).toEqual([
    `Order ${lost} (placed) is in 0 of 3 databases.`,
    `Order ${partial} (unknown) is in 1 of 3 databases.`,
    `Order ${stored} (refused) is in 3 of 3 databases.`,
    'The books of hooli do not balance.',
    'The prepared transaction forgotten is left in stock.',
  ])
})
