// Fails unless this machine has everything in the named groups: `requirements.ts servers tools`.
// Counting skipped tests would not do. Some tests are skipped because a rule does not apply to a database, and others
// leave out a missing server, or use the small broker, without any skip.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { commits, hasCommit } from '../../../test/compatibility/data/released-sources.ts'
import { SmallDisk } from '../../../test/processes/raft/small-disk.ts'
import { mariaDbPrograms, mysqlPrograms } from '../../servers/mysql.ts'
import { natsProgram } from '../../servers/nats.ts'
import { pgBouncerProgram } from '../../servers/pgbouncer.ts'
import { postgresPrograms } from '../../servers/postgres.ts'
import { actionlintProgram, condaForgeCommands, helmProgram, installedProgram } from '../../servers/programs.ts'

/** Each check throws or returns a falsy value if its subject is missing. */
const groups: Readonly<Record<string, Readonly<Record<string, () => unknown>>>> = {
  servers: {
    'nats-server': natsProgram,
    'PostgreSQL with its client programs': () =>
      ['psql', 'pg_dump', 'pg_restore', 'pg_basebackup'].every((name) => existsSync(join(postgresPrograms(), name))),
    MySQL: mysqlPrograms,
    MariaDB: mariaDbPrograms,
    PgBouncer: pgBouncerProgram,
    'the commits of earlier releases': () => Object.values(commits).every(hasCommit),
  },
  tools: {
    Helm: helmProgram,
    actionlint: actionlintProgram,
    kcat: () => installedProgram('kcat') ?? condaForgeCommands('kafkacat'),
    cc: () => installedProgram('cc'),
    Chromium: async () => {
      const { startChromium } = await import('../../../test/processes/console/chromium.ts')
      await using browser = await startChromium()
      return browser.isConnected()
    },
    'the permission to mount a disk': () => {
      const disk = SmallDisk.mount(4_096)
      if (typeof disk === 'string') throw new Error(disk)
      disk[Symbol.dispose]()
      return true
    },
  },
}

for (const group of process.argv.slice(2)) {
  const checks = groups[group]
  if (checks === undefined) throw new Error(`The argument is ${group}: expected ${Object.keys(groups).join(' or ')}.`)
  for (const [name, isPresent] of Object.entries(checks)) {
    try {
      if (!(await isPresent())) throw new Error('docs/internals/releasing.md lists what the machine needs.')
    } catch (error) {
      console.error(`Missing: ${name}. ${error instanceof Error ? error.message : String(error)}`)
      process.exitCode = 1
    }
  }
}
