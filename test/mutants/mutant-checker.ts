import { type Catcher, describe, type Mutant } from './mutant.ts'
import type { MutantRunner } from './mutant-runner.ts'
import type { TestRequest, TestRun } from './vitest-process.ts'

export type Runner = Pick<MutantRunner, 'without' | 'runTests' | 'runProgram'>
type CatcherOf<Kind> = Extract<Catcher, { kind: Kind }>

/** The result of one catcher with one mutant. */
export interface CatchResult {
  readonly isCaught: boolean
  /** Why the mutant is not caught, or what its list does not say about how it is caught. */
  readonly note?: string
}

/** Enough of an output to recognize an error. */
const shownCharacters = 1_000

/** Decides whether mutants are caught: a test or a history must fail with the mutant, and pass without it. */
export class MutantChecker {
  readonly #tests: readonly CatcherOf<'test'>[]
  readonly #baselines = new Map<string, Promise<TestRun>>()

  /**
   * @param batch mutants whose tests are checked together, in one run of each file without a mutant. Other tests are
   *   checked one by one.
   */
  constructor(batch: readonly Mutant[]) {
    this.#tests = batch.flatMap(({ caughtBy }) => caughtBy).filter((catcher) => catcher.kind === 'test')
  }

  /** @throws Error if the mutant no longer fits the sources */
  async check(runner: Runner, mutant: Mutant, catcher: Catcher): Promise<CatchResult> {
    if (catcher.kind === 'test') return this.#checkWithTests(runner, mutant, catcher)
    if (catcher.kind === 'histories') return checkWithHistories(runner, mutant, catcher)
    // CI runs the searches without a mutant.
    const search = () => runner.runProgram('test/protocol/model.ts', [catcher.scenario])
    const { output } = await runMutated(runner, mutant, search)
    if (output.includes('COUNTEREXAMPLE')) return { isCaught: true }
    return missed(`is not noticed by ${describe(catcher)}`, output)
  }

  /** Tries the test with the given title. If there is none, or it passes, tries the whole file. */
  async #checkWithTests(runner: Runner, mutant: Mutant, { file, name }: CatcherOf<'test'>): Promise<CatchResult> {
    for (const request of [{ file, titles: [name] }, { file }]) {
      const isWholeFile = request.titles === undefined
      const baseline = await (isWholeFile ? this.#baseline(runner, request) : this.#baselineOfTitle(runner, file, name))
      if (!hasPassed(baseline))
        return missed(`${[file, ...baseline.failed].join(', ')} fails without any mutant`, baseline.output)
      if (!isWholeFile && !baseline.passed.some((title) => title.endsWith(name))) continue
      const run = await runMutated(runner, mutant, () => runner.runTests(request))
      const title = run.failed.find((failed) => baseline.passed.includes(failed))
      if (title !== undefined)
        return { isCaught: true, ...(isWholeFile && { note: `NEW TITLE in ${file}: "${title}" replaces "${name}"` }) }
      if (!hasPassed(run)) return missed(`breaks the run of ${file}, but fails no test`, run.output)
    }
    return missed(`is not noticed by any test of ${file}`)
  }

  async #baselineOfTitle(runner: Runner, file: string, title: string): Promise<TestRun> {
    const others = this.#tests.filter((test) => test.file === file).map(({ name }) => name)
    const together = await this.#baseline(runner, { file, titles: [...new Set([...others, title])] })
    // One broken test must not hide the results of the file's other mutants.
    return hasPassed(together) ? together : this.#baseline(runner, { file, titles: [title] })
  }

  /** Runs tests without a mutant, once for all runners. */
  #baseline(runner: Runner, request: TestRequest): Promise<TestRun> {
    const key = JSON.stringify(request)
    const run = this.#baselines.get(key) ?? runner.runTests(request)
    this.#baselines.set(key, run)
    return run
  }
}

async function checkWithHistories(
  runner: Runner,
  mutant: Mutant,
  catcher: CatcherOf<'histories'>,
): Promise<CatchResult> {
  const { simulator, from, count, given = [] } = catcher
  const mix = given.flatMap((value) => ['--with', value])
  const simulate = (first: number, seeds: number) =>
    runner.runProgram(simulator, ['--from', `${first}`, '--seeds', `${seeds}`, '--first', ...mix])
  const { output } = await runMutated(runner, mutant, () => simulate(from, count))
  const [, histories, failures] = /^(\d+) histories, (\d+) failed/m.exec(output) ?? []
  if (failures === undefined) return missed(`${describe(catcher)} did not finish`, output)
  if (failures === '0') return missed(`STALE SEEDS: ${describe(catcher)} pass. Search further with --seeds N.`)
  const seed = from + Number(histories) - 1
  const baseline = await simulate(seed, 1)
  if (!/^1 histories, 0 failed/m.test(baseline.output))
    return missed(`seed ${seed} of ${describe(catcher)} fails without any mutant`, baseline.output)
  return { isCaught: true, note: `by seed ${seed}` }
}

async function runMutated<Run extends { readonly output: string }>(
  runner: Runner,
  mutant: Mutant,
  act: () => Promise<Run>,
): Promise<Run> {
  const run = await runner.without(mutant, act)
  // A replacement that uses an unknown name fails every test, and so proves nothing. Simulators print only the error's
  // message.
  const unknownName = /ReferenceError: .*|SyntaxError: Private field .*|\b\w+ is not defined$/m.exec(run.output)?.[0]
  if (unknownName !== undefined) throw new Error(`is outdated: ${unknownName}`)
  return run
}

function hasPassed({ failed, hasOtherErrors }: TestRun): boolean {
  return failed.length === 0 && !hasOtherErrors
}

function missed(reason: string, output = ''): CatchResult {
  return { isCaught: false, note: `${reason}\n${output.trim().slice(0, shownCharacters)}`.trim() }
}
