import type { CheckResult } from '../check.ts'
import { shrink } from '../generator.ts'
import { contains, everyStep, isRace, type Program, type Step } from '../programs.ts'

/** One version of Verdict, with a library. */
export interface Checker {
  readonly version: string
  check(program: Program): Promise<CheckResult>
}

/** A program that was right on a release, with what the candidate makes of it. */
export interface Regression extends CheckResult {
  readonly program: Program
  readonly release: Checker
}

/** The diagnoses that pass. `unsteady` means that the difference depends on timing, or on the outcome. */
export const diagnoses = ['right', 'never right', 'unsteady'] as const
export type Diagnosis = (typeof diagnoses)[number]

const grades = { wrong: 0, conflict: 1, right: 2 }
/** How often a result must repeat. */
const repeats = 3
/** A query that nothing awaits can end in time several times in a row, when a busy machine delays the callback. */
const repeatsIfUnawaited = 30
/** The numbers of pauses by which one strand starts before the others. */
const headStarts = [0, 1, 3, 10]
/** After this many simpler programs, the shrinker returns the smallest one that it has found. */
const maxShrinkAttempts = 100
const kindLength = 100

function gradeOf({ finding }: CheckResult, { aborts }: Program): number {
  // The results of a program that aborts itself are not compared, so a refusal may have prevented a wrong one.
  if (finding === 'equal' || finding === 'aborted' || (finding === 'refused' && aborts)) return grades.right
  return finding === 'conflict' ? grades.conflict : grades.wrong
}

/** Runs a program on the candidate. Unless it is right there, checks whether the release steadily did better. */
export async function diagnose(
  program: Program,
  candidate: Checker,
  release: Checker,
): Promise<Diagnosis | Regression> {
  const result = await candidate.check(program)
  const grade = gradeOf(result, program)
  if (grade === grades.right) return 'right'
  const wasBetter = async (variant: Program): Promise<boolean> => gradeOf(await release.check(variant), variant) > grade
  if (!(await wasBetter(program))) return 'never right'
  if (!(await holdsForAll(timingsOf(program), wasBetter))) return 'unsteady'
  // A statement that misses the branch looks right as long as its transaction commits.
  if (!isRace(program) && !(await wasBetter({ ...program, aborts: true }))) return 'unsteady'
  const failsAgain = async (): Promise<boolean> => gradeOf(await candidate.check(program), program) <= grade
  // A busy machine can cause a timeout, but never wrong data.
  const mayBeTimeout = result.finding === 'refused' || result.finding === 'conflict' || result.finding === 'hang'
  if (mayBeTimeout && !(await holdsForAll(repeated(program), failsAgain))) return 'unsteady'
  return { ...result, program, release }
}

/**
 * Tells the causes of regressions apart. The start of a refusal names its transaction and location, so only its end
 * counts.
 */
export function kindOf({ finding, detail = '' }: Regression): string {
  return finding === 'refused' ? detail.replaceAll(/«.*?»|\S*\d\S*|https:\S*/g, '').slice(-kindLength) : finding
}

/** Returns a smaller program with the same kind of failure, which was also right on the same release. */
export async function shrinkRegression(regression: Regression, candidate: Checker): Promise<Regression> {
  let smallest = regression
  let attempts = 0
  await shrink(regression.program, async (simpler) => {
    if (++attempts > maxShrinkAttempts) return false
    const found = await diagnose(simpler, candidate, regression.release)
    if (typeof found === 'string' || kindOf(found) !== kindOf(regression)) return false
    smallest = found
    return true
  })
  return smallest
}

/** The program itself, and variants in which each of its parallel strands starts first. */
function timingsOf(program: Program): Program[] {
  const { strands } = program
  const same = repeated(program, contains(strands.flat(), ['late']) ? repeatsIfUnawaited : repeats)
  if (strands.length < 2) return same
  let id = Math.max(0, ...everyStep(strands.flat()).map((step) => step.id))
  const pauses = (length: number): Step[] =>
    Array.from({ length }, () => ({ kind: 'pause', id: ++id, cell: 0, throws: false, steps: [] }))
  const reordered = strands.flatMap((first, at) =>
    headStarts.map((count) => ({
      ...program,
      strands: [first, ...strands.toSpliced(at, 1).map((steps) => [...pauses(count), ...steps])],
    })),
  )
  return [...reordered, ...same]
}

function repeated(program: Program, length = repeats): Program[] {
  return Array.from({ length }, () => program)
}

async function holdsForAll(
  programs: readonly Program[],
  holds: (program: Program) => Promise<boolean>,
): Promise<boolean> {
  for (const program of programs) if (!(await holds(program))) return false
  return true
}
