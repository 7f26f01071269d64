import { type Connection, createConnection } from 'mysql2/promise'
import { afterAll, beforeAll, describe, test } from 'vitest'
import { mariaDbPrograms } from '../../../infra/servers/mysql.ts'
import { type MysqlDatabase, startMysqlDatabase } from '../../../infra/servers/mysql-database.ts'
import { crashKits } from '../../../test/crash-points/crash-kits.ts'
import { migrate } from '../src/loyalty.ts'
import { defineLoyalty } from './participant.ts'

const programs = mariaDbPrograms()

describe.skipIf(programs === undefined)('with MariaDB', () => {
  let server: MysqlDatabase
  let database: Connection

  beforeAll(async () => {
    if (programs === undefined) return
    server = await startMysqlDatabase(programs, 'loyalty')
    database = await createConnection({ uri: server.url, multipleStatements: true })
    await migrate(database)
  })
  afterAll(async () => {
    await database?.end()
    await server?.stop()
  })

  test.each(crashKits)(
    'an order earns its points once or not at all, wherever loyalty crashes ($name)',
    async ({ kit }) => {
      const report = await kit({
        define: () => defineLoyalty(server.url),
        call: { operation: 'earn', input: { orderId: 'o1', member: 'anna', cents: 950 } },
        reset: () => database.query('delete from earning; delete from member'),
        state: async () => [
          (await database.query('select * from member'))[0],
          (await database.query('select * from earning'))[0],
        ],
      })
      report.assert()
    },
    120_000,
  ) // the service starts dozens of times, each time with new connections
})
