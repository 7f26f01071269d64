/**
 * The independent audit of the shop: reads its stores and the customers' ledger, and reports whether the books balance.
 * It shares no code with what it audits, so that a fault there cannot hide itself here.
 */
import { readFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import pg from 'pg'
import { readInventory } from './audit-inventory.ts'
import { type LoyaltyBooks, readLoyalty } from './audit-loyalty.ts'

interface Order {
  readonly orderId: string
  readonly customer: string
  readonly sku: string
  readonly quantity: number
  readonly cents: number
}

interface Entry {
  readonly order: Order
  readonly outcome: 'committed' | 'refused'
}

interface Finding {
  readonly description: string
  readonly problems: readonly string[]
}

const maxShown = 5 // problems of one kind: the first few are enough
const centsForPoint = 100

const optionTypes = {
  payments: { type: 'string' },
  orders: { type: 'string' },
  inventory: { type: 'string' },
  loyalty: { type: 'string' },
  accounts: { type: 'string' },
  stock: { type: 'string' },
  ledger: { type: 'string' },
} as const

type Options = { readonly [name in keyof typeof optionTypes]?: string }

/** The exit code of the audit, which is 0 if the books balance, and the text that it prints. */
export interface AuditReport {
  readonly code: number
  readonly text: string
}

if (import.meta.main) {
  const { code, text } = await runAudit(process.argv.slice(2))
  console.log(text)
  process.exitCode = code
}

/** Audits the stores and the ledger that the command line arguments name. */
export async function runAudit(args: string[]): Promise<AuditReport> {
  const { findings, loss } = await audit(parseArgs({ args, options: optionTypes }).values)
  const lines: string[] = []
  for (const { description, problems } of findings) {
    lines.push(`  ${problems.length === 0 ? '✓' : '✗'} ${description}`)
    for (const problem of problems.slice(0, maxShown)) lines.push(`      ${problem}`)
    if (problems.length > maxShown) lines.push(`      … and ${problems.length - maxShown} more`)
  }
  const balanced = findings.every(({ problems }) => problems.length === 0)
  lines.push(balanced ? '  The books balance.' : '  THE BOOKS DO NOT BALANCE.')
  if (loss !== undefined) lines.push(`  Lost: ${loss}`)
  return { code: balanced ? 0 : 1, text: lines.join('\n') }
}

async function audit(options: Options): Promise<{ findings: Finding[]; loss: string | undefined }> {
  const openingCents = readJson<Record<string, number>>(requiredOption(options, 'accounts'))
  const delivered = readJson<Record<string, number>>(requiredOption(options, 'stock'))
  const entries = readFileSync(requiredOption(options, 'ledger'), 'utf8')
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Entry)
  const placed = new Map(
    (
      await rows<{ id: string; customer: string; sku: string; quantity: number; cents: string }>(
        requiredOption(options, 'orders'),
        'select * from placed_order',
      )
    ).map((row) => [row.id, row]),
  )
  const payments = new Map(
    (
      await rows<{ order_id: string; account: string; cents: string }>(
        requiredOption(options, 'payments'),
        'select * from payment',
      )
    ).map((row) => [row.order_id, row]),
  )
  const accounts = await rows<{ id: string; cents: string }>(
    requiredOption(options, 'payments'),
    'select id, cents from account',
  )
  const inventory = readInventory(requiredOption(options, 'inventory'))
  const loyalty = options.loyalty === undefined ? undefined : await readLoyalty(options.loyalty)

  const stores = Object.entries<ReadonlyMap<string, unknown>>({
    orders: placed,
    payments,
    inventory: inventory.reservations,
    ...(loyalty && { loyalty: loyalty.earnings }),
  })
  const all = loyalty === undefined ? 'three' : 'four'
  const ids = new Set(stores.flatMap(([, orders]) => [...orders.keys()]))
  const storesWith = (id: string): string[] => stores.filter(([, orders]) => orders.has(id)).map(([name]) => name)
  const complete = [...ids].filter((id) => storesWith(id).length === stores.length)

  const missing = [...ids].filter((id) => !placed.has(id))
  const lostCents = sum(missing.map((id) => Number(payments.get(id)?.cents ?? 0)))
  const lostItems = sum(missing.map((id) => inventory.reservations.get(id)?.quantity ?? 0))
  const taken = `$${(lostCents / 100).toFixed(2)} and ${counted(lostItems, 'item')}`
  const loss = `${taken}, taken for ${counted(missing.length, 'order')} that the shop never recorded.`

  const findings = [
    {
      description: `each order is in all ${all} stores or in none (${complete.length} in all ${all})`,
      problems: [...ids]
        .filter((id) => !complete.includes(id))
        .map((id) => `${id} is only in ${storesWith(id).join(' and ')}`),
    },
    {
      description: `the ${all} stores agree on the details of each order`,
      problems: complete.filter((id) => {
        const order = placed.get(id)
        const payment = payments.get(id)
        const reservation = inventory.reservations.get(id)
        const earning = loyalty?.earnings.get(id)
        return (
          order?.customer !== payment?.account ||
          order?.cents !== payment?.cents ||
          order?.sku !== reservation?.sku ||
          order?.quantity !== reservation?.quantity ||
          (loyalty !== undefined &&
            (order?.customer !== earning?.member ||
              Math.floor(Number(order?.cents) / centsForPoint) !== earning?.points))
        )
      }),
    },
    {
      description: `money adds up (${accounts.length} accounts)`,
      problems: accounts.flatMap(({ id, cents }) => {
        const spent = sum(
          [...payments.values()].filter(({ account }) => account === id).map((payment) => Number(payment.cents)),
        )
        const expected = (openingCents[id] ?? 0) - spent
        return Number(cents) === expected && expected >= 0
          ? []
          : [`${id} has ${cents} cents, ${expected} were expected`]
      }),
    },
    {
      description: `stock adds up (${Object.keys(delivered).length} items)`,
      problems: Object.entries(delivered).flatMap(([sku, quantity]) => {
        const reserved = sum(
          [...inventory.reservations.values()].filter((row) => row.sku === sku).map((row) => row.quantity),
        )
        const left = inventory.stock.get(sku) ?? quantity
        return left === quantity - reserved && left >= 0
          ? []
          : [`${left} of ${sku} are left, ${quantity - reserved} were expected`]
      }),
    },
    ...(loyalty === undefined ? [] : [pointsOf(loyalty)]),
    {
      description: 'no branch is left prepared in any store',
      problems: [
        ...(await prepared(options, 'payments')),
        ...(await prepared(options, 'orders')),
        ...inventory.prepared.map((id) => `inventory holds ${id}`),
        ...(loyalty?.prepared ?? []).map((name) => `loyalty holds ${name}`),
      ],
    },
    {
      description: `the outcomes that ${entries.length} customers received match the stores`,
      problems: entries
        .filter(({ order, outcome }) => (outcome === 'committed') !== ids.has(order.orderId))
        .map(
          ({ order, outcome }) =>
            `${order.orderId} was reported as ${outcome}, but the stores ${ids.has(order.orderId) ? 'have' : 'do not have'} it`,
        ),
    },
    {
      description: 'the stores contain no order that is unknown to the customers',
      problems: [...ids].filter((id) => !entries.some(({ order }) => order.orderId === id)),
    },
  ]
  return { findings, loss: missing.length === 0 ? undefined : loss }
}

