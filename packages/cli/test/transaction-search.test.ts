import type { Answer } from '@verdict/protocol'
import type { SearchMatch } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { searchPage } from '../src/console/search-page.ts'
import { FakeGroup, nowMs } from './fake-group.ts'
import { id, recorded } from './samples.ts'

const match = (n: number, more: Partial<SearchMatch> = {}): SearchMatch => {
  return { id: id(n), about: `order ${n}`, outcome: 'committed', recorded: true, atMs: nowMs + n, ...more }
}

/** A group whose leader has these pages for any text. */
function withPages(...pages: readonly (readonly SearchMatch[])[]): FakeGroup {
  return new FakeGroup({
    leader: 'n1',
    found: recorded,
    search: ({ cursor: { reports = 0 } = {} }) => ({
      type: 'searched',
      matches: pages[reports] ?? [],
      ...(reports + 1 < pages.length && { cursor: { reports: reports + 1 } }),
    }),
  })
}

test('txn search lists the matches of all pages newest first, and prefers a record to a later report', async () => {
  const late = { recorded: false, outcome: 'in-doubt', atMs: nowMs + 9 } as const
  const group = withPages([match(1), match(2, late)], [match(1, late), match(3)])
  const { code, out } = await group.run('txn', 'search', 'order')
  expect(code).toBe(0)
  expect(out).toMatch(/in doubt \(reported by the client\) .*order 2\n.*order 3\n.*committed .*order 1\n$/)
})

test('txn search lists an exact match first, and then whole words, even if the leader does not', async () => {
  const group = withPages([match(3, { about: 'order 10' }), match(2, { about: 'Order 1, again' }), match(1)])
  expect((await group.run('txn', 'search', 'ORDER 1')).out).toMatch(/order 1\n.*Order 1, again\n.*order 10\n$/)
})

test('txn show adds what the client has reported of a transaction without a record', async () => {
  const other = match(2, { recorded: false })
  const matches = [other, match(1, { recorded: false, outcome: 'aborted' })]
  const group = new FakeGroup({
    leader: 'n1',
    found: { kind: 'none', id: id(1) },
    search: () => ({ type: 'searched', matches }),
  })
  const { code, err } = await group.run('txn', 'show', id(1))
  expect(code).toBe(3)
  expect(err).toContain('An attempt with this id ended as aborted (reported by the client).')
  expect(err).toContain('only with this id')
})

test('txn show still explains a missing record if the search gets no reply', async () => {
  const group = new FakeGroup({ leader: 'n1', found: { kind: 'none', id: id(1) }, search: () => undefined })
  expect(await group.run('txn', 'show', id(1))).toMatchObject({
    code: 3,
    err: expect.stringContaining('nothing is recorded'),
  })
})

test('txn search says that the list is cut', async () => {
  const group = withPages(Array.from({ length: 51 }, (_, n) => match(n)))
  const { out, err } = await group.run('txn', 'search', 'order')
  expect(out.match(/order \d+/g)).toHaveLength(50)
  expect(err).toContain('Only the 50 best matches')
})

test('txn search trims quotes, stops at its time limit, and does not call a missing transaction aborted', async () => {
  const texts: string[] = []
  const search = ({ text }: { text: string }): Answer | undefined =>
    texts.push(text) % 5 === 0 ? { type: 'searched', matches: [], cursor: { reports: 1 } } : undefined
  const { code, out, err } = await new FakeGroup({ leader: 'n1', search }).run(
    'txn',
    'search',
    '--json',
    ' “order',
    '7”\n',
  )
  expect(texts[0]).toBe('order 7')
  expect([code, JSON.parse(out)]).toMatchObject([3, { transactions: [], timedOut: true, truncated: false }])
  expect(err).toMatch(/does not mean that it was aborted.*stopped after 10 s/s)
})

test('txn search reads the record of an id in an error message', async () => {
  const { out } = await withPages().run('txn', 'search', '--json', `Error: transaction ${recorded.id}: aborted.`)
  expect(JSON.parse(out)).toMatchObject({ transactions: [{ id: recorded.id, outcome: 'aborted', source: 'record' }] })
})

test('txn search rejects an empty text', async () => {
  expect((await new FakeGroup({ leader: 'n1' }).run('txn', 'search', '""')).code).toBe(2)
})

test('the console links matches, and opens a pasted id', async () => {
  const aborted = match(1, { about: '<b>order', outcome: 'aborted', recorded: false })
  const run = (...args: string[]) => withPages([aborted]).run(...args)
  expect(await searchPage(`aborted "${id(1)}".`, run, 'main')).toBe(`transaction?name=${id(1)}`)
  const page = await searchPage('--order', run, 'main')
  const text = typeof page === 'string' ? '' : page.main.text
  expect(text).toContain(`href="transaction?name=${id(1)}"`)
  expect(text).not.toContain('<b>')
})
