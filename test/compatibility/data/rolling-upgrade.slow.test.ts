/**
 * An installation that the previous release has created is upgraded under load, rolled back, and upgraded again. No
 * order may fail.
 */
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { newestFormat } from '@verdict/coordinator/internal'
import type { GroupStatus } from 'verdict/cli'
import { expect, test } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { StartOptions } from '../../../infra/servers/member.ts'
import { startNats, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { type Environment, Process } from '../../../infra/servers/process.ts'
import { replicaEnvironment } from '../../../infra/servers/verdict.ts'
import { version } from '../../../packages/cli/src/version.ts'
import { ordersPerNotice } from '../../hosts/programs/notices.ts'
import { drawOf } from '../../hosts/programs/prizes.ts'
import { checkOutPreviousRelease, currentRelease, type Release } from '../../hosts/release.ts'
import { BusyShop } from './busy-shop.ts'
import { hasCommit, previousCommit, previousVersion } from './released-sources.ts'

const options = { timeout: 900_000 }

/** Runs a command of a release, and returns its output. */
async function verdict(release: Release, env: Environment, ...args: string[]): Promise<string> {
  const program = new Process({
    command: [...release.verdict, ...args],
    environment: { ...release.env, ...env },
  }).spawn()
  await program.closed
  expect(await program.exited, program.lastLines).toBe(0)
  return program.lines.join('\n')
}

async function expectReplicas(operator: Environment, expected: object): Promise<void> {
  const status = async (): Promise<GroupStatus> =>
    JSON.parse(await verdict(currentRelease, operator, 'status', '--json'))
  await expect.poll(status).toMatchObject({ replicas: [expected, expected, expected] })
}

/** Expects exactly one winner in each draw of serializable orders, and that the responses match the databases. */
async function expectOneWinnerOfEachDraw(shop: BusyShop): Promise<void> {
  const values = [...shop.responses.values()].map((body) => (body as { value: { id: number; hasWon?: boolean } }).value)
  const competitors = values.filter(({ hasWon }) => hasWon !== undefined).toSorted((one, other) => one.id - other.id)
  const winners = competitors.filter(({ hasWon }) => hasWon).map(({ id }) => id)
  expect(winners.length).toBeLessThan(competitors.length)
  expect(winners.map(drawOf)).toEqual([...new Set(competitors.map(({ id }) => drawOf(id)))])
  for (const [rest, service] of (['orders', 'stock'] as const).entries()) {
    const recorded = await shop.query<{ id: number }>(service, 'select id from prize order by id')
    expect(recorded.map(({ id }) => id)).toEqual(winners.filter((id) => id % 2 === rest))
  }
}

async function upgradeAndRollBack(shop: BusyShop, old: Release, replaceGroup: (release: Release) => Promise<void>) {
  await shop.startLoad()
  await replaceGroup(currentRelease)
  await shop.replaceServices(currentRelease)
  // The group goes back first, so that new services also run with old coordinators.
  await replaceGroup(old)
  await shop.replaceServices(old)
  await replaceGroup(currentRelease)
  await shop.replaceServices(currentRelease)
}

test.skipIf(whyNoNatsServer() !== undefined || !hasCommit(previousCommit))(
  `servers and services of ${previousVersion} are upgraded and rolled back with their volumes, tokens and backups`,
  options,
  async () => {
    await using end = new AsyncDisposableStack()
    const cluster = end.use(await Cluster.create(['a', 'b', 'c']))
    const old = checkOutPreviousRelease(join(cluster.folder, 'old'), previousCommit)
    const backupsOf = (release: Release) => join(cluster.folder, release === old ? 'old-backups' : 'new-backups')
    const serverOf = (release: Release): StartOptions => ({
      program: release.verdict.slice(1),
      environment: release.env,
      args: ['--backups', backupsOf(release), '--backup-every', '0.1'],
    })
    const firstLine = (text: string) => text.split('\n')[0] ?? ''
    cluster.secret = firstLine(await verdict(old, {}, 'secret'))
    const peers = cluster.members.map(({ name, port }) => `${name}=127.0.0.1:${port}`).join()
    const token = (...args: string[]) =>
      verdict(old, { VERDICT_SECRET: cluster.secret }, 'token', ...args, '--peers', peers).then(firstLine)
    const operator = { VERDICT_NATS_URL: await token('ops', '--role', 'operator') }
    const addresses = { orders: await token('orders', '--calls', 'stock'), stock: await token('stock') }
    await cluster.start(serverOf(old))
    await verdict(old, operator, 'setting', 'set', 'rate', '4711')
    const identities = async () =>
      (await Promise.all(cluster.members.map((server) => server.status()))).map(({ group, replica }) => [
        group,
        replica,
      ])
    const founded = await identities()
    const shop = await BusyShop.start(old, { programs: 'loopback', addresses }, end)

    await upgradeAndRollBack(shop, old, async (release) => {
      for (const server of cluster.members) {
        expect(await server.stop()).toBe(0)
        server.start(serverOf(release))
        await cluster.ready()
        await shop.expectOrders()
      }
      await expectReplicas(operator, { version: release === old ? previousVersion : version })
      // A server that could not use its store would have joined again under a new id.
      expect(await identities()).toEqual(founded)
    })
    await shop.audit()

    for (const [writer, reader] of [
      [currentRelease, old],
      [old, currentRelease],
    ] as const) {
      await Promise.all(cluster.members.map((server) => server.kill()))
      for (const server of cluster.members) server.wipe()
      const saved = readdirSync(backupsOf(writer)).filter((name) => /-a-\d+T\d+Z$/.test(name))
      const from = join(backupsOf(writer), saved.toSorted().at(-1) ?? 'no backup')
      const target = ['--folder', cluster.member('a').data, '--yes']
      await verdict(reader, {}, 'group', 'restore', 'a', '--from', from, ...target)
      await cluster.start({ ...serverOf(reader), args: [] })
      expect(await verdict(reader, operator, 'setting', 'get', 'rate')).toContain('4711')
    }
  },
)

test.skipIf(whyNoNatsServer() !== undefined || !hasCommit(previousCommit))(
  `idempotency keys, waiting deferred calls and serializable transactions survive an upgrade from ${previousVersion} and a rollback`,
  options,
  async () => {
    await using end = new AsyncDisposableStack()
    const cluster = end.use(await Cluster.create(['a', 'b', 'c']))
    const old = checkOutPreviousRelease(join(cluster.folder, 'old'), previousCommit)
    const serverOf = (release: Release): StartOptions => ({
      program: release.verdict.slice(1),
      environment: release.env,
    })
    await cluster.start(serverOf(old))
    const addresses = { orders: await cluster.addressFor('orders'), stock: await cluster.addressFor('stock') }
    const shop = await BusyShop.start(old, { programs: 'keyed', addresses }, end)
    const services = ['orders', 'stock'] as const
    const noticesOf = (service: 'orders' | 'stock', ids: readonly number[]): Promise<unknown> =>
      shop.query(service, `select id, writer <> runner as crossed from notice where id in (${ids.join()}) order by id`)
    const serializing: Release = { ...currentRelease, env: { SERIALIZABLE: '1' } }
    const replaceServers = async (release: Release): Promise<void> => {
      for (const server of cluster.members) {
        expect(await server.stop()).toBe(0)
        server.start(serverOf(release))
        await cluster.ready()
        await shop.expectOrders()
      }
    }
    const anchors = (): Promise<unknown> =>
      shop.query('stock', "select gid from pg_prepared_xacts where starts_with(gid, 'verdict-anchor_')")
    await shop.startLoad()

    // Serializable transactions run while the servers go back, and while they are upgraded for the second time.
    for (const [release, first] of [
      [serializing, 'servers'],
      [old, 'servers'],
      [serializing, 'services'],
    ] as const) {
      const firstId = shop.responses.size + 2 * ordersPerNotice
      await expect.poll(() => shop.responses.size).toBeGreaterThan(firstId + 3 * ordersPerNotice)
      const noticed = [...shop.responses.keys()].filter((id) => id % ordersPerNotice === 0)
      const waiting = noticed.filter((id) => id > firstId).toSorted((one, other) => one - other)
      for (const service of services) expect(await noticesOf(service, waiting)).toEqual([])

      if (first === 'servers') await replaceServers(release)
      // The service that sets the option is upgraded last, and goes back first.
      await shop.replaceServices(release, release === old ? services : services.toReversed())
      if (first === 'services') await replaceServers(release)
      if (release === old) expect(await anchors()).toEqual([])

      for (const service of services)
        await expect.poll(() => noticesOf(service, waiting)).toEqual(waiting.map((id) => ({ id, crossed: true })))
      for (const id of noticed)
        expect(await shop.send(id)).toEqual({ ...Object(shop.responses.get(id)), replayed: true })
    }

    await shop.audit()
    await expectOneWinnerOfEachDraw(shop)
    const all = [...shop.responses.keys()]
      .filter((id) => id % ordersPerNotice === 0)
      .toSorted((one, other) => one - other)
    for (const service of services) {
      await shop.query(service, 'insert into closed default values')
      await expect
        .poll(() => shop.query(service, 'select id from notice order by id'))
        .toEqual(all.map((id) => ({ id })))
    }
  },
)

test.skipIf(!hasCommit(previousCommit))(
  `replicas of ${previousVersion}, and services that are built from parts, are upgraded and rolled back`,
  options,
  async () => {
    await using end = new AsyncDisposableStack()
    const { path } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-upgrade-')))
    const { url } = end.use(await startNats())
    const [operator, folder, names] = [{ VERDICT_NATS_URL: url }, join(path, 'group'), ['n1', 'n2', 'n3']]
    const old = checkOutPreviousRelease(join(path, 'old'), previousCommit)
    await verdict(old, operator, 'group', 'init', '--name', 'main', '--folder', folder, '--replicas', names.join())
    const replicas = new Map<string, Process>()
    async function restart(name: string, release: Release): Promise<void> {
      await replicas.get(name)?.stop()
      const env = { ...release.env, ...operator, ...replicaEnvironment(folder, name), VERDICT_HTTP_PORT: '0' }
      const replica = new Process({ command: [...release.verdict, 'replica'], environment: env }).spawn()
      end.defer(() => replica.kill())
      replicas.set(name, replica)
      const { address } = JSON.parse(await replica.line(/"msg":"serving"/))
      await expect.poll(async () => (await fetch(`http://127.0.0.1:${address.port}/readyz`)).status).toBe(200)
    }
    await Promise.all(names.map((name) => restart(name, old)))
    const shop = await BusyShop.start(old, { programs: 'parts', addresses: { orders: url, stock: url } }, end)

    await upgradeAndRollBack(shop, old, async (release) => {
      for (const name of names) {
        await restart(name, release)
        await shop.expectOrders()
      }
      await expectReplicas(operator, { version: release === old ? previousVersion : version })
    })
    await verdict(currentRelease, operator, 'group', 'upgrade')
    await expectReplicas(operator, { format: newestFormat })
    await shop.expectOrders()
    await shop.audit()
  },
)
