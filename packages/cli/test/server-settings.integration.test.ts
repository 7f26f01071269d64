import { X509Certificate } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { withoutLogins } from '@verdict/runtime'
import { nameInToken } from '@verdict/runtime/internal'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { readAccess } from '../../runtime/src/nats/access.ts'
import { authorityCertificate } from '../../server/src/server/access/certificates.ts'
import { readRevocations } from '../../server/src/server/access/revocations.ts'
import { tokenRoles } from '../../server/src/server/access/roles.ts'
import { mayFound, readSecrets } from '../../server/src/server/access/secret.ts'
import { makeToken } from '../../server/src/server/access/tokens.ts'
import { readPeers } from '../../server/src/server/peers.ts'
import type { CommandContext } from '../src/command-context.ts'
import { makeProgram } from '../src/program.ts'
import recorded from './recorded-tokens.json' with { type: 'json' }
import { verdictUnder } from './replica/replica.ts'

const { secret, tokens } = recorded
const token = tokens.service
const madeMs = Date.parse('2026-01-01T00:00:00Z')
const successor = `verdict-secret-2-0-${'ab'.repeat(32)}`

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-server-settings-'))
afterAll(() => folder.remove())

const wrap = (text: string, width: number, end: string) => text.replaceAll(new RegExp(`.{${width}}`, 'g'), `$&${end}`)

/** What files of variables, terminals and mail programs make of a long value. */
const waysToPaste = Object.entries<(text: string) => string>({
  'in double quotes': (text) => `"${text}"`,
  'in single quotes, with a line break': (text) => `'${text}'\n`,
  'with a byte-order mark and the line break of Windows': (text) => `\uFEFF${text}\r\n`,
  'between spaces': (text) => `  ${text} `,
  'wrapped at 76 characters': (text) => wrap(text, 76, '\r\n'),
  'wrapped at 7 characters, and indented': (text) => wrap(text, 7, '\n  '),
})

const messageOf = (work: () => unknown): string => {
  try {
    work()
  } catch (error) {
    return String(error)
  }
  throw new Error('The input was accepted.')
}

// Users keep their secrets and tokens across upgrades, so recorded-tokens.json must never be recorded again.
describe('a recorded secret', () => {
  test.each(tokenRoles)('gives the recorded token for the role %s', (role) => {
    const made = makeToken(readSecrets(secret), ['a:4222', 'b:4222', 'c:4222'], { name: 'orders', role }, madeMs)
    expect(made).toBe(tokens[role])
  })

  test('gives the recorded certificate, which is that of an authority', () => {
    const certificate = authorityCertificate(readSecrets(secret)[0])
    expect(token).toContain(`~${certificate.toString('base64url')}@`)
    const read = new X509Certificate(certificate)
    expect([read.ca, read.verify(read.publicKey), read.validToDate.getUTCFullYear()]).toEqual([true, true, 9999])
  })
})

describe('the secret', () => {
  test.each(waysToPaste)('is the same %s', (_, paste) => {
    expect(readSecrets(paste(secret))).toEqual(readSecrets(secret))
  })

  test.each([', ', ' ', '\n', ';', '","'])('may be followed by its successor after %j', (between) => {
    expect(readSecrets(`"${secret}${between}${successor}"`)).toEqual([
      ...readSecrets(secret),
      ...readSecrets(successor),
    ])
  })

  test.each([
    ['is empty', '', 'is not set'],
    ['is cut off', secret.slice(0, -1), 'not the complete output'],
    ['is a token', token, 'not the complete output'],
    ['has two successors', [secret, successor, successor].join(), 'more than two'],
    ['is followed by a secret that is not its successor', `${secret},${secret.replace(/.$/, '0')}`, 'secret --rotate'],
  ])('is refused without being shown if it %s', (_, text, cause) => {
    const message = messageOf(() => readSecrets(text))
    expect(message).toContain(cause)
    expect(message).not.toMatch(/\w{20}/)
  })

  test('keeps its key when it is renewed, and cannot found a group when it is rotated', async () => {
    const made = async (flag: string) =>
      readSecrets((await verdictUnder({ VERDICT_SECRET: secret }, 'secret', flag)).out)
    const [old] = readSecrets(secret)
    const renewed = await made('--renew')
    const rotated = await made('--rotate')
    expect(renewed[0]).toMatchObject({ generation: 1, key: old.key })
    expect(rotated[0].generation).toBe(2)
    expect(rotated[0].key).not.toEqual(old.key)
    const now = Date.now()
    expect([renewed, rotated, [renewed[0], rotated[0]] as const].map((each) => mayFound(each, now))).toEqual([
      true,
      false,
      false,
    ])
    expect([59, 61].map((minutes) => mayFound([old], madeMs + minutes * 60_000))).toEqual([true, false])
  })
})

