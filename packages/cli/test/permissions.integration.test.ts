import { mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect } from '@verdict/client'
import { groupIdOf, parseManifest } from '@verdict/coordinator'
import { defineParticipant, operation, type ParticipantEvent } from '@verdict/participant'
import { connectNats, type NatsStatus } from '@verdict/runtime'
import { memoryResource, type SimulatedSession } from '@verdict/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { type ConfiguredNats, startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { replicaInGroup } from '../../../infra/servers/verdict.ts'
import { tablesOf } from '../../../test/repository/tables.ts'
import type { GroupUsers } from '../src/commands/permissions.ts'
import { FakeGroup, manifest as fakeManifest } from './fake-group.ts'
import { releasedOutputs, shapeOf } from './reference.ts'
import { verdict, verdictUnder } from './replica/replica.ts'

const names = ['--participants', 'payments,stock', '--clients', 'checkout', '--tools', 'board', '--operators', 'ops']
const replicas = ['n1', 'n2', 'n3']

/** Prints them without a running group. */
const printed = (...args: readonly string[]) =>
  verdictUnder({ VERDICT_NATS_URL: 'nats://127.0.0.1:1' }, 'group', 'permissions', ...args)

const folder = mkdtempDisposableSync(join(tmpdir(), 'verdict-permissions-'))
const home = join(folder.path, 'group')
const manifest = join(home, 'manifest.json')
let configuration: string
let group: string

beforeAll(async () => {
  await verdict('group', 'init', '--name', 'main', '--replicas', replicas.join(','), '--folder', home)
  const { code, out, err } = await printed('--manifest', manifest, ...names)
  expect({ code, err }).toEqual({ code: 0, err: expect.stringContaining('original replicas are used') })
  configuration = out
  group = groupIdOf(parseManifest(readFileSync(manifest, 'utf8')))
})

afterAll(() => folder.remove())

test('prints the JSON that the reference documents', async () => {
  const { out } = await printed('--manifest', manifest, ...names, '--json')
  expect(shapeOf(JSON.parse(out))).toEqual(shapeOf(releasedOutputs['group permissions']))
})

test('prints a command of nsc for each user of a server in operator mode', async () => {
  const { out } = await printed('--manifest', manifest, ...names, '--for', 'nsc')
  const ops = `--allow-pub '.*verdict\\.v1\\.operate\\.\\*\\.ops' --allow-sub 'verdict\\.v1\\.ans\\.ops\\.>'`
  expect(out).toMatch(new RegExp(`^nsc add user --name ops ${ops}$`, 'm'))
  expect(out.trimEnd().split('\n')).toHaveLength(replicas.length + 5)
})

test('a service that also begins transactions is one user', async () => {
  const both = ['--participants', 'payments', '--clients', 'payments', '--json']
  const { out } = await printed('--manifest', manifest, ...both)
  const { users } = JSON.parse(out) as { users: { user: string; roles: string[] }[] }
  expect(users.at(-1)).toMatchObject({ user: 'payments', roles: ['participant', 'client'] })
})

test('a service with a long name gets the client role under the prefix with which it relays calls', async () => {
  const eu = 'payment-gateway-service-eu'
  const us = 'payment-gateway-service-us'
  const { out } = await printed('--manifest', manifest, '--participants', eu, '--clients', eu, '--json')
  const publish = expect.arrayContaining([expect.stringMatching(/\.payment-gateway-service-$/)])
  expect((JSON.parse(out) as GroupUsers).users.at(-1)).toMatchObject({ user: eu, publish })
  const shared = await printed('--manifest', manifest, '--participants', `${eu},${us}`, '--clients', eu)
  expect(shared).toMatchObject({ out: '', err: expect.stringContaining(`the same as those of ${us}`) })
})

