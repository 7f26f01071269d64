import { copyFileSync, mkdtempDisposableSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { usernamePasswordAuthenticator } from '@nats-io/transport-node'
import { connectNats, type NatsAccess, NatsConnectionError, withoutLogins } from '@verdict/runtime'
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { makeCertificates, makeNkey, makeOperator } from '../../../infra/servers/nats-keys.ts'
import { until } from '../../../infra/servers/until.ts'
import { readAccess } from '../src/nats/access.ts'

type Ways = Readonly<
  Record<string, (hostAndPort: string) => { access: NatsAccess; variables?: Record<string, string> }>
>

/** A kind of login: a server that requires it, the ways to provide it, and a wrong one. */
interface Kind {
  readonly configuration: string
  readonly secrets: readonly string[]
  readonly ways: Ways
  readonly wrong: (hostAndPort: string) => NatsAccess
}

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-nats-access-'))
afterAll(() => folder.remove())

function file(name: string, text: string): string {
  const path = join(folder.path, name)
  writeFileSync(path, text)
  return path
}

const password = 'p@ss:w/rd#1?2,50%off'
const [nkey, otherNkey, operator, otherOperator] = [makeNkey(), makeNkey(), makeOperator(), makeOperator()]
const seedOf = (creds: string): string => /SU\w{56}/.exec(creds)?.[0] ?? ''
const byOptions = (rest: Omit<NatsAccess, 'servers'>) => (hostAndPort: string) => ({
  access: { servers: `nats://${hostAndPort}`, ...rest },
})
const byVariables = (variables: Record<string, string>) => (hostAndPort: string) => ({
  access: { servers: `nats://${hostAndPort}` },
  variables,
})

const kinds: Readonly<Record<string, Kind>> = {
  'user and password': {
    configuration: `authorization { user: shop, password: ${JSON.stringify(password)} }`,
    secrets: [password, encodeURIComponent(password), 'not-it'],
    ways: {
      option: byOptions({ credentials: { user: 'shop', pass: password } }),
      address: (hostAndPort) => ({ access: { servers: `nats://shop:${encodeURIComponent(password)}@${hostAndPort}` } }),
      'address, not encoded': (hostAndPort) => ({ access: { servers: [`nats://shop:${password}@${hostAndPort}`] } }),
      variables: byVariables({ VERDICT_NATS_USER: 'shop', VERDICT_NATS_PASSWORD: password }),
      'variables from files that end with a line': byVariables({
        VERDICT_NATS_USER: 'shop\n',
        VERDICT_NATS_PASSWORD: `${password}\r\n`,
      }),
      'address in a variable': (hostAndPort) => ({
        access: {},
        variables: { VERDICT_NATS_URL: `nats://shop:${encodeURIComponent(password)}@${hostAndPort}` },
      }),
    },
    wrong: (hostAndPort) => ({ servers: `nats://shop:not-it@${hostAndPort}` }),
  },
  token: {
    configuration: 'authorization { token: "open-sesame" }',
    secrets: ['open-sesame', 'not-it'],
    ways: {
      option: byOptions({ credentials: { token: 'open-sesame' } }),
      address: (hostAndPort) => ({ access: { servers: `nats://open-sesame@${hostAndPort}` } }),
      variable: byVariables({ VERDICT_NATS_TOKEN: 'open-sesame' }),
    },
    wrong: (hostAndPort) => ({ servers: `nats://${hostAndPort}`, credentials: { token: 'not-it' } }),
  },
  nkey: {
    configuration: `authorization { users: [{ nkey: ${nkey.name} }] }`,
    secrets: [nkey.seed, otherNkey.seed],
    ways: {
      option: byOptions({ credentials: { nkey: nkey.seed } }),
      'option, as a file': byOptions({ credentials: { nkey: file('user.nk', `${nkey.seed}\r\n`) } }),
      variable: byVariables({ VERDICT_NATS_NKEY: nkey.seed }),
    },
    wrong: (hostAndPort) => ({ servers: `nats://${hostAndPort}`, credentials: { nkey: otherNkey.seed } }),
  },
  'credentials file': {
    configuration: operator.configuration,
    secrets: [seedOf(operator.creds), seedOf(otherOperator.creds)],
    ways: {
      option: byOptions({ credentials: { creds: file('user.creds', operator.creds) } }),
      'option, as text': byOptions({ credentials: { creds: operator.creds } }),
      'option, as an editor on Windows leaves it': byOptions({
        credentials: { creds: file('windows.creds', `\uFEFF${operator.creds.replaceAll('\n', '\r\n')}`) },
      }),
      variable: byVariables({ VERDICT_NATS_CREDS: file('other.creds', operator.creds) }),
    },
    wrong: (hostAndPort) => ({ servers: `nats://${hostAndPort}`, credentials: { creds: otherOperator.creds } }),
  },
}

afterEach(() => {
  vi.unstubAllEnvs()
})

describe.each(Object.entries(kinds))('a server that wants %s', (_, { configuration, secrets, ways, wrong }) => {
  let server: ConfiguredNats | undefined
  let hostAndPort: string
  beforeEach(async () => {
    server ??= await startConfiguredNats(configuration)
    hostAndPort = `127.0.0.1:${server.port}`
  })
  afterAll(() => server?.[Symbol.asyncDispose]())

  test.each(Object.entries(ways))('accepts the login given by %s', async (_way, way) => {
    const { access, variables = {} } = way(hostAndPort)
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value)
    await using bus = await connectNats({ ...access, name: 'alice' })
    await bus.flush()
    expect(bus.address).toBe(`nats://${hostAndPort}`)
  })

  test('refuses other logins, with a message that explains what to set and contains no secret', async () => {
    for (const access of [wrong(hostAndPort), { servers: hostAndPort }]) {
      const error = await connectNats({ ...access, name: 'alice' }).catch((thrown: unknown) => thrown)
      expect(error).toMatchObject({ code: 'no-nats', message: expect.stringContaining(hostAndPort) })
      expect(error).toMatchObject({ message: expect.stringMatching(/rejected|accepts this login|requires a login/) })
      expect(error).toMatchObject({ message: expect.stringMatching(/VERDICT_NATS_USER.*VERDICT_NATS_CREDS/) })
      const all = inspectDeeply(error)
      for (const secret of secrets) expect(all).not.toContain(secret)
    }
  })
})

