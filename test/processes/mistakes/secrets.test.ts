import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { connect } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { type PostgresOptions, postgres } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { memoryResource } from '@verdict/testing'
import pg from 'pg'
import { afterAll, afterEach, beforeAll, describe, expect, test, vi } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { makeCertificates, makeNkey, makeOperator } from '../../../infra/servers/nats-keys.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { type PostgresServer, startPostgres } from '../../../infra/servers/postgres.ts'
import { query } from '../../../infra/servers/query.ts'
import { runProgram } from '../../../packages/cli/src/program.ts'
import { withGroupClient } from '../../../packages/cli/src/requests/connection.ts'
import { runReplica, verdict } from '../../../packages/cli/test/replica/replica.ts'
import { Recorded } from '../../../packages/participant/test/recorded.ts'

// No output of Verdict may contain any part of an invalid setting that could be a secret. Each setting is tested in
// each of the forms in which platforms, editors and users leave it, with every component that reads it.

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-secrets-'))
const recorded = new Recorded()
let closedAddress: string

beforeAll(async () => {
  closedAddress = `127.0.0.1:${await freePort()}`
})
afterAll(() => folder.remove())
afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
})

const encoded = (encoding: 'base64' | 'hex') => (text: string) => Buffer.from(text).toString(encoding)
const lines = (text: string): readonly string[] => text.trimEnd().split('\n')

/** What becomes of a secret on its way into a variable or a file. */
const forms: Readonly<Record<string, (text: string) => string>> = {
  'as it is': (text) => text,
  'in base64': encoded('base64'),
  'in base64, twice': (text) => encoded('base64')(encoded('base64')(text)),
  'in hexadecimal': encoded('hex'),
  'percent-encoded': encodeURIComponent,
  'without its first line': (text) => lines(text).slice(1).join('\n') || text.slice(1),
  'without its last line': (text) => lines(text).slice(0, -1).join('\n') || text.slice(0, -1),
  'without its frame, in one line': (text) => text.replace(/-+(BEGIN|END).*-+/g, '').replace(/\s/g, ''),
  'in small letters': (text) => text.toLowerCase(),
  'in capitals': (text) => text.toUpperCase(),
  'with a byte-order mark': (text) => `\uFEFF${text}`,
  'as UTF-16, read as something else': (text) => Buffer.from(`\uFEFF${text}`, 'utf16le').toString('latin1'),
  'in quotes': (text) => `"${text}"`,
  'with one quote': (text) => `"${text}`,
  'with the end of a line': (text) => `${text}\r\n`,
  'with \\n for the ends of lines': (text) => text.replaceAll('\n', '\\n'),
  'with spaces for the ends of lines': (text) => text.replaceAll('\n', ' '),
  'with its name before it': (text) => `SECRET=${text}`,
  'as JSON': (text) => JSON.stringify({ secret: text }),
}

const pieceLength = 10

/** Letters and digits alone: ends of lines, escapes and quotes change on the way. */
const bare = (text: string): string => text.toLowerCase().replace(/[^a-z0-9]/g, '')

/** Returns a part of the secret that occurs in the output. */
function partIn(output: string, secret: string): string | undefined {
  const [all, whole] = [bare(output), bare(secret.replace(/-+(BEGIN|END).*?-+/gi, ''))]
  const pieces = Array.from({ length: Math.max(0, whole.length - pieceLength + 1) }, (_, at) =>
    whole.slice(at, at + pieceLength),
  )
  return pieces.find((piece) => all.includes(piece))
}

/** All that a log could write of an error: with its causes, and with fields that are not enumerable. */
function inspectDeeply(error: unknown): string {
  const text = error instanceof Error ? `${error.message}\n${error.stack}\n` : ''
  return text + inspect(error, { depth: 10, showHidden: true, maxStringLength: null })
}

/** Collects the output during `run`: thrown errors, warnings, stdout and stderr. */
async function outputOf(run: () => Promise<unknown>): Promise<string> {
  const all: string[] = []
  const note = (...texts: readonly unknown[]): boolean => {
    all.push(...texts.map((text) => (typeof text === 'string' ? text : inspectDeeply(text))))
    return true
  }
  vi.spyOn(process, 'emitWarning').mockImplementation(note)
  vi.spyOn(process.stderr, 'write').mockImplementation(note)
  vi.spyOn(process.stdout, 'write').mockImplementation(note)
  try {
    await run()
    all.push('nothing went wrong')
  } catch (error) {
    note(error)
  } finally {
    vi.restoreAllMocks()
  }
  return all.join('\n')
}

/** Starts a service that reports its events. */
async function serve(): Promise<void> {
  const events: unknown[] = []
  const stock = defineParticipant({ name: 'stock', resource: memoryResource(), operations: {} })
  const serving = await stock
    .serve({ onEvent: (event) => events.push(event) })
    .finally(() => process.stderr.write(events.map(inspectDeeply).join('\n')))
  await serving.stop()
}

