import { longestLockMs, longestPauseMs, seconds, slowMs, slowShare } from './figures.ts'
import type { ServiceName } from './instance.ts'
import type { LockPeriod } from './lock-meter.ts'
import { isCommitted, type Order } from './order.ts'
import { promisedPauseMs, type Scenario } from './scenario.ts'

const shownHolders = 3
/** A transaction that was caught by a pause may still have to wait for a message to be sent again. */
const resendMs = 2_000
/** After a long fault, TCP and the reconnections have backed off. */
const reconnectMs = 15_000

/** What happened on a scenario. Times are those of `Date.now()`. */
export interface ScenarioReport {
  /** The orders that ended after the fault began. */
  readonly orders: readonly Order[]
  readonly beganMs: number
  /** When the last order was sent. */
  readonly endedMs: number
  readonly repairBeganMs: number
  /** When the repair was complete, for example because the database accepted connections again. */
  readonly repairedMs: number
  readonly locks: Readonly<Record<ServiceName, readonly LockPeriod[]>>
  /** The output of `verdict status`, on a scenario that checks it. */
  readonly status: string
  /** Whether commits flowed while the fault lasted. */
  readonly flowed: boolean
  /** The leader and the services' servers at the end of the fault. */
  readonly positions: string
  /** The time from the repair until all servers were ready and had all routes. */
  readonly recoveryMs: number
  /** What was still wrong long after the repair. */
  readonly remainingFaults: readonly string[]
  readonly replacedConnections: number
  readonly repeatedRuns: number
  readonly faultsOfHolders: readonly string[]
  readonly faultsOfBooks: readonly string[]
}

/** The broken rules that hold however slow the machine is. */
export function brokenConditions(scenario: Scenario, report: ScenarioReport): string[] {
  const broken = [...report.faultsOfBooks, ...report.remainingFaults.map((fault) => `after the repair, ${fault}`)]
  if (report.repeatedRuns > 0) broken.push(`routes or operations that ran twice at an instance: ${report.repeatedRuns}`)
  if (!report.flowed && scenario.mayPause !== 'until repaired')
    broken.push('commits did not resume while the fault lasted')
  return broken
}

/** The broken rules that hold only on a machine that is not overloaded. */
export function brokenPromises(scenario: Scenario, report: ScenarioReport): string[] {
  const { mayPause = promisedPauseMs, failsNoOrder, replacesNoConnection } = scenario
  const { orders, beganMs, endedMs, replacedConnections, faultsOfHolders } = report
  const broken = [...brokenLockLimit(scenario, report), ...(scenario.isOverloaded ? faultsOfRefusals(orders) : [])]
  if (scenario.statusSays?.test(report.status) === false)
    broken.push(`verdict status does not match ${scenario.statusSays}:\n${report.status}`)
  if (mayPause !== 'until repaired' && longestPauseMs(orders, beganMs, endedMs) > mayPause)
    broken.push(`commits paused for more than ${seconds(mayPause)}`)
  const failed = orders.find((order) => !isCommitted(order))
  if (failsNoOrder && failed) broken.push(`no order may fail, but order ${failed.id} did: ${failed.message}`)
  if (replacesNoConnection && replacedConnections > 0) broken.push(`connections replaced: ${replacedConnections}`)
  if (faultsOfHolders.length > 0)
    broken.push(
      `faults of clients: ${faultsOfHolders.length}, such as ${faultsOfHolders.slice(0, shownHolders).join('; ')}`,
    )
  return broken
}

function lockLimitOf({ mayLock, mayPause = promisedPauseMs }: Scenario): NonNullable<Scenario['mayLock']> {
  return mayLock ?? (mayPause === 'until repaired' ? { afterRepairMs: reconnectMs } : mayPause + resendMs)
}

function brokenLockLimit(scenario: Scenario, { locks, repairedMs }: ScenarioReport): string[] {
  const limit = lockLimitOf(scenario)
  const periods = [...locks.orders, ...locks.stock]
  if (typeof limit === 'number')
    return longestLockMs(periods) > limit ? [`rows stayed locked for more than ${seconds(limit)}`] : []
  if (longestLockMs(periods, repairedMs) <= limit.afterRepairMs) return []
  return [`rows stayed locked for more than ${seconds(limit.afterRepairMs)} after the repair`]
}

function faultsOfRefusals(orders: readonly Order[]): string[] {
  const blamed = orders.find(({ code }) => code === 'client-aborted')
  if (blamed) return [`overload was reported as a failure of the application: ${blamed.message}`]
  return orders.some(({ code }) => code === 'overloaded') ? [] : ['no order was refused as overload']
}

function describeLocks(
  scenario: Scenario,
  { locks: { orders, stock }, repairBeganMs, repairedMs }: ScenarioReport,
): string {
  const longest = `rows locked for ${seconds(longestLockMs(orders))} at orders and ${seconds(longestLockMs(stock))} at stock`
  if (typeof lockLimitOf(scenario) === 'number') return longest
  const [ofOrders, ofStock] = [orders, stock].map((periods) => seconds(longestLockMs(periods, repairBeganMs)))
  return `${longest} (${ofOrders} and ${ofStock} after the start of the repair, which took ${seconds(repairedMs - repairBeganMs)})`
}

/** The figures of a scenario, in one line. */
export function summaryOf(scenario: Scenario, report: ScenarioReport): string {
  const { orders, beganMs, endedMs } = report
  const failed = orders.filter((order) => !isCommitted(order))
  const causes = [...Map.groupBy(failed, ({ code, outcome }) => code ?? outcome)].map(
    ([name, all]) => ` (${all.length} ${name})`,
  )
  const parts = [
    `longest pause ${seconds(longestPauseMs(orders, beganMs, endedMs))}`,
    describeLocks(scenario, report),
    `${failed.length} of ${orders.length} orders failed${causes.join('')}`,
  ]
  if (scenario.countsSlowOrders && scenario.lastsMs !== undefined) {
    const all = slowShare(orders, beganMs, beganMs + scenario.lastsMs)
    const late = slowShare(orders, beganMs + promisedPauseMs, beganMs + scenario.lastsMs)
    parts.push(
      `in the first ${seconds(scenario.lastsMs)}, ${all} took over ${seconds(slowMs)} (${late} sent after ${seconds(promisedPauseMs)})`,
    )
  }
  if (report.remainingFaults.length === 0) parts.push(`whole again ${seconds(report.recoveryMs)} after the repair`)
  return [...parts, report.positions].join('; ')
}
