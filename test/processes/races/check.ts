import { formatProgram, type Race } from './programs.ts'
import { formatResult, matchesSerialOrder } from './serial-orders.ts'
import type { Observation, System } from './system.ts'

/** A stalled machine can make a few waits end early. More than this share means that the waits are broken. */
const maxExcusedShare = 0.2

/**
 * `serial`: some serial order has the same result. `wrong`: none has. `failed`: a program had an unplanned error.
 * `excused`: a service has logged that a committed program, or its deferred call, stopped waiting. This excuses
 * only the values that they have read, so a race with a missing or surplus write is still `wrong`.
 */
type Kind = 'serial' | 'wrong' | 'failed' | 'excused'

export interface Finding {
  readonly kind: Kind
  /** The programs with their results. */
  readonly text: string
}

export function seedRange(from: number, count: number): number[] {
  return Array.from({ length: count }, (_, index) => from + index)
}

/** Runs the race of each seed, one after another. */
export async function checkRaces(
  system: System,
  seeds: readonly number[],
  raceOf: (seed: number) => Race,
): Promise<Finding[]> {
  const findings: Finding[] = []
  for (const seed of seeds) {
    const race = raceOf(seed)
    findings.push(checkRace(seed, race, await system.run(race)))
  }
  return findings
}

/** Returns the descriptions of the races that fail a run. */
export function failuresOf(findings: readonly Finding[]): string[] {
  const hasFewExcused = findings.filter(({ kind }) => kind === 'excused').length <= maxExcusedShare * findings.length
  return findings
    .filter(({ kind }) => kind !== 'serial' && !(kind === 'excused' && hasFewExcused))
    .map(({ text }) => text)
}

export function checkRace(seed: number, { programs, delaysMs }: Race, { outcomes, rows, log }: Observation): Finding {
  const reads = new Map<number, readonly number[]>()
  const errors: string[] = []
  const excused: number[] = []
  for (const { id: program } of programs) {
    const outcome = outcomes.get(program) ?? { kind: 'failed', message: 'It has no outcome.' }
    if (outcome.kind === 'failed') errors.push(`program ${program} failed: ${outcome.message}`)
    if (outcome.kind !== 'committed') continue
    reads.set(program, outcome.reads)
    if (log.some((line) => line.includes(`for earlier commits failed in ${outcome.id}`))) excused.push(program)
  }
  let kind: Kind = excused.length > 0 ? 'excused' : 'serial'
  if (!matchesSerialOrder(programs, { reads, rows }, excused)) kind = 'wrong'
  if (errors.length > 0) kind = 'failed'
  const delays = Object.entries(delaysMs).map(([service, ms]) => `${service} ${ms} ms`)
  const lines = [
    `seed ${seed}: ${kind} (npm run races -- --from ${seed} --seeds 1)`,
    `delays: ${delays.join(', ')}`,
    ...programs.map(formatProgram),
    ...formatResult({ reads, rows }),
    ...errors,
    ...log,
  ]
  return { kind, text: lines.join('\n  ') }
}
