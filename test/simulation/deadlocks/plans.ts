import type { SeededRandom } from '@verdict/runtime/simulated'

/** A row of a service. */
interface Row {
  readonly service: string
  readonly key: string
}

/** One call of a transaction. It locks one row. */
export interface Step extends Row {
  readonly isShared?: boolean
  /** The step takes its lock only after the statement of this other step has ended for the first time. */
  readonly follows?: Step
  /** The pause before the statement. */
  readonly beforeMs?: number
  /** The pause after the statement, also if the statement has failed. */
  readonly afterMs?: number
}

/** A transaction with all its attempts. Its steps run at different services. */
export interface Plan {
  readonly group: string
  readonly isOneShot: boolean
  /** The pause before the first attempt. It begins when the step that the first step follows has ended. */
  readonly delayMs: number
  readonly steps: readonly Step[]
}

export interface PlanMix {
  /** At least three. */
  readonly services: readonly string[]
  readonly groups: readonly string[]
  /** The share of one-shot transactions. */
  readonly oneShots: number
}

/** Transactions that use the same rows. `row` returns a new row at a service other than the given ones. */
type Scenario = (random: SeededRandom, row: (...avoided: Row[]) => Row) => readonly Pick<Plan, 'delayMs' | 'steps'>[]

/** The transactions of a ring begin within this time, and take their second lock after it. */
const spreadMs = 60

/**
 * Each transaction holds a row, and then waits for the row of the next one. Sometimes the last edge appears only after
 * the others have become old.
 */
const ring: Scenario = (random, row) => {
  const first = row()
  const rows = [first]
  for (let more = random.integer(1, 3); more > 0; more -= 1)
    rows.push(row(rows.at(-1) ?? first, ...(more === 1 ? [first] : [])))
  const lateMs = random.pick([0, 0, random.between(0, 400)])
  return rows.map((own, at) => ({
    delayMs: random.between(0, spreadMs),
    steps: [own, { ...(rows[at + 1] ?? first), beforeMs: spreadMs + 20 + (at === 0 ? lateMs : 0) }],
  }))
}

/** A chain of waits across services that ends at a slow holder. */
const slowHolder: Scenario = (random, row) => {
  const [a, holdMs] = [row(), random.between(100, 900)]
  const b = row(a)
  return [
    { delayMs: 0, steps: [{ ...a, afterMs: holdMs }] },
    { delayMs: 10, steps: [b, a] },
    { delayMs: 30, steps: [row(b), b] },
  ]
}

/** A wait ends with a timeout just before the opposite wait begins. The leader may still know the first wait then. */
const timedOut: Scenario = (random, row) => {
  const a = row()
  const b = row(a)
  const failing = { ...b, beforeMs: 30, afterMs: random.between(50, 300) }
  return [
    { delayMs: 0, steps: [a, failing] },
    { delayMs: 0, steps: [b, { ...a, follows: failing, beforeMs: random.between(0, 20) }] },
  ]
}

/**
 * A holder ends, and its session goes to a transaction that then waits for the former waiter. An old report names that
 * session.
 */
const released: Scenario = (random, row) => {
  const a = row()
  const b = row(a)
  const waiting = { ...b, afterMs: random.between(100, 300) }
  return [
    { delayMs: 0, steps: [{ ...b, afterMs: random.between(200, 700) }] },
    { delayMs: 20, steps: [a, waiting] },
    { delayMs: random.between(5, 20), steps: [{ ...b, key: `${b.key}+`, follows: waiting }, a] },
  ]
}

/**
 * Transactions read and write one row of each of three services in random orders, so that cycles overlap and form
 * again.
 */
const crowd: Scenario = (random, row) => {
  const a = row()
  const b = row(a)
  const rows = [a, b, row(a, b)]
  return Array.from({ length: random.integer(3, 6) }, () => ({
    delayMs: random.between(0, spreadMs),
    steps: rows
      .map((one) => ({ ...one, isShared: random.chance(0.2), beforeMs: random.between(0, 30) }))
      .toSorted((one, other) => one.beforeMs - other.beforeMs)
      .slice(0, random.integer(2, 3)),
  }))
}

/** Draws the transactions of one to three scenarios, which run at the same time on different rows. */
export function drawPlans(random: SeededRandom, { services, groups, oneShots }: PlanMix): readonly Plan[] {
  let rows = 0
  const row = (...avoided: Row[]): Row => {
    rows += 1
    const free = services.filter((name) => avoided.every(({ service }) => service !== name))
    return { service: random.pick(free), key: `r${rows}` }
  }
  const scenarios = [ring, ring, ring, slowHolder, timedOut, released, released, crowd]
  return Array.from({ length: random.integer(1, 3) }, () => random.pick(scenarios)(random, row))
    .flat()
    .map((plan) => ({ ...plan, group: random.pick(groups), isOneShot: random.chance(oneShots) }))
}
