import { until } from '../servers/until.ts'
import type { AuditTally } from './audit-tally.ts'
import { customers, placeOrders } from './customers.ts'
import { killLeader, killLoyalty, killOrders, killPaymentsInstance, type Scene } from './disasters.ts'
import { Gate } from './gate.ts'
import { latencyTable, splitByOutages } from './latencies.ts'
import type { Ledger, Period } from './ledger.ts'
import type { Order } from './order.ts'
import type { Screen } from './screen.ts'

/** The last orders are placed one at a time, without kills or audits: this share of all orders, up to a limit. */
const undisturbedShare = 0.15
const maxUndisturbed = 100
const pollMs = 20

/** `at` is when a disaster strikes, as a share of the other orders. An instance of payments sees only half of them. */
const allDisasters = [
  { at: 0.12, title: 'Killing the leading coordinator', strike: killLeader },
  { at: 0.27, title: 'Killing one of the two instances of payments', strike: killPaymentsInstance },
  { at: 0.62, title: 'Killing the only instance of orders', strike: killOrders },
  { at: 0.8, title: 'Killing the only instance of loyalty', strike: killLoyalty },
] as const

interface RunOptions {
  readonly orders: readonly Order[]
  /** Whether the totals are compared while orders are placed. */
  readonly liveAudits: boolean
  readonly snapshots: boolean
}

/** Places the orders while processes are killed. Returns the number of kills, and whether the live audits passed. */
export async function runWithTransactions(
  scene: Scene,
  screen: Screen,
  { orders, liveAudits, snapshots }: RunOptions,
): Promise<{ kills: number; hasPassed: boolean }> {
  const { shop, ledger, signal } = scene
  screen.title(`With Verdict: ${orders.length} orders, each in one transaction`)
  screen.follow(ledger, orders.length)
  const busy = orders.length - Math.min(maxUndisturbed, Math.floor(orders.length * undisturbedShare))
  const gate = new Gate()
  signal.addEventListener('abort', () => gate.open(busy))
  let outages: readonly Period[] = []
  const placeAndStrike = async (): Promise<void> => {
    const placing = placeOrders(orders.slice(0, busy), customers, () => shop.checkoutUrl, ledger, signal, {
      gate,
      hasOwnKeys: true,
    })
    const [struck] = await Promise.all([strikeAll(scene, screen, gate, busy), placing])
    outages = struck
  }
  let tally: AuditTally | undefined
  if (liveAudits) {
    // Loads all of Verdict, so it must wait for the bundle.
    const { auditDuring } = await import('./live-audit.ts')
    tally = await auditDuring(placeAndStrike, { ...scene, snapshots })
  } else await placeAndStrike()
  const { committed } = ledger
  const { during, between } = splitByOutages(ledger.waits, outages)
  await placeOrders(orders.slice(busy), 1, () => shop.checkoutUrl, ledger, signal, { hasOwnKeys: true })
  screen.stopFollowing()
  signal.throwIfAborted()

  reportOutcomes(screen, ledger)
  const table = latencyTable({
    'undisturbed, one at a time': ledger.waits.slice(committed),
    [`${customers} at a time, between the kills`]: between,
    [`${customers} at a time, from a kill to its restart`]: during,
  })
  screen.title('How long a committed order took')
  for (const line of table) screen.print(line)
  screen.note('This is not a benchmark: all processes have just started, and share one machine.')
  screen.note('infra/demo/README.md shows where the time goes.')
  return {
    kills: outages.length,
    hasPassed: tally === undefined || reportLiveAudits(screen, tally, committed, snapshots),
  }
}

/** Lets the orders pass up to where a disaster strikes, and goes on from there while it does. Returns the outages. */
async function strikeAll(scene: Scene, screen: Screen, gate: Gate, total: number): Promise<Period[]> {
  const { shop, ledger, signal } = scene
  const disasters = allDisasters.filter(({ strike }) => strike !== killLoyalty || shop.loyalty !== undefined)
  const positions = disasters.map(({ at }) => Math.floor(total * at))
  const outages: Period[] = []
  for (const [turn, { title, strike }] of disasters.entries()) {
    const position = positions[turn] ?? total
    gate.open(position)
    // Without a time limit, because a file of orders can have any length.
    await until(() => signal.aborted || ledger.entries.length >= position, Number.POSITIVE_INFINITY, pollMs)
    signal.throwIfAborted()
    gate.open(positions[turn + 1] ?? total)
    screen.blank()
    screen.print(title)
    const fromMs = performance.now()
    const happened = await strike(scene)
    if (happened === undefined) {
      screen.note('nothing was killed, because the orders ran out before one was caught in its commit')
      continue
    }
    outages.push({ fromMs, toMs: performance.now() })
    screen.note(`kill -9: ${happened.killed}`)
    screen.good(`${happened.found}; commits paused for ${(happened.pauseMs / 1000).toFixed(1)} s`)
  }
  gate.open(total)
  return outages
}

function reportOutcomes(screen: Screen, { committed, refused, refusals }: Ledger): void {
  screen.title('What the customers received')
  screen.print(`${committed} orders committed, ${refused} refused, none left in doubt`)
  for (const [code, count] of [...refusals].sort((a, b) => b[1] - a[1])) screen.note(`refused ${code}: ${count}`)
}

/** Returns whether the audits have passed. */
function reportLiveAudits(screen: Screen, tally: AuditTally, committed: number, snapshots: boolean): boolean {
  screen.title(
    `Audits ${snapshots ? 'by snapshot' : 'without snapshots'}, while orders were placed and processes killed`,
  )
  const problem = tally.problem(committed)
  if (problem === undefined)
    screen.good(`the services' totals agreed in all ${tally.succeeded} audits, ${tally.underLoad} of them under load`)
  else screen.bad(problem)
  screen.note(`audits that were unavailable, for example while a service was down: ${tally.unavailable}`)
  return problem === undefined
}
