import { isDeepStrictEqual } from 'node:util'
import type { TransactionAborted } from '@verdict/client'
import { reasonCodes } from '@verdict/protocol'
import { allowedDifference, mayWaitForItself } from './allowed-differences.ts'
import { findBrokenAtomicity } from './atomicity.ts'
import { isBug, lockTimeoutMs, type Unit } from './interpreter.ts'
import { cellKinds, contains, everyStep, isRace, type Program } from './programs.ts'
import type { BranchRun, Ending, Observation, RaceRun, Subject } from './subject.ts'

/** The findings that pass. `aborted` means that a program which aborts itself has left no trace. */
export const passes = ['equal', 'aborted', 'refused'] as const

/** The findings that nothing excuses: not even an earlier release that had them too. */
export const inexcusable = ['not atomic', 'trace after an abort', 'unexpected error', 'hang'] as const

export type Finding =
  | (typeof passes)[number]
  | (typeof inexcusable)[number]
  | 'conflict'
  | 'wrong result'
  | 'overdraft'
  | 'overdraft on the pool too'
  | 'needless refusal'

export interface CheckResult {
  readonly finding: Finding
  /** What a reader needs to understand the finding. */
  readonly detail?: string
}

/** How often a program is run if the machine may have been too slow for it. */
const maxAttempts = 3
/** For programs that are documented to wait until their budget ends. */
const shortBudgetMs = 1_000

/**
 * Runs a program in a branch, and checks the result.
 *
 * - Each insert and call of a committed program must take effect exactly once or not at all, as reported.
 * - It must also have the results and effects of some serial run on a plain pool.
 * - An aborted or refused program must leave nothing but what it wrote `outside`.
 * - Of two racing withdrawals, exactly one must take the money if any transaction commits.
 * - Verdict may refuse a program only for a construct in `allowed-differences.ts`.
 */
export async function checkProgram(subject: Subject, program: Program): Promise<CheckResult> {
  const budgetMs = budgetOf(subject, program)
  for (let attempt = 1; ; attempt += 1) {
    const startMs = performance.now()
    const run = await (isRace(program) ? subject.raceInBranches(program) : subject.runInBranch(program, budgetMs))
    // On a busy machine any statement can take as long as the lock timeout, which Verdict may then report.
    const wasSlow = performance.now() - startMs > lockTimeoutMs / 2
    const checkResult = await ('endings' in run ? checkRace(subject, program, run) : checkRun(subject, program, run))
    if (checkResult.finding !== 'needless refusal' || !wasSlow || attempt === maxAttempts) return checkResult
  }
}

/**
 * Like `checkProgram`, but without excuses: every refusal is reported as `refused`. A race that one transaction has
 * lost is a `conflict`. The calls that layers have seen do not count as results.
 */
export async function checkResultOnly(subject: Subject, program: Program): Promise<CheckResult> {
  if (isRace(program)) {
    const run = await subject.raceInBranches(program)
    const result = await checkRace(subject, program, run)
    const loser = run.endings.find(({ outcome }) => outcome !== 'committed')
    return result.finding === 'equal' && loser
      ? { finding: 'conflict', detail: String(loser.error) }
      : unexcused(result)
  }
  const run = await subject.runInBranch(program, budgetOf(subject, program))
  const runOnPool: Subject['runOnPool'] = async (...call) => ({ ...(await subject.runOnPool(...call)), layerCalls: [] })
  const result = await checkRun({ ...subject, runOnPool }, program, { ...run, layerCalls: [] })
  return unexcused(result)
}

function unexcused(result: CheckResult): CheckResult {
  return { ...result, finding: result.finding === 'needless refusal' ? 'refused' : result.finding }
}

function budgetOf({ traits }: Subject, program: Program): number | undefined {
  return mayWaitForItself(program, traits) ? shortBudgetMs : undefined
}

