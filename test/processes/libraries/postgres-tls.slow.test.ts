// Asks a server of the test how Verdict's connections are protected. The URLs have the parameters that providers
// document, and the host of that server.

import { execFileSync } from 'node:child_process'
import { chmodSync, chownSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import tls from 'node:tls'
import { MikroORM } from '@mikro-orm/postgresql'
import type { Resource } from '@verdict/participant'
import { follow, type PostgresSession, postgres, postgresJs } from '@verdict/postgres'
import createKnex from 'knex'
import pg from 'pg'
import createSql from 'postgres'
import { Sequelize } from 'sequelize'
import { DataSource } from 'typeorm'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { postgresPrograms, unprivilegedAccount } from '../../../infra/servers/postgres.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { examineDatabase } from '../../../packages/cli/src/requests/database.ts'
import { openDumpSource } from '../../../packages/cli/src/snapshots/dump-source.ts'
import { libpqEnvironment } from '../../../packages/cli/src/snapshots/libpq-environment.ts'
import { PostgresScratch } from '../../../packages/cli/src/trial/postgres.ts'
import { honouringClient } from '../../../packages/postgres/src/connection/connection-plan.ts'
import { payments, TestDatabase } from '../../../packages/postgres/test/test-database.ts'
import { remoteHost } from './remote-host.ts'

const folder = mkdtempSync(join(tmpdir(), 'verdict-tls-'))
const { ca, server } = makeCertificates(folder, 'IP:127.0.0.1')
const otherCa = makeCertificates(mkdtempSync(join(folder, 'other-')), 'IP:127.0.0.1').ca
const trusted = tls.getCACertificates()
let warnings: readonly string[]
let testDb: TestDatabase

beforeAll(async () => {
  const hba = join(folder, 'hba.conf')
  writeFileSync(hba, 'local all all trust\nhost all shop all scram-sha-256\nhost all all all trust\n')
  chmodSync(folder, 0o755)
  const account = unprivilegedAccount()
  if (account) chownSync(server.key, account.uid, account.gid)
  const settings = { ssl: 'on', ssl_cert_file: server.cert, ssl_key_file: server.key, hba_file: hba }
  testDb = await TestDatabase.make({ settings })
  await testDb.sql(`create role shop superuser login password 'hunter2'; create schema shop`)
  warnings = collectWarnings().messages
})
afterAll(async () => {
  vi.restoreAllMocks()
  await testDb[Symbol.asyncDispose]()
  rmSync(folder, { recursive: true })
})

/** `localhost` is a name that the certificate does not have. */
const url = (query = '', host = '127.0.0.1', login = 'shop:hunter2'): string =>
  `postgres://${login}@${host}:${testDb.server.port}/postgres?${query.replace('=CA', `=${ca}`).replace('=OTHER', `=${otherCa}`)}`

/** Makes the test's CA a public one. */
function trustCa(): void {
  tls.setDefaultCACertificates([readFileSync(ca, 'utf8')])
  onTestFinished(() => tls.setDefaultCACertificates(trusted))
}

const ownSsl = 'select ssl from pg_stat_ssl where pid = pg_backend_pid()'

/** Starts a resource, and returns the protection that it reports, after the server has confirmed it for a branch. */
async function protectionOf(resource: Resource<PostgresSession>): Promise<string | undefined> {
  try {
    await resource.start({ participant: payments })
    const branch = await resource.open({ lockTimeoutMs: 200 })
    const { rows } = await branch.session.sql.query(ownSsl)
    await branch.rollback()
    const reported = (await resource.examine?.())?.tls
    expect(rows).toEqual([{ ssl: reported !== 'none' }])
    return reported
  } finally {
    await resource.stop()
  }
}

const at = (connectionString: string): Promise<string | undefined> => protectionOf(postgres({ connectionString }))

function poolOf(config: pg.PoolConfig): pg.Pool {
  const pool = new pg.Pool(config)
  onTestFinished(() => pool.end())
  return pool
}

const verifying = [
  ['Neon', 'sslmode=require&channel_binding=require'],
  ['Supabase', 'sslmode=require&supa=base-pooler.x&pgbouncer=true'],
  ['Amazon RDS', 'sslmode=verify-full&sslrootcert=CA'],
  ['Azure, Aiven, DigitalOcean', 'sslmode=require'],
  ['Google Cloud SQL', 'sslmode=verify-ca&sslrootcert=CA'],
  ['PlanetScale', 'sslmode=verify-full&sslrootcert=system'],
  ['Render', 'ssl=true'],
  ['Prisma', 'schema=public&connection_limit=5&pool_timeout=10&sslaccept=strict'],
  ['a URL written for MySQL', 'ssl-mode=VERIFY_IDENTITY'],
]

describe('a URL', () => {
  test.each(verifying)('of %s gives a verified connection, and no warning from Verdict', async (_, query) => {
    trustCa()
    expect(await at(url(query))).toBe('verified')
    expect(warnings.filter((warning) => warning.includes('PostgreSQL address'))).toEqual([])
  })

  test.each(verifying)('of %s refuses the certificate of another host, or of another CA', async (_, query) => {
    await expect(at(url(query.replace('=CA', '=OTHER')))).rejects.toThrow('certificate')
    trustCa()
    await expect(at(url(query, 'localhost'))).rejects.toThrow('certificate')
  })

  test.each([
    ['', 'none'],
    ['sslmode=disable&sslaccept=strict', 'none'],
    ['ssl=false', 'none'],
    ['sslmode=no-verify', 'encrypted'],
    ['sslMode=require', 'encrypted'],
    ['ssl=require', 'encrypted'],
    ['channel_binding=require&require_auth=scram-sha-256', 'encrypted'],
    ['uselibpqcompat=true&sslmode=require', 'encrypted'],
    ['uselibpqcompat=true&sslmode=verify-ca&sslrootcert=CA', 'verified-ca'],
  ])('with "%s" gives the protection "%s"', async (query, expected) => {
    expect(await at(url(query, 'localhost'))).toBe(expected)
  })

  test.each([
    ['gssencmode', 'gssencmode=require', undefined],
    ['sslcrldir', 'sslmode=no-verify&sslcrldir=/hunter2', undefined],
    ['require_auth', 'require_auth=md5', undefined],
    ['require_auth', 'require_auth=!none', 'postgres'],
    ['channel_binding', 'channel_binding=require', 'postgres'],
    ['channel_binding', 'channel_binding=require&sslmode=disable', undefined],
  ])('is refused for %s in "%s"', async (name, query, login) => {
    const message = await at(url(query, undefined, login)).catch(String)
    expect(message).toContain(`the parameter ${name}, which Verdict cannot honour`)
    expect(message).not.toContain('hunter2')
  })

  test('with an unknown parameter starts, with one warning that names it', async () => {
    expect(await at(url('colour=hunter2'))).toBe('none')
    expect(warnings.filter((warning) => warning.includes('colour'))).toHaveLength(1)
    expect(warnings.join()).not.toContain('hunter2')
  })
})

describe('a pool', () => {
  test('gives its TLS to a direct address that has none', async () => {
    const direct = (pool: pg.PoolConfig, query = '') =>
      protectionOf(postgres(poolOf(pool), { connectionString: url(query) }))
    expect(await direct({ connectionString: url(), ssl: { ca: readFileSync(ca) } })).toBe('verified')
    expect(await direct({ connectionString: url('sslmode=verify-full&sslrootcert=CA') })).toBe('verified')
    expect(await direct({ connectionString: url('sslmode=no-verify') }, 'sslrootcert=CA')).toBe('verified')
    expect(await direct({ connectionString: url('sslmode=no-verify') }, 'sslmode=disable')).toBe('none')
    await expect(direct({ connectionString: url('sslrootcert=OTHER') })).rejects.toThrow('certificate')
  })

  test('whose settings the direct address lacks causes a warning', async () => {
    const pool = poolOf({ connectionString: url('options=-c%20search_path%3Dshop') })
    await protectionOf(postgres(pool, { connectionString: url() }))
    expect(warnings.join()).toContain('Add options to the direct address too.')
  })

  test('that ignores a request for TLS causes a warning, and Verdict honours the request', async () => {
    trustCa()
    const pool = poolOf({ connectionString: url('sslaccept=strict') })
    expect(await protectionOf(postgres(pool))).toBe('verified')
    expect((await pool.query(ownSsl)).rows).toEqual([{ ssl: false }])
    expect(warnings.join()).toContain("sslaccept, which Verdict's connections honour, but your own pool ignores")
  })

  test('with a quoted URL gives an error that says so', async () => {
    await expect(protectionOf(postgres(poolOf({ connectionString: `"${url()}"` })))).rejects.toThrow('quotation mark')
  })

  test('may have a password function that takes longer than the time limit for the server', async () => {
    let delayMs = 5_200
    const password = async (): Promise<string> => {
      await pause(delayMs)
      delayMs = 0
      return 'hunter2'
    }
    const pool = poolOf({ host: '127.0.0.1', port: testDb.server.port, user: 'shop', database: 'postgres', password })
    expect(await protectionOf(postgres(pool))).toBe('none')
  })
})

describe('a direct address whose server has no TLS', () => {
  let plain: TestDatabase
  beforeAll(async () => {
    plain = await TestDatabase.make()
  })
  afterAll(() => plain[Symbol.asyncDispose]())
  const direct = (ofPool: string, host: string, query = '', options = {}) =>
    protectionOf(
      postgres(poolOf({ connectionString: url(ofPool) }), {
        connectionString: url(query, host, 'postgres').replace(`:${testDb.server.port}`, `:${plain.server.port}`),
        ...options,
      }),
    )

  test('starts with one warning if it is local', async () => {
    expect(await direct('sslrootcert=CA', '127.0.0.1')).toBe('none')
    expect(await direct('channel_binding=require', 'localhost')).toBe('none')
    expect(await direct('sslrootcert=CA', '127.0.0.1', '', { proxy: 'session', capacity: 2 })).toBe('none')
    expect(warnings.filter((warning) => warning.includes('(127.0.0.1) offers none'))).toHaveLength(1)
  })

  test('starts with a warning if the pool does not verify its server', async () => {
    const host = remoteHost()
    expect(await direct('sslmode=no-verify', host)).toBe('none')
    expect(warnings.join()).toContain(`(${host}) offers none`)
  })

  test('is refused if it is remote and the pool verifies its server', async () => {
    const host = remoteHost()
    for (const ofPool of [
      'sslrootcert=CA',
      'uselibpqcompat=true&sslmode=verify-ca&sslrootcert=CA',
      'channel_binding=require',
    ])
      await expect(direct(ofPool, host)).rejects.toThrow('sslmode=disable')
  })

  test.each(['sslmode=no-verify', 'sslrootcert=CA', 'sslaccept=strict'])('is refused if it has %s', async (query) => {
    await expect(direct('sslmode=no-verify', '127.0.0.1', query)).rejects.toThrow('does not support SSL')
  })

  test('keeps the require_auth of the pool', async () => {
    await expect(direct('sslrootcert=CA&require_auth=scram-sha-256', '127.0.0.1')).rejects.toThrow('require_auth')
  })
})

const orms: Readonly<
  Record<string, (url: string) => Promise<readonly [Resource<PostgresSession>, () => Promise<unknown>]>>
> = {
  async Knex(connection) {
    const knex = createKnex({ client: 'pg', connection })
    return [postgres(knex), () => knex.destroy()]
  },
  async Sequelize(address) {
    const sequelize = new Sequelize(address, { logging: false })
    return [postgres(sequelize), () => sequelize.close()]
  },
  async TypeORM(address) {
    const source = await new DataSource({ type: 'postgres', url: address }).initialize()
    return [postgres(source), () => source.destroy()]
  },
  async MikroORM(clientUrl) {
    const orm = await MikroORM.init({ clientUrl, entities: [], discovery: { warnWhenNoEntities: false } })
    return [postgres(orm), () => orm.close()]
  },
}

test.each(Object.entries(orms))('the URL of %s gets the TLS that it asks for', async (_, open) => {
  const protection = async (query: string): Promise<string | undefined> => {
    const [resource, close] = await open(url(query))
    await using cleanup = new AsyncDisposableStack()
    cleanup.defer(async () => void (await close()))
    return await protectionOf(resource)
  }
  expect(await protection('sslmode=verify-full&sslrootcert=CA')).toBe('verified')
  expect(await protection('channel_binding=require')).toBe('encrypted')
  await expect(protection('sslaccept=strict')).rejects.toThrow('certificate')
})

describe('postgres.js with follow(database)', () => {
  const resourceAt = (query: string) =>
    postgres({ connectionString: url(query, 'localhost'), db: postgresJs(createSql) })

  test.each([
    ['sslmode=require', 'encrypted'],
    ['sslmode=require&channel_binding=require', 'encrypted'],
    ['sslmode=require&sslrootcert=CA', 'verified-ca'],
    ['search_path=shop,%20public&timezone=Asia/Tokyo&statement_timeout=7s&app.tenant=a&options=-c%20jit%3Doff', 'none'],
    ['application_name=shop&max=2&prepare=false', 'none'],
  ])('has the session of postgres.js itself for "%s"', async (query, expected) => {
    const text = `select (${ownSsl}), current_schema(), current_setting('timezone') as zone, current_setting('jit') as jit,
      current_setting('statement_timeout') as timeout, current_setting('app.tenant', true) as tenant`
    const resource = resourceAt(query)
    const [plain, followed] = [createSql(url(query, 'localhost')), follow(resource)]
    onTestFinished(async () => void (await Promise.all([plain.end(), followed.end(), resource.stop()])))
    await resource.start({ participant: payments })
    const branch = await resource.open({ lockTimeoutMs: 200 })
    const inBranch = await branch.session.db.unsafe(text)
    await branch.rollback()
    const wanted = [...(await plain.unsafe(text))]
    expect([[...inBranch], [...(await followed.unsafe(text))]]).toEqual([wanted, wanted])
    expect([followed.options.max, followed.options.prepare]).toEqual([plain.options.max, plain.options.prepare])
    expect((await resource.examine?.())?.tls).toBe(expected)
  })

  test.each(['sslmode=verify-full&sslrootcert=CA', 'sslmode=require&sslrootcert=OTHER'])(
    'refuses a wrong certificate for "%s"',
    async (query) => {
      const resource = resourceAt(query)
      const followed = follow(resource)
      onTestFinished(() => followed.end())
      await expect(followed`select 1`).rejects.toThrow('certificate')
      await expect(protectionOf(resource)).rejects.toThrow('certificate')
    },
  )

  test('warns once of a certificate that does not verify, unless the address allows it', async () => {
    const warningsFor = async (query: string, host: string, options = {}): Promise<string[]> => {
      const before = warnings.length
      await protectionOf(postgres({ connectionString: url(query, host), db: postgresJs(createSql), ...options }))
      return warnings.slice(before).filter((warning) => warning.includes('does not verify'))
    }
    const host = remoteHost()
    expect(await warningsFor('sslmode=no-verify', host)).toEqual([])
    expect(await warningsFor('sslmode=require', host, { ssl: { rejectUnauthorized: false } })).toEqual([])
    expect(await warningsFor('sslmode=require', host)).toEqual([expect.stringContaining('sslmode=verify-full')])
    expect(await warningsFor('sslmode=require&sslrootcert=CA', host)).toEqual([expect.stringContaining('another host')])
    trustCa()
    expect(await warningsFor('sslmode=require', '127.0.0.1')).toEqual([])
  })

  test('still starts with parameters that the server does not know', async () => {
    const followed = follow(resourceAt('schema=public&pgbouncer=true&flavour=1'))
    onTestFinished(() => followed.end())
    expect([...(await followed`select 1 as n`)]).toEqual([{ n: 1 }])
  })
})

test('the pool that follow(database) creates for Prisma honours its URL', async () => {
  trustCa()
  const pool = follow(postgres({ connectionString: url('sslaccept=strict'), db: (on) => on }))
  onTestFinished(() => pool.end())
  expect((await pool.query(ownSsl)).rows).toEqual([{ ssl: true }])
})

describe('the command line', () => {
  function variableWith(query: string): string {
    vi.stubEnv('SHOP_URL', url(query))
    onTestFinished(() => void vi.unstubAllEnvs())
    return 'SHOP_URL'
  }

  test('reports the protection in the doctor and in the trial', async () => {
    trustCa()
    expect((await examineDatabase(variableWith(''))).condition.tls).toBe('none')
    expect((await examineDatabase(variableWith('sslaccept=strict'))).condition.tls).toBe('verified')
    const scratch = new PostgresScratch(url('sslaccept=strict'), {})
    onTestFinished(() => scratch.close())
    await scratch.connect()
    expect(scratch.tls).toBe('verified')
  })

  test('refuses what it cannot honour', async () => {
    await expect(examineDatabase(variableWith('gssencmode=require'))).rejects.toThrow('gssencmode')
    await using sessions = new AsyncDisposableStack()
    vi.stubEnv('PATH', `${postgresPrograms()}:${process.env['PATH']}`)
    await expect(openDumpSource('shop', variableWith('sslpassword=x'), sessions)).rejects.toThrow('passed to pg_dump')
  })

  test.each(['sslmode=require&channel_binding=require', 'sslmode=verify-full&sslrootcert=system', 'sslrootcert=CA'])(
    'makes pg_dump verify the server for "%s"',
    async (query) => {
      trustCa()
      await using cleanup = new AsyncDisposableStack()
      const client = new (honouringClient(pg.Client))({ connectionString: url(query) })
      await client.connect()
      cleanup.defer(() => client.end())
      const env = await libpqEnvironment(client, url(query), cleanup)
      const dump = (others: NodeJS.ProcessEnv): string =>
        execFileSync(join(postgresPrograms(), 'pg_dump'), ['--schema-only'], {
          env: { ...env, ...others },
          encoding: 'utf8',
          stdio: 'pipe',
        })
      expect(dump({})).toContain('account')
      expect(() => dump({ PGHOST: 'localhost' })).toThrow('does not match host name')
    },
  )
})
