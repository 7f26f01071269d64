import { once } from 'node:events'
import { type IncomingMessage, request as startRequest } from 'node:http'
import {
  encodePayload,
  type Found,
  ownerOf,
  participantName,
  type Revision,
  type StatusReport,
} from '@verdict/protocol'
import { type ActivitySummary, maxListedParticipants } from '@verdict/protocol/internal'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Tickets } from '../src/console/actions.ts'
import { viewCalls } from '../src/console/calls-page.ts'
import { Console, refusalOf, Session } from '../src/console/console.ts'
import type { RunCommand } from '../src/console/run-command.ts'
import type { Observation } from '../src/findings/observation.ts'
import { busySituation } from './busy-situation.ts'
import { formsOf, logIn } from './console-login.ts'
import { FakeGroup, type FakeGroupOptions } from './fake-group.ts'
import { controls, examples, randomMessage } from './random-text.ts'
import { collecting, id, inDoubt, recorded } from './samples.ts'
import { situations } from './situations.ts'

test('a link works once, and the browser that used it stays logged in', () => {
  const session = new Session()
  const { key } = session
  expect(session.enter('another')).toBeUndefined()
  const { cookie, prefix } = session.enter(key) ?? expect.fail('the key was refused')
  expect(session.isOpenTo(cookie, prefix)).toBe(true)
  expect(session.enter(key)).toBeUndefined()
  expect([session.isOpenTo(undefined, prefix), session.isOpenTo(key, prefix)]).toEqual([false, false])
  expect(session.enter(session.key)).toEqual({ cookie, prefix })
})

const host = '127.0.0.1:7070'
const own = { host, origin: `http://${host}`, 'sec-fetch-site': 'same-origin' }

test.each([
  { what: 'a look', method: 'GET', headers: { host }, code: undefined },
  { what: 'a look through a tunnel', method: 'GET', headers: { host: 'localhost:9000' }, code: undefined },
  { what: 'a look by a foreign name', method: 'GET', headers: { host: 'evil.example:7070' }, code: 421 },
  { what: 'a command from a console page', method: 'POST', headers: own, code: undefined },
  { what: 'an order of another site', method: 'POST', headers: { ...own, origin: 'http://evil.example' }, code: 403 },
  { what: 'an order of another port', method: 'POST', headers: { ...own, 'sec-fetch-site': 'same-site' }, code: 403 },
  { what: 'an order without an origin', method: 'POST', headers: { host }, code: 403 },
  { what: 'another method', method: 'PUT', headers: own, code: 405 },
])('$what gets $code', ({ method, headers, code }) => {
  expect(refusalOf({ method, headers })?.code).toBe(code)
})

test.each([
  { what: 'by a foreign name', headers: { host: 'evil.example' }, code: 421 },
  { what: 'of another site', headers: { origin: 'http://evil.example' }, code: 403 },
])('a command $what is refused before it is read', async ({ headers, code }) => {
  const { group, send, fill } = await browse({ leader: 'n1', found: recorded })
  const form = await fill()
  expect(await send(page, headers, form)).toBe(code)
  expect(group.orders).toEqual([])
  expect(await send(page, {}, form)).toBe(303)
  expect(group.orders).not.toEqual([])
})

let end: AsyncDisposableStack
beforeEach(() => {
  end = new AsyncDisposableStack()
})
afterEach(() => end.disposeAsync())

