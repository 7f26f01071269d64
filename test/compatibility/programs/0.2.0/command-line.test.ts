import { readFileSync, writeFileSync } from 'node:fs'
import { connect, defineParticipant, isLeaseLost, type Serving, type Verdict } from 'verdict'
import type {
  AddedReplica,
  ChangedGroup,
  GroupStatus,
  HazardList,
  MadeGroup,
  RestoredReplica,
  RunningDev,
  SavedGroup,
  ShownStore,
  ShownTransaction,
  UnaccountedTransactions,
} from 'verdict/cli'
import { lmdb } from 'verdict/lmdb'
import { memoryResource } from 'verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import {
  serving as isServing,
  type Running,
  startNats,
  startVerdict,
  temporaryFolder,
  verdict,
} from '../surroundings.ts'
import { rejection } from './shop.ts'

const folder = temporaryFolder()
const namespace = 'market'
const gate = { reached: Promise.withResolvers<void>(), open: Promise.withResolvers<void>() }
const stock = defineParticipant({
  name: 'stock',
  resource: lmdb({ path: `${folder.path}/stock`, durability: 'weak' }),
  operations: { put: (count: number, { store }) => store.put('mug', count) },
})
const slow = defineParticipant({
  name: 'slow',
  resource: memoryResource({}),
  operations: {
    async pass(who: string, { table }) {
      gate.reached.resolve()
      await gate.open.promise
      await table.put(who, 'passed')
    },
  },
})
type Services = { stock: typeof stock; slow: typeof slow }

let nats: Awaited<ReturnType<typeof startNats>>
let group: MadeGroup
const replicas = new Map<string, Running>()
let services: readonly Serving[] = []
let client: Verdict<Services>

/** Runs a command that has to end with this code, and returns what it prints for programs. */
async function command<T>(code: number, ...args: readonly string[]): Promise<T> {
  const done = await verdict([...args, '--json'], {
    VERDICT_NATS_URL: nats.url,
    VERDICT_NAMESPACE: namespace,
    VERDICT_OWNER: 'ops',
  })
  expect(done, args.join(' ')).toMatchObject({
    code,
    err: code === 0 ? expect.any(String) : expect.stringMatching(/^verdict: /),
  })
  return (done.out === '' ? undefined : JSON.parse(done.out)) as T
}

async function startReplica(name: string, manifest: string): Promise<void> {
  const place = ['--replica', name, '--group-file', manifest, '--data-folder', manifest.replace('manifest.json', name)]
  const how = ['--http-host', '127.0.0.1', '--http-port', '0', '--log-level', 'info', '--namespace', namespace]
  replicas.set(name, await startVerdict(['replica', ...place, ...how, '--servers', nats.url], {}, isServing))
}

const because = ['--by', 'alice', '--because', 'its machine is gone'] as const

beforeAll(async () => {
  nats = await startNats()
  const made = ['group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', `${folder.path}/main`]
  group = JSON.parse((await verdict([...made, '--json'])).out) as MadeGroup
  await startReplica('n1', group.manifest)
  // A group remembers the stores of services from the format on that its first leader raises it to.
  const { format } = JSON.parse(readFileSync(group.manifest, 'utf8')) as { readonly format: number }
  await vi.waitFor(
    async () => expect(await command<GroupStatus>(0, 'status')).toMatchObject({ replicas: [{ format }] }),
    { timeout: 20_000 },
  )
  const servers = nats.url
  services = await Promise.all([stock.serve({ servers, namespace }), slow.serve({ servers, namespace })])
  client = await connect<Services>({ servers, namespace, owner: 'shop' })
  await client.submit([client.call('stock').put(1)], { id: client.newId(), wait: 'applied' })
}, 60_000)
afterAll(async () => {
  await client.close()
  for (const each of services) await each.stop()
  for (const each of replicas.values()) await each.stop('SIGTERM')
  await nats.stop()
  folder[Symbol.dispose]()
}, 60_000)

test('a new group says how its replicas are started', () => {
  expect(group.replicas).toMatchObject([
    { replica: 'n1', start: expect.stringContaining('verdict replica --replica n1') },
  ])
})

