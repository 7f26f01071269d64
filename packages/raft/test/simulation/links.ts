import type { SeededRandom, Simulation } from '@verdict/runtime/simulated'

/** One direction of a link. */
export type Way = readonly [from: string, to: string]

/**
 * Breaks the link between two replicas in one or both directions. Both stay connected to all others. Returns the broken
 * directions.
 */
export function breakLink(network: Simulation['network'], one: string, other: string, random: SeededRandom): Way[] {
  const ways: Way[] = random.pick([
    [[one, other]],
    [[other, one]],
    [
      [one, other],
      [other, one],
    ],
  ])
  for (const [from, to] of ways) network.cutOneWay(from, to)
  return ways
}

/**
 * Delivers messages to a replica one after the other, at so many bytes a millisecond. Returns a function that ends
 * this.
 */
export function makeThin(simulation: Simulation, to: string, bytesPerMs: number): () => void {
  let freeAtMs = 0
  return simulation.network.intercept(({ subject, payload }) => {
    if (!subject.endsWith(`.${to}`)) return 'pass'
    const { nowMs } = simulation
    freeAtMs = Math.max(freeAtMs, nowMs) + payload.length / bytesPerMs
    return { delayMs: freeAtMs - nowMs }
  })
}

/** The directions in which a replica's link is slow. */
export type Directions = 'in' | 'out' | 'both'

/**
 * The time that a message needs on a slow link in addition to the time of its bytes. It keeps the message behind those
 * that were sent before the limit.
 */
const latencyMs = 0.6

/**
 * Limits the bandwidth of some replicas' links, which lose nothing and keep the order of messages. A replica has one
 * link, which it shares between all its peers. Until `upAtMs`, the links hold all messages. Returns a function that
 * removes the limit.
 */
export function limitBandwidth(
  simulation: Simulation,
  links: ReadonlyMap<string, Directions>,
  bytesPerMs: number,
  upAtMs = 0,
): () => void {
  const freeAtMs = new Map<string, number>()
  const enqueue = (replica: string, direction: 'in' | 'out', bytes: number): number => {
    if (links.get(replica) !== direction && links.get(replica) !== 'both') return 0
    const queue = `${replica} ${direction}`
    const endMs = Math.max(freeAtMs.get(queue) ?? upAtMs, simulation.nowMs) + bytes / bytesPerMs
    freeAtMs.set(queue, endMs)
    return endMs - simulation.nowMs
  }
  return simulation.network.intercept(({ from, subject, payload }) => {
    const to = subject.slice(subject.lastIndexOf('.') + 1)
    const delayMs = Math.max(enqueue(from, 'out', payload.length), enqueue(to, 'in', payload.length))
    return delayMs === 0 ? 'pass' : { delayMs: delayMs + latencyMs }
  })
}
