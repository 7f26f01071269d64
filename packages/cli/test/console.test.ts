import { once } from 'node:events'
import { type IncomingMessage, request as startRequest } from 'node:http'
import { participantName } from '@verdict/protocol'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { Console, refusalOf, Session } from '../src/console/console.ts'
import type { Observation } from '../src/findings/observation.ts'
import { busySituation } from './busy-situation.ts'
import { logIn } from './console-login.ts'
import { FakeGroup, type FakeGroupOptions } from './fake-group.ts'
import { controls, examples, randomMessage } from './random-text.ts'
import { recorded } from './samples.ts'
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
  const { group, send } = await browse({ leader: 'n1', found: recorded })
  expect(await send(page, headers, form)).toBe(code)
  expect(group.orders).toEqual([])
  expect(await send(page, {}, form)).toBe(200)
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
    return { code: response.status, text: await response.text() }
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
  return { group, link, links, cookie, urlOf, request, send }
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
  const { group, link, cookie, urlOf, request } = await browse({ leader: 'n1', found: recorded })
  const { origin } = new URL(link)
  const headers = { cookie, origin, 'sec-fetch-site': 'same-origin' }
  const secretPath = urlOf('/').pathname.slice(1, -1)
  for (const prefix of ['', '/other', `/${cookie.split('=')[1]}`]) {
    const paths = ['/', '/checks', '/live.js', '/calls', '/store', '/service', '/locks', page]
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
  expect(text).toMatch(/As a table[\s\S]*<td>4\.0<\/td><td>stock<\/td><td>n1<\/td><td>vote: refused: &#60;b&#62;<\/td>/)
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
      if (live.includes('event: beat')) break
    }
    for (const text of [...texts, live]) {
      expect(text).toContain('MESSAGE\\u061c')
      expect(text).not.toMatch(controls)
    }
  }
})

test('no page reports an empty list while the state of the group is unknown', async () => {
  const { request } = await browse({}, true, situations['NATS away'])
  const { text } = await request('/transaction')
  expect(text).toContain('Transactions cannot be listed')
  expect(text).not.toContain('0 in progress')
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

const form = { order: 'resolve', participant: 'orders', by: 'alice', because: 'entered again' }

test('the page reports that a command without a reply may have taken effect', async () => {
  const { request } = await browse({ leader: 'n1', found: recorded, ignoresOrders: true })
  expect((await request(page, form)).text).toContain('There was no reply, so the command may have taken effect')
})

test.each([
  { what: 'another subject', path: '/store?name=orders', given: form },
  { what: 'an unknown name', path: page, given: { ...form, order: 'toString' } },
])('a command for $what is not run', async ({ path, given }) => {
  const { group, request } = await browse({ leader: 'n1', found: recorded })
  await request(path, given)
  expect(group.orders).toEqual([])
})
