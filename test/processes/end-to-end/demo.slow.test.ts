import { type ChildProcess, spawn } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { afterAll, describe, expect, onTestFinished, test } from 'vitest'
import { AuditTally, type Totals } from '../../../infra/demo/audit-tally.ts'
import { customers } from '../../../infra/demo/customers.ts'
import { latencyTable, splitByOutages } from '../../../infra/demo/latencies.ts'
import { findLoyaltyServer } from '../../../infra/demo/loyalty-server.ts'
import { repeatOrders } from '../../../infra/demo/without-transactions.ts'
import { canRunServers } from '../../../infra/servers/cluster.ts'
import { startOptions } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import stock from '../../../services/inventory/stock.json' with { type: 'json' }
import accounts from '../../../services/payments/accounts.json' with { type: 'json' }
import { importsOf } from '../../repository/sources.ts'
import { newOrder, newOrders, penniless, soldOut } from './order.ts'
import { StartedProcesses } from './started-processes.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const folder = mkdtempSync(join(tmpdir(), 'verdict-orders-'))
const plenty = 200 // enough load for each disaster, so that a service killed in a bad moment is killed again
// Refused orders cost little, so they make up most of the load before the first disaster.
const withoutMoney = 6
const withoutStock = 94
const canListProcesses = existsSync('/proc/self/stat')
const hasLoyalty = (await findLoyaltyServer()) !== undefined
const many = 100 // not placed before the interrupt comes

afterAll(() => rmSync(folder, { recursive: true }))

/** The demo as a process. `text` is its output so far. */
class Demo {
  text = ''
  readonly #child: ChildProcess
  /** Emits `change` when the demo prints something or ends. */
  readonly #changes = new EventEmitter()
  #isClosed = false