/** Everything of an error that a log could contain, including its causes. */
function inspectDeeply(error: unknown): string {
  if (!(error instanceof Error)) return String(error)
  const own = Object.getOwnPropertyNames(error).map((name) => String(Reflect.get(error, name)))
  return [...own, inspectDeeply(error.cause)].join('\n')
}

test('a refused login is reported, and its new file is used as soon as it exists', async () => {
  const users = ({ name }: { readonly name: string }): string => `authorization { users: [{ nkey: ${name} }] }`
  await using server = await startConfiguredNats(users(nkey))
  const secret = file('rotated.nk', nkey.seed)
  const reports: string[] = []
  await using bus = await connectNats({
    servers: `127.0.0.1:${server.port}`,
    name: 'alice',
    credentials: { nkey: secret },
    onStatus: (status) => reports.push(status.kind === 'error' ? status.error.message : status.kind),
  })
  await server.reconfigure(users(otherNkey))
  await until(() => reports.some((message) => message.includes('the server rejected the nkey')))
  await until(() => bus.trouble?.(0)?.includes('the server rejected the nkey') === true)
  writeFileSync(secret, 'half a fi') // as when it is read during a write
  writeFileSync(secret, otherNkey.seed)
  await bus.flush()
  expect(reports.toSorted()).toEqual([
    expect.stringContaining('the server rejected the nkey'),
    'disconnected',
    'reconnected',
  ])
})

