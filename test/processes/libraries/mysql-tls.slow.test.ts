import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type MysqlSession, mysql } from '@verdict/mysql'
import type { Resource } from '@verdict/participant'
import { participantName } from '@verdict/protocol'
import { drizzle } from 'drizzle-orm/mysql2'
import createKnex from 'knex'
import { createConnection, createPool, type Pool, type PoolOptions, type RowDataPacket } from 'mysql2/promise'
import { Sequelize } from 'sequelize'
import { DataSource } from 'typeorm'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { type MysqlServer, mariaDbPrograms, mysqlPrograms, startMysql } from '../../../infra/servers/mysql.ts'
import { type Certificates, makeCertificates } from '../../../infra/servers/nats-keys.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { MysqlScratch } from '../../../packages/cli/src/trial/mysql.ts'
import { remoteHost } from './remote-host.ts'

// A connection is never weaker than its address asks for. The server says whether a session is encrypted, and wrong
// certificates show what is verified.

/** The parameters that providers and other clients document. OURS stands for the file of the server's CA. */
const forms: readonly (readonly [query: string, tls: string])[] = [
  ['', 'none'],
  ['ssl-mode=DISABLED&ssl-ca=OURS', 'none'],
  ['useSSL=false&verifyServerCertificate=false', 'none'],
  ['ssl=false', 'none'],
  ['ssl-mode=PREFERRED', 'encrypted'],
  ['ssl-mode=REQUIRED', 'encrypted'],
  ['ssl_mode=required&tls-version=TLSv1.2,TLSv1.3', 'encrypted'],
  ['sslmode=require', 'encrypted'],
  ['sslaccept=accept_invalid_certs&sslcert=OURS', 'encrypted'],
  ['useSSL=true&requireSSL=false', 'encrypted'],
  ['useSSL=true&requireSSL=true&verifyServerCertificate=false', 'encrypted'],
  ['tls=skip-verify', 'encrypted'],
  ['ssl={"rejectUnauthorized":false}', 'encrypted'],
  ['ssl-ca=OURS', 'verified-ca'],
  ['sslcert=OURS', 'verified-ca'],
  ['ssl-mode=REQUIRED&ssl-ca=OURS', 'verified-ca'],
  ['ssl-mode=VERIFY_CA&ssl-ca=OURS', 'verified-ca'],
  ['useSSL=true&verifyServerCertificate=true&serverSslCert=OURS', 'verified-ca'],
  ['ssl={"rejectUnauthorized":true}&ssl-ca=OURS', 'verified-ca'],
  ['sslMode=VERIFY_IDENTITY&ssl-ca=OURS', 'verified'],
  ['sslaccept=strict&sslcert=OURS', 'verified'],
  ['sslmode=verify-full&sslrootcert=OURS', 'verified'],
  ['ssl_ca=OURS&ssl_verify_cert=true&ssl_verify_identity=true', 'verified'],
  ['ssl=true&ssl-ca=OURS', 'verified'],
  ['tls=true&ssl-ca=OURS', 'verified'],
  ['ssl=Amazon RDS&ssl-mode=VERIFY_IDENTITY&ssl-ca=OURS', 'verified'],
  ['ssl={"rejectUnauthorized":false}&ssl-mode=VERIFY_IDENTITY&ssl-ca=OURS', 'verified'],
]

const participant = participantName('shop')

/**
 * Starts a resource, and returns the protection that it reports, after a branch has asked the server about its own
 * session.
 */
async function protectionOf(resource: Resource<MysqlSession>): Promise<string | undefined> {
  await resource.start({ participant })
  try {
    const branch = await resource.open({ lockTimeoutMs: 1_000 })
    const [[cipher]] = await branch.session.sql.query<RowDataPacket[]>("show session status like 'Ssl_cipher'")
    await branch.rollback()
    const tls = (await resource.examine?.())?.tls
    expect(cipher?.['Value'] === '').toBe(tls === 'none')
    return tls
  } finally {
    await resource.stop()
  }
}

