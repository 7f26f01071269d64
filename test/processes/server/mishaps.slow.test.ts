import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import type { Member, StartOptions } from '../../../infra/servers/member.ts'
import { verdict } from '../../../infra/servers/verdict.ts'
import { type Ended, verdictUnder } from '../../../packages/cli/test/replica/replica.ts'
import { Mishaps, type Site } from '../changing/mishaps.ts'
import { documentedCommands } from '../end-to-end/documented-commands.ts'
import { Banks } from './fleet-banks.ts'

// The procedures for servers, each under load and with `Mishaps`. Their steps are interrupted and repeated.

const patience = { timeout: 60_000, interval: 500 }
const [[, ...reconcile] = []] = documentedCommands('reconcile')

const run = (cluster: Cluster, ...words: string[]): Promise<Ended> => verdictUnder(cluster.environment, ...words)
const statusOf = async (cluster: Cluster): Promise<string> => (await run(cluster, 'status')).out

async function startSystem(
  stack: AsyncDisposableStack,
  names: readonly string[],
  options?: (name: string) => StartOptions,
) {
  const cluster = stack.use(await Cluster.create(names))
  const banks = stack.use(await Banks.create(cluster))
  for (const server of cluster.members) server.start(options?.(server.name))
  await cluster.ready()
  await banks.deploy()
  const site: Site = {
    folder: cluster.folder,
    addressFor: (name) => cluster.addressFor(name),
    status: () => statusOf(cluster),
  }
  return { cluster, banks, site }
}

/** The first start is killed as soon as its NATS runs. */
async function startTwice(server: Member, options?: StartOptions): Promise<void> {
  server.start(options)
  await server.says(/started nats-server/)
  await server.kill()
  server.start(options)
}

async function restartAll(cluster: Cluster, secret = cluster.secret): Promise<void> {
  cluster.secret = secret
  for (const server of cluster.members) {
    await server.stop()
    await startTwice(server)
    await server.ready()
  }
}

async function loseVolumes({ members }: Cluster): Promise<void> {
  await Promise.all(members.map((server) => server.kill()))
  for (const server of members) server.wipe()
}

