import { isDeepStrictEqual } from 'node:util'
import { allowedDifference } from './allowed-differences.ts'
import type { Unit } from './interpreter.ts'
import { cellKinds, contains, everyStep, type Program } from './programs.ts'
import { type BranchRun, lockTimeoutMs, type Observation, type Subject } from './subject.ts'

/** The findings that pass. `aborted` means that a program which aborts itself has left no trace. */
export const passes = ['equal', 'aborted', 'refused', 'warned'] as const

export type Finding =
  | (typeof passes)[number]
  | 'wrong result'
  | 'trace after an abort'
  | 'needless refusal'
  | 'needless warning'
  | 'unexpected error'
  | 'hang'

export interface CheckResult {
  readonly finding: Finding
  /** What a reader needs to understand the finding. */
  readonly detail?: string
}

/** How often a program is run if the machine may have been too slow for it. */
const maxAttempts = 3

/**
 * Runs a program in a branch, and checks the result.
 *
 * - A committed program must have the results and effects of some serial run on a plain pool. In the default mode it may differ if Verdict has warned.
 * - An aborted or refused program must leave nothing but what it wrote `outside`.
 * - Verdict may refuse a program or warn about it only for a construct in `allowed-differences.ts`.
 */
export async function checkProgram(subject: Subject, program: Program): Promise<CheckResult> {
  for (let attempt = 1; ; attempt += 1) {
    const startMs = performance.now()
    const run = await subject.runInBranch(program)
    // On a busy machine any statement can take as long as the lock timeout, which Verdict may then report.
    const wasSlow = performance.now() - startMs > lockTimeoutMs / 2
    const checkResult = await checkRun(subject, program, run)
    const isNeedless = checkResult.finding === 'needless refusal' || checkResult.finding === 'needless warning'
    if (!isNeedless || !wasSlow || attempt === maxAttempts) return checkResult
  }
}

async function checkRun(subject: Subject, program: Program, run: BranchRun): Promise<CheckResult> {
  const { outcome, error, warnings } = run
  if (outcome !== 'committed') {
    if ((error as { code?: unknown }).code !== 'transaction-aborted')
      return { finding: 'unexpected error', detail: String(error) }
    const audits = everyStep(program.strands.flat()).filter(({ kind, id }) => kind === 'audit' && id in run.results)
    const expected = audits.map(({ id }) => `audit ${id}`).sort()
    if (!isDeepStrictEqual(run.effects, expected))
      return {
        finding: 'trace after an abort',
        detail: `expected [${expected.join(', ')}], found [${run.effects.join(', ')}]`,
      }
  } else if (program.aborts) {
    return { finding: 'wrong result', detail: 'The transaction was committed although the program aborts it.' }
  } else if (subject.mode === 'strict' || warnings.length === 0) {
    const detail = await compareWithPool(subject, program, run)
    if (detail !== undefined) return { finding: 'wrong result', detail }
  }

  const allowed = allowedDifference(program, subject.traits)
  if (outcome === 'refused') return { finding: allowed ? 'refused' : 'needless refusal', detail: String(error) }
  if (warnings.length > 0) return { finding: allowed ? 'warned' : 'needless warning', detail: warnings.join(' ') }
  return { finding: outcome === 'committed' ? 'equal' : 'aborted' }
}

/** Returns undefined if some serial run on the pool equals the run, and otherwise how the most likely one differs. */
async function compareWithPool(subject: Subject, program: Program, run: BranchRun): Promise<string | undefined> {
  let firstDifference: string | undefined
  for (const order of serialOrders(program, run)) {
    const serial = await subject.runOnPool(program, order)
    const difference = describeDifference(serial, run)
    if (difference === undefined) return undefined
    firstDifference ??= difference
  }
  return firstDifference
}

function describeDifference(pool: Observation, branch: Observation): string | undefined {
  const facts = ({ results, effects }: Observation): string[] => [
    ...Object.entries(results).map(([id, result]) => `step ${id} gives ${JSON.stringify(result)}`),
    ...effects,
  ]
  const [onPool, inBranch] = [facts(pool), facts(branch)]
  if (isDeepStrictEqual(onPool, inBranch)) return undefined
  const without = (all: string[], others: string[]): string => all.filter((fact) => !others.includes(fact)).join(', ')
  return `only on the pool: [${without(onPool, inBranch)}], only in the branch: [${without(inBranch, onPool)}]`
}

/** The serial orders of the program's units that may give different results. The order that the branch seemed to take comes first. */
function serialOrders(program: Program, { results, completed }: BranchRun): Unit[][] {
  const spawnedBy = ({ step, strand }: Unit): Unit[] =>
    everyStep([step])
      .filter(({ kind, id }) => kind === 'spawn' && id in results)
      .flatMap(({ steps }) => steps.map((inner) => ({ step: inner, strand })))
  const strands = program.strands.map((steps, strand) => steps.map((step) => ({ step, strand })))
  const inversions = (order: readonly Unit[]): number => {
    const times = order.filter(usesCell).map(({ step }) => completed.indexOf(step.id))
    return times.reduce((sum, time, at) => sum + times.slice(at).filter((later) => later < time).length, 0)
  }
  const distinct = new Map<string, Unit[]>()
  for (const order of interleavings(strands, spawnedBy)) {
    const key = order.filter(usesCell).map(({ step }) => step.id)
    distinct.set(key.join(), order)
  }
  return [...distinct.values()]
    .map((order) => ({ order, distance: inversions(order) }))
    .sort((a, b) => a.distance - b.distance)
    .map(({ order }) => order)
}

/** A statement that a unit spawns may run at any time after the unit before that one. Units that use no cell commute with all others. */
function* interleavings(
  strands: readonly (readonly Unit[])[],
  spawnedBy: (unit: Unit) => Unit[],
  expanded: readonly Unit[] = [],
): Generator<Unit[]> {
  const heads = strands.flatMap(([unit], at) => (unit ? [{ unit, at }] : []))
  const fresh = heads.map(({ unit }) => unit).filter((unit) => !expanded.includes(unit))
  const all = [...strands, ...fresh.flatMap(spawnedBy).map((unit) => [unit])]
  if (all.length > strands.length) return yield* interleavings(all, spawnedBy, [...expanded, ...fresh])
  if (heads.length === 0) yield []
  const commuting = heads.find(({ unit }) => !usesCell(unit))
  for (const { unit, at } of commuting ? [commuting] : heads) {
    const rest = strands.map((units, index) => (index === at ? units.slice(1) : units))
    for (const order of interleavings(rest, spawnedBy, expanded)) yield [unit, ...order]
  }
}

function usesCell({ step }: Unit): boolean {
  return contains([step], cellKinds)
}