function poolOf(options: PoolOptions): Pool {
  const pool = createPool(options)
  onTestFinished(() => pool.end())
  return pool
}

const libraries: Readonly<Record<string, (url: string) => Promise<Resource<MysqlSession>>>> = {
  async pool(url) {
    const pool = createPool(url)
    onTestFinished(() => pool.end())
    return mysql(pool)
  },
  'option pool': async (uri) => mysql({ pool: poolOf({ uri }) }),
  async drizzle(url) {
    const db = drizzle(url)
    onTestFinished(() => db.$client.promise().end())
    return mysql(db)
  },
  async knex(url) {
    const knex = createKnex({ client: 'mysql2', connection: url })
    onTestFinished(() => knex.destroy())
    return mysql(knex)
  },
  async sequelize(url) {
    const sequelize = new Sequelize(url, { logging: false })
    onTestFinished(() => sequelize.close())
    return mysql(sequelize)
  },
  async typeorm(url) {
    const source = await new DataSource({ type: 'mysql', url }).initialize()
    onTestFinished(() => source.destroy())
    return mysql(source)
  },
  async 'typeorm with replicas'(url) {
    const source = new DataSource({ type: 'mysql', replication: { master: { url }, slaves: [{ url }] } })
    await source.initialize()
    onTestFinished(() => source.destroy())
    return mysql(source)
  },
}

let warnings: readonly string[]

beforeAll(() => {
  warnings = collectWarnings().messages
  vi.spyOn(console, 'error').mockImplementation(() => undefined) // mysql2 reports each parameter that it ignores
})

afterAll(() => vi.restoreAllMocks())

afterEach(() => {
  vi.clearAllMocks()
  vi.unstubAllEnvs()
})

// Set VERDICT_TEST_SERVER=MySQL to run this on MySQL, which starts more slowly.
const programs = process.env['VERDICT_TEST_SERVER'] === 'MySQL' ? mysqlPrograms() : mariaDbPrograms()

