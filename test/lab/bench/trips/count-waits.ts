import { setTimeout as sleep } from 'node:timers/promises'
import { items } from './databases.ts'
import type { OrderKind } from './service.ts'
import type { Shop, Times, Wait } from './shop.ts'

/** How many waits of each kind follow each other. The numbers are as measured, so they are only nearly whole. */
export type Waits = Readonly<Partial<Record<Wait, number>>>

export interface Workload {
  readonly kind: OrderKind
  readonly waits: readonly Wait[]
  /** Whether the order begins as soon as the one before has its response. */
  readonly isBackToBack?: boolean
}

/** How far a measured count may be from a whole number. */
export const tolerance = 0.25

/**
 * What is added to each kind of wait. The steps are above the noise of a busy machine, and below the protocol's
 * timeouts.
 */
const stepsMs = { database: 120, network: 80, leader: 120, flush: 150 }
const noDelays = { database: 0, network: 0, leader: 0, flush: 0 }
/** With a small delay everywhere, the processes sleep and wake in the same way in every sample. */
const baseDelays = { database: 2, network: 2, leader: 2, flush: 2 }
/**
 * The pause before a measured order, which lets the background work of the order before end. The log's last flush for
 * an order comes 300 ms after it. With slow messages there is no pause, because on a busy machine the offer of stock
 * would lapse meanwhile, which costs two more messages (H11).
 */
const restsMs = { base: 80, database: 80, network: 0, leader: 80, flush: 350 }
const [minRounds, maxRounds] = [3, 10]
const [warmUpInFlight, warmUpRounds] = [8, 5]
const spans = ['response', 'locked'] as const

/**
 * Counts the waits in sequence. It makes one kind of wait longer by a step, and divides the time that this adds to an
 * order by the step. Other work on the machine can only add time, so each time is the minimum of several samples.
 */
export async function countWaits(shop: Shop, workload: Workload): Promise<Record<keyof Times, Waits>> {
  await warmUp(shop, workload.kind)
  const base: Times[] = []
  const raised = new Map(workload.waits.map((wait): [Wait, Times[]] => [wait, []]))
  for (let round = 0; round < maxRounds; round += 1) {
    const unsettled = [...raised].filter(
      ([wait, samples]) => round < minRounds || !isSettled(samples, base, stepsMs[wait]),
    )
    if (unsettled.length === 0) break
    base.push(await sample(shop, workload))
    for (const [wait, samples] of unsettled) samples.push(await sample(shop, workload, wait))
  }
  const waitsOf = (span: keyof Times): Waits =>
    Object.fromEntries([...raised].map(([wait, samples]) => [wait, countOf(samples, base, span, stepsMs[wait])]))
  return { response: waitsOf('response'), locked: waitsOf('locked') }
}

/** Opens several sessions in each pool, as a service under load has them, and lets V8 compile the hottest code. */
async function warmUp(shop: Shop, kind: OrderKind): Promise<void> {
  for (let round = 0; round < warmUpRounds; round += 1)
    await Promise.all(Array.from({ length: warmUpInFlight }, (_, index) => shop.order(items - index, kind)))
}

/** Another order goes first, because the first request after a pause must ask for an instance (H11). */
async function sample(shop: Shop, { kind, isBackToBack }: Workload, raised?: Wait): Promise<Times> {
  const delayMs = { ...baseDelays, ...(raised && { [raised]: baseDelays[raised] + stepsMs[raised] }) }
  if (isBackToBack) shop.setDelays(delayMs)
  await shop.order(2, kind)
  if (!isBackToBack) {
    await sleep(restsMs[raised ?? 'base'])
    shop.setDelays(delayMs)
  }
  const times = await shop.timeOrder(1, kind)
  shop.setDelays(noDelays)
  return times
}

function countOf(samples: readonly Times[], base: readonly Times[], span: keyof Times, stepMs: number): number {
  const minimum = (all: readonly Times[]): number => Math.min(...all.map((times) => times[span]))
  return (minimum(samples) - minimum(base)) / stepMs
}

/** Whether a second sample confirms each minimum, and the counts are nearly whole numbers. */
function isSettled(samples: readonly Times[], base: readonly Times[], stepMs: number): boolean {
  return spans.every((span) => {
    const isConfirmed = (all: readonly Times[]): boolean => {
      const [lowest = 0, second = Number.POSITIVE_INFINITY] = all.map((times) => times[span]).sort((a, b) => a - b)
      return second - lowest <= tolerance * stepMs
    }
    const count = countOf(samples, base, span, stepMs)
    return isConfirmed(samples) && isConfirmed(base) && Math.abs(count - Math.round(count)) <= tolerance
  })
}
