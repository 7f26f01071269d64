import { formatProgram, type Race } from './programs.ts'
import { formatResult, matchesSerialOrder } from './serial-orders.ts'
import type { Observation, System } from './system.ts'

/** `serial`: some serial order has the same result. `wrong`: none has. `failed`: a program had an unplanned error. */
type Kind = 'serial' | 'wrong' | 'failed'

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
  return findings.filter(({ kind }) => kind !== 'serial').map(({ text }) => text)
}

export function checkRace(seed: number, { programs, delaysMs }: Race, { outcomes, rows, log }: Observation): Finding {
  const reads = new Map<number, readonly number[]>()
  const errors: string[] = []
  for (const { id: program } of programs) {
    const outcome = outcomes.get(program) ?? { kind: 'failed', message: 'It has no outcome.' }
    if (outcome.kind === 'failed') errors.push(`program ${program} failed: ${outcome.message}`)
    if (outcome.kind === 'committed') reads.set(program, outcome.reads)
  }
  let kind: Kind = matchesSerialOrder(programs, { reads, rows }) ? 'serial' : 'wrong'
  if (errors.length > 0) kind = 'failed'
  const delays = Object.entries(delaysMs).map(([service, ms]) => `${service} ${ms} ms`)
  const lines = [
    `seed ${seed}: ${kind} (npm run lab -- races --from ${seed} --seeds 1)`,
    `delays: ${delays.join(', ')}`,
    ...programs.map(formatProgram),
    ...formatResult({ reads, rows }),
    ...errors,
    ...log,
  ]
  return { kind, text: lines.join('\n  ') }
}