describe.skipIf(programs === undefined)('TLS to MySQL', () => {
  let folder: string
  let server: MysqlServer
  let ours: Certificates
  let foreign: Certificates

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'verdict-tls-'))
    mkdirSync(join(folder, 'foreign'))
    ours = makeCertificates(folder, 'IP:127.0.0.1')
    foreign = makeCertificates(join(folder, 'foreign'), 'DNS:localhost')
    if (programs)
      server = await startMysql({
        ...programs,
        settings: [...programs.settings, '--transaction-isolation=READ-COMMITTED'],
      })
    const admin = await createConnection({ uri: server.url, multipleStatements: true })
    await admin.query(`create database shop; create user tls require ssl; create user signed require x509;
      grant all on *.* to tls, signed`)
    await admin.end()
    await useCertificate(ours)
  })

  afterAll(async () => {
    await server.stop()
    rmSync(folder, { recursive: true })
  })

  function useCertificate({ ca, server: { cert, key } }: Certificates): Promise<void> {
    return server.restart({ settings: [`--ssl-ca=${ca}`, `--ssl-cert=${cert}`, `--ssl-key=${key}`] })
  }

  function urlWith(query: string, { user = 'root', host = '127.0.0.1', ca = ours.ca } = {}): string {
    return `mysql://${user}@${host}:${server.port}/shop?${query.replace('OURS', ca)}`
  }

  test.each(forms)('a URL with ?%s gives the protection %s', async (query, tls) => {
    const user = tls === 'none' ? 'root' : 'tls' // the server refuses every plain connection of this user
    expect(await protectionOf(mysql({ uri: urlWith(query, { user }) }))).toBe(tls)
  })

  test.each(forms.filter(([, tls]) => tls.startsWith('verified')))(
    '?%s refuses a certificate of another CA',
    async (query) => {
      const uri = urlWith(query, { ca: foreign.ca })
      await expect(protectionOf(mysql({ uri }))).rejects.toMatchObject({ cause: { code: 'HANDSHAKE_SSL_ERROR' } })
    },
  )

  test.each(forms.filter(([, tls]) => tls === 'verified'))(
    '?%s refuses a certificate of another host',
    async (query) => {
      const uri = urlWith(query, { host: 'localhost' })
      await expect(protectionOf(mysql({ uri }))).rejects.toThrow("does not match certificate's altnames")
    },
  )

  test('a client certificate in the URL is presented', async () => {
    const query = `ssl-ca=OURS&ssl-cert=${ours.client.cert}&ssl-key=${ours.client.key}`
    expect(await protectionOf(mysql({ uri: urlWith(query, { user: 'signed' }) }))).toBe('verified-ca')
    await expect(protectionOf(mysql({ uri: urlWith('ssl-ca=OURS', { user: 'signed' }) }))).rejects.toThrow('denied')
  })

  test('a quoted URL keeps its TLS', async () => {
    expect(await protectionOf(mysql({ uri: `"${urlWith('ssl-mode=REQUIRED')}"\n` }))).toBe('encrypted')
  })

  test('a quoted URL in Knex is named as the cause', async () => {
    const knex = createKnex({ client: 'mysql2', connection: `"${urlWith('')}"` })
    Object.assign(knex.client, { acquireRawConnection: () => Promise.reject(new Error('must not connect')) })
    onTestFinished(() => knex.destroy())
    // The address keeps this test away from the default port if the check fails.
    await expect(protectionOf(mysql(knex, { uri: urlWith('') }))).rejects.toThrow('Remove any quotes')
  })

  test.each([
    ['ssl-mode=REQUIERD', 'ssl-mode'],
    ['ssl-ca=/nowhere/hunter2.pem', 'ssl-ca'],
    ['ssl-mode=VERIFY_CA&trustCertificateKeyStoreUrl=hunter2', 'trustCertificateKeyStoreUrl'],
    ['tls=hunter2', 'tls'],
    ['serverRSAPublicKeyFile=hunter2', 'serverRSAPublicKeyFile'],
  ])('?%s is refused by name, without its value', async (query, name) => {
    const uri = urlWith(query)
    for (const resource of [mysql({ uri }), mysql(poolOf({ uri }))]) {
      const message = await protectionOf(resource).catch(String)
      expect(message).toContain(`the parameter ${name}, which Verdict cannot honour`)
      expect(message).not.toContain('hunter2')
    }
  })

  test('any other unknown parameter gives one warning', async () => {
    const uri = urlWith('serverTimezone=UTC&reconnect=true&charset=utf8mb4&timezone=+02:00')
    expect(await protectionOf(mysql({ uri }))).toBe('none')
    expect(warnings.filter((text) => text.includes('serverTimezone'))).toEqual([
      "The MySQL URL has the parameter serverTimezone, which Verdict's connections ignore. (See docs/reference/errors.md#verdict_address_parameter)",
    ])
    expect(console.error).not.toHaveBeenCalled()
  })

  test.each(Object.entries(libraries))(
    'a request for TLS that %s ignores is honoured, with a warning',
    async (_, make) => {
      expect(await protectionOf(await make(urlWith('')))).toBe('none')
      expect(await protectionOf(await make(urlWith('ssl-mode=REQUIRED')))).toBe('encrypted')
      expect(await protectionOf(await make(urlWith('sslaccept=strict&sslcert=OURS')))).toBe('verified')
      await expect(protectionOf(await make(urlWith('sslaccept=strict')))).rejects.toThrow('certificate')
      expect(warnings).toContainEqual(expect.stringMatching(/parameter ssl-mode, .* your own pool ignores/))
    },
  )

  test('a URL without a path keeps its TLS in TypeORM', async () => {
    const url = urlWith('ssl-mode=REQUIRED').replace('/shop', '')
    const source = await new DataSource({ type: 'mysql', url, database: 'shop' }).initialize()
    onTestFinished(() => source.destroy())
    expect(await protectionOf(mysql(source))).toBe('encrypted')
  })

  test('the URL of a pool that Verdict has not seen being created is found in the environment', async () => {
    const address = { host: '127.0.0.1', port: server.port, user: 'root', database: 'shop' }
    vi.stubEnv('OTHER_URL', urlWith('ssl-mode=REQUIRED', { user: 'tls' }))
    vi.stubEnv('LOCAL_URL', urlWith('ssl-mode=DISABLED'))
    expect(await protectionOf(mysql(poolOf(address)))).toBe('none')
    vi.stubEnv('SHOP_URL', urlWith('ssl-mode=REQUIRED'))
    expect(await protectionOf(mysql(poolOf(address)))).toBe('encrypted')
    expect(warnings).toContainEqual(expect.stringContaining('(SHOP_URL)'))
  })

  test.each([
    ['', 'verified-ca'],
    ['ssl-mode=VERIFY_IDENTITY', 'verified'],
    ['ssl-mode=REQUIRED', 'encrypted'],
    ['ssl={"rejectUnauthorized":false}', 'encrypted'],
    ['ssl-mode=DISABLED', 'none'],
  ])('a direct address with ?%s and a pool with a CA give the protection %s', async (query, tls) => {
    const pool = poolOf({ uri: urlWith(''), ssl: { ca: readFileSync(ours.ca) } })
    expect(await protectionOf(mysql(pool, { uri: urlWith(query) }))).toBe(tls)
  })

  test('the connections of a trial use TLS', async () => {
    const scratch = new MysqlScratch(urlWith('sslMode=VERIFY_IDENTITY&ssl-ca=OURS', { user: 'tls' }), {
      inPlace: true,
    })
    onTestFinished(() => scratch.close())
    await scratch.connect()
    expect([scratch.tls, await protectionOf(scratch.instance())]).toEqual(['verified', 'verified'])
  })

  test('an IP address is not verified by a certificate for localhost', async () => {
    await useCertificate(foreign)
    const query = `ssl-mode=VERIFY_IDENTITY&ssl-ca=${foreign.ca}`
    await expect(protectionOf(mysql({ uri: urlWith(query) }))).rejects.toThrow('IP: 127.0.0.1 is not in')
    const tunnel = poolOf({ uri: urlWith(query), stream: () => connect({ host: 'localhost', port: server.port }) })
    await expect(protectionOf(mysql(tunnel))).rejects.toThrow('IP: 127.0.0.1 is not in')
    expect(await protectionOf(mysql({ uri: urlWith(query, { host: 'localhost' }) }))).toBe('verified')
  })

  test('a server without TLS is accepted only if TLS is preferred', async () => {
    await server.restart({ settings: [programs?.kind === 'MySQL' ? '--tls-version=' : '--skip-ssl'] })
    expect(await protectionOf(mysql({ uri: urlWith('ssl-mode=PREFERRED') }))).toBe('none')
    await expect(protectionOf(mysql({ uri: urlWith('ssl-mode=REQUIRED') }))).rejects.toThrow('Enable TLS on the server')
  })

  test('a direct address without TLS is accepted only if it is local, or if the pool does not verify', async () => {
    await server.restart({ settings: [programs?.kind === 'MySQL' ? '--tls-version=' : '--skip-ssl'] })
    const direct = (rejectUnauthorized: boolean, host: string, query = '') =>
      protectionOf(mysql(poolOf({ uri: urlWith(''), ssl: { rejectUnauthorized } }), { uri: urlWith(query, { host }) }))
    const remote = remoteHost()
    expect([await direct(true, '127.0.0.1'), await direct(false, remote)]).toEqual(['none', 'none'])
    expect(warnings.filter((text) => text.includes('offers none'))).toHaveLength(2)
    await expect(direct(true, remote)).rejects.toThrow('Enable TLS on the server')
    await expect(direct(false, '127.0.0.1', 'ssl-mode=REQUIRED')).rejects.toThrow('Enable TLS on the server')
  })
})
