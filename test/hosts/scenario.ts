import type { NetworkTool } from '../../infra/servers/network-tools.ts'
import type { Positions } from './arrange.ts'
import type { ServiceName } from './instance.ts'
import type { Layout } from './layout.ts'
import type { LoadOptions } from './load.ts'
import type { LockMeter } from './lock-meter.ts'
import type { Site } from './site.ts'

/** The promise: commits resume within this time after one link or server fails. */
export const promisedPauseMs = 3_000

/** A fault or an operator's procedure, which happens to a site under load. */
export interface Scenario {
  readonly layout?: Layout
  /** Default: `c` leads, `orders` starts at `a`, and `stock` at `b`. */
  readonly positions?: Positions
  readonly load?: LoadOptions
  /** The number of further clients, which hold locks, leases and watches that must survive the scenario. */
  readonly holders?: number
  /** Network tools that `begin` needs. */
  readonly tools?: readonly NetworkTool[]
  /** Causes the fault, or carries out the procedure. It throws if the product misbehaves. */
  readonly begin: (site: Site, meters: Readonly<Record<ServiceName, LockMeter>>) => void | Promise<void>
  /** Ends a fault that is not one of the network. */
  readonly end?: (site: Site) => void | Promise<void>
  /** How long the fault lasts at least, if that is longer than usual. */
  readonly lastsMs?: number
  /**
   * The longest pause, for a scenario that the promise does not cover. With `until repaired`, commits may stop while
   * the fault lasts.
   */
  readonly mayPause?: number | 'until repaired'
  /** How long a transaction may keep rows locked, in all or after the repair. The default follows from `mayPause`. */
  readonly mayLock?: number | { readonly afterRepairMs: number }
  /** What `verdict status` must print during the fault. */
  readonly statusSays?: RegExp
  /** Whether some orders must be refused as overload, and none as a failure of the application. */
  readonly isOverloaded?: boolean
  readonly failsNoOrder?: boolean
  readonly replacesNoConnection?: boolean
  /** Whether the report says how many orders were slow during `lastsMs`. */
  readonly countsSlowOrders?: boolean
  /** Whether the site differs from its layout afterwards, so that the next scenario needs a new one. */
  readonly changesSite?: boolean
}

export type Scenarios = Readonly<Record<string, Scenario>>
