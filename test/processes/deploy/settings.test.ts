import { execFile, execFileSync } from 'node:child_process'
import { dirname, join } from 'node:path'
import { promisify } from 'node:util'
import { describe, expect, test } from 'vitest'
import { parse } from 'yaml'
import manifest from '../../../package.json' with { type: 'json' }
import { configurationFile, readConfiguration, settings } from '../../../packages/cli/src/replica/configuration.ts'
import { answer } from '../../../packages/cli/src/replica/health.ts'
import { sources, valueBehind } from '../../repository/sources.ts'
import { type Container, chart, type Probe } from './chart.ts'
import { compose, deployed, type Environment, image, replicas, unit } from './files.ts'

const { instructions, environment: ofImage } = image()
const { services, volumes } = compose({
  NATS_PASSWORD_MAIN_N1: 'a',
  NATS_PASSWORD_MAIN_N2: 'b',
  NATS_PASSWORD_MAIN_N3: 'c',
})
const values = { image: 'registry/verdict', nats: { url: 'nats://nats', secret: '' } }
const { StatefulSet: set, PodDisruptionBudget: budget, Service: service } = chart(values)
const pod = set.spec.template.spec
const [container] = pod.containers

/** The part of a JSON schema that describes objects. */
interface Schema {
  readonly properties?: Readonly<Record<string, Schema>>
}

/** The variables of a container in the pod `verdict-0`, as Kubernetes puts them together. */
function environmentOf({ env }: Container): Environment {
  const found = new Map<string, string>()
  for (const { name, value = 'verdict-0' } of env) {
    found.set(
      name,
      value.replaceAll(/\$\((\w+)\)/g, (_, known: string) => found.get(known) ?? ''),
    )
  }
  return Object.fromEntries(found)
}

