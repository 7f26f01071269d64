import { expect, test } from 'vitest'
import { startChromium } from './chromium.ts'
import { orderInReadmeShop } from './readme-shop.ts'

/** By the item whose order fails. */
const causes = {
  'sold-out': 'stock responded with 409 Conflict.',
  bug: 'The callback in orders threw RangeError.',
  paid: 'payments is not running, or not connected.',
  slow: 'The time limit ran out.',
  invalid: 'A constraint was violated in the database of stock.',
  mailed: 'orders made a request to an origin that is not declared.',
}

const personalData = /alice|items\/(invalid|sold-out)/

/** Runs in the page, and returns the labels of the timeline that overlap another one. */
const overlappingLabels = `[...document.querySelectorAll('.picture text')]
  .map((label) => Object.assign(label.getBoundingClientRect(), { text: label.textContent }))
  .filter((a, _, all) => all.some((b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom))
  .map(({ text }) => text)`

test("the console shows the cause of each abort in the README's shop after one click", async ({ skip }) => {
  await using stack = new AsyncDisposableStack()
  const browser = stack.use(await startChromium().catch((error: Error) => skip(error.message)))
  const link = await orderInReadmeShop(stack, ['mug', ...Object.keys(causes)])
  const page = await browser.newPage()
  const click = async (name: string, within = page.locator('body')): Promise<void> => {
    await Promise.all([page.waitForEvent('load'), within.getByRole('link', { name, exact: true }).click()])
  }
  const rows = page.locator('.transactions tbody tr')
  const route = 'POST /carts/:id/order'
  await page.goto(link)
  await page.waitForURL(/\/$/)
  await click('Transactions')
  await rows.nth(Object.keys(causes).length).waitFor()
  expect(await rows.locator('small').allTextContents()).toEqual(Object.values(causes).toReversed())
  expect((await rows.last().allInnerTexts()).join('')).toMatch(
    /^[\d:]{8} UTC\s+[\d,.]+\sms\s+orders\s+POST \S+\s+stock\s+Committed/,
  )
  expect(await page.content()).not.toMatch(personalData)

  for (const cause of Object.values(causes)) {
    await click(route, rows.filter({ hasText: cause }))
    expect(await page.content()).toContain(cause)
    expect(await page.content()).not.toMatch(personalData)
    await page.goBack()
  }

  await click('payments')
  expect(await rows.allTextContents()).toEqual([expect.stringContaining(`stock, paymentsAborted${causes.paid}`)])
  await click('Committed')
  expect(await rows.count()).toBe(0)
  await click('stock')
  await click(route)
  expect(await page.locator('.picture').textContent()).not.toContain('seal')
  expect(await page.evaluate(overlappingLabels)).toEqual([])
})
