import { setTimeout as pause } from 'node:timers/promises'
import { mysql } from '@verdict/mysql'
import { participantName } from '@verdict/protocol'
import createKnex from 'knex'
import { createConnection, createPool } from 'mysql2/promise'
import { Sequelize } from 'sequelize'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { type MysqlServer, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'

// A service may request its password from a cloud provider, which can take longer than Verdict waits for a server.

const slowMs = 6_000
const programs = mysqlPrograms()

describe.skipIf(programs === undefined).concurrent('credentials that take six seconds', { timeout: 90_000 }, () => {
  let server: MysqlServer
  beforeAll(async () => {
    if (programs) server = await startMysql(programs)
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(
      `create database shop; create user plugin identified with sha256_password by 'secret'; grant all on *.* to plugin`,
    )
    await admin.end()
  })
  afterAll(() => server.stop())

  const address = () => ({ host: '127.0.0.1', port: server.port, database: 'shop' })

  async function start(name: string, resource: ReturnType<typeof mysql>): Promise<unknown> {
    const { durability } = await resource.start({ participant: participantName(name) })
    await resource.stop()
    return durability
  }

  test('a login plugin of the pool is awaited', async () => {
    const login = () => () => pause(slowMs, Buffer.from('secret\0'))
    const pool = createPool({
      ...address(),
      user: 'plugin',
      ssl: { rejectUnauthorized: false },
      authPlugins: { sha256_password: login },
    })
    expect(await start('plugin', mysql(pool, { allowRepeatableRead: true }))).toBe('full')
    await pool.end()
  })

  test('the connection function of Knex is awaited', async () => {
    const knex = createKnex({ client: 'mysql2', connection: () => pause(slowMs, { ...address(), user: 'root' }) })
    expect(await start('knex', mysql(knex, { allowRepeatableRead: true }))).toBe('full')
    await knex.destroy()
  })

  test('the hook beforeConnect of Sequelize is awaited', async () => {
    const hooks = { beforeConnect: () => pause(slowMs) }
    const sequelize = new Sequelize({ ...address(), username: 'root', dialect: 'mysql', logging: false, hooks })
    expect(await start('sequelize', mysql(sequelize, { allowRepeatableRead: true }))).toBe('full')
    await sequelize.close()
  })
})
