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
      let tests = 0
      for (const test of module.children.allTests()) {
        count[test.result().state] += 1
        tests += 1
      }
      // A file that fails before its first test counts as one failure.
      if (tests === 0 && !module.ok()) count.failed += 1
    }
    const skipped = count.skipped + count.pending
    if (this.#namesOtherSets) console.log(otherSets)
    console.log(`${count.passed} passed, ${count.failed} failed${skipped ? `, ${skipped} skipped` : ''}`)
  }
}
