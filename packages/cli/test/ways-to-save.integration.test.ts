import { X509Certificate } from 'node:crypto'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { envOf, natsAccess, readText } from '@verdict/runtime'
import { SeededRandom } from '@verdict/runtime/simulated'
import { createLog } from '@verdict/telemetry'
import { afterAll, describe, expect, test } from 'vitest'
import { readOrders } from '../../../infra/demo/order.ts'
import { makeCertificates, makeNkey, makeOperator } from '../../../infra/servers/nats-keys.ts'
import { readAccess } from '../../runtime/src/nats/access.ts'
import { readConfiguration } from '../../server/src/replica/configuration.ts'
import { badValues, normalisedEnv, unknownNames } from '../../telemetry/src/environment.ts'
import { passwordLines } from '../src/commands/passwords.ts'
import { FakeGroup, manifest } from './fake-group.ts'

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-settings-'))
afterAll(() => folder.remove())

const bigEndian = (text: string) => Buffer.from(text, 'utf16le').swap16()

/** What editors and shells make of a text file. */
const waysToSave: Readonly<Record<string, (text: string) => string | Buffer>> = {
  'with a byte-order mark': (text) => `\uFEFF${text}`,
  'as UTF-16, by PowerShell': (text) => Buffer.from(`\uFEFF${text}`, 'utf16le'),
  'as UTF-16 without a mark': (text) => Buffer.from(text, 'utf16le'),
  'as big-endian UTF-16': (text) => bigEndian(`\uFEFF${text}`),
  'as big-endian UTF-16 without a mark': (text) => bigEndian(text),
  'on Windows': (text) => text.replaceAll('\n', '\r\n'),
  'with empty lines at its end': (text) => `${text}\n \n\n`,
  'without an end of its last line': (text) => text.trimEnd(),
}

const certificates = makeCertificates(folder.path, 'IP:127.0.0.1')
const nats = { servers: 'nats://127.0.0.1' }
/** What the file gives as a login, for a nonce of the server's. */
const login = (credentials: { readonly nkey?: string; readonly creds?: string }) =>
  [readAccess({ ...nats, credentials }, {}).options.authenticator].flat().map((sign) => sign?.('nonce'))

/** Each text file that Verdict reads, and what it makes of one. */
const files: Readonly<Record<string, { readonly text: string; readonly read: (file: string) => unknown }>> = {
  'configuration of a coordinator': {
    text: '{\n  "replica": "n1",\n  "groupFile": "m.json",\n  "dataFolder": "Größe",\n  "logLevel": "INFO"\n}\n',
    read: (file) => readConfiguration({ VERDICT_CONFIG: file }),
  },
  "manifest, for verdict status and a group's replicas": {
    text: `${JSON.stringify(manifest, undefined, 2)}\n`,
    read: (file) => new FakeGroup({ leader: 'n1' }).run('status', '--manifest', file),
  },
  'passwords for the users of NATS': {
    text: '# ours\nNATS_PASSWORD_OPS: "secret"\n',
    read: (file) => passwordLines(file, ['NATS_PASSWORD_OPS'], new SeededRandom(1)),
  },
  'credentials of NATS': { text: makeOperator().creds, read: (creds) => login({ creds }) },
  'nkey of NATS': { text: `${makeNkey().seed}\n`, read: (nkey) => login({ nkey }) },
  'certificate for NATS': {
    text: readText(certificates.ca),
    read: (ca) =>
      new X509Certificate(String(readAccess(natsAccess({ ...nats, ca }), {}).options.tls?.ca)).fingerprint256,
  },
  "accounts and stock of the shop's services": {
    text: '{ "ada": 1000 }\n',
    read: (file) => JSON.parse(readText(file)),
  },
  'orders of the demo': {
    text: '{"orderId":"1","customer":"Ada","sku":"tea","quantity":1,"cents":250}\n',
    read: readOrders,
  },
}

describe.each(Object.entries(files))('the %s', (_, { text, read }) => {
  test.each(Object.entries(waysToSave))('is the same when it was saved %s', async (_way, save) => {
    const clean = join(folder.path, 'clean')
    const saved = join(folder.path, 'saved')
    writeFileSync(clean, text)
    writeFileSync(saved, save(text))
    expect(await read(saved)).toEqual(await read(clean))
  })
})

test('a file in a legacy code page is refused, with advice on how to save it', () => {
  const file = join(folder.path, 'latin1.json')
  writeFileSync(file, Buffer.from('{ "dataFolder": "Größe" }', 'latin1'))
  expect(() => readConfiguration({ VERDICT_CONFIG: file })).toThrow(/save it as UTF-8/)
})

/** What files of variables, and what reads them, leave around a value. */
const waysToSet: Readonly<Record<string, (value: string) => string>> = {
  'with the end of its line': (value) => `${value}\r\n`,
  'with spaces around it': (value) => ` ${value}  `,
  'in double quotes': (value) => `"${value}"`,
  'in single quotes, with a carriage return': (value) => `'${value}'\r`,
  'with a byte-order mark': (value) => `\uFEFF${value}`,
}

