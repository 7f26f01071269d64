import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { defineParticipant, operation } from '@verdict/participant'
import { type PostgresSession, postgres } from '@verdict/postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { Cluster } from '../../../infra/servers/cluster.ts'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import type { Member } from '../../../infra/servers/member.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { postgresPrograms, startPostgres } from '../../../infra/servers/postgres.ts'
import { cleanEnvironment, Guard, lineOf } from '../../../infra/servers/process.ts'
import { verdictArguments } from '../../../infra/servers/verdict.ts'
import { logIn } from '../../../packages/cli/test/console-login.ts'
import { verdictUnder } from '../../../packages/cli/test/replica/replica.ts'

// What an operator does with one server: commands, the console and backups.

const stack = new AsyncDisposableStack()
afterAll(() => stack.disposeAsync())

/** The beginning of a JWT, or the key in a secret. */
const credential = /eyJ[\w-]{20}|[\da-f]{64}/i

describe.skipIf(whyNoNatsServer() !== undefined)('one server', () => {
  let cluster: Cluster
  let server: Member
  let database: string
  let backups: string
  /** The variables of a person with a token, and of a shell on the server's machine. */
  const logins: Record<'token' | 'machine', Record<string, string>> = { token: {}, machine: {} }

  const tokenOf = async (...args: string[]) => (await verdictUnder(logins.machine, 'token', ...args)).out.trim()

  const service = (name: string) =>
    defineParticipant({
      name,
      resource: postgres({ connectionString: database }),
      operations: {
        touch: operation({
          input: z.number(),
          async run(_, { sql }: PostgresSession) {
            await sql.query('create table if not exists touched ()')
          },
        }),
      },
    })

  beforeAll(async () => {
    cluster = stack.use(await Cluster.create(['a']))
    server = cluster.member('a')
    backups = join(cluster.folder, 'backups')
    server.start({ args: ['--backups', join(cluster.folder, 'first-backups')] })
    database = stack.use(await startPostgres()).url
    await server.ready()
    logins.machine = { VERDICT_SECRET: cluster.secret, VERDICT_PEERS: `a=127.0.0.1:${server.port}` }
    logins.token = { VERDICT_NATS_URL: await tokenOf('ada', '--role', 'operator') }
    const serving = await service('orders').serve({ servers: await tokenOf('orders') })
    stack.defer(() => serving.stop())
    await using client = await connect({ servers: await tokenOf('shop', '--role', 'client'), owner: 'shop' })
    await client.transaction((tx) => tx.on<ReturnType<typeof service>>('orders').touch(1))
  })

  test('makes its first backup without an error', async () => {
    await server.says(/saved the group|could not be saved/)
    expect(JSON.stringify(server.log)).not.toContain('could not be saved')
  })

  test.each(['list orders', 'retry orders --failed'])(
    "verdict call %s is refused with a service's token",
    async (command) => {
      const login = { VERDICT_NATS_URL: await tokenOf('newsletter') }
      const { code, err } = await verdictUnder(login, 'call', ...command.split(' '))
      expect(code).not.toBe(0)
      expect(err).toContain('--role operator')
    },
  )

  describe.each(['token', 'machine'] as const)('with only the variables of the %s', (login) => {
    test.each([
      'status',
      'doctor',
      'hazards',
      'call list orders',
      'service list',
      'lock list',
      'setting set limit 5',
      'setting list',
      'election show',
      'group reconcile',
      'group upgrade',
    ])('verdict %s works', async (command) => {
      const { code, out, err } = await verdictUnder(logins[login], ...command.split(' '))
      expect({ code, err }, out).toEqual({ code: 0, err: '' })
      expect(out).not.toMatch(credential)
    })

    // The PostgreSQL from npm has no client programs.
    test.skipIf(!existsSync(join(postgresPrograms(), 'pg_dump')))('verdict backup works', async () => {
      const to = join(cluster.folder, `backup-${login}`)
      const store = ['--data-folder', join(server.data, 'a'), '--group-file', join(server.data, 'manifest.json')]
      const PATH = `${postgresPrograms()}:${process.env['PATH']}`
      const environment = { ...logins[login], PATH, ORDERS: database, VERDICT_DATA: server.data }
      const flags = ['--to', to, '--database', 'orders=ORDERS', ...(login === 'token' ? store : [])]
      expect(await verdictUnder(environment, 'backup', ...flags)).toMatchObject({ code: 0, err: '' })
      expect(readdirSync(to)).toEqual(['backup.json', 'group', 'orders.dump'])
    })

    test('the console shows the services, and no token', async () => {
      const child = spawn(
        process.execPath,
        [...verdictArguments, 'console', '--port', String((await cluster.createMember('console')).port)],
        {
          env: cleanEnvironment(logins[login]),
          stdio: ['ignore', 'pipe', 'inherit'],
        },
      )
      const guard = new Guard('KILL')
      guard.watch(child)
      onTestFinished(() => {
        child.kill()
        guard.release()
      })
      const [link] = await lineOf(child.stdout, /http:\S+/, 'the console')
      const { cookie, urlOf } = await logIn(link)
      const page = async (path = '/') => (await fetch(urlOf(path), { headers: { cookie } })).text()
      await expect.poll(() => page('/service')).toContain('orders')
      expect(`${await page()}${await page('/checks')}`).not.toMatch(/eyJ[\w-]{20}|verdict-secret/)
    })
  })

  test('a token under the name of another service fails with advice about tokens', async () => {
    const servers = await tokenOf('orders')
    const failures = [
      await service('stock')
        .serve({ servers, onEvent() {} })
        .catch(String),
      await connect({ servers, owner: 'stock' }).catch(String),
      (await verdictUnder({ VERDICT_NATS_URL: servers }, 'status', '--owner', 'stock')).err,
      (
        await verdictUnder(
          { VERDICT_NATS_URL: await tokenOf('board', '--role', 'tool') },
          'setting',
          'set',
          'limit',
          '6',
        )
      ).err,
    ]
    for (const failure of failures) {
      expect(failure).toMatch(
        /NATS does not let the token of (orders|board) .* `verdict token NAME( --role operator)?`/,
      )
      expect(failure).not.toMatch(/group permissions|password|set that name|eyJ/)
    }
  })

  test('the replica reports that it runs in a server', async () => {
    expect(await server.status()).toMatchObject({ isServer: true })
  })

  test('verdict status with the token of a service names the roles that may run it', async () => {
    const { code, err } = await verdictUnder({ VERDICT_NATS_URL: await tokenOf('orders') }, 'status')
    expect(code).toBe(4)
    expect(err).toMatch(/the token of orders .* `verdict token NAME --role operator`, or with `--role tool`/)
    expect(err).not.toMatch(/group permissions|`verdict token NAME`/)
  })

  test('reports a backup that fails, keeps accepting changes, and recovers without a restart', async () => {
    const blocked = join(cluster.folder, 'blocked')
    writeFileSync(blocked, '')
    await server.stop()
    server.start({ args: ['--backups', blocked, '--backup-every', '0.05'] })
    await server.says(/could not be saved/)
    await server.ready()
    const doctor = await verdictUnder(logins.token, 'doctor')
    expect(doctor).toMatchObject({ code: 1, out: expect.stringMatching(/The backups of the server a fail.*EEXIST/) })
    expect(await verdictUnder(logins.token, 'setting', 'set', 'limit', '7')).toMatchObject({ code: 0 })
    rmSync(blocked)
    await server.says(/saved the group/)
    expect((await verdictUnder(logins.token, 'status')).out).toMatch(/^Backups of a: last good backup \d+ \w+ ago$/m)
  })

  test('saves its group on a schedule, keeps its last backups and all foreign folders, and runs on a restored one', async () => {
    const { group } = await server.status()
    await verdictUnder(logins.token, 'setting', 'set', 'saved', '42')
    const own = (time: string) => `${group}-a-${time}`
    const foreign = ['notes', own('by-hand'), `${group}-a-b-20200101T000000Z`, 'main_aaaaaaaaaaaaa-a-20200101T000000Z']
    const outdated = [own('20200101T000000Z'), own('20200102T000000Z'), own('20200103T000000Z.draft-x')]
    for (const name of [...foreign, ...outdated]) mkdirSync(join(backups, name), { recursive: true })
    await server.stop()
    server.start({ args: ['--backups', backups, '--backup-every', '0.02', '--backups-kept', '2'] })
    const saved = () => readdirSync(backups).filter((name) => !foreign.includes(name) && !name.includes('.draft-'))
    const processes: string[] = []
    await expect
      .poll(
        () => {
          processes.push(
            ...execFileSync('ps', ['-eww', '-o', 'args'])
              .toString()
              .split('\n')
              .filter((line) => line.includes(cluster.folder) || line.includes('verdict-nats-')),
          )
          return outdated.filter((name) => existsSync(join(backups, name)))
        },
        { interval: 250 },
      )
      .toEqual([])
    await expect.poll(saved).toHaveLength(2)
    const shown = [server.log, processes, await server.status(), await server.readiness()]
    expect(JSON.stringify(shown)).not.toMatch(credential)
    await server.stop()
    expect(readdirSync(backups)).toEqual(expect.arrayContaining(foreign))

    const from = join(backups, saved().at(-1) ?? '')
    const restore = () => verdictUnder({}, 'group', 'restore', 'a', '--from', from, '--folder', server.data, '--yes')
    renameSync(join(server.data, 'a'), join(server.data, 'a-old'))
    const onUsedVolume = await restore()
    expect(onUsedVolume).toMatchObject({ code: 0, out: expect.stringMatching(/Start all servers.*group reconcile/s) })
    expect(onUsedVolume.out).not.toMatch(/NATS|--replica|group add/)

    server.wipe()
    expect(await restore()).toMatchObject({
      code: 0,
      out: expect.stringMatching(/If you run servers:.*Start all servers.*If you run replicas.* replica --replica a /s),
    })
    server.start()
    await server.ready()
    expect(await verdictUnder(logins.token, 'setting', 'get', 'saved')).toMatchObject({
      code: 0,
      out: expect.stringContaining('42'),
    })
  })
})

