import { cpSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { stringify } from 'yaml'
import { readConfiguration } from '../../../packages/server/src/replica/configuration.ts'
import { answer } from '../../../packages/server/src/replica/health.ts'
import { findSelf, readPeers } from '../../../packages/server/src/server/peers.ts'
import { hasCommit, previousCommit } from '../../compatibility/data/released-sources.ts'
import { valueBehind } from '../../repository/sources.ts'
import { chart, chartFolder, environmentOf, hasHelm, type Probe, previousChart } from './chart.ts'
import { image, longestStopSeconds } from './files.ts'

const { instructions, environment: ofImage, healthCheck } = image()
const servers = { image: 'registry/verdict', secret: 'keys' }
const replicas = { image: 'registry/verdict', nats: { url: 'nats://nats', secret: 'logins' } }

describe.skipIf(!hasHelm)('a chart of servers', () => {
  test.each([1, 3, 5])('gives each of %i pods the addresses of all pods, and its own name', async (count) => {
    const { StatefulSet: set, Service: service } = chart({ ...servers, replicas: count })
    const last = `verdict-${count - 1}`
    const environment = environmentOf(set.spec.template.spec.containers[0], last)
    const peers = readPeers(environment['VERDICT_PEERS'] ?? '')
    expect(set.spec.replicas).toBe(count)
    expect(peers.map(({ host }) => host)).toEqual(
      Array.from({ length: count }, (_, index) => `verdict-${index}.${set.spec.serviceName}.shop.svc`),
    )
    expect(await findSelf(peers, environment['VERDICT_NAME'])).toMatchObject({ name: last, port: 4222 })
    expect(environment['VERDICT_DATA_FOLDER']).toBe(`${ofImage['VERDICT_DATA']}/${last}`)
    expect(service).toMatchObject({
      metadata: { name: set.spec.serviceName },
      spec: { clusterIP: 'None', publishNotReadyAddresses: true },
    })
  })

  test('needs only the Secret, a volume and a temporary folder', () => {
    const { spec } = chart(servers).StatefulSet.spec.template
    const [{ args, env, volumeMounts, ports }] = spec.containers
    expect(spec.initContainers).toBeUndefined()
    expect(args).toEqual(['server'])
    expect(env).toContainEqual({ name: 'VERDICT_SECRET', valueFrom: { secretKeyRef: { name: 'keys', key: 'secret' } } })
    expect(volumeMounts).toEqual([
      { name: 'data', mountPath: ofImage['VERDICT_DATA'] },
      { name: 'tmp', mountPath: '/tmp' },
    ])
    expect(new Set(ports.map(({ containerPort }) => String(containerPort)))).toEqual(
      new Set(instructions.EXPOSE.split(' ')),
    )
  })

  test('mounts the claim for backups and the revocations, and passes other variables', () => {
    const env = [{ name: 'VERDICT_BACKUPS_KEPT', value: '3' }]
    const { spec } = chart({ ...servers, backupClaim: 'saved', revokedConfigMap: 'gone', env }).StatefulSet.spec
      .template
    expect(environmentOf(spec.containers[0])).toMatchObject({
      VERDICT_BACKUPS: '/backup',
      VERDICT_REVOKED: '/revoked/revoked',
      VERDICT_BACKUPS_KEPT: '3',
    })
    expect(spec.containers[0].volumeMounts.slice(2)).toEqual([
      { name: 'backup', mountPath: '/backup' },
      { name: 'revoked', mountPath: '/revoked', readOnly: true },
    ])
    expect(spec.volumes.slice(1)).toEqual([
      { name: 'backup', persistentVolumeClaim: { claimName: 'saved' } },
      { name: 'revoked', configMap: { name: 'gone' } },
    ])
  })

  test.each([
    ['no secret', { image: 'verdict' }, 'Set secret to the name'],
    ['no image', { secret: 'keys' }, 'image'],
    ['two servers', { ...servers, replicas: 2 }, 'replicas'],
    ['a secret beside nats.url', { ...replicas, secret: 'keys' }, 'Both secret and nats are set'],
    ['the secret itself', { ...servers, secret: `verdict-secret-1-1-${'0'.repeat(64)}` }, 'not the secret itself'],
    ['backups of replicas', { ...replicas, backupClaim: 'saved' }, 'work only with servers'],
    ['revocations of replicas', { ...replicas, revokedConfigMap: 'gone' }, 'work only with servers'],
  ])('refuses %s', (_, values, message) => {
    expect(() => chart(values)).toThrow(message)
  })

  test('refuses a release whose pods would have names that are too long for servers', () => {
    const { spec } = chart(servers, { release: 'v'.repeat(30) }).StatefulSet.spec.template
    expect(readPeers(environmentOf(spec.containers[0])['VERDICT_PEERS'] ?? '')).toHaveLength(3)
    expect(() => chart(servers, { release: 'v'.repeat(31) })).toThrow('at most 30 characters')
  })
})

describe.skipIf(!hasHelm)('a release of replicas', () => {
  test.skipIf(!hasCommit(previousCommit))(
    'keeps its pods and its service in an upgrade from the previous chart',
    () => {
      using previous = previousChart()
      const { StatefulSet: set, Service: service } = chart(replicas, { folder: previous.path })
      const upgraded = chart(replicas)
      expect(upgraded.StatefulSet.spec).toEqual(set.spec)
      expect(upgraded.Service).toEqual(service)
    },
  )

  test('has neither the updater nor its strategy with updater.enabled=false', () => {
    const objects = chart({ ...replicas, updater: { enabled: false } })
    expect(Object.keys(objects).toSorted()).toEqual(['PodDisruptionBudget', 'Service', 'StatefulSet'])
    expect(objects.StatefulSet.spec).toEqual({ ...chart(replicas).StatefulSet.spec, updateStrategy: undefined })
  })

  test('gets the same objects with --reuse-values, which ignores the defaults of the new chart', () => {
    using folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-chart-'))
    cpSync(chartFolder, folder.path, { recursive: true })
    const defaults = { replicas: 3, storage: { size: '20Gi', className: '' }, env: [], resources: {} }
    writeFileSync(join(folder.path, 'values.yaml'), stringify(defaults))
    const { StatefulSet: set, Service: service, ...others } = chart(replicas, { folder: folder.path })
    const usual = chart(replicas)
    expect([set.spec, service]).toEqual([usual.StatefulSet.spec, usual.Service])
    expect(others).toHaveProperty('Deployment')
  })

  test('keeps its volumes when it moves to servers', () => {
    const { metadata, spec } = chart(servers).StatefulSet
    const before = chart(replicas).StatefulSet
    expect(metadata).toEqual({ ...before.metadata, annotations: { 'verdict/checksum': expect.any(String) } })
    expect({ ...spec, template: undefined }).toEqual({ ...before.spec, template: undefined })
  })

  test('has settings that a replica of the current image can use', () => {
    const { StatefulSet: set } = chart({ ...replicas, nats: { url: 'nats://nats' } })
    const [container] = set.spec.template.spec.containers
    const found = readConfiguration({ ...ofImage, ...environmentOf(container) })
    expect(found).toMatchObject({ replica: 'verdict-0', dataFolder: '/data/verdict-0', natsUrl: 'nats://nats' })
    expect(container.volumeMounts).toContainEqual({ name: 'data', mountPath: dirname(found.groupFile) })
    expect(set.spec.volumeClaimTemplates[0].metadata.name).toBe('data')
  })

  test('takes the login of a pod from the Secret, and other variables from the values', () => {
    const env = [{ name: 'OTEL_METRICS_EXPORTER', value: 'prometheus' }]
    const { containers, volumes } = chart({ ...replicas, env }).StatefulSet.spec.template.spec
    expect(environmentOf(containers[0])).toMatchObject({
      VERDICT_CONFIG: '/nats/verdict-0.json',
      OTEL_METRICS_EXPORTER: 'prometheus',
    })
    expect(containers[0].volumeMounts).toContainEqual({ name: 'nats', mountPath: '/nats', readOnly: true })
    expect(volumes).toContainEqual({ name: 'nats', secret: { secretName: 'logins' } })
  })
})

describe.skipIf(!hasHelm).each([
  ['servers', servers],
  ['replicas', replicas],
])('the pods of %s', (_, values) => {
  test('use the health port and the user of the image', () => {
    const { StatefulSet: set, Service: service } = chart(values)
    const { containers, securityContext } = set.spec.template.spec
    const port = Number(ofImage.VERDICT_HTTP_PORT)
    expect(containers[0].ports).toContainEqual({ name: 'health', containerPort: port })
    expect(service.spec.ports).toEqual(
      containers[0].ports.map((each) => ({ name: each.name, port: each.containerPort })),
    )
    expect(`${securityContext.runAsUser}:${securityContext.runAsGroup}`).toBe(instructions.USER)
  })

  test('are not ready without a majority, and no probe restarts them', () => {
    const [{ startupProbe, livenessProbe, readinessProbe }] = chart(values).StatefulSet.spec.template.spec.containers
    const coordinator = { status: () => ({ leader: undefined, term: 7, commitIndex: 3, appliedIndex: 3 }) }
    const life = { phase: 'serving', coordinator, bus: { lacking: () => undefined } }
    const codeOf = ({ httpGet }: Probe): number => answer('GET', httpGet.path, life as never).code
    expect([startupProbe, livenessProbe, readinessProbe].map(codeOf)).toEqual([200, 200, 503])
    expect(healthCheck.at(-1)).toContain(readinessProbe.httpGet.path)
  })

  test('have time to stop, and room for the largest store', () => {
    const { template, volumeClaimTemplates } = chart(values).StatefulSet.spec
    expect(template.spec.terminationGracePeriodSeconds).toBeGreaterThan(longestStopSeconds('server'))
    const { storage } = volumeClaimTemplates[0].spec.resources.requests
    const largest = Number(valueBehind('const defaultMaxMapBytes: number = ', 'raft'))
    expect(Number(/^(\d+)Gi$/.exec(storage)?.[1]) * 1024 ** 3).toBeGreaterThan(largest)
  })

  test('are selected by the disruption budget, which allows one to be unavailable', () => {
    const { StatefulSet: set, PodDisruptionBudget: budget } = chart(values)
    expect(budget.spec).toEqual({ maxUnavailable: 1, selector: set.spec.selector })
    expect(set.spec.template.metadata.labels).toEqual(set.spec.selector.matchLabels)
  })
})