describe('a token', () => {
  const read = (environment: Readonly<Record<string, string>>) => {
    const { addresses, loginName, options } = readAccess({}, environment)
    return {
      addresses,
      loginName,
      ca: options.tls?.ca,
      login: [options.authenticator].flat().map((sign) => sign?.('')),
    }
  }

  test.each(waysToPaste)('is the same %s', (_, paste) => {
    expect(read({ VERDICT_NATS_URL: paste(token) })).toEqual(read({ VERDICT_NATS_URL: token }))
    expect(nameInToken(paste(token))).toBe('orders')
    expect(withoutLogins(paste(token))).not.toMatch(/\w{8}/)
  })

  test('is refused without being shown wherever it is cut off', () => {
    const lengths = Array.from({ length: token.indexOf('@') - 9 }, (_, index) => index + 11)
    const cut = [...lengths.map((length) => token.slice(0, length)), token.slice(1), token.slice(10), token.slice(300)]
    const messages = new Set(cut.map((text) => messageOf(() => read({ VERDICT_NATS_URL: text }))))
    expect([...messages]).toEqual([expect.stringMatching(/^NatsOptionsError: the token is incomplete/)])
  })

  test('in the wrong variable, or the secret in its place, is named as the cause', () => {
    expect(() => read({ VERDICT_NATS_TOKEN: token })).toThrow('put it in VERDICT_NATS_URL')
    expect(() => read({ VERDICT_NATS_URL: secret })).toThrow('the address is the secret of the servers')
  })

  test('is not mistaken for a host with the name verdict', () => {
    expect(read({ VERDICT_NATS_URL: 'verdict:4222' }).addresses).toEqual(['verdict:4222'])
  })

  test.each([
    [['server'], 'reserved for the servers'],
    [['orders', '--role', 'tool', '--calls', 'stock'], 'cannot call any service'],
    [['orders', '--calls', '*'], 'cannot be the name of a participant'],
    [['orders.>'], 'cannot be the name of a participant'],
    [['*', '--role', 'operator'], 'cannot be the name of an owner'],
    [['orders', '--role', 'replica'], 'Allowed choices'],
  ])('is not made for %j', async (args, cause) => {
    const ended = await verdictUnder({ VERDICT_SECRET: secret }, 'token', '--peers', 'a', ...args)
    expect(ended).toEqual({ code: 2, out: '', err: expect.stringContaining(cause) })
  })
})

test.each([
  ['token', 'VALUE', '--peers', 'a'],
  ['token', 'orders', '--peers', 'VALUE'],
  ['token', 'orders', '--peers', 'a', '--role', 'VALUE'],
  ['token', 'orders', '--peers', 'a', '--calls', 'VALUE'],
  ['token', 'orders', '--peers', 'a', '--secret', 'VALUE'],
  ['secret', '--renew', 'VALUE'],
  ['server', '--peers', 'a', '--data', 'data', '--name', 'VALUE'],
  ['status', 'VALUE'],
  ['VALUE'],
])('a secret or a token is not shown by the error of %s %s %s %s %s %s %s', async (...args) => {
  for (const value of [secret, token, token.slice(0, 200)]) {
    const typed = args.map((arg) => (arg === 'VALUE' ? value : arg))
    const { code, out, err } = await verdictUnder({ VERDICT_SECRET: secret }, ...typed)
    expect(code).toBe(2)
    expect(`${out}${err}`).not.toMatch(/\w{20}/)
  }
})

test.each(['server', 'token', 'secret', 'status', 'console'])(
  'the help of %s shows no secret and no token',
  async (name) => {
    const { code, out } = await verdictUnder({ VERDICT_SECRET: secret, VERDICT_NATS_URL: token }, name, '--help')
    expect(code).toBe(0)
    expect(out).not.toMatch(/[a-z\d]{20}/i)
  },
)

