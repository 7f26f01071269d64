import { execFile, execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import manifest from '../../../package.json' with { type: 'json' }
import { warningCounts } from '../../../packages/protocol/src/warning.ts'
import {
  configurationFile,
  readConfiguration,
  serverVariables,
  settings,
} from '../../../packages/server/src/replica/configuration.ts'
import { secretVariable } from '../../../packages/server/src/server/access/secret.ts'
import { findSelf, readPeers } from '../../../packages/server/src/server/peers.ts'
import { sources } from '../../repository/sources.ts'
import { compose, deployed, image, longestStopSeconds, replicas, shown, unit } from './files.ts'

const { instructions, environment: ofImage } = image()
const ofReplicas = compose(
  { NATS_PASSWORD_MAIN_N1: 'a', NATS_PASSWORD_MAIN_N2: 'b', NATS_PASSWORD_MAIN_N3: 'c' },
  'compose.replicas.yaml',
)
const { services, volumes } = ofReplicas
const ofServers = compose({ VERDICT_SECRET: 'secret' })
const [page = { text: '' }] = sources('docs/operate/platforms.md')

/** The part of a JSON schema that describes objects. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>
}

describe('a server can use its settings', () => {
  test.each(replicas)('%s of compose.yaml, on the volume of the replica with its name', async (name) => {
    const { environment, command, volumes: own } = ofServers.services[name]
    expect(command).toEqual(['server'])
    const self = await findSelf(readPeers(environment['VERDICT_PEERS'] ?? ''), environment['VERDICT_NAME'])
    expect(self).toEqual({ name, host: name, port: 4222 })
    expect(environment).toMatchObject({
      VERDICT_SECRET: 'secret',
      VERDICT_DATA_FOLDER: `${ofImage['VERDICT_DATA']}/${name}`,
    })
    expect(own).toEqual([`${name}:${ofImage['VERDICT_DATA']}`, `backup:${environment['VERDICT_BACKUPS']}`])
    expect([ofServers.name, ofServers.volumes, own]).toEqual([ofReplicas.name, volumes, services[name].volumes])
  })

  test('the unit of systemd, with the folder of a replica', async () => {
    const lines = [...unit('Environment'), ...shown(page.text, 'systemd: settings').trim().split('\n')]
    const variables = Object.fromEntries(lines.map((line) => line.split(/=(.*)/, 2)))
    expect(unit('ExecStart')).toEqual(['/usr/bin/env verdict server'])
    expect(await findSelf(readPeers(variables.VERDICT_PEERS), variables.VERDICT_NAME)).toMatchObject({ name: 'n1' })
    expect(variables.VERDICT_DATA).toBe(`/var/lib/${unit('StateDirectory')[0]}`)
    expect(unit('StateDirectory')).toEqual(unit('StateDirectory', 'n1'))
    expect(variables.PATH.split(':')).toContain('/usr/sbin')
  })
})

test('compose.yaml refuses to run without a secret, and names the file for replicas', () => {
  expect(() => compose({ NATS_PASSWORD_MAIN_N1: 'a' })).toThrow('COMPOSE_FILE=compose.replicas.yaml')
})

test('systemd sends SIGTERM only to the main process of a server, and gives it a temporary folder', () => {
  expect([...unit('KillMode'), ...unit('PrivateTmp')]).toEqual(['mixed', 'yes'])
})

test('the image has the version of nats-server that the manual names', () => {
  const copy = /^COPY --from=nats:(\d+\.\d+)-alpine \S+ \/usr\/local\/bin\/nats-server$/m
  expect(page.text).toContain(`\`nats-server\` ${copy.exec(deployed('Dockerfile'))?.[1]},`)
})

describe('a replica can use its settings', () => {
  test.each(replicas)('%s of compose.replicas.yaml', (replica) => {
    const { environment, volumes: own } = services[replica]
    expect(own).toEqual([`${replica}:/data`, 'backup:/backup'])
    expect(Object.keys(volumes)).toContain(replica)
    const found = readConfiguration({ ...ofImage, ...environment })
    expect(found).toMatchObject({ replica, groupFile: '/data/manifest.json', dataFolder: `/data/${replica}` })
  })

  test('the unit of systemd', () => {
    const variables = unit('Environment', 'n1').map((variable) => variable.split('='))
    const found = readConfiguration(Object.fromEntries(variables))
    const [state] = unit('StateDirectory', 'n1')
    expect(found).toMatchObject({
      replica: 'n1',
      groupFile: `/var/lib/${state}/manifest.json`,
      dataFolder: `/var/lib/${state}/n1`,
    })
  })
})

test('every setting and warning that a file or its manual names exists', () => {
  const files = [...sources('infra/deploy/**/*'), ...sources('docs/operate/platforms.md')]
  const named = files.flatMap(({ text }) => text.match(/\bVERDICT_\w+/g) ?? [])
  const known = [...Object.values(settings), configurationFile].map(({ variable }) => variable)
  const others = ['VERDICT_OWNER', secretVariable, ...Object.values(serverVariables), ...warningCounts.keys()]
  expect(named.length).toBeGreaterThan(0)
  expect(named.filter((variable) => ![...known, ...others].includes(variable))).toEqual([])
})

