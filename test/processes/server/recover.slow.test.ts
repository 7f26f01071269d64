import { describe, test } from 'vitest'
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
  )
})