describe('TLS', () => {
  const { ca, server, client } = makeCertificates(folder.path, 'IP:127.0.0.1')
  const tls = `cert_file: "${server.cert}", key_file: "${server.key}", ca_file: "${ca}"`
  const open = async (access: NatsAccess): Promise<string> => {
    const opened = await connectNats({ ...access, name: 'alice' }).catch((error: Error) => error)
    if (opened instanceof Error) return opened.message
    await opened.flush()
    await opened.close()
    return 'connected'
  }

  test('is used where the server requires it, if its authority is known', async () => {
    await using nats = await startConfiguredNats(`tls { ${tls} }`)
    const hostAndPort = `127.0.0.1:${nats.port}`
    expect(await open({ servers: `tls://${hostAndPort}` })).toMatch(/not trusted.*tls\.caFile, or VERDICT_NATS_TLS_CA/)
    expect(await open({ servers: `tls://${hostAndPort}`, tls: { caFile: ca } })).toBe('connected')
    const marked = file('marked.pem', `\uFEFF${readFileSync(ca, 'utf8')}`)
    expect(await open({ servers: `tls://${hostAndPort}`, tls: { caFile: marked } })).toBe('connected')
    expect(await open({ servers: `tls://${hostAndPort}`, tls: { caFile: file('empty.pem', '') } })).toMatch(
      /does not hold PEM text/,
    )
    expect(await open({ servers: `tls://${hostAndPort}`, tls: { caFile: 'never-made.pem' } })).toMatch(
      /tls\.caFile \(or VERDICT_NATS_TLS_CA\) is neither PEM text.*ENOENT/,
    )
    for (const value of [ca, readFileSync(ca, 'utf8'), `"${readFileSync(ca, 'utf8').replaceAll('\n', '\\n')}"`]) {
      vi.stubEnv('VERDICT_NATS_TLS_CA', value)
      expect(await open({ servers: `nats://${hostAndPort}` })).toBe('connected')
    }
  })

  test.each([
    ['DNS:localhost', /^connected$/],
    ['DNS:other.example', /certificate is for another name/],
  ])('checks a certificate for %s at a loopback address', async (names, result) => {
    const other = makeCertificates(mkdtempSync(join(folder.path, 'named-')), names)
    await using nats = await startConfiguredNats(
      `tls { cert_file: "${other.server.cert}", key_file: "${other.server.key}" }`,
    )
    expect(await open({ servers: `tls://127.0.0.1:${nats.port}`, tls: { caFile: other.ca } })).toMatch(result)
  })

  test.each([
    ['192.0.2.1', 'DNS:nats.example', true],
    ['192.0.2.1', 'DNS:localhost', false],
    ['other.example', 'DNS:nats.example', false],
  ])('an announced server at %s with a certificate for %s is accepted: %s', (host, subjectaltname, isAccepted) => {
    const { checkServerIdentity } = Object(readAccess({ servers: 'tls://nats.example' }, {}).options.tls)
    expect(checkServerIdentity(host, { subjectaltname }) === undefined).toBe(isAccepted)
  })

  test('uses our certificate where the server requires one', async () => {
    await using nats = await startConfiguredNats(`tls { ${tls}, verify: true }`)
    const servers = `tls://127.0.0.1:${nats.port}`
    expect(await open({ servers, tls: { caFile: ca, certFile: client.cert, keyFile: client.key } })).toBe('connected')
    vi.stubEnv('VERDICT_NATS_TLS_CA', ca)
    vi.stubEnv('VERDICT_NATS_TLS_CERT', client.cert)
    vi.stubEnv('VERDICT_NATS_TLS_KEY', readFileSync(client.key, 'utf8'))
    expect(await open({ servers })).toBe('connected')
  })

  test('a refused certificate is reported, and its new file is used as soon as it exists', async () => {
    const other = makeCertificates(mkdtempSync(join(folder.path, 'other-')), 'IP:127.0.0.1')
    const trusting = (authority: string, user: string): string =>
      `tls { cert_file: "${server.cert}", key_file: "${server.key}", ca_file: "${authority}", verify: true }
       authorization { users: [{ user: ${user}, password: p }] }`
    await using nats = await startConfiguredNats(trusting(ca, 'one'))
    const [certFile, keyFile] = [file('ours.pem', ''), file('ours.key', '')]
    const show = (shown: { readonly cert: string; readonly key: string }): void => {
      copyFileSync(shown.cert, certFile)
      copyFileSync(shown.key, keyFile)
    }
    show(client)
    const reports: string[] = []
    let user = 'one'
    await using bus = await connectNats({
      servers: `tls://127.0.0.1:${nats.port}`,
      name: 'alice',
      credentials: { authenticator: usernamePasswordAuthenticator(() => user, 'p') },
      tls: { caFile: ca, certFile, keyFile },
      onStatus: (status) => reports.push(status.kind === 'error' ? status.error.message : status.kind),
    })
    user = 'two'
    await nats.reconfigure(trusting(other.ca, user))
    await until(() => reports.length === 2)
    expect(reports[1]).toMatch(/rejected the client certificate .*VERDICT_NATS_TLS_CERT/)
    show(other.client)
    await bus.flush()
    expect(reports).toEqual(['disconnected', reports[1], 'reconnected'])
  })

  test('a server that requires our certificate closes the connection, and the message mentions certificates', () => {
    const { message } = new NatsConnectionError('tls://nats', new Error('timeout'))
    expect(message).toMatch(/tls\.certFile and tls\.keyFile, or VERDICT_NATS_TLS_CERT and VERDICT_NATS_TLS_KEY/)
  })

  test('is never skipped silently: tls:// fails with a server without TLS', async () => {
    await using nats = await startConfiguredNats('')
    expect(await open({ servers: `tls://127.0.0.1:${nats.port}` })).toMatch(/does not offer TLS/)
  })
})

