import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Process } from '../../../infra/servers/process.ts'
import type { Shop } from '../../../infra/shop/shop.ts'
import { Collector, type Manner } from './collector.ts'
import { newKey, submitOrder } from './customer.ts'
import { newOrders } from './order.ts'
import { startPartsShop } from './parts-shop/start.ts'

const load = 12 // orders
const overload = 24 // orders: more spans of checkout than its queue holds
const inFlight = 4
const maxOrderMs = 2_000 // half of what the late collector takes, a fifth of what an exporter waits for one
const maxStopMs = 5_000 // two for the last telemetry, and the rest for what a stop takes without
const maxQueuedSpans = 40
const maxBatchSpans = 20
// Longer than all orders take: after each export that fails, OpenTelemetry sends one more at a time, up to 30.
const exportTimeoutMs = '60000'

const bad: readonly Manner[] = [
  'refuses connections',
  'never answers',
  'answers late',
  'answers 500',
  'answers garbage',
]

let collector: Collector
let shop: Shop
/** One process of each kind exports telemetry: a replica, a participant, and a client with an HTTP server. */
let exporting: readonly Process[]
let telemetry: Readonly<Record<string, string>>

beforeAll(async () => {
  collector = await Collector.start()
  telemetry = {
    OTEL_EXPORTER_OTLP_ENDPOINT: collector.url,
    OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json',
    OTEL_TRACES_SAMPLER: 'always_on',
    OTEL_BSP_SCHEDULE_DELAY: '50',
    OTEL_METRIC_EXPORT_INTERVAL: '500',
    OTEL_METRIC_EXPORT_TIMEOUT: '500',
  }
  shop = await startPartsShop()
  exporting = [shop.replicas[0], shop.payments[0], shop.checkout].filter((service) => service !== undefined)
  await placeMany() // the first orders of the other services are slow
})
afterAll(async () => {
  await shop.stop()
  await collector[Symbol.asyncDispose]()
})

/** Places orders, each of which must be committed, and returns how long each customer waited. */
async function placeMany(count = load): Promise<number[]> {
  const orders = newOrders(count).values()
  const waitsMs: number[] = []
  const customer = async (): Promise<void> => {
    for (const order of orders) {
      const key = await newKey(shop)
      const startedAtMs = performance.now()
      expect(await submitOrder(shop, key, order)).toMatchObject({ outcome: 'committed', replayed: false })
      waitsMs.push(performance.now() - startedAtMs)
    }
  }
  await Promise.all(Array.from({ length: inFlight }, customer))
  return waitsMs
}

/** Starts the exporting services anew, with these variables from now on. */
async function restart(environment: Readonly<Record<string, string>>): Promise<void> {
  await terminate()
  await Promise.all(exporting.map((service) => service.start(environment)))
}

/** Stops the exporting services at once, and returns the duration and exit code of each stop. */
async function terminate(): Promise<
  { readonly name: string; readonly code: number | null; readonly tookMs: number }[]
> {
  return await Promise.all(
    exporting.map(async (service) => {
      const startedAtMs = performance.now()
      const code = await service.terminate()
      return { name: service.name, code, tookMs: performance.now() - startedAtMs }
    }),
  )
}

test.each(bad)('a collector that %s neither fails nor blocks orders, and does not delay a shutdown', async (manner) => {
  await collector.become(manner)
  await restart(telemetry)
  const waitsMs = await placeMany()
  const { requests } = collector
  const stops = await terminate()

  if (manner !== 'refuses connections') expect(requests).toBeGreaterThan(0)
  expect(Math.max(...waitsMs)).toBeLessThan(maxOrderMs)
  expect(stops.map(({ name, code }) => ({ name, code }))).toEqual(stops.map(({ name }) => ({ name, code: 0 })))
  expect(Math.max(...stops.map(({ tookMs }) => tookMs))).toBeLessThan(maxStopMs)
  // The log of a service must explain why there are no traces.
  for (const { name } of stops)
    expect(readFileSync(join(shop.folder, `${name}.log`), 'utf8')).toMatch(/OpenTelemetry: |telemetry/)
})

test('a service buffers no more spans than its queue holds while the collector accepts none', async () => {
  await collector.become('never answers')
  await restart({
    ...telemetry,
    OTEL_BSP_MAX_QUEUE_SIZE: String(maxQueuedSpans),
    OTEL_BSP_MAX_EXPORT_BATCH_SIZE: String(maxBatchSpans),
    OTEL_BSP_EXPORT_TIMEOUT: exportTimeoutMs,
    OTEL_EXPORTER_OTLP_TIMEOUT: exportTimeoutMs,
  })
  await placeMany(overload)
  await collector.become('works')
  await terminate() // what is left is exported

  const made = 3 * overload // by checkout: each order, its calls, and its commit
  expect(made).toBeGreaterThan(maxQueuedSpans + maxBatchSpans)
  const taken = [...collector.queuedSpans]
  expect(taken.map(([sender]) => sender)).toContainEqual(expect.stringMatching(/^checkout /))
  expect(taken.filter(([, spans]) => spans > maxQueuedSpans + maxBatchSpans)).toEqual([])
})
