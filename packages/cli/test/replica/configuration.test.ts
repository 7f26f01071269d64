import { globSync, readFileSync, writeFileSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { ConfigurationError, readConfiguration, settings } from '../../../server/src/replica/configuration.ts'
import { FakeGroup } from '../fake-group.ts'

const needed = {
  VERDICT_REPLICA: 'n1',
  VERDICT_GROUP_FILE: 'main/manifest.json',
  VERDICT_DATA_FOLDER: 'main/n1',
}

/** Returns the error of an environment. */
function fault(environment: Readonly<Record<string, string>>): string {
  try {
    readConfiguration(environment)
  } catch (error) {
    if (error instanceof ConfigurationError) return error.message
    throw error
  }
  throw new Error('nothing was found wrong')
}

async function withFile(text: string, use: (file: string) => void): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'verdict-configuration-'))
  const file = join(folder.path, 'coordinator.json')
  writeFileSync(file, text)
  use(file)
}

describe('the configuration', () => {
  test('needs three settings; all others have a default', () => {
    expect(readConfiguration({ ...needed, PATH: '/bin' })).toEqual({
      replica: 'n1',
      groupFile: 'main/manifest.json',
      dataFolder: 'main/n1',
      natsUrl: 'nats://127.0.0.1:4222',
      namespace: 'verdict',
      httpHost: '127.0.0.1',
      httpPort: 8081,
      logLevel: 'info',
    })
  })

  test('prefers the environment to the file, and the file to the defaults', async () => {
    await withFile('{ "replica": "n9", "httpPort": 9000, "logLevel": "warn" }', (file) => {
      const settings = readConfiguration({ ...needed, VERDICT_CONFIG: file, VERDICT_HTTP_PORT: '9001' })
      expect(settings).toMatchObject({ replica: 'n1', httpPort: 9001, logLevel: 'warn', httpHost: '127.0.0.1' })
    })
  })

  test('names every setting that is missing', () => {
    expect(fault({ VERDICT_REPLICA: 'n1' })).toMatch(/VERDICT_GROUP_FILE: not set.*\n.*VERDICT_DATA_FOLDER: not set/)
  })

  test.each([
    ['VERDICT_REPLICA', ''],
    ['VERDICT_NATS_URL', ''],
    ['VERDICT_NAMESPACE', 'a.b'],
    ['VERDICT_HTTP_HOST', ''],
    ['VERDICT_HTTP_PORT', ''],
    ['VERDICT_HTTP_PORT', 'http'],
    ['VERDICT_HTTP_PORT', '65536'],
    ['VERDICT_LOG_LEVEL', 'loud'],
    ['VERDICT_MAX_STORE_SIZE', ''],
    ['VERDICT_MAX_STORE_SIZE', '32 giga'],
    ['VERDICT_MAX_STORE_SIZE', '16'],
  ])('refuses %s=%j, and names it', (name, value) => {
    expect(fault({ ...needed, [name]: value })).toContain(`${name}: `)
  })

  test.each([
    ['32GiB', 32 * 2 ** 30],
    [' 32 gb ', 32 * 2 ** 30],
    ['1.5T', 1.5 * 2 ** 40],
    ['100000000', 100_000_000],
  ])('takes %j for a size, and a number of bytes from the file', async (typed, bytes) => {
    expect(readConfiguration({ ...needed, VERDICT_MAX_STORE_SIZE: typed }).maxStoreSize).toBe(bytes)
    await withFile(`{ "maxStoreSize": ${bytes} }`, (file) => {
      expect(readConfiguration({ ...needed, VERDICT_CONFIG: file }).maxStoreSize).toBe(bytes)
    })
  })

  test('refuses an unknown variable, so that a misspelt name is not ignored', () => {
    expect(fault({ ...needed, VERDICT_NAT_URL: 'nats://nats:4222' })).toMatch(
      /^VERDICT_NAT_URL: no such setting\. Expected one of .*VERDICT_NATS_URL/,
    )
  })

  test.each(['VERDICT', 'VERDICT_COORDINATOR', 'VERDICT_NATS', 'VERDICT_HTTP'])(
    'ignores the variables that Kubernetes sets for a Service %s',
    (service) => {
      const links = {
        [`${service}_SERVICE_HOST`]: '10.96.12.7',
        [`${service}_SERVICE_PORT`]: '8081',
        [`${service}_SERVICE_PORT_HEALTH`]: '8081',
        [`${service}_PORT`]: 'tcp://10.96.12.7:8081',
        [`${service}_PORT_8081_TCP`]: 'tcp://10.96.12.7:8081',
        [`${service}_PORT_8081_TCP_PROTO`]: 'tcp',
        [`${service}_PORT_8081_TCP_PORT`]: '8081',
        [`${service}_PORT_8081_TCP_ADDR`]: '10.96.12.7',
        [`${service}_PORT_53_UDP`]: 'udp://10.96.12.7:53',
      }
      expect(readConfiguration({ ...needed, ...links })).toEqual(readConfiguration(needed))
    },
  )

  test.each(['VERDICT_PORT', 'VERDICT_HTTPPORT', 'VERDICT_HOST', 'VERDICT_NATS_PORT', 'VERDICT_HTTP_PORTS'])(
    'refuses %s, a typing error',
    (name) => {
      expect(fault({ ...needed, [name]: '8081' })).toContain(`${name}: no such setting`)
    },
  )

  test('refuses a key of the file that it does not know, and names the file', async () => {
    await withFile('{ "httpPorts": 1 }', (file) => {
      expect(fault({ ...needed, VERDICT_CONFIG: file })).toMatch(new RegExp(`${file}: .*httpPorts`))
    })
  })

  test('names the invalid value in the file, and the variable that would override it', async () => {
    await withFile('{ "httpPort": "many" }', (file) => {
      expect(fault({ ...needed, VERDICT_CONFIG: file })).toContain(`httpPort in ${file} (or VERDICT_HTTP_PORT): `)
    })
  })

  test.each(['{', '[]', '1', 'null'])('refuses a file that holds %j', async (text) => {
    await withFile(text, (file) => {
      expect(fault({ ...needed, VERDICT_CONFIG: file })).toMatch(
        new RegExp(`^VERDICT_CONFIG: expected .*${file} (is not valid JSON|contains JSON that is not an object)`),
      )
    })
  })

  test('refuses a file that does not exist', () => {
    expect(fault({ ...needed, VERDICT_CONFIG: 'never-made.json' })).toMatch(/^VERDICT_CONFIG: expected .*\(ENOENT: /)
  })
})

describe('the command line of a replica', () => {
  test('overrides the environment, and an invalid option is named in the error', () => {
    const given = { ...needed, VERDICT_NAMESPACE: 'one', VERDICT_HTTP_PORT: '1' }
    expect(readConfiguration(given, { namespace: 'Two', httpPort: '2' })).toMatchObject({
      namespace: 'two',
      httpPort: 2,
    })
    expect(() => readConfiguration(given, { httpPort: 'x' })).toThrow('--http-port: expected a number')
  })

  test("overrides the login of the environment, but reads the user's password from there", () => {
    const given = { ...needed, VERDICT_NATS_TOKEN: 't', VERDICT_NATS_CREDS: 'file', VERDICT_NATS_PASSWORD: 'p' }
    const { natsUser, natsPassword, natsToken, natsCreds } = readConfiguration(given, { natsUser: 'ops' })
    expect({ natsUser, natsPassword, natsToken, natsCreds }).toEqual({ natsUser: 'ops', natsPassword: 'p' })
    expect(readConfiguration(given, { natsNkey: 'seed' }).natsPassword).toBeUndefined()
  })

  test('works while the variables of other commands are set', () => {
    expect(readConfiguration({ ...needed, VERDICT_OWNER: 'ops', VERDICT_GROUP: 'eu' })).toMatchObject({ group: 'eu' })
  })

  test('works with every variable that a service reads, because they may share an environment file', () => {
    const sources = globSync('packages/*/src/**/*.ts').map((file) => readFileSync(file, 'utf8'))
    const read = sources.join().match(/(?<=\b(?:env|environment)(?:\.|\['))VERDICT_\w+/g) ?? []
    const own = Object.values(settings).map(({ variable }) => variable)
    expect(read).toContain('VERDICT_ALLOW')
    for (const name of read.filter((name) => !own.some((variable) => variable === name)))
      expect(readConfiguration({ ...needed, [name]: 'text' })).toEqual(readConfiguration(needed))
  })
})

test('settings have the same names as in the other commands', async () => {
  const { out } = await new FakeGroup().run('status', '--help')
  const shared = [...out.replaceAll(/\s+/g, ' ').matchAll(/(--[\w-]+) <(?:(?! --).)*?env: (VERDICT_\w+)/g)]
  expect(shared.map(([, flag]) => flag)).toEqual(['--servers', '--namespace', '--owner', '--group'])
  const flags = new Map(Object.values(settings).map(({ variable, flag }) => [variable, flag?.split(' ')[0]]))
  for (const [, flag, variable = ''] of shared.filter(([, flag]) => flag !== '--owner'))
    expect(flags.get(variable)).toBe(flag)
})