function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

function pointsOf({ points, earnings }: LoyaltyBooks): Finding {
  const earned = [...earnings.values()]
  const members = new Set([...points.keys(), ...earned.map(({ member }) => member)])
  return {
    description: `points add up (${members.size} members)`,
    problems: [...members].flatMap((id) => {
      const expected = sum(earned.filter(({ member }) => member === id).map((row) => row.points))
      const found = points.get(id) ?? 0
      return found === expected ? [] : [`${id} has ${found} points, ${expected} were expected`]
    }),
  }
}

async function prepared(options: Options, database: 'payments' | 'orders'): Promise<string[]> {
  const found = await rows<{ gid: string }>(requiredOption(options, database), 'select gid from pg_prepared_xacts')
  return found.map(({ gid }) => `${database} holds ${gid}`)
}

async function rows<Row extends pg.QueryResultRow>(url: string, text: string): Promise<Row[]> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    return (await client.query<Row>(text)).rows
  } finally {
    await client.end()
  }
}

function requiredOption(options: Options, name: keyof Options): string {
  const value = options[name]
  if (value === undefined)
    throw new Error(`--${name} is missing: the audit needs every store, the opening balances and the ledger.`)
  return value
}

function readJson<T>(path: string): T {
  return JSON.parse(readFileSync(path, 'utf8')) as T
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
