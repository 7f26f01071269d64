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
    const count = { passed: 0, failed: unhandledErrors.length, skipped: 0, pending: 0 }
    for (const module of modules) {
      for (const test of module.children.allTests()) count[test.result().state] += 1
      // A file or a suite that fails outside its tests, for example in `beforeAll`, counts as one failure.
      count.failed += [module, ...module.children.allSuites()].filter((suite) => suite.errors().length > 0).length
    }
    const skipped = count.skipped + count.pending
    if (skipped > 0 && count.passed + count.failed === 0)
      console.log('No test has run: either no title matches, or this machine lacks something that the tests need.')
    if (this.#namesOtherSets) console.log(otherSets)
    console.log(`${count.passed} passed, ${count.failed} failed${skipped ? `, ${skipped} skipped` : ''}`)
  }
}