/** `verdict status --json`, in this process. */
const status = (): Promise<unknown> => command('status', '--json', '--servers', closedAddress)

async function command(...args: readonly string[]): Promise<unknown> {
  const terminal = {
    out: (text: string) => process.stdout.write(text),
    err: (text: string) => process.stderr.write(text),
    paint: (_: unknown, text: string) => text,
  }
  const context = { terminal, wallMs: () => Date.now(), random: systemRandom, withGroupClient }
  return runProgram(args, '0.0.0', context)
}

const certificates = makeCertificates(folder.path, 'IP:127.0.0.1')
const key = readFileSync(certificates.client.key, 'utf8')
const { creds } = makeOperator()
const password = 'correct-horse/battery#staple'

/** Each setting that is a secret, or may name a file that has one. */
const settings: Readonly<Record<string, string>> = {
  VERDICT_NATS_TLS_KEY: key,
  VERDICT_NATS_TLS_CERT: key,
  VERDICT_NATS_TLS_CA: key,
  VERDICT_NATS_NKEY: makeNkey().seed,
  VERDICT_NATS_CREDS: creds,
  VERDICT_NATS_PASSWORD: password,
  VERDICT_NATS_TOKEN: password,
}

describe.each(Object.entries(settings))('%s', (variable, secret) => {
  test.each(Object.entries(forms))('%s appears in no output', async (_, form) => {
    const value = form(secret)
    vi.stubEnv('VERDICT_NATS_URL', `nats://${closedAddress}`)
    vi.stubEnv('VERDICT_NATS_USER', 'shop')
    vi.stubEnv(variable, value)
    const file = join(folder.path, 'given')
    writeFileSync(file, value)
    for (const given of [value, file]) {
      vi.stubEnv(variable, given)
      for (const run of [serve, status]) {
        const all = await outputOf(run)
        expect(all).toMatch(/No connection to NATS/)
        expect([partIn(all, value), partIn(all, secret)]).toEqual([undefined, undefined])
      }
    }
  })
})

test('a key or certificate that TLS itself finds unusable appears in no output', async () => {
  const { cert, key: keyFile } = certificates.server
  await using nats = await startConfiguredNats(
    `tls { cert_file: "${cert}", key_file: "${keyFile}", ca_file: "${certificates.ca}", verify: true }`,
  )
  vi.stubEnv('VERDICT_NATS_URL', `tls://127.0.0.1:${nats.port}`)
  vi.stubEnv('VERDICT_NATS_TLS_CA', certificates.ca)
  vi.stubEnv('VERDICT_NATS_TLS_CERT', certificates.client.cert)
  const cut = key.replace(/.{9}\n/, '\n')
  for (const value of [cut, key.replace('PRIVATE', 'PUBLIC'), ...Object.values(forms).map((form) => form(cut))]) {
    vi.stubEnv('VERDICT_NATS_TLS_KEY', value)
    const all = await outputOf(serve)
    expect(all).toMatch(/No connection to NATS/)
    expect(partIn(all, value)).toBeUndefined()
  }
})

/** Forms of a login, inside an address or beside it. */
const passwords = [
  password,
  'correct@horse@battery',
  'correct:horse battery',
  'correct%horse?battery=1',
  '[correct]horse,battery',
]

/** The parts of an address that must not be printed: its password, and the whole address if it is encoded. */
const partOf = (all: string, address: string, secret: string): string | undefined =>
  partIn(all, secret) ?? (address.includes('://') ? undefined : partIn(all, address))

/** Without the forms that would name a foreign host. */
const formsOfAddresses = Object.entries(forms).filter(([form]) => !form.includes('UTF-16'))

describe.each(passwords)('the password %s in an address', (secret) => {
  test.each(formsOfAddresses)('%s appears in no output: NATS', async (_, form) => {
    const value = form(`nats://shop:${secret}@${closedAddress}/`)
    vi.stubEnv('VERDICT_NATS_URL', value)
    const all = await outputOf(serve)
    expect(all).toMatch(/No connection to NATS/)
    expect(partOf(all, value, secret)).toBeUndefined()
  })
})

