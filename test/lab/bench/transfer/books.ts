import { accounts, banks, openingCents } from './bank.ts'
import type { BankStore } from './bank-store.ts'
import type { System } from './system.ts'

/** No money was made or lost, and nothing is left prepared once the last second phases are through. */
export async function checkBooks(name: string, { databases }: System, store: BankStore): Promise<void> {
  const deadlineMs = performance.now() + 10_000
  for (;;) {
    const books = await Promise.all(databases.map(({ url }) => store.readBooks(url)))
    const cents = books.reduce((sum, book) => sum + book.cents, 0)
    const prepared = books.reduce((sum, book) => sum + book.prepared, 0)
    const expected = banks.length * accounts * openingCents
    if (prepared === 0 && cents === expected) {
      console.error(`bench: the books of ${name} balance, nothing is left prepared`)
      return
    }
    if (performance.now() > deadlineMs) {
      throw new Error(
        `The books of ${name} do not balance: ${cents} cents of ${expected}, ${prepared} branches prepared.`,
      )
    }
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}
