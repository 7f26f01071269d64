import { cpSync, rmSync } from 'node:fs'
import { assert, describe, test } from 'vitest'
import { mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { describeRecover } from './recover-suite.ts'

describe.each([
  ['MariaDB', mariaDbPrograms()],
  ['MySQL', mysqlPrograms()],
])('%s', (_, programs) => {
  if (programs === undefined) return test.skip('the server is not available')
  describeRecover(
    () => startMysql(programs),
    (server) => server.restart({ asReplica: true }).then(() => server),
    async ({ pid, data }) => {
      assert(pid)
      const copy = await startMysql(programs)
      await copy.kill()
      rmSync(copy.data, { recursive: true })
      // The files of a paused server are a volume snapshot.
      process.kill(pid, 'SIGSTOP')
      cpSync(data, copy.data, { recursive: true })
      process.kill(pid, 'SIGCONT')
      await copy.restart()
      return copy
    },
  )
})