async function checkRun(subject: Subject, program: Program, run: BranchRun): Promise<CheckResult> {
  const { outcome, error } = run
  if (outcome !== 'committed') {
    if (!isAbort(error)) return { finding: 'unexpected error', detail: String(error) }
    const audits = everyStep(program.strands.flat()).filter(({ kind, id }) => kind === 'audit' && id in run.results)
    const expected = audits.map(({ id }) => `audit ${id}`).sort()
    if (!isDeepStrictEqual(run.effects, expected))
      return {
        finding: 'trace after an abort',
        detail: `expected [${expected.join(', ')}], found [${run.effects.join(', ')}]`,
      }
  } else if (program.aborts) {
    return { finding: 'not atomic', detail: 'The transaction was committed although the program aborts it.' }
  } else {
    const broken = findBrokenAtomicity(program, [run.results], run.effects)
    if (broken !== undefined) return { finding: 'not atomic', detail: broken }
    const detail = await compareWithPool(subject, program, run)
    if (detail !== undefined) return { finding: 'wrong result', detail }
  }

  return checkRefusal(subject, program, run)
}

async function checkRace(subject: Subject, program: Program, run: RaceRun): Promise<CheckResult> {
  const { endings, effects } = run
  const refusals = endings.filter(({ outcome }) => outcome !== 'committed')
  const unexpected = refusals.find(({ error }) => !isAbort(error))
  if (unexpected) return { finding: 'unexpected error', detail: String(unexpected.error) }

  const debitsIn = (changes: readonly string[]): string[] => changes.filter((change) => change.startsWith('ledger'))
  const debits = debitsIn(effects)
  const detail = `the outcomes are [${endings.map(({ outcome }) => outcome).join(', ')}], and the effects [${effects.join(', ')}]`
  const possible = endings.flatMap(({ outcome }, row) => (outcome === 'committed' ? [`ledger ${row} = -30`] : []))
  if (debits.some((debit) => !possible.includes(debit)) || (possible.length === 0 && effects.length > 0))
    return { finding: 'trace after an abort', detail }
  const committed = endings.filter(({ outcome }) => outcome === 'committed').map(({ results }) => results)
  const broken = findBrokenAtomicity(program, committed, effects)
  if (broken !== undefined) return { finding: 'not atomic', detail: `${broken}, where ${detail}` }
  if (debits.length === 0 && possible.length > 0) return { finding: 'not atomic', detail }
  if (debits.length > 1) {
    // The shrinker may have removed the guard.
    const isUnguarded = debitsIn(await subject.raceOnPool(program)).length > 1
    return { finding: isUnguarded ? 'overdraft on the pool too' : 'overdraft', detail }
  }

  // On a pool, too, one of the two may lose a conflict.
  const refusal = refusals.find(({ error }) => possible.length === 0 || !isConflict(error))
  return checkRefusal(subject, program, refusal ?? { outcome: 'committed', error: undefined })
}

function isAbort(error: unknown): boolean {
  return (error as { code?: unknown }).code === 'transaction-aborted' && !isBug(error)
}

function isConflict(error: unknown): boolean {
  const { code } = (error as TransactionAborted).reason
  return code === reasonCodes.notSerializable || code === reasonCodes.deadlock || code === reasonCodes.lockTimeout
}

/** Checks that a refusal has a reason. */
function checkRefusal(subject: Subject, program: Program, { outcome, error }: Ending): CheckResult {
  const allowed = allowedDifference(program, subject.traits)
  if (outcome === 'refused') return { finding: allowed ? 'refused' : 'needless refusal', detail: String(error) }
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
  const facts = ({ results, effects, layerCalls }: Observation): string[] => [
    ...Object.entries(results).map(([id, result]) => `step ${id} gives ${JSON.stringify(result)}`),
    ...effects,
    ...layerCalls,
  ]
  const [onPool, inBranch] = [facts(pool), facts(branch)]
  if (isDeepStrictEqual(onPool, inBranch)) return undefined
  const without = (all: string[], others: string[]): string => all.filter((fact) => !others.includes(fact)).join(', ')
  return `only on the pool: [${without(onPool, inBranch)}], only in the branch: [${without(inBranch, onPool)}]`
}

/**
 * The serial orders of the program's units that may give different results. The order that the branch seemed to take
 * comes first.
 */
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

/**
 * A statement that a unit spawns may run at any time after the unit before that one. Units that use no cell commute
 * with all others.
 */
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
