/**
 * Each exchange of messages works between this checkout and the previous release. The server, the caller and the called
 * service take turns at running that release, so every two of them meet in both directions. Both command lines operate
 * each mix.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setCopyMark } from '@verdict/participant/internal'
import { postgres as postgresResource } from '@verdict/postgres'
import { participantName } from '@verdict/protocol'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Cluster, canRunServers } from '../../../infra/servers/cluster.ts'
import { type PostgresServer, postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { type Environment, Process } from '../../../infra/servers/process.ts'
import { query } from '../../../infra/servers/query.ts'
import { version } from '../../../packages/cli/src/version.ts'
import { checkOutPreviousRelease, currentRelease, type Release } from '../../hosts/release.ts'
import { commits, hasCommit, previousVersion } from './released-sources.ts'

type Name = 'orders' | 'stock'

const names = ['orders', 'stock'] as const
const signature = ['--by', 'alice', '--because', 'a test', '--yes']
const canRun = canRunServers() && hasCommit(commits[previousVersion])

describe.skipIf(!canRun).each(['server', ...names])(`%s runs ${previousVersion}`, { timeout: 180_000 }, (oldPart) => {
  const end = new AsyncDisposableStack()
  const services = {} as Record<Name, Process>
  const tokens = {} as Record<Name | 'operator', string>
  let cluster: Cluster
  let postgres: PostgresServer
  let old: Release

  const releaseOf = (part: string): Release => (part === oldPart ? old : currentRelease)
  const versionOf = (part: string): string => (part === oldPart ? previousVersion : version)
  const databaseOf = (name: Name) => ({ url: `postgres://postgres@127.0.0.1:${postgres.port}/${name}` })

  async function startService(name: Name): Promise<void> {
    const release = releaseOf(name)
    const environment = { ...release.env, DATABASE_URL: databaseOf(name).url, VERDICT_NATS_URL: tokens[name] }
    const service = new Process({ command: [...release.program('peer'), name], environment, ready: /^listening/ })
    end.defer(() => service.kill())
    services[name] = service
    await service.start()
  }

  async function step(name: string): Promise<unknown> {
    const port = (await services.orders.line(/^listening/)).split(' ').at(-1)
    return await (await fetch(`http://127.0.0.1:${port}/steps/${name}`)).json()
  }

  /** The services that have committed a note with this text. */
  async function holdersOf(text: string): Promise<Name[]> {
    const found = await Promise.all(
      names.map((name) => query(databaseOf(name), `select from note where text = '${text}'`)),
    )
    return names.filter((_, at) => found[at]?.length === 1)
  }

  async function run(release: Release, args: readonly string[], more: Environment = {}): Promise<string> {
    const environment = { ...release.env, VERDICT_NATS_URL: tokens.operator, ...more }
    const program = new Process({ command: [...release.verdict, ...args], environment }).spawn()
    await program.closed
    expect(await program.exited, program.lastLines).toBe(0)
    return program.lines.join('\n')
  }

  const json = async (release: Release, ...args: string[]) => JSON.parse(await run(release, [...args, '--json']))

  beforeAll(async () => {
    cluster = end.use(await Cluster.create(['a']))
    postgres = end.use(await startPostgres())
    old = checkOutPreviousRelease(join(cluster.folder, 'old'), commits[previousVersion])
    const server = releaseOf('server')
    // The group is older than the upgrade, so it has the format of the previous release.
    await cluster.start({ program: old.verdict.slice(1), environment: old.env })
    if (server !== old) {
      await cluster.member('a').stop()
      await cluster.start({ program: server.verdict.slice(1), environment: server.env })
    }
    tokens.operator = await cluster.addressFor('ops', '--role', 'operator')
    for (const name of names) {
      await query(postgres, `create database ${name}`)
      await query(databaseOf(name), 'create table note (text text)')
      await query(databaseOf(name), 'create table counter as select 0 as n')
      tokens[name] = await cluster.addressFor(name)
      await startService(name)
    }
  }, 180_000)
  afterAll(() => end.disposeAsync())

  test.each(['request', 'serializable', 'submit', 'lease'])('the step %s commits in both services', async (name) => {
    expect(await step(name)).toBe('committed')
    await expect.poll(() => holdersOf(name)).toEqual(names)
  })

  test('an operation calls another service', async () => {
    expect(await step('chain')).toBe('committed')
    await expect.poll(() => holdersOf('chain')).toEqual(['orders'])
  })

  test('a deferred call starts after the leader has confirmed its commit', async () => {
    expect(await step('defer')).toBe('committed')
    await expect.poll(() => holdersOf('deferred')).toEqual(['stock'])
    expect(services.stock.lines.join('\n')).not.toContain('has not confirmed')
  })

  test('a reader passes a prepared branch that the leader calls undecided', async () => {
    expect(await step('passUndecided')).toEqual(['committed', 'committed'])
  })

  test('the leader breaks a deadlock across both services', async () => {
    expect(await step('deadlock')).toEqual(['committed', 'deadlock'])
  })

  test('a snapshot with a raised pause reads both services', async () => {
    const rows = await Promise.all(names.map((name) => query(databaseOf(name), 'select from note')))
    expect(await step('snapshot')).toEqual(rows.map(({ length }) => length))
  })

  describe.each([previousVersion, version])('the command line of %s', (cliVersion) => {
    const cli = (): Release => (cliVersion === version ? currentRelease : old)

    test('shows the health of the services, the backups and the deadlock', async () => {
      const status = await json(cli(), 'status')
      expect(status).toMatchObject({
        replicas: [{ version: versionOf('server') }],
        services: names.map((name) => ({ name, instances: 1, versions: [versionOf(name)], database: 'ok' })),
        backups: [{ state: 'off' }],
        deadlocks: expect.any(Object),
      })
      expect(JSON.stringify(status)).not.toContain('unknown')
    })

    test('finds a transaction by its label, and shows it', async () => {
      const { transactions } = await json(cli(), 'txn', 'search', 'labelled order')
      expect(transactions).toMatchObject([{ outcome: 'committed' }])
      expect(await run(cli(), ['txn', 'show', transactions[0].id])).toContain('committed')
    })

    test('lists, retries and discards deferred calls by a filter', async () => {
      expect([await step('decline'), await step('decline')]).toEqual(['committed', 'committed'])
      const failed = () => query(databaseOf('stock'), "select from verdict.call where state = 'failed'")
      await expect.poll(failed).toHaveLength(2)
      const filter = ['stock', '--state', 'failed']
      expect((await json(cli(), 'call', 'list', ...filter)).calls).toHaveLength(2)
      expect(await json(cli(), 'call', 'retry', 'stock', '--failed')).toMatchObject({ retried: 2 })
      await expect.poll(failed).toHaveLength(2)
      expect(await json(cli(), 'call', 'discard', ...filter, ...signature)).toMatchObject({ discarded: 2, skipped: 0 })
      expect(await failed()).toEqual([])
    })

    test('reads the journals of all services', async () => {
      const reconciled = await json(cli(), 'group', 'reconcile', '--apply', ...signature)
      expect(reconciled).toMatchObject({ transactions: [], unread: [] })
    })

    test('checks a database for missing commits', async () => {
      const environment = { VERDICT_NATS_URL: tokens.stock, STOCK: databaseOf('stock').url }
      const output = await run(cli(), ['service', 'recover', 'stock', '--database', 'STOCK'], environment)
      expect(output).toMatch(/^Found 0 prepared transactions of stock/)
    })

    test('backs up the group and both databases', async () => {
      const to = join(cluster.folder, `backup-${cliVersion}`)
      const args = ['backup', '--to', to, '--max-pause', '1000', '--database', 'orders=ORDERS', 'stock=STOCK']
      await run(cli(), args, {
        ORDERS: databaseOf('orders').url,
        STOCK: databaseOf('stock').url,
        PATH: `${postgresPrograms()}:${process.env['PATH']}`,
        VERDICT_DATA: cluster.member('a').data,
        VERDICT_PEERS: cluster.environment['VERDICT_PEERS'] ?? '',
      })
      expect(JSON.parse(readFileSync(join(to, 'backup.json'), 'utf8')).dumps).toHaveLength(2)
    })
  })

  test.runIf(oldPart === 'stock')('the previous release obeys the mark of a copy until it is cleared', async () => {
    await services.stock.kill()
    const resource = postgresResource({ connectionString: databaseOf('stock').url })
    await resource.start({ participant: participantName('stock') })
    await setCopyMark(resource, true).finally(() => resource.stop())
    const starting = startService('stock')
    await services.stock.line(/separate copies/)
    expect(await step('request')).not.toBe('committed')
    const accept = ['store', 'accept', 'stock', '--database', 'STOCK', '--yes']
    expect(await run(currentRelease, accept, { STOCK: databaseOf('stock').url })).toMatch(/^Accepted/)
    await starting
    await expect.poll(() => step('request')).toBe('committed')
  })

  test('the locks of a killed caller are released long before its time limit', async () => {
    expect(await step('hang')).toBe('locked')
    await services.orders.kill()
    const free = () => query(databaseOf('stock'), 'select from counter for update skip locked')
    await expect.poll(free, { timeout: 15_000 }).toHaveLength(1)
  })

  test('a call of a service without an instance aborts as unreachable', async () => {
    await startService('orders')
    await services.stock.kill()
    expect(await step('chain')).toBe('unreachable')
  })
})
