import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Shop } from '../shop/shop.ts'
import { TraceBackend } from '../traces/backend.ts'
import { auditArguments } from './audit-arguments.ts'
import type { AuditTally } from './audit-tally.ts'
import { placeOrders } from './customers.ts'
import { type Disaster, killLeader, killLoyalty, killOrders, killPaymentsInstance, type Scene } from './disasters.ts'
import { findExamples } from './examples.ts'
import { Gate } from './gate.ts'
import { Ledger } from './ledger.ts'
import { findLoyaltyServer } from './loyalty-server.ts'
import { type Order, OrderFileError, readOrders } from './order.ts'
import { Screen } from './screen.ts'

const services = join(import.meta.dirname, '..', '..', 'services')

interface PlannedDisaster {
  readonly at: number
  readonly title: string
  readonly strike: (scene: Scene) => Promise<Disaster | undefined>
  /** Whether it needs a shop that has the service `loyalty`. */
  readonly ofLoyalty?: boolean
}

const inFlight = 16 // a third of the orders are for three items, so more would only wait for their locks
const tracedOrders = 600 // each makes some forty spans, and a page of the backend loads all of the last ones
/** When each disaster strikes, as a share of all orders that were decided. */
const allDisasters: readonly PlannedDisaster[] = [
  { at: 0.15, title: 'Killing the leading coordinator', strike: killLeader },
  {
    at: 0.35,
    title: 'Killing one of the two instances of payments while it holds prepared branches',
    strike: killPaymentsInstance,
  },
  { at: 0.55, title: 'Killing the only instance of orders while it holds prepared branches', strike: killOrders },
  {
    at: 0.75,
    title: 'Killing the only instance of loyalty while it holds prepared branches',
    strike: killLoyalty,
    ofLoyalty: true,
  },
]

const usage = `npm run demo -- [--orders FILE] [--consensus raft|paxos] [--no-loyalty] [--no-snapshots] [--traces] [--keep]

  --orders FILE  custom orders, one JSON object per line: orderId, customer, sku, quantity, cents
  --consensus    the coordinators' consensus algorithm: raft (default) or paxos
  --no-loyalty   skip the loyalty service and its MariaDB server
  --no-snapshots audit without snapshots while orders are placed, which finds wrong sums and fails the run
  --traces       also start an OpenTelemetry backend, send it all traces, metrics and logs, and print links to it; on a
                 terminal, keep everything running until Ctrl-C; places only the first ${tracedOrders} orders unless --orders is set,
                 and audits only at the end, so that all traces belong to orders
  --keep         keep everything running until Ctrl-C, so that you can explore it
`

interface Options {
  readonly orders: readonly Order[]
  readonly consensus: 'raft' | 'paxos'
  readonly loyalty: boolean
  readonly snapshots: boolean
  readonly traces: boolean
  readonly keep: boolean
}

const screen = new Screen()
const interrupted = new AbortController()
process.exitCode = await main()

async function main(): Promise<number> {
  const options = readOptions()
  if (typeof options === 'number') return options
  let shop: Shop | undefined
  let backend: TraceBackend | undefined
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => interrupted.abort())
  try {
    screen.title('Verdict demo: a shop made of several services, each with its own database')
    const onProgress = (step: string): void => screen.print(`${step} …`)
    if (options.traces) {
      onProgress('starting a tracing backend')
      backend = await TraceBackend.start()
    }
    const { consensus, loyalty } = options
    const loyaltyServer = loyalty ? await findLoyaltyServer() : undefined
    if (loyalty && loyaltyServer === undefined)
      screen.print('skipping the loyalty service, because neither MariaDB nor MySQL was found')
    shop = await Shop.start({
      consensus,
      loyaltyServer,
      onProgress,
      signal: interrupted.signal,
      ...(backend === undefined ? {} : { environment: backend.environment }),
    })
    if (interrupted.signal.aborted) return 130
    return await runShop(shop, options, backend)
  } catch (error) {
    if (interrupted.signal.aborted) return 130
    screen.stopFollowing()
    screen.bad(error instanceof Error ? error.message : String(error))
    return 1
  } finally {
    screen.stopFollowing()
    if (shop !== undefined) {
      screen.print('stopping everything that was started …')
      await shop.stop()
    }
    await backend?.stop()
  }
}