describe('PostgreSQL', () => {
  let server: PostgresServer
  beforeAll(async () => {
    server = await startPostgres()
    await query(server, "create role shop login password 'right'")
    const [found] = await query<{ file: string }>(server, "select current_setting('hba_file') as file")
    const lines = ['host all postgres all trust', 'host all all all scram-sha-256']
    await query(server, `copy (select unnest(array['${lines.join("', '")}'])) to '${found?.file}'`)
    await query(server, 'select pg_reload_conf()')
  })
  afterAll(() => server.stop())

  /** The output for a database that does not exist, or whose address or login is wrong. */
  const start = (options: PostgresOptions): Promise<string> => {
    vi.stubEnv('PGHOST', '127.0.0.1') // for what an address has lost
    vi.stubEnv('PGPORT', String(server.port))
    return outputOf(() => postgres(options).start({ participant: participantName('orders') }))
  }

  describe.each(passwords)('the password %s', (secret) => {
    test.each(formsOfAddresses)('%s appears in no output', async (_, form) => {
      const host = `127.0.0.1:${server.port}`
      const value = form(`postgres://shop:${secret}@${host}/nowhere`)
      const ways: readonly PostgresOptions[] = [
        { connectionString: value },
        { pool: new pg.Pool({ connectionString: value }) },
        { connectionString: `postgres://${encodeURIComponent(form(secret))}@${host}/nowhere` },
        { connectionString: `postgres://shop@${host}/nowhere?sslkey=${encodeURIComponent(form(secret))}` },
        { host: '127.0.0.1', port: server.port, user: 'shop', database: 'nowhere', password: form(secret) },
        { host: value, port: server.port },
      ]
      for (const options of ways) {
        const all = await start(options)
        expect(all).not.toContain('nothing went wrong')
        expect(partOf(all, value, secret)).toBeUndefined()
      }
    })
  })

  test.each(Object.entries(forms))('a key for TLS, %s, appears in no output', async (_, form) => {
    const all = await start({ connectionString: server.url, ssl: { key: form(key), cert: form(key) } })
    expect(all).not.toContain('nothing went wrong')
    expect([partIn(all, key), partIn(all, form(key))]).toEqual([undefined, undefined])
  })
})

describe('a replica', () => {
  const group = join(folder.path, 'group')
  const needed = {
    VERDICT_REPLICA: 'n1',
    VERDICT_GROUP_FILE: join(group, 'manifest.json'),
    VERDICT_DATA_FOLDER: join(group, 'n1'),
    VERDICT_HTTP_PORT: '0',
  }
  beforeAll(async () => {
    await verdict('group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', group)
  })

  const file = join(folder.path, 'replica.json')
  writeFileSync(file, `{ "natsUser": "shop", "natsPassword": ${password} }`)
  test.each<[string, string, string]>([
    ['VERDICT_NATS_TLS_KEY', forms['without its first line']?.(key) ?? '', key],
    ['VERDICT_NATS_CREDS', forms['without its frame, in one line']?.(creds) ?? '', creds],
    ['VERDICT_NATS_URL', `nats://shop:${password}`, password],
    ['VERDICT_NATS_URL', encoded('base64')(password), encoded('base64')(password)],
    ['VERDICT_CONFIG', `{ "natsPassword": "${password}" }`, password],
    ['VERDICT_CONFIG', file, password],
  ])('that cannot use %s exits without printing the value', async (variable, value, secret) => {
    const { code, out, err } = await runReplica({ ...needed, VERDICT_LOG_LEVEL: 'debug', [variable]: value })
    expect({ code, err }).toEqual({ code: 2, err: expect.stringMatching(/VERDICT_|such as nats:/) })
    expect(partIn(out + err, secret)).toBeUndefined()
  })
})

test.each([
  `--servrs=nats://shop:${password}@127.0.0.1`,
  `--password=${password}`,
  `nats://shop:${password}@127.0.0.1`,
])('a command line that cannot be read is not repeated with its secret: %s', async (typed) => {
  const all = await outputOf(() => command('status', typed))
  expect(all).toContain('verdict status --help')
  expect(partIn(all, password)).toBeUndefined()
})

const wrongSettings: Readonly<Record<string, (address: string) => unknown>> = {
  'the name of a participant': (name) => defineParticipant({ name, resource: memoryResource() }),
  'the owner of a client': (owner) => connect({ owner }),
  'a namespace': (namespace) => connect({ owner: 'shop', namespace }),
  durability: (address) => postgres({ durability: address as 'full' }).start({ participant: participantName('shop') }),
}
test.each(Object.entries(wrongSettings))(
  'an address that is passed as %s is shown without its login',
  async (_, give) => {
    const all = await outputOf(async () => give(`nats://shop:${password}@${closedAddress}`))
    expect(all).toContain('://…@')
    expect(partIn(all, password)).toBeUndefined()
  },
)

test('a seed may be passed as bytes, and an address as a URL', async () => {
  const credentials = { nkey: Buffer.from(makeNkey().seed) as unknown as string }
  const servers = new URL(`nats://${closedAddress}`) as unknown as string
  expect(await outputOf(() => connect({ owner: 'shop', servers, credentials }))).toContain('connection refused')
})

test('spans contain none of these secrets', () => {
  const all = inspectDeeply(recorded.spans)
  for (const secret of [...Object.values(settings), ...passwords]) expect(partIn(all, secret)).toBeUndefined()
})