describe('invalid options are refused before anything is sent, and no message contains a secret', () => {
  test.each<[string, NatsAccess, RegExp]>([
    ['no server', {}, /set VERDICT_NATS_URL, or servers, to an address/],
    ['an empty list', { servers: [] }, /servers is empty/],
    ['a password and no host', { servers: 'nats://shop:hunter2' }, /address 1 of 1 .* such as nats:/],
    ['an address for browsers', { servers: 'nats://a,ws://hunter2' }, /address 2 of 2 .* such as nats:/],
    ['two logins', { servers: 'nats://a:hunter2@a,nats://b:hunter2@b' }, /different logins/],
    [
      'a password without a user',
      { servers: 'a', credentials: { pass: 'hunter2' } },
      /set user as well, or VERDICT_NATS_USER/,
    ],
    ['a truncated nkey', { servers: 'a', credentials: { nkey: 'SUhunter2' } }, /nkey .*VERDICT_NATS_NKEY.*\(ENOENT: /],
    [
      'a file without credentials',
      { servers: 'a', credentials: { creds: '/dev/null' } },
      /creds .*names a file that does not hold a user's JWT.*nsc generate creds/,
    ],
    [
      'a misspelt name',
      { servers: 'a', credentials: { user: 'a', password: 'hunter2' } as { user: string } },
      /no password: expected user, pass/,
    ],
  ])('%s', async (_, access, expected) => {
    const error = await connectNats({ ...access, name: 'alice' }).catch((thrown: unknown) => thrown)
    expect(error).toMatchObject({ code: 'no-nats', message: expect.stringMatching(expected) })
    expect(inspectDeeply(error)).not.toContain('hunter2')
  })
})

test.each([
  ['a,b', 'a,b'],
  ['nats://u:p,w@a:1, tls://b', 'nats://a:1,tls://b'],
  [['u:p@ss@a', 'nats://t@[::1]:4222'], 'a,nats://[::1]:4222'],
])('%j is shown as %s', (servers, expected) => {
  expect(withoutLogins(servers)).toBe(expected)
})
