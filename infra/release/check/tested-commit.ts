import { execFileSync } from 'node:child_process'
import { changesMark } from './results.ts'

/** Has the results, which Git tracks so that another clone can continue the check, and the logs, which Git ignores. */
export const resultsFolder = '.release-check'

/** The published figures are results too: they are measured on the tested commit, so only a later commit can contain them. */
const results = [
  resultsFolder,
  'docs/internals/performance.md',
  'test/lab/bench/README.md',
  'docs/pictures/growth.svg',
  'docs/pictures/soak*.svg',
]

/** Returns the last commit that has changed anything but results, followed by `changesMark` if the working tree differs from it. */
export function testedCommit(cwd = '.'): string {
  const paths = ['.', ...results.map((path) => `:!${path}`)]
  const git = (...args: string[]): string =>
    execFileSync('git', ['--no-optional-locks', ...args, '--', ...paths], { cwd, encoding: 'utf8' })
  return git('rev-list', '-1', 'HEAD').slice(0, 8) + (git('status', '--porcelain') === '' ? '' : changesMark)
}
