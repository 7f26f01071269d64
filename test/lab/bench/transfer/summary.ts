import type { Figures } from './system.ts'

/** One line of the summary. */
export interface Line {
  readonly what: string
  readonly value: number
  readonly digits: number
}

type Levels = ReadonlyMap<number, Figures>

/** The loads that the summary speaks of: a service that is rarely used, a usual one, and one that fills the machine. */
const [rare, usual, full] = [1, 8, 32]

/** Compares Verdict with the baseline, at those of the summary's loads that were measured. */
export function sumUp(
  levelsOf: (row: 'verdict' | 'visible' | 'floor') => Levels,
  {
    restCores,
    walBytes,
    keepingRatio,
    callMs,
    passedCallMs,
  }: {
    readonly restCores?: number
    readonly walBytes?: number
    readonly keepingRatio?: number
    readonly callMs?: number
    readonly passedCallMs?: number
  },
): readonly Line[] {
  const lines: Line[] = []
  const add = (what: string, value: number | undefined, digits = 2): void => {
    if (value !== undefined) lines.push({ what, value, digits })
  }
  const [verdict, visible, baseline] = [levelsOf('verdict'), levelsOf('visible'), levelsOf('floor')]
  const ratio = (ours: number | undefined, theirs: number | undefined): number | undefined =>
    ours === undefined || theirs === undefined ? undefined : ours / theirs
  const ofBaseline = (inFlight: number, figure: keyof Figures): number | undefined =>
    ratio(verdict.get(inFlight)?.[figure], baseline.get(inFlight)?.[figure])
  for (const inFlight of [full, usual])
    add(`rate with ${inFlight} in flight, of the baseline's`, ofBaseline(inFlight, 'perSecond'))
  add("median time with one in flight, of the baseline's", ofBaseline(rare, 'p50Ms'))
  add(
    "the same with the default `wait`, of that with `wait: 'decided'`",
    ratio(visible.get(rare)?.p50Ms, verdict.get(rare)?.p50Ms),
  )
  add(`PostgreSQL's CPU for a transfer with ${full} in flight, of the baseline's`, ofBaseline(full, 'postgresMs'))
  add(`the two services' CPU for a transfer with ${full} in flight, of the baseline's`, ofBaseline(full, 'banksMs'))
  add(`the three replicas' CPU for a transfer with ${full} in flight, ms`, verdict.get(full)?.replicasMs)
  add('context switches of the machine for a transfer with one in flight', verdict.get(rare)?.switches, 0)
  add('the same for the baseline', baseline.get(rare)?.switches, 0)
  add('CPU of a group at rest with NATS, cores', restCores, 3)
  add("bytes in PostgreSQL's log for a branch with 400,000 rows in the journal", walBytes, 0)
  add('median time of a transaction of one service that defers a call, of one without it', keepingRatio)
  add('median time from a commit to the end of a deferred call, ms', callMs)
  add('the same of a service that had no part in the transaction, ms', passedCallMs)
  return lines
}
