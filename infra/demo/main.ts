import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { Shop } from '../shop/shop.ts'
import { TraceBackend } from '../traces/backend.ts'
import { useBundle } from './bundle.ts'
import { runCommand } from './commands.ts'
import type { Scene } from './disasters.ts'
import { findExamples } from './examples.ts'
import { finalAudit } from './final-audit.ts'
import { Ledger } from './ledger.ts'
import { findLoyaltyServer } from './loyalty-server.ts'
import { type Order, OrderFileError, readOrders } from './order.ts'
import { Screen } from './screen.ts'
import { runWithTransactions } from './with-transactions.ts'
import { runWithoutTransactions } from './without-transactions.ts'

const sampleOrders = join(import.meta.dirname, '..', '..', 'services', 'checkout', 'orders.jsonl')
const defaultOrders = 160 // of the sample: enough for each kill to find an order in the middle of its commit

const usage = `npm run demo -- [--orders FILE] [--consensus raft|paxos] [--no-loyalty] [--no-snapshots] [--traces] [--keep]

  --orders FILE  custom orders, one JSON object per line: orderId, customer, sku, quantity, cents
  --consensus    the coordinators' consensus algorithm: raft (default) or paxos
  --no-loyalty   skip the loyalty service and its MariaDB server
  --no-snapshots audit without snapshots while orders are placed, which finds wrong sums and fails the run
  --traces       also start an OpenTelemetry backend, send it all traces, metrics and logs, and print links to it; on a
                 terminal, keep everything running until Ctrl-C; audits only at the end, so that all traces belong
                 to orders
  --keep         keep everything running until Ctrl-C, so that you can explore it

--traces and --keep skip the comparison without a transaction, which damages the shop's data.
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
    const onProgress = (step: string): void => screen.note(`${step} …`)
    if (options.traces) {
      onProgress('starting a tracing backend')
      backend = await TraceBackend.start()
    }
    const { consensus, loyalty } = options
    const loyaltyServer = loyalty ? await findLoyaltyServer() : undefined
    if (loyalty && loyaltyServer === undefined)
      screen.print('skipping the loyalty service, because neither MariaDB nor MySQL was found')
    shop = await Shop.start({
      ...(await useBundle()),
      verdict: runCommand,
      consensus,
      loyaltyServer,
      onProgress,
      storesKeys: true,
      signal: interrupted.signal,
      environment: { NODE_ENV: 'production', ...backend?.environment },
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
      screen.blank()
      screen.note('stopping everything that was started …')
      // A graceful stop takes seconds, and is of no use to data that is removed.
      await Promise.all(shop.services().map((service) => service.kill()))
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
    const orders =
      values.orders === undefined ? readOrders(sampleOrders).slice(0, defaultOrders) : readOrders(values.orders)
    return { orders, consensus, loyalty, snapshots, traces, keep }
  } catch (error) {
    const isUserError = error instanceof OrderFileError || error instanceof TypeError
    process.stderr.write(isUserError ? `${error.message}\n\n${usage}` : `${String(error)}\n`)
    return 2
  }
}

async function runShop(shop: Shop, options: Options, backend: TraceBackend | undefined): Promise<number> {
  const { orders, snapshots, traces, keep } = options
  const scene = { shop, ledger: new Ledger(), signal: interrupted.signal }
  introduce(shop)
  const { kills, hasPassed } = await runWithTransactions(scene, screen, { orders, snapshots, liveAudits: !traces })
  screen.title(`The audit: an independent program reads the ${shop.loyalty ? 'four' : 'three'} databases`)
  const { code, lines } = await finalAudit(scene)
  screen.audit(lines)
  if (backend !== undefined) await showTraces(backend)
  // Without a terminal Ctrl-C cannot be pressed, so the demo ends by itself.
  if (keep || (traces && process.stdout.isTTY)) await leaveRunning(shop, backend)
  if (hasPassed && code === 0 && !keep && !traces) await compare(scene, kills)
  return hasPassed ? code : 1
}

function introduce({ loyaltyDatabase }: Shop): void {
  screen.title('For each order, checkout calls these services with fetch')
  screen.print('inventory   reserves the items     LMDB')
  screen.print('payments    charges the customer   PostgreSQL')
  screen.print('orders      records the order      another PostgreSQL')
  if (loyaltyDatabase) screen.print(`loyalty     awards points          ${loyaltyDatabase.kind}`)
  screen.note('The code is in services/checkout/src/checkout.ts.')
}

/** Runs the shop without transactions, after a run with so many kills whose books balance. */
async function compare(scene: Scene, kills: number): Promise<void> {
  const loss = await runWithoutTransactions(scene, screen)
  if (loss === undefined) return
  screen.title('Summary')
  screen.good(`With Verdict, ${kills} ${kills === 1 ? 'kill' : 'kills'} lost no money and no stock.`)
  screen.bad(`Without a transaction, 1 kill lost ${loss}.`)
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
    `checkout          ${shop.checkoutUrl}   (POST /orders with a key of your choice in the header Idempotency-Key)`,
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