describe('the options of a server', () => {
  /** Parses the options without starting a server. */
  const read = (variables: Readonly<Record<string, string>>, ...flags: string[]) => {
    onTestFinished(() => void vi.unstubAllEnvs())
    for (const [name, value] of Object.entries(variables)) vi.stubEnv(`VERDICT_${name}`, value)
    const program = makeProgram([], '', { terminal: { out() {}, err() {} } } as unknown as CommandContext)
    const server = program.commands.find((command) => command.name() === 'server')?.action(() => {})
    program.parse(['server', '--peers', 'a', ...flags], { from: 'user' })
    return server?.opts()
  }

  test.each(['"X"', "'X'", 'X\r', ' X '])('are read from variables of the form %j', (form) => {
    const plain = { DATA: '/data', BACKUPS: '/my backups', REVOKED: '/revoked', LISTEN: '::1', BACKUP_EVERY: '5' }
    const typed = Object.entries(plain).map(([name, value]) => [name, form.replace('X', value)])
    expect(read(Object.fromEntries(typed))).toMatchObject({
      data: '/data',
      backups: '/my backups',
      revoked: '/revoked',
      listen: '::1',
      backupEvery: 5,
    })
  })

  test('treat an empty variable as not set', () => {
    const defaults = read({ DATA: '/data' })
    expect(read({ BACKUPS: '', BACKUPS_KEPT: '', NAME: '""', LISTEN: '', OWN_NATS: '' })).toEqual(defaults)
    expect(() => read({ DATA: '' })).toThrow("required option '--data <dir>' not specified")
  })

  test.each([
    ['--data', '', 'the value is empty'],
    ['--data', '~/verdict', 'only a shell interprets ~'],
    ['--data', '$STATE_DIRECTORY', 'only a shell interprets $'],
    ['--backups', 's3://bucket/verdict', 'not a URL'],
  ])('refuse %s %j, which would be a folder in the working directory', (flag, value, cause) => {
    expect(() => read({ DATA: '/data' }, flag, value)).toThrow(cause)
  })
})

describe('--peers', () => {
  test.each([
    'c.example.com, a.example.com ,b.example.com',
    'a.example.com b.example.com c.example.com',
    'a.example.com;b.example.com;c.example.com;',
    '"A.Example.com:4222","b.example.com","c.example.com"\r\n',
    "'a = a.example.com\nb = b.example.com\nc = c.example.com'",
  ])('reads %j', (text) => {
    expect(readPeers(text)).toEqual(['a', 'b', 'c'].map((name) => ({ name, host: `${name}.example.com`, port: 4222 })))
  })

  test('names a server after its address', () => {
    expect(readPeers('10.0.0.1,[fd00::1]:5000,x=10.0.0.1:4224')).toEqual([
      { name: '10-0-0-1', host: '10.0.0.1', port: 4222 },
      { name: 'fd00-1', host: 'fd00::1', port: 5000 },
      { name: 'x', host: '10.0.0.1', port: 4224 },
    ])
  })

  test.each([
    ['a,b', 'lists 2 servers'],
    ['a.eu,a.us,b', 'have the name a'],
    ['a=h:4222,b=h:4223,c=h:4300', 'would share a port'],
    ['nats://a:4222', 'expected a host'],
    ['a:70000', 'expected a host'],
    ['10.0.0.256', 'expected a host'],
    ['a,4222,b', '"4222" in --peers'],
    ['fd00::1', 'a=[fd00::1]'],
  ])('refuses %j', (text, cause) => {
    expect(() => readPeers(text)).toThrow(cause)
  })
})

describe('the file of --revoked', () => {
  const read = (content: string | Buffer) => {
    const file = join(folder.path, 'revoked')
    writeFileSync(file, content)
    return Object.fromEntries(readRevocations(file))
  }

  test.each([
    'orders 2026-01-31T12:00:00Z',
    '\uFEFF# leaked\r\n\r\n  Orders\t2026-01-31t12:00z # see the report\r\n',
    'orders: 2026-01-31 13:00:00 +01:00',
    'orders=2026-01-31T07:00:00.000-0500',
    'orders 2026-01-31 12:00:00 UTC',
    '"orders";"2026-01-31T12:00:00Z";',
    'orders,2026-01-31T12:00:00Z\norders,2025-01-01T00:00:00Z',
    Buffer.from('\uFEFForders 2026-01-31T12:00:00Z\r\n', 'utf16le'),
  ])('reads variant %#', (content) => {
    expect(read(content)).toEqual({ orders: Date.parse('2026-01-31T12:00:00Z') })
  })

  test.each([
    ['no time', 'orders'],
    ['no zone', 'orders 2026-01-31T12:00:00'],
    ['a day that does not exist', 'orders 2026-02-31T12:00:00Z'],
    ['a local date', 'orders 01/02/2026 12:00'],
    ['a token', token],
  ])('is refused if a line has %s', (_, line) => {
    const message = messageOf(() => read(`stock 2026-01-31T12:00:00Z\n${line}\n`))
    expect(message).toMatch(/Line 2 of .* expected a name and a time with its zone/)
    expect(message).not.toContain('eyJ')
  })
})
