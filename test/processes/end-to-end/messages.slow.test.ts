import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { encodePacket } from '@verdict/protocol'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { placeOrders } from '../../../infra/demo/customers.ts'
import { Ledger } from '../../../infra/demo/ledger.ts'
import { startOptions } from '../../../infra/servers/process.ts'
import { until } from '../../../infra/servers/until.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import { Books } from './books.ts'
import { newKey, submitOrder } from './customer.ts'
import { ForeignClient, hostilePayloads, unreadable } from './foreign-client.ts'
import { frameOf } from './frames.ts'
import { MessageRecorder } from './message-recorder.ts'
import { newOrder, newOrders, penniless } from './order.ts'
import { startPartsShop } from './parts-shop/start.ts'

const root = join(import.meta.dirname, '..', '..', '..')
const inFlight = 8

/** The messages that a shop always sends within half a minute. `abort`, `hazard` and sweeps are rarer. */
const everyday = [
  ...['hello', 'call', 'release', 'commit', 'look', 'status', 'prepare', 'outcome', 'vote', 'ack', 'announce', 'raft'],
  ...['result', 'decided'],
]

let shop: Shop
let books: Books
let tap: MessageRecorder
let stranger: ForeignClient
const ledger = new Ledger()
const over = new AbortController()

beforeAll(async () => {
  shop = await startPartsShop()
  books = new Books(shop)
  tap = await MessageRecorder.on(shop.nats.url)
  stranger = await ForeignClient.on(shop.nats.url)
})
afterAll(async () => {
  over.abort()
  await tap.stop()
  await stranger.stop()
  await shop.stop()
})

test('every message is in the table of messages, also while services are killed and restarted', async () => {
  const orders = [newOrder({ customer: penniless }), ...newOrders(24)]
  const placing = placeOrders(orders, inFlight, () => shop.checkoutUrl, ledger, over.signal)
  await until(() => ledger.entries.length > 5)
  const leader = await until(() => shop.leader())
  await Promise.all([leader.service.kill(), shop.orders.kill()])
  await Promise.all([leader.service.start(), shop.orders.start()])
  await placing
  const cli = join(root, 'packages', 'cli', 'src', 'main.ts')
  const args = [...startOptions, cli, 'status', '--servers', shop.nats.url]
  expect((await promisify(execFile)(process.execPath, args)).stdout).toContain('leader')
  await books.closed()
  expect(await books.audit(ledger)).toMatchObject({ code: 0 })
  expect([...tap.messages]).toEqual(expect.arrayContaining(everyday))
  expect(tap.strangers).toEqual([])
})

test.each([
  { what: 'a subject that is not in the table', subject: 'verdict.v1.gossip.main', message: 'hello' },
  { what: 'a message on the subject of another one', subject: 'verdict.v1.hello.main.stranger', message: 'status' },
] as const)('and $what would be noticed', async ({ subject, message }) => {
  await stranger.publish(subject, frameOf(encodePacket({ request: 0, message: { type: message } })))
  await until(() => tap.strangers.some((found) => found.startsWith(subject)))
})

describe('an undecodable message', () => {
  test.each(Object.entries(hostilePayloads))('does no harm on any subject: %s', async (_, payload) => {
    const pids = shop.services().map(({ pid }) => pid)
    const subjects = [...tap.received.values()].map(({ subject }) => subject)
    expect(subjects.length).toBeGreaterThan(everyday.length - 3)
    for (const subject of subjects) await stranger.publish(subject, payload)
    const order = newOrder()
    const { outcome } = await submitOrder(shop, await newKey(shop), order)
    ledger.record({ order, outcome }, 0)
    expect(outcome).toBe('committed')
    expect(shop.services().map(({ pid }) => pid)).toEqual(pids)
  })

  const requests = [
    'v.hello.<group name>.o',
    'v.call.p.o',
    'v.call.p.i.o',
    'v.group.g.o',
    'v.look.g.o',
    'v.status.g.r.o',
  ]

  test.each(requests)('is answered with a failure if it is a request on %s', async (written) => {
    const { subject } = await until(() => tap.received.get(written))
    const own = subject.replace(/\.[^.]+$/, '.stranger')
    for (const payload of Object.values(unreadable)) {
      const answer = stranger.sendRequest(own, payload)
      expect(await until(answer)).toBe('failure')
    }
  })

  test('is counted in the log of the coordinators', () => {
    const logs = shop.replicas.map(({ name }) => readFileSync(join(shop.folder, `${name}.log`), 'utf8'))
    expect(logs.join('\n')).toMatch(/"dropped":\d+,"msg":"dropped an unusable message"/)
  })

  test('changes no data, so the books balance', async () => {
    await books.closed()
    expect(await books.audit(ledger)).toMatchObject({ code: 0 })
  })
})
