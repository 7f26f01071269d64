import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { connect, type Verdict } from '@verdict/client'
import { type LmdbSession, lmdb } from '@verdict/lmdb'
import { defineParticipant, Refusal } from '@verdict/participant'
import type { Browser } from 'playwright-core'
import { orderInReadmeShop, startDev } from './readme-shop.ts'

/** How long orders succeed before the payments fail, and how long they fail. */
const [healthyMs, faultyMs] = [12 * 60_000, 45_000]

const pauseMs = 150

/**
 * Makes the picture of the README and docs/operate/monitoring.md: the console of `verdict dev` while a shop takes
 * orders and its payments begin to fail.
 */
export async function photographConsole(browser: Browser, folder: string): Promise<void> {
  await using end = new AsyncDisposableStack()
  const data = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-picture-'))).path
  const { url: servers, console: link } = await startDev(end, 3)
  for (const name of ['orders', 'payments', 'stock']) end.use(await defineService(name, data).serve({ servers }))
  const checkout = end.use(await connect({ servers, owner: 'checkout' }))
  await placeOrders(checkout, healthyMs, 0)
  await placeOrders(checkout, faultyMs, 0.7)
  const page = await browser.newPage({ viewport: { width: 1_100, height: 800 } })
  await page.goto(link)
  await page.getByRole('heading', { level: 1, name: /payments/ }).waitFor()
  const path = join(folder, 'console.png')
  await page.screenshot({ path, fullPage: true })
  await page.close()
  console.log(path)
}

/** Makes the picture of the list of transactions, with the services of the README. */
export async function photographTransactions(browser: Browser, folder: string): Promise<void> {
  await using end = new AsyncDisposableStack()
  const items = ['mug', 'mailed', 'slow', 'mug', 'invalid', 'paid', 'bug', 'mug', 'mug', 'sold-out', 'mug']
  const link = await orderInReadmeShop(end, items)
  const page = end.use(await browser.newPage({ viewport: { width: 1_100, height: 800 } }))
  await page.goto(link)
  await page.getByRole('link', { name: 'Transactions', exact: true }).click()
  await page
    .getByRole('link', { name: 'POST' })
    .nth(items.length - 1)
    .waitFor()
  await page.screenshot({ path: join(folder, 'console-transactions.png'), fullPage: true })
}

function defineService(name: string, folder: string) {
  return defineParticipant({
    name,
    resource: lmdb({ path: join(folder, name), durability: 'weak' }),
    callers: ['checkout'],
    operations: {
      read: (key: string, { store }: LmdbSession) => store.get(key),
      write: (key: string, { store }: LmdbSession) => store.put(key, true),
      reserve: async (key: string, { store }: LmdbSession) => {
        if (Math.random() < 0.1) throw new Refusal('sold-out', 'The item is sold out.')
        await store.put(key, true)
      },
      charge: async ({ key, fails }: { key: string; fails: boolean }, { store }: LmdbSession) => {
        if (fails) throw new Error('The card gateway returned 503 Service Unavailable.')
        await store.put(key, true)
      },
    },
  })
}

/** Runs transactions that read, that write in one service, and that write in three. */
async function placeOrders(checkout: Verdict, forMs: number, failureShare: number): Promise<void> {
  for (const endMs = Date.now() + forMs; Date.now() < endMs; await sleep(pauseMs)) {
    const [key, kind] = [String(Date.now()), Math.random()]
    const placed = checkout.transaction(async (tx) => {
      const on = (name: string) => tx.on<ReturnType<typeof defineService>>(name)
      if (kind < 0.15) return await on('stock').read(key)
      await on('orders').write(key)
      if (kind < 0.4) return undefined
      await on('stock').reserve(key)
      return await on('payments').charge({ key, fails: Math.random() < failureShare })
    })
    await placed.catch(() => {}) // the console shows the aborts
  }
}
