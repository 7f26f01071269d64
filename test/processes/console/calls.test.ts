import { once } from 'node:events'
import { mkdtempDisposableSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { lmdb } from '@verdict/lmdb'
import { mysql } from '@verdict/mysql'
import { defineParticipant, type Resource, refuse } from '@verdict/participant'
import { postgres } from '@verdict/postgres'
import { groupName, namespace, ownerName } from '@verdict/protocol'
import { systemClock, systemRandom } from '@verdict/runtime'
import { memoryResource, startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { startDatabase } from '../../../infra/servers/fixture.ts'
import { mariaDbPrograms, mysqlPrograms } from '../../../infra/servers/mysql.ts'
import { startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import { startConsole } from '../../../packages/cli/src/console/start-console.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { formsOf, logIn } from '../../../packages/cli/test/console-login.ts'
import { requestCalls } from '../../../packages/testing/test/operator.ts'

// The pages of deferred calls, as an operator uses them through a forwarded port.

test('an operator handles the deferred calls of an LMDB service', async () => {
  await using end = new AsyncDisposableStack()
  const { path } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-console-')))
  await handleCalls(end, lmdb({ path, durability: 'weak' }))
})

test('an operator handles the deferred calls of a MySQL service', async ({ skip }) => {
  await using end = new AsyncDisposableStack()
  const programs = mariaDbPrograms() ?? mysqlPrograms() ?? skip('Neither MariaDB nor MySQL is available.')
  const { url } = end.adopt(await startMysqlDatabase(programs, 'cards'), (each) => each.stop())
  await handleCalls(end, mysql({ uri: url, allowRepeatableRead: true }))
})

test('an operator handles the deferred calls of a PostgreSQL service', async () => {
  await using end = new AsyncDisposableStack()
  const { url } = await startDatabase(end, { kind: 'PostgreSQL' })
  await handleCalls(end, postgres({ connectionString: url }))
})

async function handleCalls<Session extends object>(
  end: AsyncDisposableStack,
  resource: Resource<Session>,
): Promise<void> {
  const ran: string[] = []
  const mailServer = { isUp: false, sent: 0 }
  const operations = {
    charge(card: string): void {
      ran.push(card)
      throw refuse('declined')
    },
    apologize: (card: string): void => void ran.push(`sorry ${card}`),
    remind(): void {},
    notify(): void {
      if (!mailServer.isUp) throw refuse('closed')
      mailServer.sent += 1
    },
  }
  const cards = defineParticipant({ name: 'cards', resource, operations, callers: ['test'] })
  const verdict = end.use(await startInProcess({ participants: { cards } }))
  const { client, world } = verdict
  const { receipt } = await client.transaction((tx) => {
    for (let n = 0; n < 55; n += 1) tx.after('cards', { delayMs: 3_600_000 }).remind()
    tx.after('cards').charge('visa')
    tx.after('cards', { delayMs: 3_600_000, otherwise: client.call('cards').apologize('amex') }).charge('amex')
  })
  const [failed, delayed] = [`${receipt.id}.56`, `${receipt.id}.57`]
  const { read, post } = await openThroughTunnel(end, new GroupClient(world, namespace(), ownerName('cli')))
  const keysOn = async (path: string) => Array.from((await read(path)).matchAll(/key=([^"]+)"/g), ([, key]) => key)

  await expect.poll(() => keysOn('calls?name=cards&state=failed')).toEqual([failed])
  expect(await keysOn('calls?name=cards&operation=charge')).toEqual([failed, delayed])
  const first = await read('calls?name=cards')
  expect(first).toContain('Showing 50 of 57 calls.')
  expect(first).toMatch(
    new RegExp(`>\\d{4}-\\d\\d-\\d\\d [\\d:]{8} UTC</time></td>.*?href="transaction\\?name=${receipt.id}"`),
  )
  const next = /href="([^"]*)">Next page/.exec(first)?.[1]?.replaceAll('&#38;', '&') ?? ''
  expect(new Set([...(await keysOn('calls?name=cards')), ...(await keysOn(next))]).size).toBe(57)

  const ofAll = 'calls?name=cards'
  const ofCharges = `${ofAll}&operation=charge`
  const retryAll = formsOf(await read(ofCharges))['try-failed']
  const other = `${ofAll}&key=${receipt.id}.1`
  const signed = { by: 'alice', because: 'checked' }
  const discardOther = formsOf(await post(other, { ...formsOf(await read(other))['stop'], ...signed }))['discard']
  expect(await post(ofCharges, retryAll)).toContain('Done. cards: 1 to be retried')
  await expect.poll(() => ran).toEqual(['visa', 'visa'])
  await expect.poll(() => keysOn('calls?name=cards&state=failed')).toEqual([`${receipt.id}.1`, failed])
  expect(await post(other, { ...discardOther, ...signed })).toContain('Discarded after')

  const ofFailed = `calls?name=cards&key=${failed}`
  const forms = formsOf(await read(ofFailed))
  expect(Object.keys(forms)).toEqual(['try', 'discard'])
  expect(await post(ofFailed, forms['try'])).toContain('Done.')
  await expect.poll(() => ran).toEqual(['visa', 'visa', 'visa'])
  await expect.poll(() => read(ofFailed)).toContain('Failed after')
  await post(ofFailed, forms['try'])
  expect(await post(ofFailed, { ...formsOf(await read(ofFailed))['discard'], ...signed })).toContain('Discarded after')

  const ofDelayed = `calls?name=cards&key=${delayed}`
  const waiting = formsOf(await read(ofDelayed))
  expect(Object.keys(waiting)).toEqual(['stop'])
  const stopped = formsOf(await post(ofDelayed, { ...waiting['stop'], ...signed }))
  expect(await read('calls?name=cards&state=failed')).toContain('Stopped<small>alice (cli): checked')
  expect(await post(ofDelayed, { ...stopped['undo'], ...signed })).toMatch(/Done\..*no longer stored/s)
  await expect.poll(() => ran).toEqual(['visa', 'visa', 'visa', 'sorry amex'])
  await post(`${ofAll}&key=${receipt.id}.2`, {
    ...formsOf(await read(`${ofAll}&key=${receipt.id}.2`))['stop'],
    ...signed,
  })
  const ofEnded = `${ofAll}&state=failed`
  expect(formsOf(await read(ofEnded))).toEqual({})

  // More calls fail than a page has. Its form retries those that it shows, and the next page those that remain.
  await client.transaction((tx) => {
    for (let n = 0; n < 60; n += 1) tx.after('cards').notify()
  })
  const ofNotices = `${ofEnded}&operation=notify`
  await expect.poll(() => read(ofNotices)).toContain('Showing 50 of 60 calls.')
  mailServer.isUp = true
  expect(await post(ofNotices, formsOf(await read(ofNotices))['try-failed'])).toContain('cards: 50 to be retried')
  await expect.poll(() => mailServer.sent).toBe(50)
  expect(await read(ofNotices)).toContain('Showing 10 of 10 calls.')
  // The store itself leaves the stopped call.
  expect(await requestCalls(verdict, 'cards', { retry: 'failed' })).toMatchObject({ retried: 10 })
  await expect.poll(() => mailServer.sent).toBe(60)
  expect(await keysOn(ofEnded)).toEqual([`${receipt.id}.2`])
  const service = await read('service?name=cards')
  expect(service).toMatch(/Instances<\/dt><dd>1 reporting.*Database<\/dt><dd>OK.*<h2>Outbox/s)
  expect(await read('store')).toMatch(/>cards<\/a>.*data-title="Database"[^>]*>(?!Unknown)\w/s)
}

/** Starts a service with one call that fails until the test repairs the mail server, and a console for it. */
async function failToMail(end: AsyncDisposableStack, attempts: number) {
  const server = { isDown: true, sent: 0 }
  const operations = {
    send(): void {
      if (server.isDown) throw new Error('SMTP 451')
      server.sent += 1
    },
  }
  const outbox = { send: { attempts } }
  const mailer = defineParticipant({
    name: 'mailer',
    resource: memoryResource(),
    operations,
    outbox,
    callers: ['test'],
  })
  const { client, world } = end.use(await startInProcess({ participants: { mailer } }))
  const { receipt } = await client.transaction((tx) => void tx.after('mailer').send())
  const browser = await openThroughTunnel(end, new GroupClient(world, namespace(), ownerName('cli')))
  const path = `calls?name=mailer&key=${receipt.id}.1`
  await expect.poll(() => browser.read(path)).toContain('SMTP 451')
  /** Loads the page of the call, and fills in one of its forms. */
  const fill = async (order: string, by: string) => ({
    ...formsOf(await browser.read(path))[order],
    by,
    because: 'checked',
  })
  return { ...browser, server, path, fill, id: receipt.id }
}

test('a stopped call shows its error beside the note, and the overview says that it was stopped', async () => {
  await using end = new AsyncDisposableStack()
  const { read, post, path, fill } = await failToMail(end, 25)
  await expect.poll(async () => post(path, await fill('stop', 'alice'))).toContain('Stopped after')
  expect(await read(path)).toMatch(/Last error<\/dt><dd>[^<]*SMTP 451.*s note<\/dt><dd>alice \(cli\): checked</s)
  await expect.poll(() => read('/')).toContain('A deferred call from mailer was stopped by an operator: send.')
  expect(await read('/')).not.toMatch(/(Find|Fix) the cause/)
})

test('a form that is sent after its call has changed does nothing, and says why', async () => {
  await using end = new AsyncDisposableStack()
  const { read, post, path, fill } = await failToMail(end, 1)
  const [first, second, retry] = [await fill('discard', 'alice'), await fill('discard', 'bob'), await fill('try', '')]
  expect(await post(path, first)).toContain('Done.')
  expect(await post(path, second)).toMatch(/Not done\.[^<]*already been discarded/)
  expect(await post(path, retry)).toMatch(/Not done\.[^<]*no waiting or failed call/)
  expect(await read(path)).toMatch(/Discarded after 1 attempt.*SMTP 451.*alice \(cli\): checked/s)
})

test('a retry whose form is older than a stop leaves the call stopped', async () => {
  await using end = new AsyncDisposableStack()
  const { read, post, path, fill, server } = await failToMail(end, 25)
  const retry = await fill('try', '')
  await expect.poll(async () => post(path, await fill('stop', 'bob'))).toContain('Stopped after')
  server.isDown = false
  expect(await post(path, retry)).toMatch(/Not done\. The call has changed.*Stopped after.*bob \(cli\): checked/s)
  expect(server.sent).toBe(0)
  expect(await post(path, await fill('try', ''))).toContain('Done.')
  await expect.poll(() => read(path)).toContain('no longer stored')
})

test('a call is not given up by a form that is older than its last attempt', async () => {
  await using end = new AsyncDisposableStack()
  const { read, post, path, fill } = await failToMail(end, 1)
  const discard = await fill('discard', 'alice')
  expect(await post(path, await fill('try', ''))).toContain('Done.')
  await expect.poll(() => read(path)).toContain('Failed after')
  expect(await post(path, discard)).toMatch(/Not done\. The call has changed.*Failed after/s)
})

test('a call that succeeds after a retry is no longer stored, and an older form does not change that', async () => {
  await using end = new AsyncDisposableStack()
  const { read, post, path, fill, server } = await failToMail(end, 1)
  const discard = await fill('discard', 'bob')
  expect(await read(path)).toContain('the count of attempts begins anew')
  server.isDown = false
  await post(path, await fill('try', ''))
  await expect.poll(() => read(path)).toContain('<p>The call is no longer stored in mailer')
  expect(await post(path, discard)).toMatch(
    /Not done\.[^<]*no longer stored.*<p>The call is no longer stored in mailer\. /s,
  )
  expect(server.sent).toBe(1)
})

test('behind a forwarded port, redirects and live updates stay on that port', async () => {
  await using end = new AsyncDisposableStack()
  const { request, origin, id } = await failToMail(end, 1)
  const found = await request(`search?q=${id}`)
  expect([found.status, found.redirected, new URL(found.url).origin]).toEqual([200, true, origin])
  expect(await found.text()).not.toContain('127.0.0.1')
  let live = ''
  for await (const chunk of (await request('live?path=/locks')).body ?? []) {
    live += Buffer.from(chunk).toString()
    if (live.includes('id="state"')) break
  }
  expect(live).toContain('No lock is held')
})

/** Starts a console, and logs in through another port and host name, as with `ssh -L`. */
async function openThroughTunnel(end: AsyncDisposableStack, client: GroupClient) {
  const served = end.use(
    await startConsole({
      group: groupName('main'),
      address: 'memory',
      clock: systemClock,
      port: 0,
      onLink: () => {},
      runProgram: (args, context) => runProgram(args, '1.2.3', context),
      context: { wallMs: () => Date.now(), random: systemRandom },
    }),
  )
  served.connected(client)
  const link = new URL(served.link)
  const consolePort = Number(link.port)
  const tunnel = createServer((near) => pipeline(near, connect(consolePort, '127.0.0.1'), near, () => {}))
  end.defer(() => void tunnel.close())
  await once(tunnel.listen(0, '127.0.0.1'), 'listening')
  link.host = `localhost:${(tunnel.address() as AddressInfo).port}`
  const { cookie, urlOf } = await logIn(link.href)
  const request = (path: string, init?: RequestInit): Promise<Response> =>
    fetch(urlOf(path), { ...init, headers: { cookie, origin: link.origin } })
  const load = async (path: string, init?: RequestInit): Promise<string> => {
    const response = await request(path, init)
    expect([response.status, new URL(response.url).origin]).toEqual([200, link.origin])
    expect(response.redirected).toBe(init !== undefined)
    return await response.text()
  }
  return {
    origin: link.origin,
    request,
    read: (path: string) => load(path),
    post: (path: string, form?: Readonly<Record<string, string>>) =>
      load(path, { method: 'POST', body: new URLSearchParams(form) }),
  }
}