function readOptions(): Options | number {
  try {
    const { values } = parseArgs({
      options: {
        orders: { type: 'string' },
        consensus: { type: 'string', default: 'raft' },
        loyalty: { type: 'boolean', default: true },
        snapshots: { type: 'boolean', default: true },
        traces: { type: 'boolean', default: false },
        keep: { type: 'boolean', default: false },
        help: { type: 'boolean', default: false },
      },
      allowNegative: true,
    })
    if (values.help) {
      process.stdout.write(usage)
      return 0
    }
    const { loyalty, snapshots, traces, keep } = values
    const consensus = values.consensus.toLowerCase()
    if (consensus !== 'raft' && consensus !== 'paxos')
      throw new TypeError(`--consensus must be raft or paxos, not ${values.consensus}.`)
    const orders = readOrders(values.orders ?? join(services, 'checkout', 'orders.jsonl'))
    const few = traces && values.orders === undefined
    return { orders: few ? orders.slice(0, tracedOrders) : orders, consensus, loyalty, snapshots, traces, keep }
  } catch (error) {
    const isUserError = error instanceof OrderFileError || error instanceof TypeError
    process.stderr.write(isUserError ? `${error.message}\n\n${usage}` : `${String(error)}\n`)
    return 2
  }
}

async function runShop(shop: Shop, options: Options, backend: TraceBackend | undefined): Promise<number> {
  const { orders, snapshots, keep } = options
  const ledger = new Ledger()
  screen.title(`Placing ${orders.length} orders through checkout, ${inFlight} in flight`)
  const { loyaltyDatabase } = shop
  const [last, all] = loyaltyDatabase
    ? [`, is recorded (another PostgreSQL) and earns points (${loyaltyDatabase.kind})`, 'four']
    : [' and is recorded (another PostgreSQL)', 'three']
  screen.print(
    `Each order reserves stock (LMDB), charges an account (PostgreSQL)${last}. Either all ${all} commit or none does.`,
  )
  screen.print('Checkout calls the other services with fetch, in one transaction: services/checkout/src/checkout.ts')
  screen.follow(ledger, orders.length)
  const gate = new Gate()
  interrupted.signal.addEventListener('abort', () => gate.open(orders.length))
  let seconds = 0
  const placeAndStrike = async (): Promise<void> => {
    const startedAtMs = performance.now()
    const placing = placeOrders(orders, inFlight, () => shop.checkoutUrl, ledger, interrupted.signal, gate)
    await Promise.all([placing, strikeAll(shop, ledger, gate, orders.length)])
    seconds = (performance.now() - startedAtMs) / 1000
  }
  let tally: AuditTally | undefined
  if (backend === undefined) {
    // Loads all of Verdict, which a usage error should not wait for.
    const { auditDuring } = await import('./live-audit.ts')
    tally = await auditDuring(placeAndStrike, { shop, ledger, snapshots, signal: interrupted.signal })
  } else await placeAndStrike()
  screen.stopFollowing()
  if (interrupted.signal.aborted) return 130
  report(ledger, seconds)
  const hasPassed = tally === undefined || reportLiveAudits(tally, ledger, snapshots)
  const code = await audit(shop, ledger)
  if (backend !== undefined) await showTraces(backend)
  // Without a terminal Ctrl-C cannot be pressed, so the demo ends by itself.
  if (keep || (backend !== undefined && process.stdout.isTTY)) await leaveRunning(shop, backend)
  return hasPassed ? code : 1
}

/** Lets the orders pass up to where a disaster strikes, and goes on from there while it does. */
async function strikeAll(shop: Shop, ledger: Ledger, gate: Gate, total: number): Promise<void> {
  const disasters = allDisasters.filter(({ ofLoyalty = false }) => !ofLoyalty || shop.loyalty !== undefined)
  const positions = disasters.map(({ at }) => Math.floor(total * at))
  for (const [turn, { title, strike }] of disasters.entries()) {
    const position = positions[turn] ?? total
    gate.open(position)
    while (ledger.entries.length < position) {
      if (interrupted.signal.aborted) return
      await new Promise((resolve) => setTimeout(resolve, 10))
    }
    gate.open(positions[turn + 1] ?? total)
    screen.title(title)
    const happened = await strike({ shop, ledger, signal: interrupted.signal })
    if (happened === undefined) {
      screen.print(
        'nothing was killed, because all orders had already finished (this step needs several hundred orders)',
      )
      continue
    }
    screen.print(`kill -9: ${happened.killed}`)
    screen.good(happened.found)
    screen.print(`longest pause without a commit: ${Math.round(happened.pauseMs)} ms`)
  }
  gate.open(total)
}

