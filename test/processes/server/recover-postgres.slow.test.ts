import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { postgresPrograms, startPostgres, unprivilegedAccount } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { describeRecover } from './recover-suite.ts'

describeRecover(
  startPostgres,
  async (original) => {
    await original.kill()
    const copy = await startPostgres({
      async makeData(data) {
        execFileSync('cp', ['-a', original.data, data])
        writeFileSync(join(data, 'standby.signal'), '')
      },
    })
    await query(copy, 'select pg_promote()')
    await original.restart()
    return copy
  },
  ({ url }) =>
    startPostgres({
      async makeData(data) {
        const args = ['--dbname', url, '--checkpoint=fast', '--no-sync', '--pgdata', data]
        execFileSync(join(postgresPrograms(), 'pg_basebackup'), args, { cwd: '/', ...unprivilegedAccount() })
      },
    }),
)