test.each([
  [[], ['replica', 'operator']],
  [['--no-replica-operator'], ['replica']],
])(
  'with the flags %j a replica has the roles %j, and only operators may send operator commands',
  async (flags, roles) => {
    const rolesOf = (user: GroupUsers['users'][number]) => [...user.roles, ...(user.additionalRoles ?? [])]
    const { users } = JSON.parse(
      (await printed('--manifest', manifest, ...names, ...flags, '--json')).out,
    ) as GroupUsers
    expect(users.slice(0, replicas.length).map(rolesOf)).toEqual(replicas.map(() => roles))
    const operating = users.filter(({ publish }) => publish.some((subject) => subject.includes('.operate.')))
    expect(operating).toEqual(users.filter((user) => rolesOf(user).includes('operator')))
  },
)

test('reads the needed passwords from an edited file, and adds missing passwords to the file', async () => {
  const file = join(folder.path, 'passwords.conf')
  writeFileSync(file, '\ufeff# ours\r\nNATS_PASSWORD_MAIN_N1: "a # b"\r\nNATS_PASSWORD_GONE: "old"')
  const first = await printed('--manifest', manifest, ...names, '--passwords', file)
  expect(first.out).toMatch(/^NATS_PASSWORD_MAIN_N1: "a # b"\nNATS_PASSWORD_MAIN_N2: "[0-9a-f]{48}"$/m)
  expect(first.out).not.toContain('GONE')
  expect(first.err).toMatch(/has new passwords: NATS_PASSWORD_MAIN_N2, .*old passwords of these users stop working/)
  expect(readFileSync(file, 'utf8')).toMatch(
    /^# ours\r?\nNATS_PASSWORD_MAIN_N1: "a # b"\r?\nNATS_PASSWORD_GONE: "old"\nNATS/,
  )
  const again = await printed('--manifest', manifest, ...names, '--passwords', file)
  expect(again.out).toBe(first.out)
  expect(again.err).not.toContain('new passwords')
  expect(await printed('--manifest', manifest, '--passwords', folder.path)).toMatchObject({ code: 1, out: '' })
  expect(await printed('--manifest', manifest, '--passwords', file, '--for', 'nsc')).toMatchObject({ code: 2, out: '' })
})

test('prints the current replicas, including learners, with or without the manifest', async () => {
  const second = 'n2-3bcdfgh'
  const fourth = 'n4-3bcdfgh'
  const reports = { n1: { voters: ['n1', 'n3', second], learners: [fourth] } }
  const file = join(folder.path, 'fake.json')
  writeFileSync(file, JSON.stringify(fakeManifest))
  for (const known of [[], ['--manifest', file]]) {
    const { code, out, err } = await new FakeGroup({ leader: 'n1', reports }).run(
      'group',
      'permissions',
      '--json',
      ...known,
    )
    expect({ code, err }).toEqual({ code: 0, err: '' })
    const { users } = JSON.parse(out) as GroupUsers
    expect(users.map(({ user, publish }) => [user, publish[0]?.split('.')[4]])).toEqual([
      ['main-n1', 'n1'],
      ['main-n3', 'n3'],
      ['main-n2', second],
      ['main-n4', fourth],
    ])
  }
})

test('requires the manifest if a replica id contains only a part of the login name', async () => {
  const joined = `${'x'.repeat(24)}-3bcdfgh`
  const reports = { n1: { voters: ['n1', joined, 'n3'], learners: [] } }
  const { code, err } = await new FakeGroup({ leader: 'n1', reports }).run('group', 'permissions')
  expect({ code, err }).toEqual({
    code: 2,
    err: expect.stringContaining(`${joined} contains only the end of a longer name`),
  })
})

