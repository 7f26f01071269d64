import type { Campaign } from '../campaign.ts'
import { type CheckResult, inexcusable } from '../check.ts'
import { setupOf } from '../generator.ts'
import { parse, show } from '../notation.ts'
import type { Traits } from '../programs.ts'
import { type Checker, type Diagnosis, diagnose, kindOf, shrinkRegression } from './regressions.ts'
import type { Runner } from './runner.ts'
import { programOf } from './seeds.ts'

/** A range of seeds for one library. */
export interface Comparison extends Omit<Campaign, 'server' | 'hasLayers'> {
  readonly candidate: Runner
  readonly release: Runner
}

export interface ComparisonReport {
  readonly counts: Partial<Record<Diagnosis | 'regressed' | 'broken', number>>
  /** Descriptions of regressions, with their seeds and shrunk programs. */
  readonly failures: readonly string[]
}

const control = parse('local, pool at read-committed, two-phase: add0')

/**
 * Generates programs, and reports those that were right on the release but are not right on the candidate. The sources
 * must also pass `isBroken`, whatever the release did.
 */
export async function compareWithRelease(comparison: Comparison): Promise<ComparisonReport> {
  const { library, from, seeds, programs = [], examples, onProgram } = comparison
  /** What each version first made of the current program. */
  const firstResults = new Map<string, CheckResult>()
  /** Includes the repeats and variants of `diagnose`, so that a fault which depends on timing is not lost. */
  const faults: string[] = []
  const checkerOf = (runner: Runner): Checker => ({
    version: runner.version,
    async check(program) {
      const result = await runner.check({ library, program })
      if (!firstResults.has(runner.version)) firstResults.set(runner.version, result)
      if (runner.version === 'sources' && isBroken(result))
        faults.push(`${result.finding}: ${show(program)}\n    ${result.detail ?? ''}`)
      return result
    },
  })
  const candidate = checkerOf(comparison.candidate)
  const release = checkerOf(comparison.release)
  const traits = await runControl(comparison.candidate, comparison)
  await runControl(comparison.release, comparison)

  const entries = [
    ...Array.from({ length: seeds }, (_, at) => ({
      name: `seed ${from + at}`,
      program: programOf(comparison.candidate.server, library, from + at, traits),
    })),
    ...programs.map((text, at) => ({ name: `program ${at + 1}`, program: parse(text) })),
  ]
  const counts: ComparisonReport['counts'] = {}
  const failures: string[] = []
  const kinds: string[] = []
  for (const { name, program } of entries) {
    firstResults.clear()
    faults.length = 0
    const found = await diagnose(program, candidate, release)
    if (faults.length > 0) failures.push(`${name}, ${faults[0]}`)
    const comparedAs = typeof found === 'string' ? found : 'regressed'
    const diagnosis = faults.length > 0 ? 'broken' : comparedAs
    counts[diagnosis] = (counts[diagnosis] ?? 0) + 1
    const details = [...firstResults].map(([version, { finding, detail = '' }]) => `${version}: ${finding} ${detail}`)
    onProgram?.([`${name}, ${diagnosis}: ${show(program)}`, ...details].join('\n    '))
    if (typeof found === 'string') continue
    const kind = kindOf(found)
    kinds.push(kind)
    if (kinds.filter((other) => other === kind).length > examples) continue
    const { finding, detail = '', program: smallest } = await shrinkRegression(found, candidate)
    failures.push(`${finding}, but right on ${release.version}, ${name}: ${show(smallest)}\n    ${detail}`)
  }
  return { counts, failures }
}

function isWrongCommit({ finding }: CheckResult): boolean {
  return finding === 'wrong result' || finding === 'overdraft'
}

/** Whether a result breaks a promise that does not depend on what the release did. */
function isBroken(result: CheckResult): boolean {
  if (inexcusable.some((finding) => finding === result.finding)) return true
  return isWrongCommit(result)
}

/** Without this check, a release on which the test cannot run would make every program pass. */
async function runControl(runner: Runner, { library, from }: Comparison): Promise<Traits> {
  // Which often saves a restart.
  const setup = setupOf(`${runner.server} ${library}`, from, runner.server === 'postgres')
  const { finding, detail, traits } = await runner.check({ library, program: { ...control, setup } })
  if (finding === 'equal' && traits !== undefined) return traits
  throw new Error(`A single update fails on ${runner.version} with ${library}: ${detail ?? finding}`)
}
