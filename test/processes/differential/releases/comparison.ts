import { writesWhileReadOnly } from '../allowed-differences.ts'
import type { Campaign } from '../campaign.ts'
import { type CheckResult, inexcusable } from '../check.ts'
import { setupOf } from '../generator.ts'
import { isCausedByWrapper, mayCommitWrongly } from '../known-cases.ts'
import { parse, show } from '../notation.ts'
import { levelsIn, type Program, type Traits } from '../programs.ts'
import type { Start } from '../subject.ts'
import { type Checker, type Diagnosis, diagnose, kindOf, type Regression, shrinkRegression } from './regressions.ts'
import type { Runner } from './runner.ts'
import { programOf } from './seeds.ts'

export const starts: readonly Start[] = ['service', 'strict', 'default']

/** A range of seeds for one library and one way to start the service. */
export interface Comparison extends Omit<Campaign, 'server' | 'mode' | 'hasLayers'> {
  readonly candidate: Runner
  readonly releases: readonly Runner[]
  readonly start: Start
}

export interface ComparisonReport {
  readonly counts: Partial<Record<Diagnosis | 'regressed' | 'broken', number>>
  /** Descriptions of regressions, with their seeds and shrunk programs. */
  readonly failures: readonly string[]
}

const control = parse('local, pool at read-committed, two-phase: add0')

/**
 * Generates programs, and reports those that were right on a release but are not right on the candidate. The sources
 * must also pass `isBroken`, whatever the releases did.
 */
export async function compareWithReleases(comparison: Comparison): Promise<ComparisonReport> {
  const { library, start, from, seeds, programs = [], examples, onProgram } = comparison
  /** What each version first made of the current program. */
  const firstResults = new Map<string, CheckResult>()
  /** Includes the repeats and variants of `diagnose`, so that a fault which depends on timing is not lost. */
  const faults: string[] = []
  const checkerOf = (runner: Runner): Checker => ({
    version: runner.version,
    async check(program) {
      const result = await runner.check({ library, start, program })
      if (!firstResults.has(runner.version)) firstResults.set(runner.version, result)
      if (runner.version === 'sources' && isBroken(program, result, start))
        faults.push(`${result.finding}: ${show(program)}\n    ${result.detail ?? ''}`)
      return result
    },
  })
  const runners = comparison.releases.filter(({ version }) => start !== 'service' || version !== '0.4.0')
  const [candidate, releases] = [checkerOf(comparison.candidate), runners.map(checkerOf)]
  const traits = await runControl(comparison.candidate, comparison)
  for (const runner of runners) await runControl(runner, comparison)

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
    // On MySQL, 0.4.0 could not begin these read-only transactions at all, which looks as if it had refused the write.
    const misleads = !traits.isPostgres && writesWhileReadOnly(program)
    const compared = releases.filter(({ version }) => !misleads || version !== '0.4.0')
    const result = await diagnose(program, candidate, compared)
    const found = typeof result !== 'string' && isDocumented(result, start) ? 'documented' : result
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
    const { finding, release, detail = '', program: smallest } = await shrinkRegression(found, candidate)
    failures.push(`${finding}, but right on ${release.version}, ${name}: ${show(smallest)}\n    ${detail}`)
  }
  return { counts, failures }
}

/** Differences in nothing but the isolation level that the database reports. */
const onlyLoweredLevel =
  /^only on the pool: \[(?:step \d+ gives "repeatable read",? ?)+\], only in the branch: \[(?:step \d+ gives "read committed",? ?)+\]$/
const onlyRaisedLevel =
  /^only on the pool: \[(?:step \d+ gives "(?:read \w+|repeatable read)",? ?)+\], only in the branch: \[(?:step \d+ gives "serializable",? ?)+\]$/

function isWrongCommit({ finding }: CheckResult): boolean {
  return finding === 'wrong result' || finding === 'overdraft'
}

/** Whether a result breaks a promise that does not depend on what earlier releases did. */
function isBroken(program: Program, result: CheckResult, start: Start): boolean {
  if (inexcusable.some((finding) => finding === result.finding)) return true
  return isWrongCommit(result) && !mayCommitWrongly(program, result.warnings ?? [], start === 'service')
}

/** The cases in docs/operate/upgrading.md#compatibility. Wrong data is never accepted under `startService`. */
function isDocumented(regression: Regression, start: Start): boolean {
  const { release, finding, detail = '', warnings = [], program } = regression
  if (release.version === '0.4.0' || release.version === '0.5.0') {
    if (finding === 'refused' && isCausedByWrapper(program, [detail])) return true
    if (start !== 'service' && isWrongCommit(regression) && isCausedByWrapper(program, warnings)) return true
  }
  if (release.version === '0.4.0' || release.version === '0.6.0')
    return start === 'strict' && levelsIn(program).includes('read committed') && onlyLoweredLevel.test(detail)
  if (release.version !== '0.5.0') return false
  const { setup, branchLevel = setup.poolLevel } = program
  if (finding === 'conflict' || onlyRaisedLevel.test(detail))
    return start === 'strict' && branchLevel === 'serializable'
  return finding === 'refused' && setup.layers.includes('unawaited-log') && detail.includes('lastval or currval')
}

/** Without this check, a release on which the test cannot run would make every program pass. */
async function runControl(runner: Runner, { library, start, from }: Comparison): Promise<Traits> {
  // Which often saves a restart.
  const setup = setupOf(`${runner.server} ${library}`, from, runner.server === 'postgres')
  const { finding, detail, traits } = await runner.check({ library, start, program: { ...control, setup } })
  if (finding === 'equal' && traits !== undefined) return traits
  throw new Error(`A single update fails on ${runner.version} with ${library} (${start}): ${detail ?? finding}`)
}
