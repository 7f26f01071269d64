// The chart under the real API server, scheduler and controllers. CHART names the folder of another chart to test.

import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { chartFolder, previousChart } from '../files/chart.ts'
import { ControlPlane, missingPrograms, patiently } from './control-plane.ts'
import { Release } from './release.ts'

const chart = process.env['CHART'] ?? chartFolder
const servers = ['--set', 'secret=verdict']
const replicas = ['--set', 'nats.url=nats://nats']

let plane: ControlPlane

const all = (count: number, state: string): string[] => Array.from({ length: count }, () => state)

async function addNode(name: string, taints: readonly object[] = []): Promise<void> {
  const room = { cpu: '8', memory: '32Gi', pods: '110' }
  await plane.api('POST', '/api/v1/nodes', {
    metadata: { name, labels: { 'kubernetes.io/hostname': name } },
    spec: { taints },
    status: { capacity: room, allocatable: room },
  })
}

/** Installs a chart with the image `old`, and waits until its servers are ready. */
async function install(size: number, folder = chart, values = servers): Promise<Release> {
  const release = await Release.prepare(plane)
  await release.helm('install', folder, ...values, '--set', `image=old,replicas=${size}`)
  await release.reaches(all(size, 'old'))
  return release
}

/** Makes a server crash whatever its image is, and waits until Kubernetes knows it. */
async function takeDown(release: Release, index: number): Promise<void> {
  release.kubelet.crashes = (name) => name === `verdict-${index}`
  await vi.waitFor(async () => expect((await release.states())[index]).toContain('down'), patiently)
}

function upgrade(release: Release, image: string, ...args: string[]): Promise<string> {
  return release.helm('upgrade', chart, '--reuse-values', '--set', `image=${image}`, ...args)
}

/** Checks that an update replaces only the server that is down, and replaces the others once that server is back. */
async function expectSafeUpdate(release: Release, size: number, down: number, image: string): Promise<void> {
  await release.stallsAt(`verdict-${down}`, [`verdict-${down}`])
  release.kubelet.crashes = () => false
  await release.reaches(all(size, image))
  expect(release.kubelet.deleted).toHaveLength(size)
}

async function nodesOf(release: Release): Promise<string[]> {
  return (await release.servers()).map(({ spec }) => spec.nodeName ?? 'none').toSorted()
}

if (missingPrograms.length > 0)
  console.warn(
    `The chart is not tested, because micromamba and these programs are missing: ${missingPrograms.join(', ')}.`,
  )

