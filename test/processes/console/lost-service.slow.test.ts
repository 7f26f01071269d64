import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { memoryResource } from '@verdict/testing'
import { expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { startDatabase } from '../../../infra/servers/fixture.ts'
import { query } from '../../../infra/servers/query.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { startChromium } from './chromium.ts'
import { startConsole } from './console-process.ts'

const names = ['one', 'two', 'six'].map((end) => `verdict-production-amsterdam-${end}`)

test.skipIf(!canRunServers())(
  'the console leads from a lost service to the end of its transaction, and names stopped servers and wrong logins',
  async ({ skip }) => {
    await using end = new AsyncDisposableStack()
    const browser = end.use(await startChromium().catch((error: Error) => skip(error.message)))
    const cluster = end.use(await Cluster.create(names))
    await cluster.start()
    const database = await startDatabase(end, { kind: 'PostgreSQL', schema: 'create table item (id integer)' })
    const [operator, ofOrders, ofStock, ofShop] = await Promise.all([
      cluster.addressFor('ada', '--role', 'operator'),
      cluster.addressFor('orders'),
      cluster.addressFor('stock'),
      cluster.addressFor('shop', '--role', 'client'),
    ])
    {
      // The service prepares its branch, and ends before it has committed it.
      const resource = postgres({ connectionString: database.url })
      resource.finish = async () => 'busy'
      const place = async (_: undefined, { sql }: PostgresSession) =>
        void (await sql.query('insert into item values (1)'))
      const orders = defineParticipant({ name: 'orders', resource, operations: { place }, callers: ['shop'] })
      const stock = defineParticipant({
        name: 'stock',
        resource: memoryResource(),
        operations: { reserve: (_: undefined, { table }) => table.put('mug', 1) },
        callers: ['shop'],
      })
      end.use(await stock.serve({ servers: ofStock }))
      await using _orders = await orders.serve({ servers: ofOrders, settings: { drainMs: 10 }, onEvent() {} })
      await using shop = await connect({ servers: ofShop, owner: 'shop' })
      await shop.transaction(async (tx) => {
        await tx.on<typeof orders>('orders').place()
        await tx.on<typeof stock>('stock').reserve()
      })
    }
    const page = await browser.newPage({ viewport: { width: 1_100, height: 800 }, timezoneId: 'Asia/Tokyo' })
    page.setDefaultTimeout(60_000)
    const follow = (name: string) => page.getByRole('link', { name }).first().click()
    const send = async (title: string): Promise<void> => {
      await page.getByText(title).first().click()
      await page.getByLabel('Your name').fill('ada')
      await page.getByLabel('Reason').fill('orders is gone')
      await page.getByLabel('Reason').press('Enter')
      await page.getByText('Done.').waitFor()
    }
    await page.goto(await startConsole(end, { VERDICT_NATS_URL: operator, TZ: 'America/Denver' }))

    await page.getByText('verdict service recover orders').first().waitFor()
    const recover = ['service', 'recover', 'orders', '--database', database.url]
    expect(await verdictUnder({ VERDICT_NATS_URL: ofOrders }, ...recover)).toMatchObject({ code: 0 })
    expect(await query(database, 'select from item')).toHaveLength(1)
    await page.getByRole('link', { name: /^orders / }).click()
    await send('Retire this service')
    await follow('Overview')
    await page.getByText('To end this finding').first().waitFor()
    await follow('Run it in the console')
    await send('Record a manual repair')
    await page.getByText(/orders never confirmed the outcome.*The group no longer waits/).waitFor()
    await follow('Overview')
    await page.locator('main:is([data-level=well], [data-level=notice])').waitFor()

    const other = await browser.newPage()
    await other.goto(await startConsole(end, { VERDICT_NATS_URL: ofOrders }))
    await other
      .getByRole('heading', { name: 'The login of this console is not allowed to read' })
      .waitFor({ timeout: 60_000 })
    await other.close()

    await page.locator('.replicas li', { hasText: 'Leader' }).hover()
    await Promise.all(cluster.members.slice(1).map((member) => member.stop()))
    await page.getByRole('heading', { name: '2 of 3 replicas do not answer' }).waitFor()
    expect(await page.locator('.replicas').textContent()).not.toContain('Leader')
    await cluster.members[0]?.stop()
    await page.getByText('Start the Verdict servers').waitFor()
    expect(new Set(await page.locator('.replicas b').allTextContents())).toEqual(new Set(names))
  },
)