/** Requests pages as a browser that has used the link. */
async function browse(options: FakeGroupOptions, maySendOrders = true, seen: Observation = situations.well) {
  const group = new FakeGroup(options)
  const links: string[] = []
  const served = end.use(
    await Console.start({
      name: 'main',
      watch: { look: () => Promise.resolve(seen), follow: () => () => {} },
      run: (...args) => group.run(...args),
      maySendOrders: () => Promise.resolve(maySendOrders),
      port: 0,
      onLink: (link) => links.push(link),
    }),
  )
  const { link } = served
  const { cookie, urlOf } = await logIn(link)
  const { origin } = new URL(link)
  const request = async (path: string, form?: Readonly<Record<string, string>>) => {
    const sent = form && { method: 'POST', body: new URLSearchParams(form) }
    const response = await fetch(urlOf(path), { ...sent, headers: { cookie, origin } })
    return { code: response.status, url: response.url, text: await response.text() }
  }
  /** Sends a form with other headers than a browser would. Returns the status code. */
  const send = async (
    path: string,
    headers: Readonly<Record<string, string>>,
    form: Readonly<Record<string, string>>,
  ) => {
    const type = 'application/x-www-form-urlencoded'
    const sent = startRequest(urlOf(path), {
      method: 'POST',
      headers: { cookie, origin, 'content-type': type, ...headers },
    })
    sent.end(new URLSearchParams(form).toString())
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    response.resume()
    return response.statusCode
  }
  /** Loads the page of the recorded transaction, and fills in its form for a repair. */
  const fill = async () => ({ ...formsOf((await request(page)).text)['resolve'], ...repair })
  return { group, link, links, cookie, urlOf, request, send, fill }
}

test('pages are refused without the session cookie', async () => {
  const { link, links, urlOf } = await browse({})
  expect((await fetch(urlOf('/'))).status).toBe(401)
  expect([(await fetch(link)).status, (await fetch(new URL('/', link))).status]).toEqual([403, 401])
  expect(links).toEqual([expect.stringMatching(/\/enter\?key=/)])
  expect(links).not.toContain(link)
})

test('the browser sends the cookie only to the secret path, and so to no other local server', async () => {
  const { links } = await browse({})
  const { headers } = await fetch(links[0] ?? '')
  const home = headers.get('refresh')?.replace('0; url=', '')
  expect(home).toMatch(/^\/.{16,}\/$/)
  expect(headers.get('set-cookie')?.split('; ')).toContain(`Path=${home}`)
})

const page = `/transaction?name=${recorded.id}`

test('the cookie alone reads no page, and neither reveals the secret path nor runs a command', async () => {
  const { group, link, cookie, urlOf, request, fill } = await browse({ leader: 'n1', found: recorded })
  const form = await fill()
  const { origin } = new URL(link)
  const headers = { cookie, origin, 'sec-fetch-site': 'same-origin' }
  const secretPath = urlOf('/').pathname.slice(1, -1)
  for (const prefix of ['', '/other', `/${cookie.split('=')[1]}`]) {
    const paths = ['/', '/checks', '/live.js', '/calls', '/store', '/service', '/locks', '/settings', '/live', page]
    const reads: Response[] = []
    for (const path of paths) reads.push(await fetch(`${origin}${prefix}${path}`, { headers }))
    const sent = await fetch(`${origin}${prefix}${page}`, { method: 'POST', headers, body: new URLSearchParams(form) })
    expect(reads.map(({ status }) => status)).toEqual(paths.map(() => 401))
    expect(sent.status).toBe(401)
    for (const response of [...reads, sent])
      expect(JSON.stringify([...response.headers, await response.text()])).not.toContain(secretPath)
  }
  expect((await fetch(`${origin}/enter`, { headers })).status).toBe(403)
  expect(group.orders).toEqual([])
  await request(page, form)
  expect(group.orders).not.toEqual([])
})

test('the transaction page offers commands only if the login has operator permissions', async () => {
  const found = { ...recorded, about: 'order <4711>' }
  const [may, mayNot] = await Promise.all([true, false].map((each) => browse({ leader: 'n1', found }, each)))
  expect((await may?.request(page))?.text).toMatch(
    /order &#60;4711&#62;[\s\S]*a row says committed[\s\S]*<form method="post">/,
  )
  const looked = (await mayNot?.request(page))?.text
  expect(looked).toContain('the login of this console lacks operator permissions')
  expect(looked).not.toContain('<form method="post">')
})

