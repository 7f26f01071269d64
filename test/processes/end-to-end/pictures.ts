/**
 * Makes the pictures of docs/operate/monitoring.md and docs/guides/tracing.md: photographs the console, places orders
 * in the shop, and photographs the pages that a trace backend shows of them. It takes a quarter of an hour, because
 * the console's charts need that much history.
 */
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Browser, Page } from 'playwright-core'
import { until } from '../../../infra/servers/until.ts'
import { type Trace, TraceBackend } from '../../../infra/traces/backend.ts'
import { startChromium } from '../console/chromium.ts'
import { photographConsole, photographTransactions } from '../console/picture.ts'
import { startQuickstart } from '../telemetry/quickstart.ts'
import { startPartsShop } from './parts-shop/start.ts'
import { committed, recovered, refused, takenUp, takeUpOf, traceOf } from './traced-transactions.ts'

const folder = join(import.meta.dirname, '..', '..', '..', 'docs', 'pictures')
const warmUpOrders = 30
const quietMs = 1_500 // several times as long as a service buffers its spans
const pageWidth = 1_500 // with a menu, which is left out
const barPixels = 32 // above the picture
const paddingPixels = 12 // between its left side and the names
const headPixels = 248 // in it, above and below the rows
const rowPixels = 40
/** The page cuts the names of nested spans off; all its parts lie in a shadow root. */
const widenNames = `
  for (const { shadowRoot } of document.querySelectorAll('*'))
    shadowRoot?.append(Object.assign(document.createElement('style'), { textContent: '.w-\\\\[200px\\\\] { width: 330px }' }))
`

mkdirSync(folder, { recursive: true })
await using browser = await startChromium()
await photographConsole(browser, folder)
await photographTransactions(browser, folder)
await photographTraces(browser)
await photographOrder(browser)

async function photographOrder(browser: Browser): Promise<void> {
  await using backend = await TraceBackend.start()
  await using running = new AsyncDisposableStack()
  const order = await startQuickstart(running, backend.environment)
  for (let count = 0; count < warmUpOrders; count += 1) await order()
  await sleep(quietMs)
  await order()
  const last = async (): Promise<Trace | undefined> => {
    const traces = await backend.traces('name = transaction', warmUpOrders + 1)
    return traces.length > warmUpOrders ? traces[0] : undefined
  }
  await photograph(browser, backend, await waitForStableTrace(last), 'committed')
}

async function photographTraces(browser: Browser): Promise<void> {
  await using backend = await TraceBackend.start()
  await using shop = await startPartsShop({
    preload: join(import.meta.dirname, 'crash-points.ts'),
    environment: backend.environment,
  })
  // The first ones open connections and load code, and would be no picture of all the others.
  for (let order = 0; order < warmUpOrders; order += 1) await committed(shop)
  for (const story of [refused, recovered]) {
    const id = await story(shop)
    await photograph(browser, backend, await waitForStableTrace(() => traceOf(backend, id)), story.name)
  }
  const id = await takenUp(shop, backend)
  await photograph(browser, backend, await waitForStableTrace(() => takeUpOf(backend, id)), 'taken-up', 'take up')
}

/** Waits until the trace stops growing, because no service marks its last span. */
async function waitForStableTrace(look: () => Promise<Trace | undefined>): Promise<Trace> {
  for (let count = 0; ;) {
    const { spans, ...trace } = await until(look)
    if (spans.length === count) return { spans, ...trace }
    count = spans.length
    await sleep(quietMs)
  }
}

/** Its page, with the links of the span that `linked` names beside it. */
async function photograph(
  browser: Browser,
  backend: TraceBackend,
  { traceId, spans }: Trace,
  name: string,
  linked?: string,
): Promise<void> {
  const known = new Set(spans.map(({ spanId }) => spanId))
  const missing = spans.filter(({ parentSpanId }) => parentSpanId !== undefined && !known.has(parentSpanId))
  const height = headPixels + (spans.length + missing.length) * rowPixels
  const page = await browser.newPage({ viewport: { width: pageWidth, height: barPixels + height } })
  await page.goto(backend.pageOf(traceId))
  const corner = page.getByText('Span Name')
  await corner.waitFor()
  await page.getByText('512.0 MB').waitFor() // the width of the menu depends on this text about the backend's memory
  await page.evaluate(widenNames)
  if (linked !== undefined) await showLinks(page, linked)
  const left = ((await corner.boundingBox())?.x ?? 0) - paddingPixels
  const path = join(folder, `trace-${name}.png`)
  await page.screenshot({ path, clip: { x: left, y: barPixels, width: pageWidth - left, height } })
  await page.close()
  console.log(path)
}

/** Opens the details of a span, and shows only its links. */
async function showLinks(page: Page, span: string): Promise<void> {
  await page.getByText(span, { exact: true }).last().click()
  for (const section of ['Timing', /^Attributes \(/, /^Links \(/]) await page.getByText(section).last().click()
}