test('a replica has health endpoints that say more when asked', async () => {
  const { address } = JSON.parse(replicas.get('n1')?.line ?? '') as { address: { port: number } }
  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${address.port}${path}`)
    return [response.status, await response.text()] as const
  }
  expect(await get('/livez?verbose')).toEqual([200, expect.stringMatching(/ok/)])
  expect(await get('/readyz?verbose')).toEqual([200, expect.stringMatching(/^ok leader: n1/m)])
  const [status, text] = await get('/status')
  expect(status).toBe(200)
  expect(JSON.parse(text)).toMatchObject({
    format: expect.any(Number),
    newestFormat: expect.any(Number),
    voters: ['n1'],
    learners: [],
  })
})

test('users of NATS are printed for a server, for nsc, and for programs', async () => {
  const parts = ['--participants', 'stock,slow', '--clients', 'shop', '--tools', 'looker', '--operators', 'ops']
  const asked = ['group', 'permissions', '--manifest', group.manifest, '--replicas', 'n1', ...parts]
  const users = await command<{ users: { user: string }[] }>(0, ...asked)
  expect(users).toMatchObject({ group: group.group, users: expect.any(Array) })
  expect(users.users.map(({ user }) => user).toSorted()).toEqual(['looker', 'main-n1', 'ops', 'shop', 'slow', 'stock'])
  expect(users.users[0]).toMatchObject({ roles: ['replica'], publish: expect.any(Array), subscribe: expect.any(Array) })
  const passwords = `${folder.path}/passwords`
  const forServer = await verdict([...asked, '--passwords', passwords])
  expect([forServer.code, (await verdict([...asked, '--for', 'nsc'])).code]).toEqual([0, 0])
  expect(forServer.out).toContain('authorization')
  expect(await verdict([...asked, '--passwords', passwords])).toMatchObject({ code: 0, out: forServer.out })
})

test('the tables of a service on PostgreSQL are printed', async () => {
  const [all, rights, wrong] = await Promise.all([
    verdict(['postgres', 'schema']),
    verdict(['postgres', 'schema', '--from', '3', '--role', 'clerk']),
    verdict(['postgres', 'schema', '--from', '99']),
  ])
  expect([all.code, rights.code, wrong.code]).toEqual([0, 0, 2])
  expect(all.out).toContain('create table')
  expect(rights.out).toContain('grant')
})

test('what is under way is listed, with those who have not voted', async () => {
  const calls = [client.call('slow').pass('anna'), client.call('stock').put(2)] as const
  const submitted = client.submit(calls, { wait: 'applied' })
  await gate.reached.promise
  const list = () =>
    command<{ underway: number; transactions: unknown[] }>(0, 'txn', 'list', '--under-way', '--group', 'main')
  await expect.poll(async () => (await list()).underway).toBe(1)
  expect(await list()).toMatchObject({
    group: group.group,
    transactions: [{ id: expect.any(String), ageMs: expect.any(Number), waitingFor: expect.arrayContaining(['slow']) }],
  })
  gate.open.resolve()
  const { receipt } = await submitted
  const shown = await command<ShownTransaction>(0, 'txn', 'show', receipt.id.toUpperCase())
  expect(shown).toMatchObject({ id: receipt.id, outcome: 'committed', settled: expect.any(Boolean) })
  // The group records a moment later that all have applied it.
  await expect.poll(() => command<ShownTransaction>(0, 'txn', 'show', receipt.id)).toMatchObject({ settled: true })
  expect(await command<HazardList>(0, 'hazards')).toMatchObject({ hazardous: 0, troubled: 0, troubles: [] })
  await command(5, 'txn', 'abort', receipt.id, ...because, '--yes')
  await command(3, 'txn', 'resolve', receipt.id, '--participant', 'stock', ...because, '--yes', '--gone')
  await command(3, 'txn', 'commit', client.newId(), ...because, '--yes', '--partly')
})

test('locks are listed, and taken from who has them', async () => {
  const lease = await client.lock('stock/recount')
  const { token } = lease
  const holders = [{ owner: 'shop', process: expect.any(String), token, ageMs: expect.any(Number), value: null }]
  const list = { group: group.group, locks: [{ name: 'stock/recount', holders, waiting: 0 }] }
  expect(await command(0, 'lock', 'list')).toEqual(list)
  expect(await command(0, 'lock', 'list', 'stock/recount')).toEqual(list)
  expect(await command(5, 'lock', 'end', 'stock/recount', ...because)).toMatchObject({
    name: 'stock/recount',
    holders,
    ended: false,
  })
  const end = ['lock', 'end', 'stock/recount', ...because, '--token', String(token), '--yes'] as const
  expect(await command(0, ...end)).toMatchObject({ ended: true })
  await command(3, ...end)
  expect(isLeaseLost(await rejection(lease.transaction((tx) => tx.on('stock').put(9))))).toBe(true)
})

test('leaders and instances are listed with what they say of themselves', async () => {
  const resign = new AbortController()
  const started = Promise.withResolvers<void>()
  const led = client.election<string>('billing').lead(
    async ({ signal }) => {
      started.resolve()
      if (!signal.aborted) await new Promise((resolve) => signal.addEventListener('abort', resolve))
    },
    { value: 'host-7', signal: resign.signal },
  )
  await started.promise
  const leader = {
    owner: 'shop',
    process: expect.any(String),
    token: expect.any(Number),
    ageMs: expect.any(Number),
    value: 'host-7',
  }
  expect(await command(0, 'election', 'show')).toEqual({
    group: group.group,
    elections: [{ name: 'billing', leader, waiting: 0 }],
  })
  await command(5, 'election', 'end', 'billing', ...because)
  resign.abort()
  await led
  await using _entry = await client.service('render').register('http://10.0.0.7')
  expect(await command(0, 'service', 'list', 'render')).toEqual({
    group: group.group,
    services: [{ name: 'render', instances: [{ ...leader, value: 'http://10.0.0.7' }] }],
  })
})

test('settings are read, changed as they were read, and watched', async () => {
  const place = { VERDICT_NATS_URL: nats.url, VERDICT_NAMESPACE: namespace }
  await command(3, 'setting', 'get', 'orders/routing')
  const set = await command<{ revision: number }>(
    0,
    'setting',
    'set',
    'orders/routing',
    '{ "shard": "a" }',
    '--expect',
    'absent',
  )
  const shown = { name: 'orders/routing', value: { shard: 'a' }, revision: expect.any(Number) }
  expect([set, await command(0, 'setting', 'get', 'orders/routing')]).toEqual([shown, shown])
  const watch = await startVerdict(['setting', 'watch', 'orders/routing', '--json'], place, /"a"/)
  await command(5, 'setting', 'set', 'orders/routing', '1', '--expect', '1')
  writeFileSync(`${folder.path}/routing.json`, '\uFEFF{ "shard": "b" }\n')
  await command(
    0,
    'setting',
    'set',
    'orders/routing',
    '--file',
    `${folder.path}/routing.json`,
    '--expect',
    String(set.revision),
  )
  expect(await client.setting('orders/routing').get()).toMatchObject({ value: { shard: 'b' } })
  await expect.poll(() => watch.lines.length, { timeout: 10_000 }).toBe(2)
  await watch.stop('SIGINT')
  expect(await command(0, 'setting', 'list')).toMatchObject({
    group: group.group,
    settings: [{ name: 'orders/routing' }],
  })
  await command(0, 'setting', 'delete', 'orders/routing')
  await command(3, 'setting', 'get', 'orders/routing')
})

test('a participant that moves to another store is let go from the one before', async () => {
  const moved = ['store', 'moved', 'stock', ...because] as const
  const store = { group: group.group, participant: 'stock', store: expect.stringContaining('LMDB') }
  expect(await command<ShownStore>(5, ...moved)).toMatchObject({ ...store, left: null })
  const left = { by: 'alice', as: 'ops', because: 'its machine is gone', at: expect.stringMatching(/Z$/) }
  expect(await command<ShownStore>(0, ...moved, '--yes')).toEqual({ ...store, left })
  await command(3, 'store', 'moved', 'nobody', ...because, '--yes')
})

test('replicas join, vote, lead, take the place of others, and leave', async () => {
  const there = `${folder.path}/there`
  const join = async (name: string): Promise<string> => {
    const added = await command<AddedReplica>(0, 'group', 'add', name, '--folder', there)
    expect(added).toMatchObject({
      group: group.group,
      manifest: `${there}/manifest.json`,
      dataFolder: `${there}/${name}`,
    })
    await startReplica(name, added.manifest)
    return added.replica
  }
  const second = await join('n2')
  expect(second).toMatch(/^n2-/)
  const change = (...args: readonly string[]) => command<ChangedGroup>(0, 'group', ...args)
  expect(await change('promote', 'n2', '--wait', '30')).toEqual({
    group: group.group,
    voters: ['n1', second],
    learners: [],
  })
  expect(await change('transfer', 'n2')).toMatchObject({ leader: second })
  const third = await join('n3')
  const status = await command<GroupStatus>(0, 'status', '--manifest', group.manifest, '--replicas', `n1,${second}`)
  const standing = status.replicas.map((one) => [one.replica, one.standing])
  expect(standing).toEqual(
    expect.arrayContaining([
      ['n1', 'voter'],
      [second, 'voter'],
      [third, 'learner'],
    ]),
  )
  expect(status.replicas.find(({ replica }) => replica === second)).toMatchObject({
    sessions: expect.any(Number),
    claims: expect.any(Number),
  })
  expect((await change('replace', 'n1', '--with', third, '--wait', '30')).voters.toSorted()).toEqual([second, third])
  expect((await change('remove', third)).voters).toEqual([second])
  await command(3, 'group', 'promote', 'n9')
  await client.submit([client.call('stock').put(3)], { id: client.newId() })
}, 120_000)

test('a group is saved while it runs, and begun again from that', async () => {
  const there = `${folder.path}/there`
  const from = ['--data-folder', `${there}/n2`, '--group-file', `${there}/manifest.json`]
  const save = ['group', 'save', ...from, '--max-age', '60', '--to', `${folder.path}/backup`]
  const saved = await command<SavedGroup>(0, ...save)
  expect(saved).toMatchObject({
    group: group.group,
    folder: `${folder.path}/backup`,
    lastDecision: expect.stringMatching(/Z$/),
  })
  const restore = ['group', 'restore', 'n1', '--from', `${folder.path}/backup`, '--folder', `${folder.path}/again`]
  await command(5, ...restore)
  const restored = await command<RestoredReplica>(0, ...restore, '--yes')
  expect(restored).toMatchObject({
    group: group.group,
    replica: expect.stringMatching(/^n1-/),
    lastDecision: saved.lastDecision,
  })
  const config = `${folder.path}/replica.json`
  const { manifest: groupFile, dataFolder } = restored
  const place = { replica: 'n1', groupFile, dataFolder, natsUrl: nats.url, namespace: 'elsewhere', httpPort: 0 }
  writeFileSync(config, JSON.stringify(place))
  replicas.set('restored', await startVerdict(['replica', '--config', config], {}, isServing))
  const args = ['group', 'reconcile', '--servers', nats.url, '--namespace', 'elsewhere', '--json']
  await expect.poll(async () => (await verdict(args)).code, { timeout: 20_000 }).toBe(0)
  const found = JSON.parse((await verdict(args)).out) as UnaccountedTransactions
  expect(found).toEqual({ group: group.group, unaccounted: [] })
}, 120_000)

test('for development one command runs all that services need', async () => {
  const dev = [
    'dev',
    '--json',
    '--broker',
    'own',
    '--port',
    '4333',
    '--replicas',
    '1',
    '--folder',
    `${folder.path}/dev`,
  ]
  const running = await startVerdict([...dev, '--group', 'toy', '--namespace', 'play', '--fresh'], {}, /^\{.*\}$/)
  const told = JSON.parse(running.line) as RunningDev
  expect(told).toMatchObject({
    broker: 'own',
    group: expect.stringMatching(/^toy_/),
    replicas: ['n1'],
    pid: expect.any(Number),
  })
  await using toy = await connect({ servers: told.url, group: 'toy', namespace: 'play', owner: 'shop' })
  expect(await toy.transaction(() => 'works')).toMatchObject({ value: 'works' })
  await toy.close()
  expect(await running.stop('SIGINT')).toBe(0)
})

test('help is printed for each command', async () => {
  const helps = await Promise.all([
    verdict(['help', 'setting', 'set']),
    verdict(['setting', 'set', '--help']),
    verdict(['help', 'nothing']),
  ])
  expect(helps.map(({ code }) => code)).toEqual([0, 0, 2])
  expect(helps[0]?.out).toBe(helps[1]?.out)
})
