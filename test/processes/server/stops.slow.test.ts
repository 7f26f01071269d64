import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test, vi } from 'vitest'
import { Cluster } from '../../../infra/servers/cluster.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { shell, verdict } from '../../../infra/servers/verdict.ts'
import { Ledgers } from './ledgers.ts'

/** The wait of production, which is long enough to hear a service with a prepared branch. */
const fullWait = { args: ['--founding-wait', '20'] }

/** Waits until the server has stopped for this reason, in its log and in `/readyz`, and returns the message. */
async function expectStop(server: Member, reason: RegExp): Promise<string> {
  const message = await server.says(reason)
  expect(message).toMatch(/^This server needs an operator\./)
  expect(await server.readiness()).toEqual({ code: 503, text: expect.stringMatching(reason) })
  return message
}

/** Runs the restore that a message prints. */
async function restoreAsPrinted(message: string, backup = ''): Promise<void> {
  const [command] = /(mv \S+ \S+ && )?verdict group restore \S+ --from .*? --yes/.exec(message) ?? ['false']
  await shell(command.replace('BACKUP', backup))
}

async function save(cluster: Cluster, { data, name }: Member): Promise<string> {
  const to = join(cluster.folder, 'backup')
  const source = ['--data-folder', join(data, name), '--group-file', join(data, 'manifest.json')]
  // A replica writes its applied state with a delay, so the command refuses to save a group that has only just been
  // founded.
  await vi.waitFor(() => verdict({}, 'group', 'save', '--to', to, ...source))
  return to
}

async function loseVolumes(servers: readonly Member[]): Promise<void> {
  await Promise.all(servers.map((server) => server.kill()))
  for (const server of servers) server.wipe()
}

/** The same secret, made two hours earlier. */
function aged(secret: string): string {
  return secret.replace(/-(\d{10})-/, (_, seconds: string) => `-${Number(seconds) - 7_200}-`)
}

