import type { Exception } from './exceptions.ts'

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
  exceptions: readonly Exception[],
): { readonly passed: number; readonly skipped: number; readonly problems: readonly string[] } {
  const failed = results.filter(({ state }) => state !== 'passed' && state !== 'skipped')
  const listed = exceptions.flatMap(({ file, titles }) =>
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
      .map(({ file, title }) => `Listed in exceptions.ts, but did not fail: ${file}: ${title}`),
  ]
  return { passed, skipped: results.length - passed - unexpected.length, problems }
}

/** Describes the exceptions whose step is in no table row of the changelog's section for this version. */
export function findMissingSteps(exceptions: readonly Exception[], changelog: string, version: string): string[] {
  const section = changelog.split(/^## /m).find((text) => text.startsWith(`${version}\n`)) ?? ''
  const rows = section.split('\n').filter((line) => line.startsWith('|'))
  return exceptions
    .filter(({ step }) => step === '' || !rows.some((row) => row.includes(step)))
    .map(({ file, step }) => `The changelog of ${version} has no upgrade step with "${step}", which ${file} needs.`)
}
