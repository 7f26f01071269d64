import type { Reporter, TestModule } from 'vitest/node'

const otherSets = `These were the quick tests. To run others:
  npm run test:integration   the rest of the tests that CI runs
  npm test -- PATH           the tests in any file or folder
CONTRIBUTING.md lists the checks that run before a release.
`

/** Ends the output with `N passed, N failed[, N skipped]`, the line that CI reads. */
export default class ClosingLine implements Reporter {
  readonly #namesOtherSets: boolean

  constructor({ namesOtherSets = false } = {}) {
    this.#namesOtherSets = namesOtherSets
  }

  onTestRunEnd(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    // The release check keeps a result for each file. An unhandled error fails all of them, because files share
    // processes, so it may come from an earlier file than the one that was running.
    if (process.env['COUNT_FILES'] !== undefined)
      for (const module of modules)
        console.log(`${module.relativeModuleId}: ${describe(count([module], unhandledErrors))}`)
    const counts = count(modules, unhandledErrors)
    if (counts.skipped > 0 && counts.passed + counts.failed === 0)
      console.log('No test has run: either no title matches, or this machine lacks something that the tests need.')
    if (this.#namesOtherSets) console.log(otherSets)
    console.log(describe(counts))
  }
}

type Counts = Record<'passed' | 'failed' | 'skipped', number>

function count(modules: readonly TestModule[], unhandledErrors: readonly unknown[]): Counts {
  const counts = { passed: 0, failed: unhandledErrors.length, skipped: 0 }
  for (const module of modules) {
    for (const test of module.children.allTests()) {
      const { state } = test.result()
      counts[state === 'pending' ? 'skipped' : state] += 1
    }
    // A file or a suite that fails outside its tests, for example in `beforeAll`, counts as one failure.
    counts.failed += [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0).length
  }
  return counts
}

function describe({ passed, failed, skipped }: Counts): string {
  return `${passed} passed, ${failed} failed${skipped ? `, ${skipped} skipped` : ''}`
}
