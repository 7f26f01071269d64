import type { Reporter, TestCase } from 'vitest/node'

/** Enough to recognize the cause. The whole error follows at the end of the run. */
const shownCharacters = 2_000

/**
 * Prints the error of a test as soon as it fails. Vitest does so only at the end, which a run that is stopped never
 * reaches.
 */
export default class EarlyFailures implements Reporter {
  onTestCaseResult(test: TestCase): void {
    const { state, errors = [] } = test.result()
    if (state !== 'failed') return
    console.log(`Failed: ${test.module.relativeModuleId} > ${test.fullName}`)
    for (const { message, diff = '' } of errors) console.log(`${message}\n${diff}`.slice(0, shownCharacters))
  }
}
