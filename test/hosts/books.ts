import { isCommitted, type Order } from './order.ts'
import type { Site } from './site.ts'
import { until } from './until.ts'

const shownIds = 5

/** What the two databases contain. */
export interface Books {
  readonly orders: ReadonlySet<number>
  readonly reservations: ReadonlySet<number>
  /** By how much the stock has fallen. */
  readonly itemsTaken: number
  readonly preparedBranches: number
}

/** Reads both databases, once no branch is prepared or the wait for that has timed out. */
export async function readBooks(site: Site): Promise<Books> {
  const [orders, stock] = [site.database('orders'), site.database('stock')]
  const countPrepared = async (): Promise<number> => {
    const prepared = 'select 1 as n from pg_prepared_xacts'
    return (await orders.numbers(prepared)).length + (await stock.numbers(prepared)).length
  }
  await until(async () => (await countPrepared()) === 0)
  const [itemsTaken = Number.NaN] = await stock.numbers('select -sum(free) as n from items')
  return {
    orders: new Set(await orders.numbers('select id as n from book')),
    reservations: new Set(await stock.numbers('select id as n from book')),
    itemsTaken,
    preparedBranches: await countPrepared(),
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