describe.skipIf(whyNoNatsServer() !== undefined)('--server-login', () => {
  const permissions = (...args: string[]) => verdictUnder({}, 'group', 'permissions', '--server-login', ...args)

  test('lets servers found and join a group at a NATS that was configured before', async () => {
    await using cluster = await Cluster.create(['a', 'b', 'c'])
    const { out } = await permissions('--operators', 'ops')
    await using nats = await startConfiguredNats(
      `NATS_PASSWORD_MAIN_SERVER: "first"\nNATS_PASSWORD_OPS: "second"\n${out}`,
    )
    const url = (login: string) => `nats://${login}@127.0.0.1:${nats.port}`
    await cluster.start({ environment: { VERDICT_OWN_NATS: url('main-server:first') } })
    expect(cluster.logs).not.toMatch(/does not let|started nats-server|:first/)
    const set = await verdictUnder(
      { VERDICT_NATS_URL: url('ops:second') },
      'setting',
      'set',
      'limit',
      '5',
      '--owner',
      'ops',
    )
    expect(set).toMatchObject({ code: 0, err: '' })
  })

  test.each([
    ['--clients', 'server'],
    ['--participants', 'main-server'],
    ['--replicas', 'n1'],
  ])('cannot be combined with %s %s', async (...args) => {
    expect(await permissions(...args)).toMatchObject({ code: 2, out: '' })
  })
})