test('the image has no secret, and installs the package that was packed', () => {
  const secrets = Object.values(settings).filter(({ flag }) => flag === undefined)
  expect(secrets.filter(({ variable }) => variable in ofImage)).toEqual([])
  expect(ofImage).not.toHaveProperty(secretVariable)
  const [tarball = ''] = /"\/source\/verdict-.*"/.exec(deployed('Dockerfile')) ?? []
  const file = join(import.meta.dirname, '../../../package.json')
  const output = execFileSync('sh', ['-c', `echo ${tarball.replace('/source/package.json', file)}`], {
    encoding: 'utf8',
  })
  expect(output).toBe(`/source/${manifest.name}-${manifest.version}.tgz\n`)
  const libraries = [...deployed('Dockerfile').matchAll(/@opentelemetry\/[\w-]+/g)].map(([name]) => name)
  expect(libraries.toSorted()).toEqual(
    Object.keys(manifest.peerDependenciesMeta).filter((name) => name.startsWith('@opentelemetry/')),
  )
})

test('the Compose files use the ports and the user of the image', () => {
  const published = replicas.flatMap((name) => [...services[name].ports, ...ofServers.services[name].ports])
  const inside = new Set(published.map((port) => port.replace(/^127\.0\.0\.1:\d+:/, '')))
  expect(inside).toEqual(new Set([ofImage.VERDICT_HTTP_PORT, '4222']))
  expect(instructions.EXPOSE.split(' ')).toEqual(expect.arrayContaining([...inside]))
  expect(services['make-group'].command?.[0]).toContain(`chown -R ${instructions.USER} `)
})

test.for(['verdict-server', 'verdict-replica@'])('systemd reads %s without a complaint', async (name, { skip }) => {
  const file = join(import.meta.dirname, `../../../infra/deploy/systemd/${name}.service`)
  const { stderr } = await promisify(execFile)('systemd-analyze', ['verify', '--man=no', file]).catch((error) => {
    if (error.code === 'ENOENT') skip('This machine has no systemd-analyze.')
    throw error
  })
  expect(stderr).not.toContain(name)
})

test('the schema of the chart knows each of its values', () => {
  const known = ({ properties = {} }: Schema): object =>
    Object.fromEntries(Object.entries(properties).map(([name, inner]) => [name, known(inner)]))
  const named = (value: unknown): object =>
    value === null || typeof value !== 'object' || Array.isArray(value)
      ? {}
      : Object.fromEntries(Object.entries(value).map(([name, inner]) => [name, named(inner)]))
  expect(known(JSON.parse(deployed('helm/values.schema.json')))).toMatchObject(
    named(parse(deployed('helm/values.yaml'))),
  )
})

test.each([
  ['replica', services, unit('TimeoutStopSec', 'n1')],
  ['server', ofServers.services, unit('TimeoutStopSec')],
] as const)('the grace period is long enough for a %s to stop', (command, containers, [ofUnit]) => {
  const given = [ofUnit, ...replicas.map((name) => /^(\d+)s$/.exec(containers[name].stop_grace_period)?.[1])]
  expect(Math.min(...given.map(Number))).toBeGreaterThan(longestStopSeconds(command))
})

test('PostgreSQL can prepare transactions, and a move to servers does not change it', () => {
  expect(services.postgres.command).toContain('max_prepared_transactions=300')
  expect(ofServers.services.postgres).toEqual({ ...services.postgres, profiles: ['postgres'] })
})
