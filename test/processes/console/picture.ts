import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { Console } from '../../../packages/cli/src/console/console.ts'
import { situations } from '../../../packages/cli/test/situations.ts'

/** Makes the picture of docs/operate/monitoring.md: the console while several things are wrong. */
export async function photographConsole(browser: Browser, folder: string): Promise<void> {
  await using served = await Console.start({
    name: 'main',
    watch: { look: () => Promise.resolve(situations['several at once']), follow: () => () => {} },
    run: () => Promise.reject(new Error('This page runs no command.')),
    maySendOrders: () => Promise.resolve(true),
    port: 0,
    onLink: () => {},
  })
  const page = await browser.newPage({ viewport: { width: 880, height: 1060 } })
  await page.goto(served.link)
  await page.waitForURL(/\/$/)
  const path = join(folder, 'console.png')
  await page.screenshot({ path })
  await page.close()
  console.log(path)
}
