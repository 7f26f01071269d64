import { isDeepStrictEqual } from 'node:util'
import { comesTrue } from '../../infra/servers/until.ts'
import { isCommitted, type Order } from './order.ts'
import type { Site } from './site.ts'

const shownIds = 5

/** What the two databases contain. */
export interface Books {
  readonly orders: ReadonlySet<number>
  readonly reservations: ReadonlySet<number>
  /** By how much the stock has fallen. */
  readonly itemsTaken: number
  readonly preparedBranches: number
}

/**
 * Reads both databases until no branch is prepared and two readings agree, or until the wait times out. One reading is
 * not enough, because an overloaded service still runs orders after their customers have given up.
 */
export async function readBooks(site: Site): Promise<Books> {
  let books = await readOnce(site)
  await comesTrue(async () => {
    const earlier = books
    books = await readOnce(site)
    return books.preparedBranches === 0 && isDeepStrictEqual(books, earlier)
  })
  return books
}

async function readOnce(site: Site): Promise<Books> {
  const [orders, stock] = [site.database('orders'), site.database('stock')]
  const [itemsTaken = Number.NaN] = await stock.numbers('select -sum(free) as n from items')
  return {
    orders: new Set(await orders.numbers('select id as n from book')),
    reservations: new Set(await stock.numbers('select id as n from book')),
    itemsTaken,
    preparedBranches: (await orders.preparedBranches()) + (await stock.preparedBranches()),
  }
}

/** Compares the books with each other and with what the customers saw. The list is empty if they are right. */
export function faultsOfBooks(books: Books, history: readonly Order[]): string[] {
  const { orders, reservations, itemsTaken, preparedBranches } = books
  const confirmed = history.filter(isCommitted).map(({ id }) => id)
  const aborted = history.filter(({ outcome }) => outcome === 'TransactionAborted').map(({ id }) => id)
  const wrongOrders = {
    'in only one database': [...orders, ...reservations].filter((id) => orders.has(id) !== reservations.has(id)),
    'confirmed but not stored': confirmed.filter((id) => !orders.has(id)),
    'reported as aborted but stored': aborted.filter((id) => orders.has(id)),
  }
  const faults = Object.entries(wrongOrders)
    .filter(([, ids]) => ids.length > 0)
    .map(([what, ids]) => `orders ${what}: ${ids.length}, such as ${ids.slice(0, shownIds).join(', ')}`)
  if (itemsTaken !== reservations.size)
    faults.push(`${itemsTaken} items were taken for ${reservations.size} reservations`)
  if (preparedBranches > 0) faults.push(`branches left prepared: ${preparedBranches}`)
  return faults
}