function report(ledger: Ledger, seconds: number): void {
  screen.title('Results that the customers received')
  screen.print(`${ledger.committed} orders committed, ${ledger.refused} refused, none left in doubt`)
  for (const [code, count] of [...ledger.refusals].sort((a, b) => b[1] - a[1]))
    screen.print(`  refused ${code}: ${count}`)
  const milliseconds = (share: number): string => `${Math.round(ledger.percentileMs(share))} ms`
  const rate = Math.round(ledger.entries.length / seconds)
  screen.print(
    `${rate} orders/s over ${seconds.toFixed(1)} s, kills included; p50 ${milliseconds(0.5)}, p99 ${milliseconds(0.99)}`,
  )
}

/** Returns whether the audits have passed. */
function reportLiveAudits(tally: AuditTally, { committed }: Ledger, snapshots: boolean): boolean {
  screen.title(
    `Audits ${snapshots ? 'by snapshot' : 'without snapshots'}, while orders were placed and processes killed`,
  )
  const problem = tally.problem(committed)
  if (problem === undefined)
    screen.good(`the services' totals agreed in all ${tally.succeeded} audits, ${tally.underLoad} of them under load`)
  else screen.bad(problem)
  screen.print(`audits that were unavailable, for example while a service was down: ${tally.unavailable}`)
  return problem === undefined
}

/** Runs the audit as a separate program, which shares no code with what it audits. */
async function audit(shop: Shop, ledger: Ledger): Promise<number> {
  screen.title(`The final audit: an independent program reads the ${shop.loyalty ? 'four' : 'three'} stores`)
  const ledgerFile = join(shop.folder, 'ledger.jsonl')
  ledger.writeTo(ledgerFile)
  const child = execFile(process.execPath, [join(import.meta.dirname, 'audit.ts'), ...auditArguments(shop, ledgerFile)])
  child.stdout?.pipe(process.stdout, { end: false })
  child.stderr?.pipe(process.stderr, { end: false })
  const [code] = (await once(child, 'close')) as [number | null]
  screen.print('(kill -9 tests process crashes. Power failures are tested in the simulation: npm run simulate)')
  return code ?? 1
}

async function showTraces(backend: TraceBackend): Promise<void> {
  screen.title('Traces of three transactions (docs/guides/tracing.md explains how to read them)')
  const examples = await findExamples(backend, interrupted.signal)
  for (const { label, traceId } of examples) screen.print(`${label.padEnd(24)} ${backend.pageOf(traceId)}`)
  if (!examples.some(({ label }) => label === 'recovered')) screen.print('no transaction needed recovery in this run')
}

async function leaveRunning(shop: Shop, backend: TraceBackend | undefined): Promise<void> {
  const addressFile = join(shop.folder, 'operator.url') // a token is too long for the screen
  writeFileSync(addressFile, await shop.coordinators.addressFor('operator', '--role', 'operator'), { mode: 0o600 })
  screen.title('The shop is still running. Press Ctrl-C to stop everything')
  screen.print(
    `checkout          ${shop.checkoutUrl}   (POST /keys, then POST /orders with the header Idempotency-Key)`,
  )
  screen.print(`command line      VERDICT_NATS_URL=$(cat '${addressFile}') npm run -s verdict -- status`)
  screen.print(`payments database ${shop.paymentsDatabase.url}`)
  screen.print(`orders database   ${shop.ordersDatabase.url}`)
  if (shop.loyaltyDatabase !== undefined) screen.print(`loyalty database  ${shop.loyaltyDatabase.url}`)
  screen.print(`data and logs     ${shop.folder}`)
  if (backend !== undefined) screen.print(`traces, metrics   ${backend.url}`)
  if (interrupted.signal.aborted) return
  // The signal alone does not keep the process alive; the running services' pipes do.
  await once(interrupted.signal, 'abort')
}