const coordinator = {
  VERDICT_REPLICA: 'n1',
  VERDICT_GROUP_FILE: 'main/manifest.json',
  VERDICT_DATA_FOLDER: 'main/n1',
  VERDICT_NATS_URL: 'nats://10.0.0.1:4222,nats://10.0.0.2:4222',
  VERDICT_NATS_CREDS: 'my.creds',
  VERDICT_NAMESPACE: 'shop',
  VERDICT_HTTP_PORT: '9000',
  VERDICT_LOG_LEVEL: 'debug',
}
const telemetry = {
  OTEL_TRACES_EXPORTER: 'otlp',
  OTEL_EXPORTER_OTLP_ENDPOINT: 'http://collector:4318',
  OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE: 'delta',
  OTEL_PROPAGATORS: 'tracecontext,baggage',
  OTEL_TRACES_SAMPLER: 'always_on',
  OTEL_METRIC_EXPORT_INTERVAL: '1000',
  OTEL_SERVICE_NAME: 'Payments',
}

type Environment = Readonly<Record<string, string>>

/** Each group of variables, and what is made of them. */
const settings: Readonly<Record<string, readonly [Environment, (environment: Environment) => unknown]>> = {
  'a coordinator': [coordinator, readConfiguration],
  "a client's and a participant's way to NATS": [
    { VERDICT_NATS_URL: 'nats://127.0.0.1:4222', VERDICT_NATS_USER: 'shop' },
    (environment) => {
      const { addresses, options } = readAccess({}, { ...environment, VERDICT_NATS_PASSWORD: 'secret' })
      return { addresses, options }
    },
  ],
  telemetry: [
    telemetry,
    (environment) => [badValues(environment), unknownNames(environment), normalisedEnv(environment)],
  ],
  "the shop's services": [
    { DATABASE_URL: 'postgres://127.0.0.1/orders', NATS_URL: 'nats://127.0.0.1', HTTP_PORT: '8080' },
    envOf,
  ],
}

describe.each(Object.entries(settings))('the variables of %s', (_, [clean, read]) => {
  test.each(Object.entries(waysToSet))('are the same when each was set %s', (_way, set) => {
    const changed = Object.fromEntries(Object.entries(clean).map(([name, value]) => [name, set(value)]))
    expect(read(changed)).toEqual(read(clean))
  })
})

describe('enumerated settings', () => {
  test.each(['INFO', 'Info'])('are case-insensitive: VERDICT_LOG_LEVEL=%s', (level) => {
    expect(readConfiguration({ ...coordinator, VERDICT_LOG_LEVEL: level }).logLevel).toBe('info')
  })

  test.each([
    ['OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE', 'DELTA', 'delta'],
    ['OTEL_TRACES_SAMPLER', 'Always_On', 'always_on'],
    ['OTEL_PROPAGATORS', 'TraceContext, foo', 'tracecontext'],
    ['OTEL_SERVICE_NAME', 'Payments', 'Payments'],
  ])('are normalized for the OpenTelemetry SDK: %s=%s', (variable, value, wanted) => {
    expect(badValues({ [variable]: value })).toEqual([])
    expect(normalisedEnv({ [variable]: value })).toEqual({ [variable]: wanted })
  })
})

test.each([' INFO\r', '"info"', ''])('the level %j of a log is info', (level) => {
  expect(createLog({ name: 'payments', level }).level).toBe('info')
})

test('an unknown log level is reported with the valid levels', () => {
  expect(() => createLog({ name: 'payments', level: 'loud' })).toThrow(/"loud" is not a log level.*warn/)
})

test('a certificate that OpenTelemetry reads itself is refused with advice if it has the wrong encoding', () => {
  const file = join(folder.path, 'collector.pem')
  const found = (text: string) => {
    writeFileSync(file, text)
    return badValues({ OTEL_EXPORTER_OTLP_CERTIFICATE: file })
  }
  expect(found(readText(certificates.ca))).toEqual([])
  expect(found(`\uFEFF${readText(certificates.ca)}`)).toMatchObject([
    { expected: expect.stringContaining('saved as UTF-8 without a byte-order mark') },
  ])
})

test('an empty variable is reported by name if it is required, and ignored if it has a default', () => {
  expect(() => readConfiguration({ ...coordinator, VERDICT_REPLICA: '""' })).toThrow(/VERDICT_REPLICA: /)
  expect(envOf({ NATS_URL: '', GROUP: ' ', HTTP_PORT: "''" })).toEqual({})
  expect(badValues({ OTEL_TRACES_SAMPLER: '""' })).toEqual([])
})

test('a password is used unchanged', () => {
  const environment = { VERDICT_NATS_URL: 'nats://127.0.0.1', VERDICT_NATS_USER: 'shop', VERDICT_NATS_PASSWORD: '"x" ' }
  expect(readAccess({}, environment).options).toMatchObject({ user: 'shop', pass: '"x" ' })
})
