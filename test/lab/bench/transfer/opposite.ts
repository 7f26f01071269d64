/**
 * The workload `--opposite` of `npm run lab -- bench`: more customers than the banks have slots, who share no account.
 */
import { median, spreadOf, textOf } from '../common/median.ts'
import type { System } from './system.ts'

/** The second capacity is the default. */
export const oppositeLoads = [
  { capacity: 10, customers: 60, isBurst: false },
  { capacity: 64, customers: 192, isBurst: true },
] as const

export const oppositeHeadings = 'capacity  customers  load    one direction/s  both/s  share (min..max)  failed'

/**
 * Prints the rate of transfers in both directions as a share of the rate in one direction. Each ratio is of two turns
 * that follow each other.
 */
export async function measureOpposite(
  system: System,
  { capacity, customers, isBurst }: (typeof oppositeLoads)[number],
  { measureMs, rounds, json }: { readonly measureMs: number; readonly rounds: number; readonly json: boolean },
): Promise<void> {
  let failed = 0
  const rateOf = async (work: 'in-order' | 'crossing'): Promise<number> => {
    const load = { work, wait: 'visible', hasOwnAccounts: true } as const
    const { perSecond, refused } = await (isBurst
      ? system.burst(customers, load)
      : system.measure(customers, measureMs, load))
    failed += refused
    return perSecond
  }
  await rateOf('in-order') // opens the connections
  const turns: (readonly [one: number, both: number])[] = []
  for (let round = 0; round < rounds; round += 1) turns.push([await rateOf('in-order'), await rateOf('crossing')])
  const [one, both] = [median(turns.map(([rate]) => rate)), median(turns.map(([, rate]) => rate))]
  const share = spreadOf(turns.map(([baseline, rate]) => rate / baseline))
  const columns = [
    String(capacity).padStart(8),
    String(customers).padStart(9),
    isBurst ? 'burst ' : 'steady',
    one.toFixed(0).padStart(15),
    both.toFixed(0).padStart(6),
    textOf(share),
    String(failed).padStart(6),
  ]
  console.log(json ? JSON.stringify({ capacity, customers, isBurst, one, both, share, failed }) : columns.join('  '))
}