  constructor(...args: string[]) {
    const program = [...startOptions, join(root, 'infra', 'demo', 'main.ts'), ...args]
    const child = spawn(process.execPath, program, { cwd: root, stdio: ['ignore', 'pipe', 'pipe'] })
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk: Buffer) => {
        this.text += chunk
        this.#changes.emit('change')
      })
    }
    child.once('close', () => {
      this.#isClosed = true
      this.#changes.emit('change')
    })
    this.#child = child
    onTestFinished(() => this.end())
  }

  get pid(): number {
    return this.#child.pid ?? 0
  }

  /** Waits until the demo prints this text. @throws Error if it exits first. */
  async waitForOutput(text: string): Promise<void> {
    while (!this.text.includes(text)) {
      if (this.#isClosed) throw new Error(`The demo never printed ${text}: ${this.text}`)
      await once(this.#changes, 'change')
    }
  }

  /** What a terminal does at Ctrl-C. */
  interrupt(): void {
    this.#child.kill('SIGINT')
  }

  /** Stops it gracefully, when a test failed in the middle. */
  async end(): Promise<void> {
    this.#child.kill('SIGTERM')
    await this.exitCode()
  }

  async exitCode(): Promise<number | null> {
    if (this.#child.exitCode === null && this.#child.signalCode === null) await once(this.#child, 'close')
    return this.#child.exitCode
  }
}

function orderFile(name: string, lines: readonly unknown[]): string {
  const file = join(folder, name)
  writeFileSync(file, lines.map((line) => (typeof line === 'string' ? line : JSON.stringify(line))).join('\n'))
  return file
}

/**
 * Interrupts the demo, which has at least so many data folders, and checks that it exits with this code and leaves
 * nothing behind.
 */
async function expectCleanInterrupt(demo: Demo, folders: number, code: number): Promise<void> {
  const found = new StartedProcesses(demo.pid)
  expect(found.folders.size).toBeGreaterThanOrEqual(folders)
  demo.interrupt()
  const timer = setInterval(() => found.count(), 100)
  expect(await demo.exitCode(), demo.text).toBe(code)
  clearInterval(timer)
  expect(found.pids.size).toBeGreaterThan(folders)
  await until(() => [...found.pids].every((pid) => !existsSync(`/proc/${pid}`)))
  expect([...found.folders].filter((path) => existsSync(path))).toEqual([])
}

describe('npm run demo', () => {
  test('survives each disaster with its books in balance, and Ctrl-C while it keeps running leaves nothing behind', async () => {
    const poor = Array.from({ length: withoutMoney }, () => newOrder({ customer: penniless }))
    const late = Array.from({ length: withoutStock }, () => newOrder({ sku: soldOut }))
    const file = orderFile('orders.jsonl', [...poor, ...late, ...newOrders(plenty)])
    const demo = new Demo(...(canListProcesses ? ['--keep'] : []), '--orders', file)
    if (canListProcesses) {
      await demo.waitForOutput('The shop is still running')
      await expectCleanInterrupt(demo, hasLoyalty ? 4 : 3, 0)
    }
    const code = await demo.exitCode()
    expect(demo.text).toContain(canRunServers() ? 'with `verdict server`' : 'on one message broker')
    expect(demo.text).toMatch(/kill -9: coordinator-\w+ \(pid \d+\)\n.*coordinator-\w+ took over/)
    expect(demo.text).toMatch(/kill -9: payments-1 \(pid \d+\) with [1-9]\d* orders? in the middle of a commit/)
    expect(demo.text).toMatch(/kill -9: orders \(pid \d+\) with [1-9]\d* orders? in the middle of a commit/)
    if (hasLoyalty)
      expect(demo.text).toMatch(/kill -9: loyalty \(pid \d+\) with [1-9]\d* orders? in the middle of a commit/)
    else expect(demo.text).toContain('skipping the loyalty service')
    expect(demo.text).toContain(`refused insufficient-funds: ${withoutMoney}\n`)
    // The killed server can lose the responses that are under way. Their orders are refused with the status alone.
    const lost = Number(/refused http-409: (\d+)\n/.exec(demo.text)?.[1] ?? 0)
    expect(lost).toBeLessThanOrEqual(customers)
    expect(demo.text).toContain(`refused out-of-stock: ${withoutStock - lost}\n`)
    expect(demo.text).toMatch(/the services' totals agreed in all \d+ audits, [1-9]\d* of them under load\n/)
    expect(demo.text).toMatch(/audits that were unavailable.*: \d+\n/)
    expect(demo.text).toContain('The books balance.')
    if (canListProcesses) expect(demo.text).not.toContain('Without a transaction')
    expect(code).toBe(0)
  })

  test('shows what one kill costs without a transaction, and still exits with 0', async () => {
    const orders = Array.from({ length: 8 }, () => newOrder({ cents: 700, quantity: 2 }))
    const demo = new Demo('--no-loyalty', '--orders', orderFile('few.jsonl', orders))
    expect(await demo.exitCode(), demo.text).toBe(0)
    const [withVerdict, without = ''] = demo.text.split('Without a transaction: ')
    expect(withVerdict).toMatch(/undisturbed, one at a time +1 /)
    expect(withVerdict).toContain('The books balance.')
    expect(withVerdict).not.toContain('Lost:')
    const lost = without.split('is only in payments and inventory\n').length - 1
    expect(lost).toBeGreaterThan(0)
    expect(without).toContain(`Lost: $${7 * lost}.00 and ${2 * lost} items, taken for ${lost} order`)
    expect(without).toContain(`1 kill lost $${7 * lost}.00 and ${2 * lost} items.`)
  })

  test.skipIf(!canListProcesses).each([
    { when: 'while it starts', seen: 'starting two PostgreSQL servers', folders: 0 },
    { when: 'while the coordinators start', seen: 'starting three coordinators', folders: 3 },
    { when: 'while orders are placed', seen: 'Killing the leading coordinator', folders: 3 },
  ])('Ctrl-C $when leaves no process and no folder behind', async ({ seen, folders }) => {
    const demo = new Demo('--keep', '--no-loyalty', '--orders', orderFile('many.jsonl', newOrders(many)))
    await demo.waitForOutput(seen)
    await expectCleanInterrupt(demo, folders, 130)
  })

  test.each([
    { what: 'a line that is no JSON', lines: [newOrder(), 'one apple'], message: 'line 2: this is not JSON' },
    {
      what: 'a line without a price',
      lines: [newOrder(), newOrder(), { ...newOrder(), cents: undefined }],
      message: 'line 3: quantity or cents is not a whole number above 0',
    },
    { what: 'a line that is no order, after an empty one', lines: ['', 'null'], message: 'line 2: orderId' },
    {
      what: 'an order twice',
      lines: [newOrder({ orderId: 'one' }), newOrder({ orderId: 'one' })],
      message: 'order one twice',
    },
    { what: 'no order', lines: [], message: 'has no orders' },
  ])('reports what is wrong with a file that has $what', async ({ lines, message }) => {
    const demo = new Demo('--orders', orderFile('bad.jsonl', lines))
    expect(await demo.exitCode()).toBe(2)
    expect(demo.text).toContain(message)
  })

  test('refuses an unknown algorithm before it starts anything', async () => {
    const demo = new Demo('--consensus', 'zab')
    expect(await demo.exitCode()).toBe(2)
    expect(demo.text).toMatch(/^--consensus must be raft or paxos, not zab\.\n/)
  })
})

test('the comparison repeats only orders that the shop has no reason to refuse', () => {
  const affordable = newOrder({ customer: 'customer-002', sku: 'item-02' })
  const repeated = repeatOrders([
    { outcome: 'committed', order: { ...affordable, customer: 'customer-001', cents: accounts['customer-001'] } },
    { outcome: 'committed', order: { ...affordable, sku: 'item-01', quantity: stock['item-01'] } },
    { outcome: 'refused', order: affordable },
    { outcome: 'committed', order: affordable },
  ])
  expect(repeated).toEqual([{ ...affordable, orderId: 'extra-order-1' }])
})

test('the latency of an order that overlaps an outage is reported separately', () => {
  const waits = [
    { fromMs: 0, toMs: 10 },
    { fromMs: 90, toMs: 110 },
    { fromMs: 50, toMs: 2_050 },
    { fromMs: 190, toMs: 220 },
    { fromMs: 300, toMs: 310 },
  ]
  const table = latencyTable({ ...splitByOutages(waits, [{ fromMs: 100, toMs: 200 }]), empty: [] })
  expect(table.slice(1).map((row) => row.split(/ {2,}/))).toEqual([
    ['during', '3', '30 ms', '2,000 ms'],
    ['between', '2', '10 ms', '10 ms'],
  ])
})

describe('the audits while orders are placed', () => {
  const right: Totals = { placed: { orders: 2, cents: 300, items: 5 }, paidCents: 300, reservedItems: 5, earnings: 2 }
  const busy = { committed: 2, inFlight: 1 }

  test.each([
    { totals: { ...right, paidCents: 200 }, found: '300 cents were ordered and 200 paid' },
    { totals: { ...right, reservedItems: 6 }, found: '5 items were ordered and 6 reserved' },
    { totals: { ...right, earnings: 1 }, found: '2 orders were placed and 1 earned points' },
    { totals: right, committed: 3, found: '3 orders were confirmed and 2 placed' },
  ])('fail the run if $found', ({ totals, committed = 2, found }) => {
    const tally = new AuditTally()
    tally.add(totals, { ...busy, committed })
    tally.add(right, busy)
    expect(tally.problem(2)).toBe(`1 of 2 audits found wrong sums, for example: ${found}`)
  })

  test('tolerate an unavailable snapshot, unless it is the last one or too few succeed under load', () => {
    const tally = new AuditTally()
    tally.add(right, busy)
    tally.addFailure('orders is down.', false)
    expect(tally.problem(500)).toBe('the audit after the last order failed: orders is down.')
    tally.add(right, { ...busy, inFlight: 0 })
    expect(tally.problem(500)).toBeUndefined()
    expect(tally.problem(1_000)).toBe('only 1 audits succeeded under load, and 2 are needed. orders is down.')
  })

  test('fail a run of the default length if none succeeds under load', () => {
    const tally = new AuditTally()
    tally.add(right, { ...busy, inFlight: 0 })
    expect(tally.problem(99)).toBeUndefined()
    expect(tally.problem(100)).toContain('only 0 audits succeeded under load')
  })

  test('fail the run if a snapshot is refused', () => {
    const tally = new AuditTally()
    tally.addFailure('No snapshot can be taken.', true)
    tally.add(right, busy)
    expect(tally.problem(2)).toBe('an audit was refused: No snapshot can be taken.')
  })
})

test('the audit shares no code with what it audits', () => {
  const read = new Map<string, readonly string[]>()
  const follow = (path: string): void => {
    if (read.has(path)) return
    const imports = importsOf(readFileSync(path, 'utf8'))
    read.set(path, imports)
    for (const specifier of imports) if (specifier.startsWith('.')) follow(join(dirname(path), specifier))
  }
  follow(join(root, 'infra', 'demo', 'audit.ts'))
  const files = [...read.keys()].map((path) => relative(root, path).replaceAll('\\', '/'))
  expect(files.toSorted()).toEqual(
    ['audit-inventory.ts', 'audit-loyalty.ts', 'audit.ts'].map((name) => `infra/demo/${name}`),
  )
  const others = [...read.values()].flat().filter((specifier) => !specifier.startsWith('.'))
  expect(new Set(others)).toEqual(new Set(['node:fs', 'node:util', 'lmdb', 'msgpackr', 'mysql2/promise', 'pg']))
})