test('the page of a service offers to retire or restore it, if the login has operator permissions', async () => {
  const [may, mayNot] = await Promise.all([true, false].map((each) => browse({}, each, busySituation())))
  expect((await may?.request('/service?name=payments'))?.text).toContain('name="order" value="retire"')
  expect((await may?.request('/service?name=coupons'))?.text).toContain('name="order" value="restore"')
  expect((await may?.request('/service?name=other'))?.text).not.toContain('<form method="post">')
  expect((await mayNot?.request('/service?name=payments'))?.text).not.toContain('<form method="post">')
})

test('a transaction has a picture, if the leader has notes of it', async () => {
  const refusal = { atMs: 5, what: 'vote', participant: participantName('stock'), detail: 'refused: <b>' }
  const notes = { id: recorded.id, sinceMs: 0, notes: [{ atMs: 1, what: 'commit' }, refusal] }
  const { request } = await browse({ leader: 'n1', found: recorded, notes })
  const { text } = await request(page)
  expect(text).toMatch(/<svg class="picture"[\s\S]*commit<[\s\S]*vote: refused: &#60;b&#62;/)
  expect(text).toMatch(/As a table[\s\S]*>4\.0<\/td>.*?>stock<\/td>.*?>n1<\/td>.*?>vote: refused: &#60;b&#62;<\/td>/)
  expect(text).not.toContain('style=') // the browser would refuse it
  expect((await request('/console.css')).text).toContain('.picture .locks')
})

test('no page, picture or live update contains a character that changes the direction of text', async () => {
  for (const message of examples(3).map(randomMessage)) {
    const found = { ...recorded, about: message, reason: { code: 'declined', message, retryable: false } }
    const notes = {
      id: recorded.id,
      sinceMs: 0,
      notes: [{ atMs: 1, what: 'vote', participant: participantName('stock'), detail: message }],
    }
    const failed = situations['a failed call']
    const calls = failed.calls.map((each) => ({
      ...each,
      participant: message,
      calls: each.calls.map((call) => ({ ...call, reason: message })),
    }))
    const options = { leader: 'n1', found, notes, reports: { n1: { lacking: message } } }
    const { request, cookie, urlOf } = await browse(options, true, { ...failed, calls })
    const texts: string[] = []
    for (const path of ['/', '/checks', page, `/calls?name=${encodeURIComponent(message)}`])
      texts.push((await request(path)).text)
    expect(texts[0]).toMatch(/<title>[^<]*MESSAGE/)
    expect(texts[2]).toMatch(/<svg.*MESSAGE.*<\/svg>/s)
    let live = ''
    for await (const chunk of (await fetch(urlOf('/live'), { headers: { cookie } })).body ?? []) {
      live += Buffer.from(chunk).toString()
      if (live.includes('event: read')) break
    }
    for (const text of [...texts, live]) {
      expect(text).toContain('MESSAGE\\u061c')
      expect(text).not.toMatch(controls)
    }
  }
})

test('no page reports an empty list while the state of the group is unknown', async () => {
  const { atMs, replicas, unreachable } = situations['NATS away']
  const { request } = await browse({}, true, { atMs, replicas, unreachable })
  const { text } = await request('/transaction')
  expect(text).toContain('Transactions cannot be listed')
  expect(text).not.toContain('0 in progress')
  for (const path of ['/calls', '/store', '/service', '/schedules', '/locks'])
    expect((await request(path)).text, path).toMatch(/(is|are) unknown, because no leader/)
  const { activity: _, ...withoutActivity } = situations.well
  expect((await (await browse({}, true, withoutActivity)).request('/transaction')).text).toContain(
    'transactions are unknown',
  )
})

test('the checks page shows the findings of `verdict doctor` with their fixes', async () => {
  const reports = { n1: { voters: ['n1', 'n2', 'n3'], lacking: 'n1 may not publish on <b>' } }
  const { request } = await browse({ leader: 'n1', reports })
  const { text } = await request('/checks')
  expect(text).toMatch(/Action needed<\/dt><dd>n1 lacks .*&#60;b&#62;.*<code>verdict group permissions/)
  expect(text).toContain('Checks passed: ')
})

test('the checks page does not say that a finding can wait if the state is unknown', async () => {
  const { request } = await browse({ leader: 'n1', services: () => ({}) })
  expect((await request('/checks')).text).toContain('Unknown</dt><dd>The state of the services is unknown')
})

const repair = { participant: 'orders', by: 'alice', because: 'entered again' }

test('the page reports that a command without a reply may have taken effect', async () => {
  const { request, fill } = await browse({ leader: 'n1', found: recorded, ignoresOrders: true })
  expect((await request(page, await fill())).text).toContain('There was no reply, so the command may have taken effect')
})

test.each([
  { what: 'another subject', path: '/store?name=orders', given: {}, why: 'no such command' },
  { what: 'an unknown name', path: page, given: { order: 'toString' }, why: 'no such command' },
  { what: 'an unknown ticket', path: page, given: { ticket: 'other' }, why: 'The form was out of date' },
  { what: 'a blank name', path: page, given: { by: ' ' }, why: 'Enter your name and a reason' },
])('a command with $what is not run', async ({ path, given, why }) => {
  const { group, request, fill } = await browse({ leader: 'n1', found: recorded })
  expect((await request(path, { ...(await fill()), ...given })).text).toMatch(new RegExp(`Not done\\. [^<]*${why}`))
  expect(group.orders).toEqual([])
})

test('a form takes effect once, however often it is sent or its result is reloaded', async () => {
  const operated = { done: 'recorded', found: recorded } as const
  const { group, request, fill } = await browse({ leader: 'n1', found: recorded, operated })
  const form = await fill()
  const first = await request(page, form)
  for (const { text } of [first, await request(page, form), await request(first.url)])
    expect(text).toContain('Done. The transaction no longer waits for orders.')
  expect((await request(page, { ...form, order: 'retry' })).text).toContain('The form was out of date')
  expect(group.orders).toHaveLength(1)
  await request(page, await fill())
  expect(group.orders).toHaveLength(2)
})

test('a double click runs a command once', async () => {
  const tickets = new Tickets()
  const form = new URLSearchParams({ order: 'try', ticket: tickets.issue() })
  const run = vi.fn<RunCommand>(() => Promise.resolve({ code: 0, out: '', err: '' }))
  await Promise.all([tickets.redeem(form, run), tickets.redeem(form, run)])
  expect(run).toHaveBeenCalledOnce()
})

function withLeader(report: Partial<StatusReport>): Observation {
  const replicas = situations.well.replicas.map((each) => ({
    ...each,
    report: each.report && { ...each.report, ...report },
  }))
  return { ...situations.well, replicas } as Observation
}

const orders = participantName('orders')
const once1 = id(1, 'once')
const trouble = { id: once1, participant: orders, note: '', ageMs: 1 }

test.each([
  { what: 'that has an unknown outcome', of: once1, offered: [] },
  { what: 'that was refused', of: once1, isRefused: true, offered: [] },
  { what: 'with a kept id that was refused', of: id(1), isRefused: true, offered: [] },
  { what: 'with a kept id and no outcome', of: id(1), offered: ['abort'] },
  {
    what: 'that waits for a vote',
    of: once1,
    report: { collecting: collecting.map((each) => ({ ...each, id: once1 })) },
    offered: ['abort'],
  },
  {
    what: 'in quarantine',
    of: once1,
    report: { troubles: [{ ...trouble, kind: 'quarantined' as const }] },
    offered: ['resolve'],
  },
  {
    what: 'that is poisoned',
    of: once1,
    report: { troubles: [{ ...trouble, kind: 'poisoned' as const }] },
    offered: ['retry'],
  },
])('an unrecorded transaction $what offers $offered', async ({ of, isRefused, report = {}, offered }) => {
  const matches = isRefused ? [{ id: of, outcome: 'aborted' as const, recorded: false, atMs: 1 }] : []
  const found: Found = { kind: 'none', id: of }
  const { request } = await browse(
    { leader: 'n1', found, search: () => ({ type: 'searched', matches }) },
    true,
    withLeader(report),
  )
  expect(Object.keys(formsOf((await request(`/transaction?name=${of}`)).text))).toEqual(offered)
})

test('the page and `txn show` name the service and the code of a refusal that only the search has', async () => {
  const refused = { id: once1, about: 'order 1', outcome: 'aborted', recorded: false, atMs: 1 } as const
  const matches = [{ ...refused, code: 'sold-out', participant: participantName('stock') }]
  const { request, group } = await browse({
    leader: 'n1',
    found: { kind: 'none', id: once1 },
    search: () => ({ type: 'searched', matches }),
  })
  const cause = 'stock refused it with the code sold-out.'
  expect((await request(`/transaction?name=${once1}`)).text).toMatch(
    new RegExp(`Cause</dt><dd>${cause}.*<details`, 's'),
  )
  expect((await group.run('txn', 'show', once1)).err).toContain(cause)
  expect((await request('/search?q=order')).text).toContain('aborted (reported by the client): stock, sold-out')
})

const thrown = { id: once1, code: 'client-aborted' }
const listed = {
  ...thrown,
  outcome: 'aborted',
  atMs: 1,
  participants: [participantName('stock')],
  hint: 'threw',
} as const
const example = { ...thrown, owner: ownerOf(once1), ageMs: 1, detail: 'RangeError' }

function withActivity(more: Partial<ActivitySummary>): Observation {
  return { ...situations.well, activity: { ...busySituation().activity, ...more } }
}

test('facts that the list of recent transactions has lost are shown as unknown', async () => {
  const options = { leader: 'n1', found: { kind: 'none', id: once1 } } as const
  const read = async (activity: Partial<ActivitySummary>, path = `/transaction?name=${once1}`): Promise<string> =>
    (await (await browse(options, true, withActivity(activity))).request(path)).text
  expect(await read({ transactions: [listed], examples: [example] })).toMatch(/callback in \S+ threw.*, stock<\/dd>/s)
  expect(await read({ examples: [example] })).toMatch(
    /exact cause is unknown.*\(others unknown\)<\/dd>.*Time<\/dt><dd>Unknown/s,
  )
  expect(await read({ examples: [example] }, '/transaction')).toMatch(/"Time">Unknown.*"Other services">Unknown/s)
  const participants = Array.from({ length: maxListedParticipants }, (_, n) => participantName(`s${n}`))
  expect(await read({ transactions: [{ ...listed, participants }] })).toContain('s7 (others unknown)')
})

test('the list of unfinished transactions says when it has only some of them', async () => {
  const read = async (unsettled: number): Promise<string> => {
    const replicas = situations.well.replicas.map(({ report, ...each }) => ({
      ...each,
      ...(report && { report: { ...report, inDoubt, collecting: [], underway: 0, unsettled } }),
    }))
    return (await (await browse({}, true, { ...situations.well, replicas })).request('/transaction')).text
  }
  expect(await read(inDoubt.length)).not.toContain('waited longest')
  expect(await read(80)).toContain('waited longest')
})

test('`txn show` says what is unknown of an abort that only the search has', async () => {
  const matches = [{ ...thrown, outcome: 'aborted', recorded: false, atMs: 1 }] as const
  const found = { kind: 'none', id: once1 } as const
  const group = new FakeGroup({ leader: 'n1', found, search: () => ({ type: 'searched', matches }) })
  expect((await group.run('txn', 'show', once1)).err).toMatch(/exact cause is unknown.*\(others unknown\)/s)
})

test('a record that was made without the list of the client says that services may be missing', async () => {
  const found = { ...recorded, actor: { kind: 'holder', participant: orders } } as const
  const { request, group } = await browse({ leader: 'n1', found })
  const missing = 'It is unknown whether other services took part.'
  expect((await request(page)).text).toMatch(new RegExp(`${missing}.*The timeline is unknown`, 's'))
  expect((await group.run('txn', 'show', recorded.id)).out).toContain(missing)
})

test('a short id is found as it is shown, and the field for an id also searches for a label', async () => {
  const texts: string[] = []
  const search: FakeGroupOptions['search'] = ({ text }) => {
    texts.push(text)
    return { type: 'searched', matches: [] }
  }
  const options = { leader: 'n1', found: { kind: 'none', id: once1 }, search } as const
  const { request } = await browse(options, true, withActivity({ transactions: [listed] }))
  for (const path of ['/search?q=…abcdefgh', '/search?q=...abcdefgh', '/transaction?name=order 7'])
    expect((await request(path)).text).toContain('<h1>Search</h1>')
  expect(texts).toEqual(['abcdefgh', 'abcdefgh', 'order 7'])
  for (const path of ['/search?q=', '/transaction?name='])
    expect((await request(`${path}…${once1.slice(-8)}`)).url).toContain(`transaction?name=${once1}`)
})

test('every page has the state of the group, with the names that the operator gave to the servers', async () => {
  const renamed = ({ replicas, ...rest }: Observation): Observation => ({
    ...rest,
    replicas: replicas.map((each) => (each.report ? each : { ...each, replica: `${each.replica}-64q4bfg` })),
  })
  const { calls } = situations['a failed call']
  const oneDown = await browse({}, true, { ...renamed(situations['one replica down']), calls })
  const twoDown = await browse({}, true, renamed(situations['no majority']))
  const lineOf = ({ text }: { readonly text: string }) => /<a id="state" href="\.\/".*?<\/a>/.exec(text)?.[0]
  for (const path of ['/', '/service', '/transaction', '/calls', '/locks', '/settings', '/search', '/schedules']) {
    expect(lineOf(await oneDown.request(path)), path).toContain('If one more replica fails, the group stops.')
    expect(lineOf(await twoDown.request(path)), path).toMatch(/cannot commit.*Start n\d or n\d\./)
  }
  expect((await oneDown.request('/')).text).toContain('Start n3.')
})

test('an unfinished transaction names the services that have not applied it, and offers to repair only those', async () => {
  const waiting = inDoubt.map((each) => ({ ...each, id: recorded.id, waitingFor: [orders] }))
  const { request } = await browse(
    { leader: 'n1', found: { ...recorded, hazards: [] } },
    true,
    withLeader({ inDoubt: waiting }),
  )
  const { text } = await request(page)
  expect(text).toContain('orders has not applied the outcome yet.')
  expect(text).toContain('<select name="participant"><option>orders</option></select>')
})

test('the settings page shows the values in pages, and never calls unknown settings empty', async () => {
  const names = Array.from({ length: 60 }, (_, n) => `limit-${n + 10}`)
  const value = encodePayload({ note: '<b>' }, 'A value')
  const keys = Object.fromEntries(names.map((name) => [`setting/${name}`, [{ mark: 7 as Revision, value }]]))
  const { request, group } = await browse({ leader: 'n1', keys })
  const first = (await request('/settings')).text
  expect(first).toContain('{&#34;note&#34;:&#34;&#60;b&#62;&#34;}')
  expect(group.requestCounts.get('view')).toBe(51)
  const [, next = ''] = /href="([^"]*)">Next page/.exec(first) ?? []
  const second = (await request(next)).text
  expect([...`${first}${second}`.matchAll(/<td[^>]*>(limit-\d+)/g)].map(([, name]) => name)).toEqual(names)
  expect(second).not.toContain('Next page')
  expect((await (await browse({})).request('/settings')).text).toContain('The settings are unknown.')
})

test('a service whose outbox cannot page still lists its first calls, and says that the list is cut', async () => {
  const call = { key: `${once1}.1`, operation: 'send', state: 'failed', tries: 1, due: '', reason: null, notes: [] }
  const out = JSON.stringify({ waiting: 70, failed: 1, foreign: 0, calls: [call] })
  const run: RunCommand = async (...args) =>
    args.some((arg) => arg.startsWith('--limit')) ? { code: 1, out: '', err: 'no bulk' } : { code: 0, out, err: '' }
  const query = new URLSearchParams()
  const options = { run, group: 'main', observed: situations.well, query, ticket: undefined, result: undefined }
  expect((await viewCalls('mailer', options)).body.text).toContain('Showing 1 of 71 calls.')
})
