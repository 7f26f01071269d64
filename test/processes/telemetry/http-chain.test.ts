import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { beforeAll, expect, test } from 'vitest'
import { startOptions } from '../../../infra/servers/process.ts'
import type { Emitted, Order } from './http-chain.ts'
import { picture } from './picture.ts'

const both = ['client', 'server'] as const
const copied = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01` }
const foreign = { traceparent: `00-${'c'.repeat(32)}-${'d'.repeat(16)}-01`, baggage: 'a = 1' }
const nested = {
  'fetch, instrumented on both sides': { client: 'fetch', sides: both },
  'fetch, instrumented in the client': { client: 'fetch', sides: ['client'] },
  'fetch, instrumented in the server': { client: 'fetch', sides: ['server'] },
  'fetch, not instrumented': { client: 'fetch', sides: [] },
  'node:http, instrumented on both sides': { client: 'node:http', sides: both },
  'node:http, instrumented in the client': { client: 'node:http', sides: ['client'] },
  'node:http, instrumented in the server': { client: 'node:http', sides: ['server'] },
  'node:http, not instrumented': { client: 'node:http', sides: [] },
  'a copied traceparent': { client: 'fetch', sides: ['server'], headers: copied },
  'a copied traceparent and an instrumented client': { client: 'fetch', sides: both, headers: copied },
  'B3 headers': { client: 'fetch', sides: both, propagator: 'b3' },
  'a propagator that throws': { client: 'fetch', sides: [], propagator: 'broken' },
} satisfies Record<string, Order>
const orders = {
  // The first request loads much code. If it takes 400 ms, the client asks again, which adds a span.
  warmUp: { client: 'fetch', sides: both },
  ...nested,
  unsampled: { client: 'fetch', sides: both, isUnsampled: true },
  unsampledInServer: { client: 'fetch', sides: ['server'], isUnsampled: true },
  foreign: { client: 'fetch', sides: [], headers: foreign },
} satisfies Record<string, Order>

let emitted: Readonly<Record<keyof typeof orders, Emitted>>
beforeAll(async () => {
  const args = [...startOptions, join(import.meta.dirname, 'http-chain.ts'), JSON.stringify(orders)]
  emitted = JSON.parse((await promisify(execFile)(process.execPath, args)).stdout)
})

test.each(Object.keys(nested) as (keyof typeof nested)[])('a chain of requests is nested with %s', (title) => {
  const { spans } = emitted[title]
  const { sides }: Order = nested[title]
  const spansOf = (method: string, service: string): string[] => [
    ...(sides.includes('client') ? [`${method}  CLIENT`] : []),
    `${service}/(http)  CLIENT`,
    `${service}/(http)  SERVER`,
    ...(sides.includes('server') ? [`${method}  SERVER`] : []),
  ]
  const chain = ['transaction  INTERNAL', ...spansOf('POST', 'stock'), ...spansOf('PUT', 'ledger')]
  const tree = chain.map((span, depth) => `${'   '.repeat(depth)}└─ ${span}\n`).join('')
  const seen = picture(spans.filter(({ name }) => /transaction|\(http\)|POST|PUT/.test(name)))
  expect(seen.replaceAll(/ of .*/g, '')).toBe(`trace 1\n${tree}`)
  expect(seen).toContain('ledger/(http)  SERVER of participant  caller=stock')
  expect(new Set(spans.map(({ traceId }) => traceId)).size).toBe(1)
})

test('baggage and trace state reach every route of a chain', () => {
  const headers = { baggage: 'shop=tea', tracestate: 'vendor=1' }
  expect(emitted['fetch, instrumented on both sides'].received).toMatchObject([headers, headers])
  expect(emitted['node:http, instrumented on both sides'].received).toMatchObject([headers, headers])
  expect(emitted.unsampled.received).toMatchObject([headers, headers])
})

test('the routes of an unsampled transaction record no spans', () => {
  expect([...emitted.unsampled.spans, ...emitted.unsampledInServer.spans]).toEqual([])
})

test('a request that names another trace keeps its headers', () => {
  expect(emitted.foreign.received).toMatchObject([foreign, foreign])
})

test('the spans and metrics of a request name its participant at both ends, but not its path, query or headers', () => {
  const { spans, client, server } = emitted['fetch, instrumented on both sides']
  const methods = ['stock/(http)', 'ledger/(http)'].map((name) => ({
    'rpc.system.name': 'verdict',
    'rpc.method': name,
  }))
  expect(client).toEqual(expect.arrayContaining(methods))
  expect(server).toEqual(expect.arrayContaining(methods))
  const own = spans.filter(({ scope }) => scope.startsWith('@verdict/'))
  expect(JSON.stringify([own, client, server])).not.toMatch(/secret|\/4711/)
})
