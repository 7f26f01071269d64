import { globSync } from 'node:fs'
import { join } from 'node:path'

const root = join(import.meta.dirname, '..', '..')

/**
 * Tests on real processes that take long, and repeat on another server or at a larger size what quicker tests check. `npm test -- --mode slow` runs them before a
 * release. Searches do not belong here: they find new faults in every run.
 */
const slow = [
  '{packages,services}/*/test/**/*.release.test.ts',
  'test/{mutants,processes,simulation}/**/*.release.test.ts',
  'packages/cli/test/{dev,replica/process}.test.ts',
  'packages/mysql/test/lock-holders.test.ts',
  'packages/postgres/test/outbox-cost.test.ts',
  'packages/telemetry/test/start.test.ts',
  'packages/testing/test/conformance/mysql.test.ts',
  'packages/testing/test/crash-kit/postgres.test.ts',
  'services/{loyalty,orders,payments}/test/crash.test.ts',
  'test/lab/{bench/counts/counts,compare/compare,locks/locks}.test.ts',
  'test/processes/changing/switchover.test.ts',
  'test/processes/console/{console,faults,night}.test.ts',
  'test/processes/crash-kit/http-stand-ins.test.ts',
  'test/processes/deploy/chart.test.ts',
  'test/processes/end-to-end/{burst,hot-reload,lone}.test.ts',
  'test/processes/end-to-end/{chaos,collectors,crashes,demo,demo-traces,messages,mysql-deadlocks,nest-migration}.test.ts',
  'test/processes/end-to-end/{operators,raft,raft-thin-link,rolling,settings,small-broker,starting,traces}.test.ts',
  'test/processes/install/install.test.ts',
  'test/processes/libraries/{crashes,joined-libraries,routes}.test.ts',
  'test/processes/members/{group-restore,group-save,members}.test.ts',
  'test/processes/mistakes/bad-days.test.ts',
  'test/processes/readme/{after-commit,call-chain,coordination,existing-service,nestjs}.test.ts',
  'test/processes/rehearsal/{faults,node-test,orms,wrapped-pools}.test.ts',
  'test/processes/releases/{databases,express,starting}.test.ts',
  'test/processes/security/renewal.test.ts',
  'test/processes/server/{following,operating}.test.ts',
  'test/processes/snapshots/{backup,mysql}.test.ts',
  'test/processes/telemetry/{driver,otlp,pictures,short-lived-process}.test.ts',
]

/** The files that `npm test -- --mode slow` runs. */
export function slowTests(): string[] {
  return globSync(slow, { cwd: root })
}

/** All other test files. */
export function usualTests(): string[] {
  const slowFiles = slowTests()
  const all = globSync(['{packages,services}/*/test/**/*.test.ts', 'test/**/*.test.ts'], {
    cwd: root,
    exclude: ['**/node_modules'],
  })
  return all.filter((file) => !slowFiles.includes(file))
}
