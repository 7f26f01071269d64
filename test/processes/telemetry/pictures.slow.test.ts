import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename } from 'node:path'
import type { ScopeMetrics } from '@opentelemetry/sdk-metrics'
import type { ReadableSpan } from '@opentelemetry/sdk-trace'
import { conventions, labels, spanAttributes, spanEvents } from '@verdict/protocol/telemetry'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { spanLinks } from '../../../infra/reference-generator/span-links.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { until } from '../../../infra/servers/until.ts'
import { spanAttributes as logAttributes } from '../../../packages/raft/src/telemetry/names.ts'
import { Catalogue } from './catalogue.ts'
import { picture, seenOf } from './picture.ts'
import { Recorded } from './recorded.ts'
import { fileOf, pictures, scenarios } from './scenarios.ts'
import { Shop } from './shop.ts'

// TELEMETRY_REWRITE=1 writes down what is seen now. Read the difference before you commit it: it is what the test is
// about.
const isRewriting = process.env['TELEMETRY_REWRITE'] === '1'
const path = new URL('emitted.json', import.meta.url)
const pictured = Object.keys(scenarios).filter((name) => scenarios[name]?.pictured !== false)

let server: PostgresServer
beforeAll(async () => {
  server = await startPostgres()
})
afterAll(() => server.stop())

interface Emitted {
  readonly spans: readonly ReadableSpan[]
  readonly scopes: readonly ScopeMetrics[]
}

const played = new Map<string, Emitted>()

/** What a scenario emits: it happens once, for all tests. */
async function play(name: string): Promise<Emitted> {
  const known = played.get(name)
  if (known !== undefined) return known
  const { settings, happen } = scenarios[name] ?? {}
  using recorded = new Recorded()
  await using shop = await Shop.open(server.url, settings)
  recorded.forget()
  await happen?.(shop)
  await until(() => recorded.open === 0)
  const emitted = { spans: recorded.spans, scopes: await recorded.scopes() }
  played.set(name, emitted)
  return emitted
}

describe('the traces of', () => {
  test.each(pictured)('%s match their picture', async (name) => {
    const seen = picture((await play(name)).spans.map(seenOf))
    if (isRewriting) writeFileSync(fileOf(name), seen)
    else expect(seen).toBe(readFileSync(fileOf(name), 'utf8'))
  })

  test('all stored pictures are checked', () => {
    expect(readdirSync(pictures).toSorted()).toEqual(pictured.map((name) => basename(fileOf(name))).toSorted())
  })
})

describe('the emitted telemetry', () => {
  const emitted = new Catalogue()
  beforeAll(async () => {
    for (const name of Object.keys(scenarios)) {
      const { spans, scopes } = await play(name)
      emitted.addSpans(spans)
      emitted.addMetrics(scopes)
    }
  }, 120_000)

  test('matches emitted.json, from which `npm run reference` makes the tables of spans, events and metrics', () => {
    const { spans, events, metrics } = emitted
    if (isRewriting) writeFileSync(path, `${JSON.stringify({ spans, events, metrics }, null, 2)}\n`)
    else expect({ spans, events, metrics }).toEqual(JSON.parse(readFileSync(path, 'utf8')))
  })
  test('matches the documented links and the declared events', () => {
    expect(spanLinks.map(({ from, to }) => `${from} | ${to}`).toSorted()).toEqual(emitted.links)

    expect(emitted.events.map((line) => line.split(' | ')[0])).toEqual(
      expect.arrayContaining(Object.values<string>(spanEvents)),
    )
  })
  test('uses exactly the declared attributes', () => {
    const names = [conventions, spanAttributes, labels, logAttributes].flatMap((own) => Object.values<string>(own))
    const own = emitted.attributes.filter((name) => !name.startsWith('exception.'))
    expect(own).toEqual(names.toSorted())
  })
})
