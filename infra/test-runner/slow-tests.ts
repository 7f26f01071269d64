import { globSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '..', '..')

/**
 * Tests on real processes that take long, and repeat on another server or at a larger size what quicker tests check. `npm run test:slow` runs them before a
 * release. Searches do not belong here: they find new faults in every run.
 */
const slow = [
  '{packages,services}/*/test/**/*.release.test.ts',
  'test/{mutants,processes}/**/*.release.test.ts',
  'packages/testing/test/conformance/mysql.test.ts',
  'packages/testing/test/crash-kit/postgres.test.ts',
  'services/{loyalty,orders}/test/crash.test.ts',
  'test/lab/{compare/compare,locks/locks}.test.ts',
  'test/processes/console/{faults,night}.test.ts',
  'test/processes/end-to-end/{chaos,collectors,crashes,demo,demo-traces,messages,mysql-deadlocks,nest-migration}.test.ts',
  'test/processes/end-to-end/{operators,raft,raft-thin-link,rolling,settings,small-broker,starting}.test.ts',
  'test/processes/libraries/crashes.test.ts',
  'test/processes/members/{group-restore,group-save,members}.test.ts',
  'test/processes/telemetry/pictures.test.ts',
]

/** The test files that an npm script must not run. */
export function testsLeftOut(command: string): string[] {
  if (command === 'mutants') return []
  if (command !== 'test:slow') return slow
  const kept = globSync(slow, { cwd: root })
  const all = globSync(['{packages,services}/*/test/**/*.test.ts', 'test/**/*.test.ts'], {
    cwd: root,
    exclude: ['**/node_modules'],
  })
  return all.filter((file) => !kept.includes(file))
}