describe.skipIf(whyNoNatsServer() !== undefined)('a server that needs an operator', () => {
  test('an old secret founds no group until it is renewed, and its tokens stay valid', async () => {
    await using cluster = await Cluster.create(['a'])
    const server = cluster.member('a')
    cluster.secret = aged(cluster.secret)
    const tokens = await Promise.all([cluster.addressFor('north'), cluster.addressFor('south')])
    server.start()
    const message = await expectStop(server, /secret is over an hour old/)

    const [, renew = 'false'] = /`(verdict secret.*?)`/.exec(message) ?? []
    cluster.secret = await shell(renew, { VERDICT_SECRET: cluster.secret })
    expect(await server.stop()).toBe(0)
    await cluster.start()

    await using ledgers = new Ledgers()
    await ledgers.serve(...tokens)
    await ledgers.transfer()
    await ledgers.expectTransfers(1)
  })

  test('a server with an empty volume and an old secret continues once its group is restored', async () => {
    await using cluster = await Cluster.create(['a'])
    const server = cluster.member('a')
    await cluster.start()
    const { group } = await server.status()
    const backup = await save(cluster, server)
    await loseVolumes([server])
    server.start({ secret: aged(cluster.secret) })

    await restoreAsPrinted(await expectStop(server, /secret is over an hour old/), backup)

    await cluster.ready()
    expect(await server.status()).toMatchObject({ group })
  })

  test('empty servers found no group while a service holds a branch of an earlier one, and a restore finishes it', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    await cluster.start()
    await using ledgers = await Ledgers.start(cluster)
    await ledgers.transferHalfway()
    const backup = await save(cluster, cluster.member('a'))
    await loseVolumes(cluster.members)
    for (const server of cluster.members) server.start(fullWait)
    await cluster.member('a').says(/founds the group after it has listened/)
    await ledgers.serve()
    await expectStop(cluster.member('a'), /a service still uses the group/)

    await restoreAsPrinted(await expectStop(cluster.member('b'), /a service still uses the group/), backup)

    await cluster.ready()
    await ledgers.expectTransfers(1)
    await ledgers.transfer()
    await ledgers.expectTransfers(2)
  })

  test('an empty server founds a group once the service of the earlier group has stopped', async () => {
    await using cluster = await Cluster.create(['a'])
    const server = cluster.member('a')
    await cluster.start()
    const { group } = await server.status()
    await using ledgers = await Ledgers.start(cluster)
    await ledgers.transferHalfway()
    await loseVolumes([server])
    server.start(fullWait)
    await server.says(/founds the group after it has listened/)
    await ledgers.serve()
    await expectStop(server, /a service still uses the group/)

    await ledgers.stop()

    await cluster.ready()
    expect((await server.status()).group).not.toBe(group)
  })

  test('after two of three volumes are lost, a restore on the third keeps its decisions, and the others join', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    await cluster.start()
    await using ledgers = await Ledgers.start(cluster)
    await ledgers.transferHalfway()
    const lost = [cluster.member('a'), cluster.member('b')]
    await loseVolumes(lost)
    for (const server of lost) server.start()
    await expectStop(cluster.member('a'), /has no leader that could give it one/)

    await restoreAsPrinted(await expectStop(cluster.member('c'), /the group has no majority/))

    await cluster.ready()
    await ledgers.serve()
    await ledgers.expectTransfers(1)
    await ledgers.transfer()
    await ledgers.expectTransfers(2)
  })

  test('a store from before a restore stays out, and learns of the restore from a server that joined later', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    const [a, b, c] = [cluster.member('a'), cluster.member('b'), cluster.member('c')]
    const old = join(cluster.folder, 'old')
    await cluster.start()
    const backup = await save(cluster, a)
    await c.stop()
    cpSync(c.data, old, { recursive: true })
    await loseVolumes(cluster.members)
    await verdict({}, 'group', 'restore', 'a', '--from', backup, '--folder', a.data, '--yes')
    await cluster.start()
    await a.stop()
    await loseVolumes([c])
    cpSync(old, c.data, { recursive: true })

    c.start()

    await expectStop(c, /The store of b comes from the restore at 20.* The store of this server does not/)
    expect(b.said(/needs an operator/)).toBeUndefined()
  })

  test('a replaced server that was only cut off neither stops its successor nor reports a restore', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    const [a, b, old] = [cluster.member('a'), cluster.member('b'), cluster.member('c')]
    await cluster.start()
    const successor = await cluster.createMember('c')
    old.freeze()
    try {
      successor.start({ peers: [a, b, successor] })
      await successor.says(/^Voting as/)
    } finally {
      old.thaw()
    }

    await Promise.all([old, successor].map((server) => server.says(/Another running server is also named c/)))

    await successor.ready()
    for (const server of [a, b, old, successor]) expect(server.said(/restore|empty all/)).toBeUndefined()
  })

  test('a lone server on an old copy of its volume does not abort a committed transfer, and a restore finishes it', async () => {
    await using cluster = await Cluster.create(['a'])
    const server = cluster.member('a')
    const copy = join(cluster.folder, 'copy')
    await cluster.start()
    await server.stop()
    cpSync(server.data, copy, { recursive: true })
    await cluster.start()
    await using ledgers = await Ledgers.start(cluster)
    const count = await ledgers.transferUntilEpoch(2) // the copy is from epoch 1
    await ledgers.transferHalfway()
    await loseVolumes([server])
    cpSync(copy, server.data, { recursive: true })
    await cluster.start()
    await ledgers.serve()

    await restoreAsPrinted(await expectStop(server, /needs an operator.*the store is an old copy/))

    await cluster.ready()
    await ledgers.expectTransfers(count + 1)
  })

  test('a server with the volume of a different group stays out until it gets an empty one, and the others keep running', async () => {
    await using other = await Cluster.create(['c'])
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    await Promise.all([other.start(), cluster.start()])
    await using ledgers = await Ledgers.start(cluster)
    const server = cluster.member('c')
    await other.member('c').stop()
    await loseVolumes([server])
    cpSync(other.member('c').data, server.data, { recursive: true })
    server.start()
    await expectStop(server, /belong to different groups/)
    await ledgers.transfer()
    expect(await cluster.member('a').readiness()).toMatchObject({ code: 200 })

    await loseVolumes([server])
    server.start()

    await cluster.ready()
    await ledgers.expectTransfers(1)
  })

  test('servers with different peers found no group until the one with the wrong list is corrected', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    const [a, b, c] = [cluster.member('a'), cluster.member('b'), cluster.member('c')]
    a.start()
    b.start()
    c.start({ peers: [a, c, await cluster.createMember('d')] })
    await expectStop(a, /The server c has other names in --peers/)
    await expectStop(c, /has other names in --peers/)

    await c.stop()
    c.start()

    await cluster.ready()
  })

  test('a second server with the name of a running one neither joins nor replaces it', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    await cluster.start()
    const { voters } = await cluster.member('c').status()
    const twin = await cluster.createMember('c')
    twin.start({ peers: [cluster.member('a'), cluster.member('b'), twin] })
    await expectStop(twin, /Another running server is also named c/)
    await cluster.member('c').says(/Another running server is also named c/)

    await twin.stop()

    await cluster.ready()
    expect(await cluster.member('c').status()).toMatchObject({ voters })
  })
})
