import { expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { describeEntries, matches, type RouteEntry, readEntry } from '../src/http/route-list.ts'
import { readRoutes } from '../src/http/routes.ts'

function entryOf(text: string): RouteEntry {
  const entry = readEntry(text)
  if (entry === undefined) throw new Error(`${text} is not a route`)
  return entry
}

test.each([
  'POST /items/:sku/holds',
  'POST /items/{sku}/holds',
  'POST /items/[sku]/holds',
  'POST /items/<sku>/holds',
  'post /items/:sku/holds',
  'POST\t/items/:sku/holds/',
  'ALL /items/:sku/holds',
  'any /items/:sku/holds',
])('the entry %j matches its route, and no longer or shorter path', (text) => {
  const { pattern, fault } = entryOf(text)
  const paths = ['/items/mug/holds', '/items/holds', '/items/a/b/holds', '/items/mug/holds/1', '/items/../holds']
  expect(paths.filter((path) => matches(pattern, 'POST', path))).toEqual(['/items/mug/holds'])
  expect(matches(pattern, 'DELETE', '/items/mug/holds')).toBe(!/^post/i.test(text))
  expect(fault).toBeUndefined()
})

test.each([
  ['GET /', '/'],
  ['* /*', '/a/b'],
  ['GET /café', '/caf%C3%A9'],
  ['GET /caf%C3%A9', '/caf%C3%A9'],
  ['GET /v1/items:batch', '/v1/items:batch'],
  ['GET /odata/$metadata', '/odata/$metadata'],
])('the entry %j matches %s without a warning', (text, path) => {
  const { pattern, fault } = entryOf(text)
  expect([matches(pattern, 'GET', path), fault]).toEqual([true, undefined])
})

test.each([
  ['PSOT /items', 'PSOT is not an HTTP method'],
  ['GET /items/{id}.json', '{id}.json is not a parameter'],
  ['GET /items/<int:id>', '<int:id> is not a parameter'],
  ['GET /files/[...path]', '[...path] is not a parameter'],
  ['GET /items#top', 'no request with this path'],
  ['GET /items;v=1', 'no request with this path'],
  ['GET /a/../items', 'no request with this path'],
])('the entry %j gives a warning, and the service starts', (text, fault) => {
  using warn = collectWarnings()
  const routes = readRoutes('stock', { server: () => undefined, routes: ['GET /items', text] }, true)
  expect(routes?.allowed).toHaveLength(2)
  expect(warn).toHaveBeenCalledExactlyOnceWith(
    expect.stringContaining(`'${text}' in the routes of stock can never match: ${fault}`),
    { code: 'VERDICT_ROUTE_NEVER_MATCHES' },
  )
})

test('a long list of entries is cut, and begins with those that resemble the request', () => {
  const entries = [...Array.from({ length: 30 }, (_, n) => `GET /other-${n}`), 'POST /Items/:id'].map(entryOf)
  expect(describeEntries(entries, '/items/1')).toMatch(/^POST \/Items\/:id, GET \/other-0, .*other-18 and 11 more$/)
  expect(describeEntries([], '/items/1')).toBe('none')
})
