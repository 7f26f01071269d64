import { execFileSync } from 'node:child_process'
import { changesMark } from './results.ts'

/** Has the results, which Git tracks so that another clone can continue the check, and the logs, which Git ignores. */
export const resultsFolder = '.release-check'

/** Returns the last commit that has changed anything but results, followed by `changesMark` if the working tree differs from it. */
export function testedCommit(cwd = '.'): string {
  const git = (...args: string[]): string =>
    execFileSync('git', ['--no-optional-locks', ...args, '--', '.', `:!${resultsFolder}`], { cwd, encoding: 'utf8' })
  return git('rev-list', '-1', 'HEAD').slice(0, 8) + (git('status', '--porcelain') === '' ? '' : changesMark)
}