describe('a replica can use its settings', () => {
  test.each(replicas)('%s of compose.yaml', (replica) => {
    const { environment, volumes: own } = services[replica]
    expect(own).toEqual([`${replica}:/data`, 'backup:/backup'])
    expect(Object.keys(volumes)).toContain(replica)
    const found = readConfiguration({ ...ofImage, ...environment })
    expect(found).toMatchObject({ replica, groupFile: '/data/manifest.json', dataFolder: `/data/${replica}` })
  })

  test('the pod of the chart', () => {
    const found = readConfiguration({ ...ofImage, ...environmentOf(container) })
    expect(found).toMatchObject({ replica: 'verdict-0', dataFolder: '/data/verdict-0', natsUrl: 'nats://nats' })
    expect(container.volumeMounts).toContainEqual({ name: 'data', mountPath: dirname(found.groupFile) })
    expect(set.spec.volumeClaimTemplates[0].metadata.name).toBe('data')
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

test('every setting that a file or its manual names exists', () => {
  const files = [...sources('infra/deploy/**/*'), ...sources('docs/operate/platforms.md')]
  const named = files.flatMap(({ text }) => text.match(/\bVERDICT_\w+/g) ?? [])
  const known = [...Object.values(settings), configurationFile].map(({ variable }) => variable)
  expect(named.length).toBeGreaterThan(0)
  expect(named.filter((variable) => ![...known, 'VERDICT_OWNER'].includes(variable))).toEqual([])
})

test('the login of a pod comes from the Secret, and other variables from the values', () => {
  const env = [{ name: 'OTEL_METRICS_EXPORTER', value: 'prometheus' }]
  const { StatefulSet: found } = chart({ ...values, nats: { url: 'nats://nats', secret: 'logins' }, env })
  const { containers, volumes: mounted } = found.spec.template.spec
  expect(environmentOf(containers[0])).toMatchObject({
    VERDICT_CONFIG: '/nats/verdict-0.json',
    OTEL_METRICS_EXPORTER: 'prometheus',
  })
  expect(containers[0].volumeMounts).toContainEqual({ name: 'nats', mountPath: '/nats', readOnly: true })
  expect(mounted).toContainEqual({ name: 'nats', secret: { secretName: 'logins' } })
})

test('the image has no secret, and runs `verdict replica` of the package that was packed', () => {
  const secrets = Object.values(settings).filter(({ flag }) => flag === undefined)
  expect(secrets.filter(({ variable }) => variable in ofImage)).toEqual([])
  const command = [...JSON.parse(instructions.ENTRYPOINT), ...JSON.parse(instructions.CMD)]
  expect(command).toEqual([Object.keys(manifest.bin)[0], 'replica'])
  const [tarball = ''] = /"\/packed\/.*"/.exec(deployed('Dockerfile')) ?? []
  const file = join(import.meta.dirname, '../../../package.json')
  const output = execFileSync('sh', ['-c', `echo ${tarball.replace('/package.json', file)}`], { encoding: 'utf8' })
  expect(output).toBe(`/packed/${manifest.name}-${manifest.version}.tgz\n`)
  const libraries = [...deployed('Dockerfile').matchAll(/@opentelemetry\/[\w-]+/g)].map(([name]) => name)
  expect(libraries.toSorted()).toEqual(
    Object.keys(manifest.peerDependenciesMeta).filter((name) => name.startsWith('@opentelemetry/')),
  )
})

test('all files use the same port and the same user', () => {
  const port = Number(ofImage.VERDICT_HTTP_PORT)
  expect(Number(instructions.EXPOSE)).toBe(port)
  expect(container.ports).toEqual([{ name: 'health', containerPort: port }])
  expect(service.spec.ports).toEqual([{ name: 'health', port }])
  expect(`${pod.securityContext.runAsUser}:${pod.securityContext.runAsGroup}`).toBe(instructions.USER)
  expect(services['make-group'].command?.[0]).toContain(`chown -R ${instructions.USER} `)
})

describe('without a majority', () => {
  const coordinator = { status: () => ({ leader: undefined, term: 7, commitIndex: 3, appliedIndex: 3 }) }
  const life = { phase: 'serving', coordinator, bus: { lacking: () => undefined } }
  const codeOf = ({ httpGet }: Probe) => answer('GET', httpGet.path, life as never).code

  test('no probe restarts a replica', () => {
    expect([codeOf(container.startupProbe), codeOf(container.livenessProbe)]).toEqual([200, 200])
  })

  test('no replica is ready', () => {
    expect(codeOf(container.readinessProbe)).toBe(503)
    expect(image().healthCheck.at(-1)).toContain(container.readinessProbe.httpGet.path)
  })
})

test('systemd reads the unit without a complaint', async ({ skip }) => {
  const file = join(import.meta.dirname, '../../../infra/deploy/systemd/verdict-replica@.service')
  const { stderr } = await promisify(execFile)('systemd-analyze', ['verify', '--man=no', file]).catch((error) => {
    if (error.code === 'ENOENT') skip('This machine has no systemd-analyze.')
    throw error
  })
  expect(stderr).not.toContain('verdict-replica')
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

test('the grace period is long enough for a replica to stop', () => {
  const longestMs =
    Number(valueBehind('const maxStopMs = ', 'cli')) + Number(valueBehind('const maxStopMs = ', 'telemetry'))
  const given = [
    pod.terminationGracePeriodSeconds,
    Number(unit('TimeoutStopSec', 'n1')[0]),
    ...replicas.map((replica) => Number(/^(\d+)s$/.exec(services[replica].stop_grace_period)?.[1])),
  ]
  expect(given.filter((seconds) => !(seconds * 1000 > longestMs))).toEqual([])
})

test('a volume has room for the largest store', () => {
  const { storage } = set.spec.volumeClaimTemplates[0].spec.resources.requests
  const largest = Number(valueBehind('const defaultMaxMapBytes: number = ', 'raft'))
  expect(Number(/^(\d+)Gi$/.exec(storage)?.[1]) * 1024 ** 3).toBeGreaterThan(largest)
})

test('the disruption budget selects the pods of the group, and allows one to be unavailable', () => {
  expect(budget.spec).toEqual({ maxUnavailable: 1, selector: set.spec.selector })
  expect(set.spec.template.metadata.labels).toEqual(set.spec.selector.matchLabels)
})

test('PostgreSQL can prepare transactions', () => {
  expect(services['postgres'].command).toContain('max_prepared_transactions=300')
})