describe.skipIf(whyNoNatsServer() !== undefined)('a server with these permissions', () => {
  let nats: ConfiguredNats
  const login = (user: string): string => `nats://${user}:secret-of-${user}@127.0.0.1:${nats.port}`

  beforeAll(async () => {
    for (const [, user = '', variable = ''] of configuration.matchAll(/user: "(.*)"\n +password: \$(\w+)/g)) {
      vi.stubEnv(variable, `secret-of-${user}`)
    }
    nats = await startConfiguredNats(configuration)
    vi.unstubAllEnvs()
  })
  afterAll(() => nats[Symbol.asyncDispose]())

  test('allows everything that a group, its services, clients, tools and operators need', async () => {
    await using end = new AsyncDisposableStack()
    const processes = replicas.map((replica) =>
      end.use(replicaInGroup(home, replica, { VERDICT_NATS_URL: login(`main-${replica}`) })),
    )
    await Promise.all(processes.map((each) => each.start()))

    const events: ParticipantEvent[] = []
    const run = ({ cents }: { cents: number }, { table }: SimulatedSession) => table.add('cents', cents)
    const operations = { add: operation({ input: z.object({ cents: z.number() }), run }) }
    const define = (name: string) => defineParticipant({ name, resource: memoryResource({}), operations })
    const payments = define('payments')
    const stock = define('stock')
    for (const service of [payments, stock]) {
      end.use(await service.serve({ servers: login(service.name), onEvent: (event) => void events.push(event) }))
    }
    const client = end.use(await connect({ servers: login('checkout'), owner: 'checkout' }))
    const { value, receipt } = await client.transaction(async (tx) => [
      await tx.on<typeof payments>('payments').add({ cents: 5 }),
      await tx.on<typeof stock>('stock').add({ cents: -5 }),
    ])
    expect(value).toEqual([5, -5])
    expect(receipt.applied).toBe(true)
    expect(events.filter(({ kind }) => kind === 'failed')).toEqual([])

    const as = (owner: string) => ({ VERDICT_NATS_URL: login(owner), VERDICT_OWNER: owner })
    expect(await verdictUnder(as('board'), 'status')).toMatchObject({ code: 0, err: '' })
    const onePhase = await client.transaction((tx) => tx.on<typeof stock>('stock').add({ cents: 1 }))
    expect(await client.look(onePhase.receipt.id)).toMatchObject({ outcome: 'committed', onePhase: true })
    const shown = await verdictUnder(as('board'), 'txn', 'show', onePhase.receipt.id)
    expect(shown).toMatchObject({ code: 0, out: expect.stringMatching(/committed.*in one phase by stock/s) })
    const order = ['txn', 'abort', client.newId(), '--by', 'ops', '--because', 'a test', '--yes']
    expect(await verdictUnder(as('ops'), ...order)).toMatchObject({ code: 0, err: '' })
    const besideReplica = { VERDICT_NATS_URL: login('main-n1'), VERDICT_OWNER: 'replica' }
    expect(await verdictUnder(besideReplica, 'status')).toMatchObject({ code: 0, err: '' })
    const ordered = await verdictUnder(besideReplica, ...order.with(2, client.newId()))
    expect(ordered).toMatchObject({ code: 0, err: '' })
    expect(await verdictUnder(as('board'), ...order, '--timeout', '1')).not.toMatchObject({ code: 0 })

    const { VERDICT_OWNER: _, ...unnamed } = as('ops')
    const cure = expect.stringContaining(
      'sends requests as the owner cli. If the login belongs to another owner, set that name with --owner',
    )
    expect(await verdictUnder(unnamed, 'status')).toMatchObject({ code: 4, err: cure })
    const anew = await verdictUnder(as('ops'), 'group', 'permissions', ...names)
    expect(anew).toEqual({ code: 0, out: configuration, err: '' })

    const warnings = processes.flatMap(({ records }) => records.filter(({ level }) => Number(level) >= 40))
    expect(warnings.map(({ msg }) => msg)).toEqual(Array(2).fill('an operator requested an abort'))

    const narrow = await printed('--manifest', manifest, ...names, '--no-replica-operator')
    await nats.reconfigure(narrow.out)
    end.defer(() => nats.reconfigure(configuration))
    const refusal = { code: 4, err: expect.stringContaining('NATS does not let the user main-n1') }
    expect(await verdictUnder(besideReplica, ...order.with(2, client.newId()))).toMatchObject(refusal)
    expect(await verdictUnder(as('ops'), ...order.with(2, client.newId()))).toMatchObject({ code: 0, err: '' })
    const later = await client.submit([client.call<typeof payments>('payments').add({ cents: 1 })], {
      id: client.newId(),
    })
    expect(later.receipt).toMatchObject({ path: 'logged', applied: true })
  })

  const g = '<group>'
  const refused = [
    ['payments', 'votes for another service', 'publish', `vote.${g}.stock`],
    ['payments', 'sends an outcome', 'publish', `ctl.${g}.stock`],
    ['payments', 'requests a commit', 'publish', `group.${g}.payments`],
    ['payments', 'reads the calls of another service', 'subscribe', 'call.stock.*'],
    ['payments', 'reads the outcomes for another service', 'subscribe', `ctl.${g}.stock`],
    ['checkout', 'votes', 'publish', `vote.${g}.payments`],
    ['checkout', 'sends an outcome', 'publish', `ctl.${g}.payments`],
    ['checkout', 'commits in the name of another client', 'publish', `group.${g}.desk`],
    ['checkout', 'sends an operator command', 'publish', `operate.${g}.checkout`],
    ['checkout', 'reads the replies to another client', 'subscribe', 'ans.desk.>'],
    ['checkout', 'replies for a service', 'publish', 'ans.desk.x.p.payments'],
    ['checkout', 'sends as a replica', 'publish', `raft.${g}.n1.n2`],
    ['board', 'sends an operator command', 'publish', `operate.${g}.board`],
    ['board', 'begins a transaction', 'publish', 'call.payments.board'],
    ['ops', 'votes', 'publish', `vote.${g}.payments`],
    ['ops', 'sends a command in the name of another operator', 'publish', `operate.${g}.boss`],
    ['main-n1', 'sends as another replica', 'publish', `raft.${g}.n2.n3`],
    ['main-n1', 'votes for a service', 'publish', `vote.${g}.payments`],
    ['main-n1', 'reads the replies to clients', 'subscribe', 'ans.checkout.>'],
    ['stock', 'reads everything', 'subscribe', '>'],
  ] as const

  test('is tested for every refusal that the wire format lists', () => {
    const page = readFileSync(join(import.meta.dirname, '../../../docs/internals/wire.md'), 'utf8')
    const table = tablesOf({ text: page }).find(({ columns }) => columns[1] === 'NATS refuses when it')
    expect(table?.rows.flatMap(([, acts = '']) => acts.split('; '))).toEqual(refused.map(([, what]) => what))
  })

  test.each(refused)('refuses %s when it %s', async (user, _, act, subject) => {
    const refusals: string[] = []
    const onStatus = (status: NatsStatus): void => {
      if (status.kind === 'error') refusals.push(status.error.message)
    }
    await using bus = await connectNats({ servers: login(user), name: user, onStatus })
    const forbidden = `verdict.v1.${subject.replace(g, group)}`
    if (act === 'publish') bus.publish(forbidden, new Uint8Array(1))
    else bus.subscribe(forbidden, () => expect.unreachable())
    await bus.flush()
    await vi.waitFor(() => expect(refusals).toEqual([expect.stringContaining(forbidden)]))
  })

  test('needs no environment variables if the passwords are printed too', async () => {
    const file = join(folder.path, 'new.conf')
    const { out } = await printed('--manifest', manifest, ...names, '--passwords', file)
    const [, password = ''] = /^NATS_PASSWORD_STOCK: "(.*)"$/m.exec(readFileSync(file, 'utf8')) ?? []
    await using served = await startConfiguredNats(out)
    await using bus = await connectNats({ servers: `nats://stock:${password}@127.0.0.1:${served.port}`, name: 'stock' })
    await bus.flush()
  })

  test('admits a new user after a reload if the configuration file defines the password', async () => {
    const { out } = await printed('--manifest', manifest, ...names, '--replicas', [...replicas, 'n4-3bcdfgh'].join(','))
    const [, variable = ''] = /for example (\w+): "…"/.exec(out) ?? []
    await nats.reconfigure(`${variable.replace('N1', 'N4')}: "secret-of-main-n4"\n${out}`)
    await using bus = await connectNats({ servers: login('main-n4'), name: 'n4' })
    await bus.flush()
  })
})
