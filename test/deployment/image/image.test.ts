/**
 * Builds the Dockerfile, and runs the image on the test hosts as the Compose file and the chart describe.
 * `npm test -- --mode image` runs this file.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { comesTrue, patienceMs } from '../../../infra/servers/until.ts'
import manifest from '../../../package.json' with { type: 'json' }
import { faultsOfBooks, readBooks } from '../../hosts/books.ts'
import { Load } from '../../hosts/load.ts'
import { Network } from '../../hosts/network.ts'
import { isCommitted } from '../../hosts/order.ts'
import { Site } from '../../hosts/site.ts'
import { compose } from '../files/files.ts'
import { natsVersion } from './base-images.ts'
import { buildImage, type Image } from './build.ts'
import { Cluster } from './cluster.ts'
import { composePlatform, workloadOf } from './compose.ts'
import { Container, type ContainerSpec, resultOf } from './container.ts'
import { chartPlatform } from './pods.ts'
import { whyNoImage } from './requirements.ts'

const whyNot = whyNoImage()
/** Each step has its own limit, with a better message than that of a test's timeout. */
const timeout = 10 * patienceMs

/** Starts the services with tokens that were made in a container, so that they use the names of the platform. */
async function startServices(site: Site, container: Container): Promise<void> {
  for (const instance of site.instances) {
    site.setToken(instance.service, await container.output(['verdict', 'token', instance.service]))
    await instance.restart()
  }
}

async function expectOrdersToCommit(site: Site): Promise<void> {
  const load = new Load(site)
  const flows = await load.flows(patienceMs)
  await load.stop()
  expect(flows, JSON.stringify(load.orders.at(-1))).toBe(true)
  const books = await readBooks(site)
  expect(faultsOfBooks(books, site.history)).toEqual([])
  expect(books.orders.size).toBeGreaterThanOrEqual(site.history.filter(isCommitted).length)
}

async function expectBackups(container: Container): Promise<void> {
  const count = async (): Promise<number> =>
    (await container.output(['find', '/backup', '-name', 'manifest.json'])).split('\n').filter(Boolean).length
  await expect.poll(count, { timeout: patienceMs }).toBe(3)
  await container.output(['verdict', 'group', 'save', '--to', '/backup/by-hand'])
  expect(await count()).toBe(4)
}

// All tests are skipped together, because the release check accepts a part in which any test has passed.
describe('the image', { timeout }, () => {
  if (whyNot !== undefined) {
    console.log(whyNot)
    return test.skip(whyNot)
  }
  let folder: string
  let image: Image

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'verdict-image-'))
    image = await buildImage(folder)
  }, timeout)

  afterAll(() => rmSync(folder, { recursive: true, force: true }))

  test('contains this version of Verdict, and the nats-server that the Dockerfile names', async () => {
    await using network = new Network(tmpdir())
    await network.start()
    const host = await network.addHost('a')
    const run = (spec: Partial<ContainerSpec>): ReturnType<typeof resultOf> =>
      resultOf(new Container(image, host, { hostname: 'a', ...spec }, network.folder))

    expect(await run({ command: ['--version'] })).toEqual({ exitCode: 0, output: manifest.version })
    expect((await run({ command: ['secret'] })).output).toMatch(/^verdict-secret-\S+$/)
    expect((await run({ entrypoint: ['nats-server', '--version'] })).output).toContain(`v${natsVersion}`)
  })

  test('runs a replica of compose.replicas.yaml, which gives no command, even if it has a secret', async () => {
    await using network = new Network(tmpdir())
    await network.start()
    const [host, natsHost] = [await network.addHost('a'), await network.addHost('b')]
    natsHost.addAlias('nats')
    const nats = new Container(image, natsHost, { hostname: 'nats', entrypoint: ['nats-server'] }, network.folder)
    await nats.line(/Server is ready/)
    const { n1 } = compose({ NATS_PASSWORD_MAIN_N1: 'unchecked' }, 'compose.replicas.yaml').services
    const workload = workloadOf(image, 'n1', n1, network.folder)
    const start = (changes: Partial<ContainerSpec>): Container =>
      new Container(image, host, { ...workload.spec, ...changes }, network.folder)
    const init = 'verdict group init --name main --replicas n1 --folder /tmp/group && cp -r /tmp/group/* /data'
    const { exitCode, output } = await resultOf(start({ entrypoint: ['sh', '-c', init] }))
    expect(exitCode, output).toBe(0)
    const { output: secret } = await resultOf(start({ command: ['secret'] }))

    const replica = start({ environment: { ...n1.environment, VERDICT_SECRET: secret, VERDICT_PEERS: 'n1' } })
    await replica.line(/^\{/)
    expect(await comesTrue(() => workload.isHealthy(replica, host)), replica.lastLines).toBe(true)
    expect(await replica.output(['sh', '-c', 'cat /proc/[0-9]*/comm 2>/dev/null; true'])).not.toContain('nats-server')
    await replica.stop()
    expect(await replica.exited).toBe(0)
  })

  test.each([
    { name: 'compose.yaml', platform: () => composePlatform(image), root: 'rw', noNewPrivileges: 0 },
    { name: 'the chart', platform: chartPlatform, root: 'ro', noNewPrivileges: 1 },
  ])("runs the servers of $name, which commit the README's order", async ({ platform, root, noNewPrivileges }) => {
    const cluster = new Cluster(image, platform())
    await using site = await Site.start({}, { launcher: cluster.launcher() })
    for (const server of site.servers) await cluster.healthy(server)
    const { container, workload } = cluster.of(site.a)
    const status = await container.output(['cat', '/proc/1/status'])
    for (const line of [/^Uid:(\t1000){4}$/m, /^CapEff:\t0+$/m, `NoNewPrivs:\t${noNewPrivileges}`])
      expect(status).toMatch(line)
    expect(await container.output(['findmnt', '--noheadings', '--output', 'VFS-OPTIONS', '/'])).toMatch(`${root},`)

    await startServices(site, container)
    await expectOrdersToCommit(site)
    expect(await container.output(['verdict', 'status'])).toMatch(/^group main_\w+, led by /m)
    await expectBackups(container)

    // The server stops in time, and returns on its volume without a command, and with metrics.
    const { replica } = await site.a.status()
    container.signal('SIGTERM')
    expect(await comesTrue(() => !container.isRunning, 1_000 * workload.graceSeconds)).toBe(true)
    expect(await container.exited, container.lastLines).toBe(0)
    site.a.launcher = cluster.launcher((spec) => ({
      ...spec,
      command: undefined,
      environment: { ...spec.environment, OTEL_METRICS_EXPORTER: 'prometheus' },
    }))
    site.a.start()
    await site.a.ready()
    await cluster.healthy(site.a)
    expect(await site.a.status()).toMatchObject({ replica })
    const scrape = `fetch('http://${workload.dnsName}:9464/metrics').then((reply) => reply.text()).then(console.log)`
    expect(await site.desk.output([process.execPath, '--eval', scrape])).toMatch(/^verdict_/m)

    // Orders now need the restarted server. Without a majority, its health check fails.
    await site.b.stop()
    await expectOrdersToCommit(site)
    await site.c.stop()
    expect(await comesTrue(async () => !(await cluster.isHealthy(site.a)))).toBe(true)
  })
})
