import type { SeededRandom } from '@verdict/runtime/simulated'

/**
 * The ways in which a transaction reaches its services. `fan-out` calls the first service, and then the others in
 * parallel. With `own-branch` and `local`, the first service begins the transaction, and calls the others while it
 * works in its own database.
 */
export const styles = [
  'in-turn',
  'parallel',
  'fan-out',
  'chain',
  'http-chain',
  'own-branch',
  'local',
  'submit',
  'ordered-submit',
] as const

export type Style = (typeof styles)[number]

/** One transaction. It changes a row of its own at each service of its route. */
export interface Visit {
  readonly key: string
  readonly style: Style
  readonly route: readonly string[]
  /** The service and the number of the instance whose process begins it. */
  readonly from: readonly [service: string, instance: number]
  readonly delayMs: number
  /** A transaction of a quiet route passes its client's queue with a spare slot. */
  readonly isQuiet: boolean
}

export interface BurstPlan {
  readonly services: readonly string[]
  readonly instances: number
  /** The capacity of each service. */
  readonly capacities: readonly number[]
  /** How long each operation takes. */
  readonly workMs: number
  /**
   * The longest delay of a call or a prepare. With a delay, the parallel calls of several transactions reach each
   * service in another order.
   */
  readonly jitterMs: number
  /** Whether the transactions of one sender overtake each other, as if each had a process of its own. */
  readonly reorders: boolean
  readonly visits: readonly Visit[]
}

/** The settings in which a deadlock is most likely. */
const tightRing = { size: 3, instances: 1, spare: 0, isRing: true, hasOneOwner: false, spreadMs: 0, jitterMs: 30 }

/**
 * Draws several transactions for each slot. The capacity is the smallest that the manual allows for the number of
 * services, or a little more.
 * @param style gives a tight ring in which all transactions have this style
 */
export function drawBurst(random: SeededRandom, style?: Style): BurstPlan {
  const drawn = {
    size: random.pick([2, 3, 3, 4]),
    instances: random.pick([1, 1, 2]),
    spare: random.pick([0, 2]),
    isRing: random.chance(0.5),
    hasOneOwner: random.chance(0.5),
    spreadMs: random.pick([0, 0, 50]),
    jitterMs: random.pick([0, 0, 30]),
  }
  const { size, instances, spare, isRing, hasOneOwner, spreadMs, jitterMs } = style === undefined ? drawn : tightRing
  const services = ['north', 'south', 'east', 'west'].slice(0, size)
  const capacity = 4 * (size - 1) + spare
  const mix = style === undefined ? Array.from({ length: random.integer(1, 4) }, () => random.pick(styles)) : [style]
  const visits = Array.from({ length: 2 * capacity * instances * services.length }, (_, n): Visit => {
    const left = [...services]
    const at = random.integer(0, left.length - 1)
    const route = isRing
      ? [...left.slice(at), ...left.slice(0, at)]
      : services.flatMap(() => left.splice(random.integer(0, left.length - 1), 1))
    const chosen = random.pick(mix)
    const isOwn = chosen === 'own-branch' || chosen === 'local'
    const [service = ''] = hasOneOwner && !isOwn ? services : route
    const from = [service, random.integer(1, instances)] as const
    return {
      key: `k${n}`,
      style: chosen,
      route,
      from,
      delayMs: random.between(0, spreadMs),
      isQuiet: style === undefined && n % 7 === 6,
    }
  })
  const workMs = random.pick([1, 20])
  return {
    services,
    instances,
    jitterMs,
    reorders: style !== undefined || random.chance(0.5),
    capacities: services.map(() => capacity + (style === undefined ? random.pick([0, 0, 8]) : 0)),
    workMs,
    visits,
  }
}

/** A ring in which each service fills its capacity from a busy route, and then gets transactions of quiet routes. */
export function ringWithQuietRoutes(capacities: readonly number[]): BurstPlan {
  const services = capacities.map((_, at) => `service${at}`)
  const visits = capacities.flatMap((capacity, at) =>
    Array.from({ length: capacity + 3 }, (_, n): Visit => {
      const route = [...services.slice(at), ...services.slice(0, at)]
      const from = [`service${at}`, 1] as const
      return { key: `k${at}-${n}`, style: 'own-branch', route, from, delayMs: 0, isQuiet: n >= capacity }
    }),
  )
  // Without delays, the quiet transactions reach their own service before the calls of other services do.
  return { services, instances: 1, capacities, workMs: 1, jitterMs: 0, reorders: false, visits }
}
