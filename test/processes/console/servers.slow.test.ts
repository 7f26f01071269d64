import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { lmdb } from '@verdict/lmdb'
import { defineParticipant, refuse } from '@verdict/participant'
import { expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { startChromium } from './chromium.ts'
import { startConsole } from './console-process.ts'

test.skipIf(!canRunServers())(
  'the console stays true in a browser while calls and three servers fail',
  async ({ skip }) => {
    await using end = new AsyncDisposableStack()
    const browser = end.use(await startChromium().catch((error: Error) => skip(error.message)))
    const cluster = end.use(await Cluster.create())
    await cluster.start()
    const operator = { VERDICT_NATS_URL: await cluster.addressFor('ada', '--role', 'operator') }
    const { path } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-console-')))
    let payouts = 0
    const cards = defineParticipant({
      name: 'cards',
      resource: lmdb({ path, durability: 'weak' }),
      callers: ['shop'],
      outbox: { payOut: { attempts: 1 } },
      operations: {
        payOut(): void {
          payouts += 1
          throw new Error('The bank did not answer.')
        },
        charge(): void {
          throw refuse('declined')
        },
        remind(): void {},
      },
    })
    const service = await cards.serve({ servers: await cluster.addressFor('cards'), onEvent() {} })
    end.defer(() => service.stop())
    {
      await using shop = await connect({ servers: await cluster.addressFor('shop', '--role', 'client'), owner: 'shop' })
      await shop.transaction((tx) => {
        for (let n = 0; n < 55; n += 1) tx.after<typeof cards>('cards', { delayMs: 3_600_000 }).remind()
        tx.after<typeof cards>('cards').payOut()
      })
      // Later refusals displace order 4711 from the recent transactions, and the first one is the code's example.
      for (let n = -2; n < 130; n += 1) {
        const about = `order 4711${n === -1 ? '' : n}`
        await expect(shop.transaction((tx) => tx.on<typeof cards>('cards').charge(), { about })).rejects.toThrow(
          'declined',
        )
      }
    }
    await verdictUnder(operator, 'setting', 'set', 'cards/limit', '{"cents":500}', '--by=ada', '--because=launch')
    const page = await browser.newPage({ viewport: { width: 1_100, height: 800 } })
    page.setDefaultTimeout(60_000)
    const follow = (name: string | RegExp) => page.getByRole('link', { name }).first().click()
    await page.goto(await startConsole(end, operator))

    await page.getByRole('heading', { name: 'A deferred call from cards has failed permanently: payOut.' }).waitFor()
    await follow('Run it in the console')
    await page.getByText('Retry', { exact: true }).first().click()
    await page.getByRole('button', { name: 'Retry' }).dblclick()
    await page.getByText('Done.').waitFor()
    await expect.poll(() => payouts).toBe(2)
    await page.getByText('Failed after 1 attempt').waitFor()
    await page.reload()
    await page.reload()
    await follow('Show all calls')
    await page.getByText('Showing 50 of 56 calls.').waitFor()
    await follow('Next page')
    await page.getByText('Showing 6 of 56 calls.').waitFor()

    await page.getByRole('searchbox').fill('order 4711')
    await page.getByRole('searchbox').press('Enter')
    const found = page.locator('tbody tr').filter({ hasText: 'order 4711' }).first()
    expect(await found.locator('bdi').textContent()).toBe('order 4711')
    await found.getByRole('link').click()
    await page
      .getByText(/refused it with the code declined/)
      .first()
      .waitFor()
    expect(await page.locator('.order').count()).toBe(0)

    await follow('Settings')
    await page.getByText('{"cents":500}').waitFor()

    await follow('Health checks')
    await page.getByText('Checks passed').waitFor()
    const frozen = cluster.members.slice(1)
    for (const member of frozen) member.freeze()
    try {
      await page
        .getByText(/cannot commit|is unreachable/)
        .first()
        .waitFor()
    } finally {
      for (const member of frozen) member.thaw()
    }
    expect(payouts).toBe(2)

    await follow('Overview')
    await Promise.all(cluster.members.map((member) => member.stop()))
    await page.getByText('Start the Verdict servers').waitFor()
    await follow('Deferred calls')
    await page.getByText('The state of the services is unknown').waitFor()
  },
)