describe.skipIf(missingPrograms.length > 0)('the chart on a control plane', { timeout: 600_000 }, () => {
  beforeAll(async () => {
    plane = await ControlPlane.start()
    const { gitVersion } = await plane.api<{ gitVersion: string }>('GET', '/version')
    console.log(`Kubernetes ${gitVersion}, Helm ${await plane.run('helm', ['version', '--short'])}`)
    await addNode('control', [{ key: 'node-role.kubernetes.io/control-plane', effect: 'NoSchedule' }])
    await addNode('worker1')
    await addNode('worker2')
  })
  afterAll(() => plane?.[Symbol.asyncDispose]())

  describe('with two workers and a tainted control plane', () => {
    test('schedules all three pods', async () => {
      await using release = await Release.prepare(plane)
      await release.helm('install', chart, ...servers, '--set', 'image=old')
      await vi.waitFor(async () => {
        const pods = await release.servers()
        const decided = pods.filter(({ spec, status }) => spec.nodeName ?? JSON.stringify(status).includes('topology'))
        expect(decided).toHaveLength(3)
      }, patiently)
      expect(new Set(await nodesOf(release))).toEqual(new Set(['worker1', 'worker2']))
    })
  })

  describe('with three workers', () => {
    beforeAll(() => addNode('worker3'))

    test('gives each worker one pod, and --wait waits for the whole upgrade', async () => {
      await using release = await install(3)
      expect(await nodesOf(release)).toEqual(['worker1', 'worker2', 'worker3'])
      await upgrade(release, 'new', '--wait')
      expect(await release.states()).toEqual(all(3, 'new'))
      expect(release.kubelet.deleted).toEqual(['verdict-2', 'verdict-1', 'verdict-0'])
      expect(await nodesOf(release)).toEqual(['worker1', 'worker2', 'worker3'])
    })

    test.each([3, 5])('upgrades %i servers safely, whichever one is down', async (size) => {
      await using release = await install(size)
      for (let down = 0; down < size; down++) {
        release.kubelet.deleted.length = 0
        await takeDown(release, down)
        await upgrade(release, `new${down}`)
        await expectSafeUpdate(release, size, down, `new${down}`)
      }
    })

    test.each([3, 5])('stops an upgrade of %i servers when one goes down in the middle', async (size) => {
      await using release = await install(size)
      const last = `verdict-${size - 1}`
      release.kubelet.crashes = (_, image) => image === 'new'
      await upgrade(release, 'new')
      await release.reaches([...all(size - 1, 'old'), 'new down'])
      release.kubelet.crashes = (name) => name === 'verdict-0' // in the moment in which the last server becomes ready
      await release.stallsAt('verdict-0', [last, 'verdict-0'])
      release.kubelet.crashes = () => false
      await release.reaches(all(size, 'new'))
    })

    test.each([[[0]], [[0, 1, 2]]])('repairs the crashing servers %j', async (broken) => {
      await using release = await install(3)
      release.kubelet.crashes = (name, image) => image === 'old' && broken.includes(Number(name.at(-1)))
      await release.reaches([0, 1, 2].map((index) => (broken.includes(index) ? 'old down' : 'old')))
      await upgrade(release, 'new')
      await release.reaches(all(3, 'new'))
    })

    test('stops at the first server of a bad upgrade, and rolls back only that server', async () => {
      await using release = await install(3)
      release.kubelet.crashes = (_, image) => image === 'bad'
      await upgrade(release, 'bad')
      await release.stallsAt('verdict-2', ['verdict-2'])
      // Until the previous updater has noticed the upgrade, it is ready, and Helm takes that for the end of the
      // rollback.
      await vi.waitFor(async () => {
        const path = '--output=jsonpath={.status.readyReplicas}'
        expect(await release.kubectl(['get', 'deployment', 'verdict-updater', path])).toBe('')
      }, patiently)
      await release.helm('rollback', '--wait')
      expect(await release.states()).toEqual(all(3, 'old'))
      expect(release.kubelet.deleted).toEqual(['verdict-2', 'verdict-2'])
    })

    test('keeps the majority in helm rollback and in kubectl rollout restart', async () => {
      await using release = await install(3)
      await upgrade(release, 'new', '--wait')
      release.kubelet.deleted.length = 0
      await takeDown(release, 0)
      await release.helm('rollback')
      await expectSafeUpdate(release, 3, 0, 'old')
      release.kubelet.deleted.length = 0
      await takeDown(release, 1)
      await release.kubectl(['rollout', 'restart', 'statefulset', 'verdict'])
      await release.stallsAt('verdict-1', ['verdict-1'])
    })

    test.each([
      ['servers', servers],
      ['replicas', replicas],
    ])('upgrades %s of the previous release safely while a pod is down, and can roll back', async (_, values) => {
      using previous = previousChart()
      await using release = await install(3, previous.path, values)
      await takeDown(release, 0)
      await upgrade(release, 'new')
      await expectSafeUpdate(release, 3, 0, 'new')
      await release.helm('rollback', '1')
      await release.reaches(all(3, 'old'))
      await release.helm('rollback', '2')
      await release.reaches(all(3, 'new'))
    })

    test.each(['client', 'server'])('adds the updater safely with helm template and %s-side apply', async (side) => {
      await using release = await Release.prepare(plane)
      const apply = async (values: string): Promise<string> => {
        const objects = await release.helm('template', chart, ...servers, '--set', values)
        return release.kubectl(['apply', `--server-side=${side === 'server'}`, '--filename', '-'], objects)
      }
      await apply('image=old,updater.enabled=false')
      await release.reaches(all(3, 'old'))
      await takeDown(release, 0)
      if (side === 'server') {
        await expect(apply('image=new')).rejects.toThrow('only allowed for updateStrategy')
        const patch = '{"spec":{"updateStrategy":{"rollingUpdate":null}}}' // as in the chart's README
        await release.kubectl(['patch', 'statefulset', 'verdict', '--patch', patch])
      }
      await apply('image=new')
      await expectSafeUpdate(release, 3, 0, 'new')
    })

    test('adds the updater when a single server grows, with the pull secrets of the servers', async () => {
      await using release = await install(1)
      const imagePullSecrets = [{ name: 'registry' }]
      await plane.api('PATCH', `/api/v1/namespaces/${release.namespace}/serviceaccounts/default`, { imagePullSecrets })
      await upgrade(release, 'new', '--set', 'replicas=3')
      await release.reaches(all(3, 'new'))
      expect((await release.kubelet.pods()).map(({ spec }) => spec.imagePullSecrets)).toEqual(
        Array(4).fill(imagePullSecrets),
      )
    })

    test('leaves updates to Kubernetes when the updater is turned off', async () => {
      await using release = await install(3)
      await upgrade(release, 'new', '--set', 'updater.enabled=false')
      await release.reaches(all(3, 'new'))
      await vi.waitFor(async () => expect(await release.kubelet.pods()).toHaveLength(3), patiently)
    })
  })
})