describe.skipIf(!canRunServers())('with mishaps', { timeout: 400_000 }, () => {
  test('rolling restarts rotate the secret, and the status names who still has an old token', async () => {
    await using stack = new AsyncDisposableStack()
    const { cluster, banks, site } = await startSystem(stack, ['a', 'b', 'c'])
    const mishaps = stack.use(await Mishaps.begin(site))
    const old = cluster.secret
    const next = await verdict({ VERDICT_SECRET: old }, 'secret', '--rotate')
    await restartAll(cluster, `${old},${next}`)
    await banks.deploy()
    await expect.poll(() => site.status(), patience).toMatch(/old secret is still used by west\./)
    await mishaps.startDatabase()
    await mishaps.start('west')
    await expect.poll(() => site.status(), patience).not.toMatch(/old secret/)
    await restartAll(cluster, `${next},${old}`)
    await restartAll(cluster, next)
    await mishaps.end()
    await banks.commitsContinue()
    await banks.expectBalancedBooks()
  })

  test('a group grows to three servers, and shrinks to one', async () => {
    await using stack = new AsyncDisposableStack()
    const { cluster, banks, site } = await startSystem(stack, ['b'])
    const mishaps = stack.use(await Mishaps.begin(site))
    const [first, added] = [cluster.member('b'), [await cluster.createMember('a'), await cluster.createMember('c')]]
    cluster.members = [...added, first]
    for (const server of added) await startTwice(server)
    await first.stop()
    await startTwice(first)
    await cluster.ready()
    await banks.deploy()

    cluster.members = [first]
    await first.stop()
    await startTwice(first)
    await expect.poll(async () => (await first.readiness()).code, patience).toBe(200)
    for (const server of added) {
      const { replica = '' } = await server.status()
      const remove = async (): Promise<unknown> => {
        await run(cluster, 'group', 'remove', replica)
        return (await first.status()).voters
      }
      await expect.poll(remove, patience).not.toContain(replica)
      await remove()
    }
    await Promise.all(added.map((server) => server.stop()))
    await banks.deploy()
    await mishaps.end()
    await banks.expectBalancedBooks()
  })

  test('a machine is replaced, and refuses a revoked token although its own list is empty', async () => {
    await using stack = new AsyncDisposableStack()
    const { path } = stack.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-revoked-')))
    const list = (name: string, text: string): StartOptions => {
      writeFileSync(join(path, name), text)
      return { args: ['--revoked', join(path, name)] }
    }
    const { cluster, banks, site } = await startSystem(stack, ['a', 'b', 'c'], (name) => list(name, ''))
    const mishaps = stack.use(await Mishaps.begin(site))
    const replaced = cluster.member('c')
    const token = await cluster.addressFor('bob', '--role', 'operator', '--peers', replaced.peer)
    const asBob = (): Promise<Ended> => verdictUnder({ VERDICT_NATS_URL: token }, 'status')
    const refusal = { code: 4, err: expect.stringContaining('rejected the token') }
    const line = `bob ${new Date().toISOString()}\n`
    list('a', line + line)
    await expect.poll(asBob, patience).toMatchObject(refusal)

    await replaced.kill()
    replaced.wipe()
    await startTwice(replaced, list('c', ''))
    await replaced.says(/started nats-server/)
    expect(await asBob()).toMatchObject(refusal)
    await replaced.ready()
    expect(replaced.said(/applied the revoked tokens/), 'it has started with the list').toBeUndefined()
    await expect
      .poll(() => site.status(), patience)
      .toMatch(/different lists of revoked tokens: a has 1, b has 0, c has 0/)
    list('a', '')
    await expect.poll(asBob, patience).toMatchObject({ out: expect.stringContaining('led by') })
    await mishaps.end()
    await banks.commitsContinue()
    await banks.expectBalancedBooks()
  })

  test('a restored group does not abort a transfer that a service without its database has committed', async () => {
    await using stack = new AsyncDisposableStack()
    const { cluster, banks, site } = await startSystem(stack, ['a'])
    const server = cluster.member('a')
    const backup = join(cluster.folder, 'backup')
    const store = ['--data-folder', server.store, '--group-file', join(server.data, 'manifest.json')]
    const mishaps = stack.use(await Mishaps.begin(site, () => run(cluster, 'group', 'save', '--to', backup, ...store)))
    await banks.whileSettled(() => loseVolumes(cluster))
    const restore = ['group', 'restore', 'a', '--from', backup, '--folder', server.data, '--yes']
    expect([(await run(cluster, ...restore)).code, (await run(cluster, ...restore)).code]).toEqual([0, 1])
    await startTwice(server)
    await server.ready()
    await mishaps.start('east')
    await expect
      .poll(() => run(cluster, ...reconcile, '--abort-unapplied'), patience)
      .toMatchObject({ code: 1, out: expect.stringMatching(/^leave .* held by east\n +west cannot read its database/) })
    await mishaps.startDatabase()
    await mishaps.expectTransfer()
    await expect.poll(() => run(cluster, ...reconcile), patience).toMatchObject({ code: 0 })
    await banks.commitsContinue()
    await banks.expectBalancedBooks()
  })

  test('a new group finishes the branch of a lost one, once the journal of its other service is read', async () => {
    await using stack = new AsyncDisposableStack()
    const { cluster, banks, site } = await startSystem(stack, ['a'])
    const mishaps = stack.use(await Mishaps.begin(site))
    await banks.whileSettled(async () => {
      await loseVolumes(cluster)
      await banks.stop()
      await mishaps.stop()
      cluster.secret = await verdict({ VERDICT_SECRET: cluster.secret }, 'secret', '--renew')
      await startTwice(cluster.member('a'))
      await cluster.ready()
    })
    await banks.deploy()
    await mishaps.start('east')
    expect(await run(cluster, ...reconcile, '--abort-unapplied')).toMatchObject({
      code: 1,
      out: expect.stringMatching(/^leave /),
    })
    await mishaps.startDatabase()
    await mishaps.start('west')
    expect(await run(cluster, ...reconcile)).toMatchObject({
      code: 0,
      out: expect.stringContaining('west has committed it'),
    })
    await mishaps.expectTransfer()
    expect(await run(cluster, ...reconcile)).toMatchObject({
      code: 0,
      out: expect.stringContaining('No transaction is waiting'),
    })
    await banks.expectBalancedBooks()
  })
})
