import { join } from 'node:path'
import { type Estimate, estimate, formatEstimate } from './confidence.ts'
import { type Spread, spreadOf } from './median.ts'

/** The checkout that this file belongs to. */
export const root: string = join(import.meta.dirname, '..', '..', '..', '..')

/** What ratios are called in JSON, by what they refer to. */
const fields = {
  before: 'ofBefore',
  floor: 'ofFloor',
  logged: 'ofLogged',
  'old-servers': 'ofBefore',
  'one-phase': 'ofOnePhase',
  restate: 'ofRestate',
  saga: 'ofSaga',
  servers: 'ofServers',
  verdict: 'ofVerdict',
} as const

interface Subject {
  readonly system: string
  readonly inFlight: number
  readonly json: boolean
  /** The number of fresh starts that the rounds come from. The default is 1. */
  readonly starts?: number
}

/** What two systems are compared by. */
type Compared = Readonly<Record<'perSecond' | 'cpuSecondsPer1000', number>>

/**
 * Prints the ratios of rates and of CPU to those of another system, each of two turns that follow each other: of an
 * older checkout (`before`), of the same transactions where the log decides (`logged`), of those without a deferred
 * call (`one-phase`), or of a saga.
 */
export function reportRatios(
  { system, inFlight, json, starts }: Subject,
  ours: readonly Compared[],
  theirs: readonly Compared[],
  name: keyof typeof fields = 'before',
): void {
  const ratios = (of: keyof Compared): Spread & Estimate => {
    const all = ours.map((figures, round) => figures[of] / (theirs[round]?.[of] ?? 0))
    return { ...spreadOf(all), ...estimate(all, starts) }
  }
  const [rate, cpu] = [ratios('perSecond'), ratios('cpuSecondsPer1000')]
  if (json) console.log(JSON.stringify({ system, inFlight, [fields[name]]: { rate, cpu } }))
  else
    console.log(
      `${String(inFlight).padStart(9)}  ${system}, of ${name}: rate ${formatEstimate(rate)}, CPU ${formatEstimate(cpu)}`,
    )
}
