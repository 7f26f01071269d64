import type { SeededRandom } from '@verdict/runtime/simulated'
import type { Overrides } from '../history-config.ts'

export const services = ['alpha', 'beta', 'gamma'] as const

/** How a transaction reaches the services. A nested style returns to its first service after each call. */
export const styles = [
  'calls',
  'parallel',
  'chain',
  'http-chain',
  'nested',
  'http-nested',
  'own-branch',
  'local',
  'submit',
] as const

/** With `none`, a transaction only has to see the commits that it can know of. */
export const guards = ['lock', 'update', 'lease', 'none'] as const

/** The highest rate of each fault, for each commit of a branch or for each message. */
const maxRates = {
  commitLate: 0.25,
  outcomeLost: 0.15,
  voteLate: 0.3,
  listLate: 0.3,
  listFails: 0.1,
  inquiryLost: 0.3,
  inquiryLate: 0.6,
  inquiryRepeated: 0.8,
  instanceCrashes: 0.03,
  leaderCrashes: 0.03,
  leaderDeposed: 0.03,
}

export type Fault = keyof typeof maxRates

/** What a transaction does at one service. */
export interface Step {
  readonly at: string
  readonly action: 'lock' | 'update' | 'read' | 'write' | 'read-and-write'
}

export interface PlannedTransaction {
  /** Also the key of the rows that it writes. */
  readonly name: string
  readonly style: (typeof styles)[number]
  readonly guard: (typeof guards)[number]
  /** The service with the row that it locks, or the name of its lease. */
  readonly guardAt: string
  /** The service in which it writes only through functions, if there is one. */
  readonly functionAt: string | undefined
  /** The process that begins it. */
  readonly process: string
  readonly steps: readonly Step[]
  /** Whether it has the option `'always'`. */
  readonly isStrict: boolean
  readonly delayMs: number
}

export interface VisibilityPlan {
  readonly instances: number
  /** A service that has the option `'always'`, with which a wait begins only at a statement. */
  readonly strictService: string | undefined
  readonly transactions: readonly PlannedTransaction[]
  readonly rates: ReadonlyMap<string, number>
}

const transactionsPerHistory = 14

/** Draws the transactions and faults of a history. A quarter of the histories have no faults. */
export function drawVisibilityPlan(random: SeededRandom, given: Overrides = []): VisibilityPlan {
  const instances = random.integer(1, 2)
  const faults = random.chance(0.25) ? [] : Object.entries(maxRates).filter(() => random.chance(0.6))
  const rates = new Map([...faults.map(([name, max]) => [name, random.between(0, max)] as const), ...given])
  const [spanMs, leaseShare] = [random.pick([20, 200, 1_000]), random.pick([0, 0, 0.6])]
  const guardsAt = [random.pick(services), random.pick(services)]
  const transactions = Array.from({ length: transactionsPerHistory }, (_, index): PlannedTransaction => {
    const [style, guardAt] = [random.pick(styles), random.pick(guardsAt)]
    const home = random.pick([guardAt, guardAt, ...services])
    const guard = random.chance(leaseShare) ? 'lease' : random.pick(['lock', 'update', 'update', 'none'] as const)
    const isStrict = random.chance(0.1)
    const functionAt = [guardAt, home, undefined][index % 3]
    const shape = { name: `t${index}`, style, guard, guardAt, functionAt, isStrict } as const
    const process = `${home}-${random.integer(1, instances)}`
    return { ...shape, process, steps: drawSteps(random, shape), delayMs: random.between(0, spanMs) }
  })
  return { instances, strictService: random.chance(0.3) ? random.pick(services) : undefined, rates, transactions }
}

/** Transactions that one process runs in turn. If there are several, they share one lease. */
export type Series = readonly [PlannedTransaction, ...PlannedTransaction[]]

export function seriesOf({ transactions }: VisibilityPlan): Series[] {
  const keyOf = ({ guard, guardAt, process, name }: PlannedTransaction): string =>
    guard === 'lease' ? `${process} ${guardAt}` : name
  const groups = [...Map.groupBy(transactions, keyOf).values()]
  return groups.flatMap(([first, ...others]): Series[] => (first === undefined ? [] : [[first, ...others]]))
}

function drawSteps(random: SeededRandom, shape: Pick<PlannedTransaction, 'style' | 'guard' | 'guardAt'>): Step[] {
  const { style, guard, guardAt } = shape
  const others = services.filter((service) => service !== guardAt)
  if (random.chance(0.5)) others.reverse()
  const drawAction = (): Step['action'] => random.pick(['read', 'read-and-write', 'read-and-write'] as const)
  const first = { at: guardAt, action: guard === 'lock' || guard === 'update' ? guard : drawAction() }
  const steps = [first, ...others.map((at) => ({ at, action: drawAction() }))]
  // A chain cannot visit a service twice. The other styles may open branches before they have the lock.
  if (style === 'submit' || style === 'parallel' || style.endsWith('chain')) return steps
  return [...others.filter(() => random.chance(0.5)).map((at) => ({ at, action: drawAction() })), ...steps]
}
