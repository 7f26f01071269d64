import type { Difference } from './differences.ts'

export interface TestResult {
  readonly file: string
  readonly title: string
  readonly state: string
}

/**
 * Counts the results. An expected failure counts as skipped, and a listed title without a failure is a problem, so that
 * the list stays true.
 */
export function checkResults(
  results: readonly TestResult[],
  differences: readonly Difference[],
): { readonly passed: number; readonly skipped: number; readonly problems: readonly string[] } {
  const failed = results.filter(({ state }) => state !== 'passed' && state !== 'skipped')
  const mustFail = differences.filter(({ isSkipped }) => !isSkipped)
  const listed = mustFail.flatMap(({ file, titles }) =>
    titles.map((title) => ({
      file,
      title,
      found: failed.filter((test) => test.file === file && test.title.includes(title)),
    })),
  )
  const unexpected = failed.filter((test) => !listed.some(({ found }) => found.includes(test)))
  const passed = results.filter(({ state }) => state === 'passed').length
  const problems = [
    ...unexpected.map(({ file, title }) => `Failed: ${file}: ${title}`),
    ...listed
      .filter(({ found }) => found.length === 0)
      .map(({ file, title }) => `Listed in differences.ts, but did not fail: ${file}: ${title}`),
  ]
  return { passed, skipped: results.length - passed - unexpected.length, problems }
}
