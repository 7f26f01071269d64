/** What a shop does beyond its capacity. `npm run lab -- bench overload --help`. */
import { writeFileSync } from 'node:fs'
import { parseArgs } from 'node:util'
import { parseCount, parsePositive, UsageError } from '../common/options.ts'
import { type Point, plot } from './plot.ts'
import { audit, drain, type Shop, startShop, type Variant } from './shop.ts'
import { batch, connections, hang, load, pause, retry, sale, slow, type Turn } from './situations.ts'

const knownSituations = ['connections', 'pause', 'load', 'slow', 'hang', 'sale', 'batch', 'retry'] as const
const knownVariants: readonly Variant[] = ['default', 'option', 'limit', 'plain']

const usage = `npm run lab -- bench overload [SITUATION...] [--variants ${knownVariants.join(',')}] [--factors 0.5,1,2,5,10]
  [--new-connections] [--call-first] [--mysql] [--instances 1] [--plot FILE] [--scale 1]

Overloads a shop with and without Verdict. The situations are ${knownSituations.join(', ')}.
--variants chooses among default, option (the option queue), limit (hand-written, only for load) and plain (no Verdict).
--factors are the steps of load, as multiples of the capacity.
--new-connections opens a connection for each request.
--call-first calls the other service before the first query.
--mysql uses MariaDB instead of PostgreSQL.
--instances is the number of processes of the service orders.
--plot writes the results of load as SVG.
--scale multiplies the durations and the sizes of jobs. Values below 1 only show that the benchmark runs.

The service orders calls stock for an order, and points for a review. Bystanders write reviews and read a page.

connections  Five bursts of 60 orders share one database server with 100 connections.
pause        stock pauses for 4 s at 70% of the capacity, reviews included. Customers wait 2 s, and try up to four times.
             The shop is normal again once 95% of the customers of every second succeed within a second.
load         Orders arrive at multiples of the capacity, which is Verdict's rate with 64 in flight. The queue begins to
             refuse after about 9 s, so a step lasts 24 s, of which the last 10 count.
slow, hang   At 40 orders a second, stock takes 4 s, or its database hangs.
sale         One item gets twice as many orders as its row can take.
batch        A job starts 5,000 transactions with a budget of 120 s.
retry        A job starts 1,200 transactions, and tries each up to 50 times without a delay.

Except in connections, the variants with Verdict take turns in one warm shop, which is audited at the end. The code
generator-full means that an order was not sent, because 15,000 customers were waiting already.
`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    variants: { type: 'string', default: knownVariants.join(',') },
    factors: { type: 'string', default: '0.5,1,2,5,10' },
    'new-connections': { type: 'boolean', default: false },
    'call-first': { type: 'boolean', default: false },
    mysql: { type: 'boolean', default: false },
    instances: { type: 'string', default: '1' },
    plot: { type: 'string' },
    scale: { type: 'string', default: '1' },
    help: { type: 'boolean', default: false },
  },
})
const situations =
  positionals.length > 0 ? choose('situation', positionals.join(','), knownSituations) : knownSituations
const loadVariants = choose('variant', values.variants, knownVariants)
const variants = loadVariants.filter((variant) => variant !== 'limit')
const factors = values.factors.split(',').map((text) => parsePositive('--factors', text))
const scale = parsePositive('--scale', values.scale)
const instances = parseCount('--instances', values.instances)
const options = { isMysql: values.mysql, keepsConnections: !values['new-connections'], instances }
if (values.plot !== undefined && !situations.includes('load')) throw new UsageError('--plot needs the situation load.')

if (values.help) process.stdout.write(usage)
else {
  if (situations.includes('connections')) for (const variant of variants) await benchConnections(variant)
  if (situations.some((name) => name !== 'connections')) await benchWarm()
}

function choose<Name extends string>(what: string, list: string, known: readonly Name[]): readonly Name[] {
  return list.split(',').map((text) => {
    const name = known.find((one) => one === text)
    if (name === undefined) throw new UsageError(`There is no ${what} "${text}": expected ${known.join(', ')}.`)
    return name
  })
}

async function beginTurn(shop: Shop, name: string, variant: Variant): Promise<Turn> {
  const settings = { variant, isSale: name === 'sale', callsFirst: values['call-first'] }
  await Promise.all(shop.orders.map((service) => service.ask({ kind: 'set', settings })))
  await Promise.all([shop.customers.connect(500 * scale), shop.bystanders.connect(100)])
  await Promise.all([
    shop.customers.rate(4, scale / 2),
    shop.bystanders.rate(1, scale / 2, { request: 'POST /reviews' }),
  ])
  return { title: `${name}, ${variant}`, shop, variant, scale }
}

/** Each variant gets a new shop, because the idle connections of the previous variant would fill the database. */
async function benchConnections(variant: Variant): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const shop = await startShop(stack, { ...options, isPlain: variant === 'plain', sharesServer: true })
  await connections(await beginTurn(shop, 'connections', variant))
}

async function startWarm(stack: AsyncDisposableStack, variant: Variant): Promise<Shop> {
  const isPlain = variant === 'plain'
  const shop = await startShop(stack, { ...options, isPlain, sharesServer: false })
  await beginTurn(shop, 'warm-up', variant)
  await shop.customers.rate(64, (isPlain ? 2 : 30) * scale)
  return shop
}

async function benchWarm(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const plain = variants.includes('plain') ? await startWarm(stack, 'plain') : undefined
  const verdict = await startWarm(stack, 'default')
  const capacity = await verdict.customers.rate(64, 4 * scale)
  console.log(`capacity: ${capacity.toFixed(0)} orders a second`)
  const rowCapacity = situations.includes('sale') ? await verdict.customers.rate(4, 2 * scale, { sku: 0 }) : 0
  if (rowCapacity > 0) console.log(`capacity of one row: ${rowCapacity.toFixed(0)} orders a second`)
  const each = async (name: string, chosen: readonly Variant[], run: (turn: Turn) => Promise<void>): Promise<void> => {
    for (const variant of chosen) {
      const shop = variant === 'plain' && plain ? plain : verdict
      await run(await beginTurn(shop, name, variant))
      await drain(shop)
    }
  }
  const points: Point[] = []
  const step = async (turn: Turn, offered: number): Promise<void> => {
    points.push({ variant: turn.variant, offered, commits: await load(turn, offered) })
    if (values.plot !== undefined) writeFileSync(values.plot, plot(points))
  }
  const runs = {
    slow,
    hang,
    batch,
    retry,
    pause: (turn: Turn) => pause(turn, 0.7 * capacity),
    sale: (turn: Turn) => sale(turn, 2 * rowCapacity),
  }
  for (const name of situations) {
    if (name === 'load')
      for (const factor of factors) await each(`load ${factor}x`, loadVariants, (turn) => step(turn, factor * capacity))
    else if (name !== 'connections') await each(name, variants, runs[name])
  }
  await audit(verdict)
}
