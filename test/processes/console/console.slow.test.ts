import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders } from 'node:http'
import type { AddressInfo } from 'node:net'
import { makeManifest } from '@verdict/coordinator'
import { groupName, namespace, ownerName } from '@verdict/protocol'
import { systemClock, systemRandom, type World } from '@verdict/runtime'
import type { Browser, BrowserContext, Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { GroupClient } from '../../../packages/admin/src/requests/group-client.ts'
import { Console } from '../../../packages/cli/src/console/console.ts'
import { GroupWatch } from '../../../packages/cli/src/console/group-watch.ts'
import type { Observer } from '../../../packages/cli/src/console/live-streams.ts'
import type { CommandResult, RunCommand } from '../../../packages/cli/src/console/run-command.ts'
import { diagnose } from '../../../packages/cli/src/findings/diagnose.ts'
import type { Observation } from '../../../packages/cli/src/findings/observation.ts'
import { busySituation, heldLock } from '../../../packages/cli/test/busy-situation.ts'
import { FakeGroup } from '../../../packages/cli/test/fake-group.ts'
import { id, recorded } from '../../../packages/cli/test/samples.ts'
import { runningServices, situations } from '../../../packages/cli/test/situations.ts'
import { MemoryBus } from '../../../packages/testing/src/memory-bus.ts'
import { startMemoryReplica } from '../../../packages/testing/test/memory-replica.ts'
import { startChromium } from './chromium.ts'

/** Shows all windows what the test sets. */
class ScriptedGroup implements Observer {
  now: Observation = situations.well
  windows = 0
  /** How many updates were sent to windows. */
  updateCount = 0

  look(): Promise<Observation> {
    return Promise.resolve(this.now)
  }

  follow(listener: (observed: Observation) => void): () => void {
    this.windows += 1
    const timer = setInterval(() => {
      this.updateCount += 1
      listener(this.now)
    }, 100)
    return () => {
      this.windows -= 1
      clearInterval(timer)
    }
  }
}

let browser: Browser | Error
let context: BrowserContext
let group: ScriptedGroup
let end: AsyncDisposableStack

beforeAll(async () => {
  browser = await startChromium().catch((error: Error) => error)
})
afterAll(async () => {
  if (!(browser instanceof Error)) await browser.close()
})

beforeEach(async (test) => {
  if (browser instanceof Error) return test.skip(browser.message)
  group = new ScriptedGroup()
  end = new AsyncDisposableStack()
  context = await browser.newContext()
  end.defer(() => context.close())
  return () => end.disposeAsync()
})

async function serve(watch: Observer = group, run: RunCommand = noCommand): Promise<Console> {
  const maySendOrders = () => Promise.resolve(true)
  return end.use(await Console.start({ name: 'main', watch, run, maySendOrders, port: 0, onLink: () => {} }))
}

const noCommand: RunCommand = () => expect.fail('this page runs no command')

async function open({ link }: Console): Promise<Page> {
  const page = await context.newPage()
  await page.goto(link)
  await page.waitForURL(/\/$/)
  return page
}

/** Waits until the page has this main heading. */
async function waitForHeading(page: Page, summary: string | RegExp): Promise<void> {
  await page.getByRole('heading', { level: 1, name: summary }).waitFor()
}

test('the page shows each new situation without a reload', async () => {
  const page = await open(await serve())
  for (const observation of Object.values<Observation>(situations)) {
    const [{ summary, data, blocked, recovery }] = diagnose(observation)
    group.now = observation
    await waitForHeading(page, summary)
    const answers = await page.getByRole('definition').allTextContents()
    expect(answers).toEqual(expect.arrayContaining([data, blocked, recovery]))
  }
})

test('the keyboard reaches and opens every section, and open sections stay open', async () => {
  group.now = situations['several at once']
  const page = await open(await serve())
  const payments = page.getByRole('group').filter({ hasText: 'The payments service' })
  const summary = payments.locator('summary:focus')
  while ((await summary.count()) === 0) await page.keyboard.press('Tab')
  await page.keyboard.press('Enter')
  await payments.getByText('Start payments').waitFor()
  group.now = { ...group.now, replicas: group.now.replicas.slice(0, 2) }
  await page.getByText('n3 does not answer').waitFor({ state: 'detached' })
  expect(await payments.getByText('Start payments').isVisible()).toBe(true)
  expect(await summary.count()).toBe(1)
})

test('a screen reader finds names and roles, and announces a new finding but not changed numbers', async () => {
  const worse = (unsettled: number): Observation => {
    const [first, ...others] = situations['200,000 in doubt'].replicas
    const [payments] = first?.report?.awaited ?? []
    if (first?.report === undefined || payments === undefined) return expect.fail('payments is not waited for')
    const report = { ...first.report, unsettled, awaited: [{ ...payments, count: unsettled }] }
    return { ...situations.well, ...runningServices, replicas: [{ ...first, report }, ...others] }
  }
  const page = await open(await serve())
  const spoken = page.locator('[role=status]')
  group.now = worse(7)
  await spoken.getByText('7 transactions wait').waitFor()
  group.now = worse(8)
  await waitForHeading(page, /8 transactions wait/)
  expect(await spoken.textContent()).toContain('7 transactions wait')
  group.now = situations['several at once']
  await spoken.getByText('The orders service has lost').waitFor()
  const outline = await page.locator('body').ariaSnapshot()
  expect(outline).toContain('heading "The orders service has lost its part of a committed transaction." [level=1]')
  expect(outline).toMatch(/term: Data safety\n.*definition: The data in orders is wrong/)
  expect(outline).toContain('group: "Waiting: n3 does not answer. The group works without it. 6 min"')
})

test('a hazard is resolved from the page, which first shows the transaction and keeps what is typed', async () => {
  group.now = situations['a hazard']
  const orders: (readonly string[])[] = []
  const shown = await new FakeGroup({ leader: 'n1', found: recorded }).run('txn', 'show', '--json', recorded.id)
  const run: RunCommand = async (...args) => {
    if (args.includes('--picture')) return { code: 3, out: '', err: '' }
    if (args[1] === 'show') return shown
    orders.push(args)
    return { code: 0, out: '', err: 'The transaction no longer waits for orders.\n' }
  }
  const page = await open(await serve(group, run))
  await page.getByRole('link', { name: 'Run it in the console' }).click()
  await page.getByText('a row says committed').waitFor()
  await page.getByText('Record a manual repair').first().click()
  await page.getByLabel('Your name').fill('alice')
  await page.getByLabel('Reason').fill('<b>by hand</b>')
  const countBefore = group.updateCount
  await vi.waitFor(() => expect(group.updateCount).toBeGreaterThan(countBefore + 2))
  expect(orders).toEqual([])
  await page.getByLabel('Reason').press('Enter')
  await page.getByRole('status').getByText('Done.').waitFor()
  const reasons = ['--participant=orders', '--by=alice', '--because=<b>by hand</b>', '--yes']
  expect(orders).toEqual([['txn', 'resolve', ...reasons, '--', recorded.id]])
})

test('the pages of a service and of the locks stay up to date, and keep what is typed', async () => {
  const busy = busySituation()
  group.now = busy
  const orders: (readonly string[])[] = []
  const run: RunCommand = async (...args) => {
    orders.push(args)
    return { code: 0, out: '', err: '' }
  }
  const page = await open(await serve(group, run))
  await page.getByRole('link', { name: 'payments Unhealthy' }).click()
  await page.getByText('Retire this service').first().click()
  await page.getByLabel('Your name').fill('alice')
  await page.getByLabel('Reason').fill('replaced')
  group.now = { ...busy, instances: busy.instances.map((each) => ({ ...each, process: 'host-b:9' })) }
  await page.getByText('host-b:9').first().waitFor()
  await page.getByLabel('Reason').press('Enter')
  await page.getByRole('status').getByText('Done.').waitFor()
  expect(orders).toEqual([
    ['service', 'retire', '--group=main', '--by=alice', '--because=replaced', '--yes', '--', 'payments'],
  ])
  await page.getByRole('link', { name: 'Locks' }).click()
  await waitForHeading(page, 'Locks')
  group.now = { ...busy, locks: [heldLock('invoices', 1)] }
  await page.getByRole('cell', { name: 'invoices' }).waitFor()
  expect(await page.title()).toBe('Locks – Verdict')
})

/** A group whose recent transactions are these orders. */
function withOrders(...numbers: readonly number[]): Observation {
  const busy = busySituation()
  const transactions = numbers.map(
    (n) => ({ id: id(n), outcome: 'committed', atMs: n, about: `order ${n}`, participants: [] }) as const,
  )
  return { ...busy, activity: { ...busy.activity, transactions } }
}

async function openOrders(): Promise<Page> {
  group.now = withOrders(1, 2)
  const page = await open(await serve(group, async () => ({ code: 3, out: '', err: 'Nothing is recorded.' })))
  await page.getByRole('link', { name: 'Transactions', exact: true }).click()
  return page
}

test.for([
  { what: 'newer rows arrive', next: [1, 2, 3, 4] },
  { what: 'it leaves the list', next: [3, 4] },
])('the focus stays with its row when $what', async ({ next }) => {
  const page = await openOrders()
  await page.getByRole('link', { name: 'order 2' }).focus()
  group.now = withOrders(...next)
  await page.getByRole('link', { name: 'order 4' }).waitFor()
  expect(await page.locator('.transactions bdi').allTextContents()).toEqual(
    ['order 4', 'order 3', 'order 2', 'order 1'].slice(0, Math.max(3, next.length)),
  )
  await page.keyboard.press('Enter')
  await page.waitForURL(`**/transaction?name=${id(2)}`)
})

test('the row under the mouse stays there, and the list catches up when the mouse leaves', async () => {
  const page = await openOrders()
  await page.getByRole('link', { name: 'order 2' }).hover()
  group.now = withOrders(1, 2, 3, 4)
  await page.getByText('These rows keep their order').waitFor()
  expect(await page.locator('a:hover').textContent()).toBe('order 2')
  await page.mouse.move(0, 0)
  await page.getByRole('link', { name: 'order 4' }).waitFor()
  expect(await page.getByText('These rows keep their order').isVisible()).toBe(false)
})

/** Whether an element is on the screen, and not covered. */
function isSeen(element: Locator): Promise<boolean> {
  return element.evaluate((node) => {
    const { x, y, width, height } = node.getBoundingClientRect()
    return node.contains(node.ownerDocument.elementFromPoint(x + width / 2, y + height / 2))
  })
}

test('the card under the mouse stays there, while its facts and the rest of the page are current', async () => {
  const page = await open(await serve())
  const card = page.locator('.replicas li').first()
  await card.getByText('Leader').hover()
  const place = await card.boundingBox()
  for (const observed of [situations['no leader'], situations['several at once'], situations.well]) {
    group.now = observed
    const [{ summary }] = diagnose(observed)
    await waitForHeading(page, summary)
    await page.locator('#state').getByText(summary).waitFor()
    const roles = await page.locator('.replicas li span').allTextContents()
    expect(roles.map((role) => role.startsWith('No answer'))).toEqual(
      observed.replicas.map((each) => !('report' in each)),
    )
    expect((await card.boundingBox())?.y, summary).toBeCloseTo(place?.y ?? 0, -0.5)
    expect(await isSeen(page.locator('#state'))).toBe(true)
  }
})

test('the row with the focus stays in view while many rows arrive', async () => {
  const page = await openOrders()
  const link = page.getByRole('link', { name: 'order 2', exact: true })
  await link.focus()
  group.now = withOrders(...Array.from({ length: 60 }, (_, n) => n + 1))
  await page.getByRole('link', { name: 'order 60' }).waitFor()
  expect(await isSeen(link)).toBe(true)
})

test('one long value does not squeeze the other columns', async () => {
  const page = await openOrders()
  const widths = async () =>
    await page.locator('.transactions th').evaluateAll((all) => all.map((th) => th.clientWidth))
  const { activity = expect.fail('there is no activity'), ...observed } = withOrders(1)
  const transactions = (activity.transactions ?? []).map((each) => ({ ...each, about: 'a long label '.repeat(15) }))
  group.now = { ...observed, activity: { ...activity, transactions } }
  await page.getByRole('link', { name: 'a long label' }).waitFor()
  const all = await widths()
  expect(Math.max(...all)).toBeLessThan(all.reduce((sum, width) => sum + width) / 2)
})

test('a form keeps its text and its focus while its command is unavailable', async () => {
  group.now = busySituation()
  const page = await open(await serve())
  await page.getByRole('link', { name: 'payments Unhealthy' }).click()
  await page.getByText('Retire this service').first().click()
  await page.getByLabel('Reason').fill('replaced')
  for (const [observed, gone] of [
    [situations['no leader'], 1],
    [busySituation(), 0],
  ] as const) {
    group.now = observed
    await expect.poll(() => page.locator('.order[data-gone]').count()).toBe(gone)
    await page.keyboard.type('!')
  }
  expect(await page.getByLabel('Reason').inputValue()).toBe('replaced!!')
})

test('a page that is not read again still shows the current state of the group', async () => {
  const page = await open(await serve())
  await page.goto(`${page.url()}manual?page=docs/operate/monitoring.md`)
  group.now = situations['one replica down']
  await page.getByRole('link', { name: 'If one more replica fails' }).click()
  await waitForHeading(page, /^n3 does not answer/)
})

test('a page that cannot be read again shows its age, and a new result ends that', async () => {
  const report = (passed: string) =>
    ({ code: 0, err: '', out: JSON.stringify({ findings: [], passed: [passed], skipped: [] }) }) as const
  const hanging = Promise.withResolvers<CommandResult>()
  const results = [report('clocks')]
  const page = await open(await serve(group, async () => results.shift() ?? (await hanging.promise)))
  await page.clock.install()
  await page.getByRole('link', { name: 'Health checks' }).click()
  await page.getByText('Checks passed: clocks').waitFor()
  const age = page.getByText(/This page shows the state of \d+ s ago/)
  expect(await age.isVisible()).toBe(false)
  await page.clock.fastForward(25_000)
  await age.waitFor()
  hanging.resolve(report('disks'))
  await page.getByText('Checks passed: disks').waitFor()
  await age.waitFor({ state: 'hidden' })
})

test('long names wrap, so that all columns stay on the screen', async () => {
  const busy = busySituation('W'.repeat(64))
  const transactions = [
    { id: recorded.id, outcome: 'committed', atMs: 1, about: 'W'.repeat(64), participants: [] },
  ] as const
  group.now = { ...busy, locks: [heldLock('W'.repeat(101), 2)], activity: { ...busy.activity, transactions } }
  const page = await open(await serve())
  await page.setViewportSize({ width: 1_000, height: 800 })
  const home = page.url()
  for (const path of ['locks', 'transaction', 'service?name=payments']) {
    await page.goto(home + path)
    const overflows = `[...document.querySelectorAll('.wide')].map((table) => table.scrollWidth - table.clientWidth)`
    expect(new Set(await page.evaluate<number[]>(overflows)), path).toEqual(new Set([0]))
  }
})

test('every page fits a phone even with long names, and has the search box', async () => {
  const busy = busySituation('x'.repeat(120))
  group.now = { ...busy, activity: { ...busy.activity, transactions: withOrders(1).activity?.transactions ?? [] } }
  const page = await open(await serve())
  await page.setViewportSize({ width: 390, height: 800 })
  const home = page.url()
  for (const path of [
    '',
    'service',
    'service?name=payments',
    'locks',
    'schedules',
    'aborts',
    'transaction',
    'manual?page=docs/operate/monitoring.md',
  ]) {
    await page.goto(home + path)
    expect(await page.evaluate('document.documentElement.scrollWidth'), path).toBe(390)
    const offScreen = `[...document.querySelectorAll('td[data-title]')].filter((cell) => cell.getBoundingClientRect().right > 390).length`
    expect(await page.evaluate(offScreen), path).toBe(0)
    expect(await page.getByRole('searchbox', { name: 'Transaction id or label' }).count()).toBe(1)
  }
})

test('another server on the same host does not receive the secret path, and the page still reloads', async () => {
  const received: IncomingHttpHeaders[] = []
  const other = createServer(({ headers }, response) => {
    received.push(headers)
    response.writeHead(200, { 'content-type': 'text/html', connection: 'close' }).end('<h1>Other</h1>')
  })
  end.defer(() => other.close().closeAllConnections())
  await once(other.listen(0, '127.0.0.1'), 'listening')
  const page = await open(await serve())
  await waitForHeading(page, 'All is well.')
  const secretPath = new URL(page.url()).pathname.slice(1, -1)
  await page.evaluate(`location.href = 'http://127.0.0.1:${(other.address() as AddressInfo).port}/'`)
  await waitForHeading(page, 'Other')
  expect(received[0]?.referer).toBeUndefined()
  expect(JSON.stringify(received)).not.toContain(secretPath)
  await page.goBack()
  await page.reload()
  await waitForHeading(page, 'All is well.')
})

test('names and reasons that look like markup are escaped', async () => {
  const [call] = situations['a failed call'].calls
  group.now = situations['a failed call']
  const page = await open(await serve())
  await page.getByText(`${call?.calls[0]?.reason}`).waitFor()
  expect(await page.locator('b[onclick]').count()).toBe(0)
})

test('200,000 transactions in doubt give one finding and a small page', async () => {
  group.now = { ...situations['200,000 in doubt'], ...runningServices }
  const page = await open(await serve())
  await waitForHeading(page, /200,000 transactions wait for it/)
  expect((await page.content()).length).toBeLessThan(20_000)
})

test('eight windows stay up to date, and requests stop when no window is open', async () => {
  const served = await serve()
  const first = await open(served)
  const others = await Promise.all(Array.from({ length: 7 }, () => context.newPage()))
  const pages = [first, ...others]
  await Promise.all(others.map((page) => page.goto(first.url())))
  group.now = situations['one replica down']
  await Promise.all(pages.map((page) => waitForHeading(page, /^n3 does not answer/)))
  expect(await first.getByRole('alert').isVisible()).toBe(false)
  await Promise.all(pages.map((page) => page.close()))
  await vi.waitFor(() => expect(group.windows).toBe(0))
})

test('a page reports that it is out of date when its console stops', async () => {
  const served = await serve()
  const page = await open(served)
  await waitForHeading(page, 'All is well.')
  await served[Symbol.asyncDispose]()
  await page.getByRole('alert').getByText('This page is out of date').waitFor()
})

test('the page follows a group that loses its leader and then its majority', async () => {
  const manifest = makeManifest('main', ['n1', 'n2', 'n3'], systemRandom)
  const world: World = { clock: systemClock, random: systemRandom, bus: new MemoryBus() }
  end.defer(() => world.bus.close())
  const running = new Map(
    await Promise.all(
      manifest.replicas.map(async (replica) => {
        const coordinator = await startMemoryReplica(world, { manifest, replica })
        end.defer(() => coordinator.stop())
        return [replica, coordinator] as const
      }),
    ),
  )
  const watch = new GroupWatch({ name: groupName('main'), address: 'memory', clock: systemClock })
  watch.connected(new GroupClient(world, namespace(), ownerName('cli')))
  const page = await open(await serve(watch))
  await waitForHeading(page, /^No problem was found/)

  const stopLeader = async (): Promise<string> => {
    const [name, coordinator] = await vi.waitFor(() => {
      const found = [...running].find(([, each]) => each.status().role === 'leader')
      return found ?? expect.fail('no replica leads')
    })
    running.delete(name)
    await coordinator.stop()
    return name
  }
  const first = await stopLeader()
  await waitForHeading(page, `${first} does not answer. The group works without it.`)
  await stopLeader()
  await waitForHeading(page, /^Transactions across several services cannot commit: 2 of 3/)
})
