import { mkdirSync, writeFileSync } from 'node:fs'
import type {
  GroupStatus,
  HazardList,
  InDoubtList,
  InDoubtTransaction,
  MadeGroup,
  ReplicaStatus,
  ShownTransaction,
  UpgradedGroup,
} from '@verdict/cli'
import { connect, isCommittedWithHazards, type Verdict } from '@verdict/client'
import { defineParticipant, operation, type Serving } from '@verdict/participant'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { Ledger, type LedgerSession, ledgerResource } from './ledger.ts'
import { runReplica, startNats, startReplica, temporaryFolder, verdict } from './surroundings.ts'

const post = operation({
  input: z.number(),
  run: (cents, { ledger }: LedgerSession) => ledger.add('till', cents),
})
const ledgers = { payments: new Ledger(), orders: new Ledger() }
const define = (name: keyof typeof ledgers) =>
  defineParticipant({ name, resource: ledgerResource(ledgers[name]), operations: { post } })
type Bank = ReturnType<typeof define>

const folder = temporaryFolder()
const namespace = 'town'
let nats: Awaited<ReturnType<typeof startNats>>
let group: MadeGroup
let replica: Awaited<ReturnType<typeof startReplica>>
let client: Verdict
let serving: readonly Serving[]
/** One committed everywhere, one that orders lost, and one that nobody has asked to commit. */
let [committed, lost, unknown] = ['', '', '']

const ask = (...args: readonly string[]) => verdict([...args, '--servers', nats.url, '--namespace', namespace])
const read = <T>({ out }: { readonly out: string }): T => JSON.parse(out) as T
const decision = ['--by', 'alice', '--because', 'counted the till']

beforeAll(async () => {
  nats = await startNats()
  const made = await verdict([
    'group',
    'init',
    ...['--name', 'main', '--replicas', 'n1', '--folder', `${folder.path}/main`, '--retention-minutes', '30', '--json'],
  ])
  expect(made).toMatchObject({ code: 0, err: '' })
  group = read<MadeGroup>(made)
  replica = await startReplica({
    VERDICT_REPLICA: 'n1',
    VERDICT_GROUP_FILE: group.manifest,
    VERDICT_DATA_FOLDER: group.replicas[0]?.dataFolder ?? '',
    VERDICT_NATS_URL: nats.url,
    VERDICT_NAMESPACE: namespace,
    VERDICT_HTTP_HOST: '127.0.0.1',
    VERDICT_HTTP_PORT: '0',
    VERDICT_LOG_LEVEL: 'info',
  })
  const names = ['payments', 'orders'] as const
  serving = await Promise.all(names.map((name) => define(name).serve({ servers: nats.url, namespace })))
  client = await connect({ servers: [nats.url], owner: 'checkout', namespace })
  const pay = () =>
    client.submit(
      names.map((name) => client.call<Bank>(name).post(1)),
      { wait: 'applied' },
    )
  committed = (await pay()).receipt.id
  ledgers.orders.isForgetful = true
  const error: unknown = await pay().catch((found: unknown) => found)
  if (!isCommittedWithHazards(error)) throw error
  lost = error.id
  unknown = client.newId()
}, 60_000)
afterAll(async () => {
  await client.close()
  await Promise.all(serving.map((each) => each.stop()))
  await nats.stop()
  folder[Symbol.dispose]()
})

test('a new group names its manifest and its stores', () => {
  const { path } = folder
  expect(group).toMatchObject({
    group: expect.stringMatching(/^main_[a-z2-7]{13}$/),
    manifest: `${path}/main/manifest.json`,
    replicas: [{ replica: 'n1', dataFolder: `${path}/main/n1` }],
  })
})

test('the state of a group and of its transactions is read by people, and by programs', async () => {
  const [status, byManifest, shown, listed, hazards] = await Promise.all([
    ask('status', '--group', 'main', '--json', '--timeout', '10'),
    ask('status', '--manifest', group.manifest, '--owner', 'ops'),
    ask('txn', 'show', committed, '--json'),
    ask('txn', 'list', '--in-doubt', '--group', 'main', '--json'),
    ask('hazards', '--group', 'main', '--json'),
  ])
  for (const { code, err } of [status, byManifest, shown, listed, hazards])
    expect({ code, err }).toEqual({ code: 0, err: '' })
  const { replicas, ...rest } = read<GroupStatus>(status)
  const [first]: readonly ReplicaStatus[] = replicas
  expect(rest).toMatchObject({ group: group.group, leader: 'n1' })
  const numbers = ['term', 'lastIndex', 'commitIndex', 'appliedIndex', 'epoch', 'horizon', 'unsettled', 'underway']
  const more = ['hazardous', 'troubles', 'oldestMs', 'format', 'newestFormat']
  expect(first).toMatchObject({
    replica: 'n1',
    answered: true,
    role: 'leader',
    leader: 'n1',
    version: expect.any(String),
    ...Object.fromEntries([...numbers, ...more].map((name) => [name, expect.any(Number)])),
  })
  expect(byManifest.out).toContain(`group ${group.group}, led by n1`)

  const transaction: ShownTransaction = read(shown)
  expect(transaction).toMatchObject({
    id: committed,
    recorded: true,
    outcome: 'committed',
    settled: expect.any(Boolean),
    decidedAt: expect.stringMatching(/^20..-.*Z$/),
    actor: { kind: 'owner', name: null, as: null },
    reason: null,
    hazards: [],
    digest: expect.any(String),
    traceparent: null,
    branches: [
      { participant: 'orders', vote: 'prepared', instance: expect.any(String) },
      { participant: 'payments', vote: 'prepared', instance: expect.any(String) },
    ],
  })
  const list: InDoubtList = read(listed)
  const waiting: InDoubtTransaction | undefined = list.transactions.find(({ id }) => id === lost)
  expect(list).toMatchObject({ group: group.group, unsettled: expect.any(Number) })
  expect(waiting).toMatchObject({
    outcome: 'committed',
    decidedAt: expect.any(String),
    ageMs: expect.any(Number),
    waitingFor: expect.arrayContaining(['orders']),
    hazards: 1,
  })
  const found: HazardList = read(hazards)
  expect(found).toMatchObject({ group: group.group, hazardous: 1, troubles: expect.any(Array) })
  expect(found.hazards).toMatchObject([
    {
      id: lost,
      outcome: 'committed',
      decidedAt: expect.any(String),
      ageMs: expect.any(Number),
      participant: 'orders',
      kind: 'effects-lost',
      note: expect.any(String),
    },
  ])
})

test('exit codes say what came of a command', async () => {
  const codes = await Promise.all([
    verdict(['--version']),
    verdict(['txn', 'resolve', '--help']),
    verdict(['group', 'init', '--name', 'main', '--replicas', 'n1', '--folder', `${folder.path}/main`]),
    verdict(['status', '--no-such-option']),
    verdict(['txn', 'show', 'no-id']),
    ask('txn', 'show', unknown, '--json'),
    verdict(['status', '--servers', 'nats://127.0.0.1:1', '--timeout', '0.5']),
    verdict(['hazards', '--timeout', '0.5'], { VERDICT_NATS_URL: nats.url, VERDICT_NAMESPACE: 'void' }),
    ask('txn', 'abort', committed, ...decision),
    ask('txn', 'abort', committed, ...decision, '--yes'),
    ask(
      'txn',
      'abort',
      unknown.replace(/^main_.{13}/, `main_${'a'.repeat(13)}`),
      ...decision,
      '--yes',
      '--timeout',
      '0.5',
    ),
  ])
  expect(codes.map(({ code }) => code)).toEqual([0, 0, 1, 2, 2, 3, 4, 4, 5, 5, 6])
  expect(read(codes[5])).toMatchObject({ id: unknown, recorded: false, found: 'none' })
})

test('operators retry, resolve, abort and upgrade', async () => {
  expect(await ask('txn', 'retry', lost, '--json')).toMatchObject({ code: 0 })
  const resolved = await ask(
    'txn',
    'resolve',
    lost,
    '--participant',
    'orders',
    ...decision,
    '--yes',
    '--json',
    '--owner',
    'ops',
  )
  expect(resolved.code).toBe(0)
  const resolution = { by: 'alice', as: 'ops', because: 'counted the till', at: expect.any(String) }
  expect(read<ShownTransaction>(resolved)).toMatchObject({ hazards: [{ participant: 'orders', resolved: resolution }] })
  const aborted = await ask('txn', 'abort', unknown, ...decision, '--yes', '--json')
  expect(aborted.code).toBe(0)
  expect(read<ShownTransaction>(aborted)).toMatchObject({
    outcome: 'aborted',
    actor: { kind: 'operator', name: 'alice', as: 'cli' },
    reason: { code: 'operator-aborted', message: 'counted the till', retryable: expect.any(Boolean) },
  })
  await expect(client.submit([client.call<Bank>('orders').post(1)], { id: unknown })).rejects.toMatchObject({
    code: 'transaction-aborted',
    recorded: true,
  })
  const upgraded = await ask('group', 'upgrade', '--group', 'main', '--json')
  expect(upgraded.code).toBe(0)
  const { before, format }: UpgradedGroup = read(upgraded)
  expect(format).toBeGreaterThanOrEqual(before)
})

test('a replica does not start on what it cannot use, and says so by its exit code', async () => {
  const empty = `${folder.path}/empty`
  mkdirSync(empty)
  const config = `${folder.path}/n1.json`
  const file = { replica: 'n1', groupFile: group.manifest, dataFolder: empty, natsUrl: nats.url, namespace }
  writeFileSync(config, JSON.stringify({ ...file, httpHost: '127.0.0.1', httpPort: 0, logLevel: 'warn' }))
  const codes = await Promise.all([
    runReplica({ VERDICT_CONFIG: config, VERDICT_REPLICA: 'n9' }),
    runReplica({ VERDICT_CONFIG: config }),
  ])
  expect(codes.map(({ code }) => code)).toEqual([2, 1])
})

test('a replica answers whether it lives, is ready and how it is, and stops when it is asked to', async () => {
  const { address, lines } = replica
  const get = async (path: string) => {
    const response = await fetch(`http://127.0.0.1:${address.port}${path}`)
    return { code: response.status, body: await response.text() }
  }
  expect(await get('/livez')).toEqual({ code: 200, body: 'ok\n' })
  expect(await get('/readyz')).toEqual({ code: 200, body: 'ok\n' })
  expect((await get('/readyz?verbose')).body).toContain('ok leader: n1 in term')
  expect((await get('/else')).code).toBe(404)
  expect(JSON.parse((await get('/status')).body)).toMatchObject({
    group: group.group,
    replica: 'n1',
    role: 'leader',
    leader: 'n1',
    term: expect.any(Number),
    commitIndex: expect.any(Number),
    appliedIndex: expect.any(Number),
    epoch: expect.any(Number),
    unsettled: expect.any(Number),
    hazardous: expect.any(Number),
    inDoubt: expect.any(Array),
    withHazards: expect.any(Array),
    troubles: expect.any(Array),
  })
  expect(await replica.stop()).toBe(0)
  expect(lines.at(0)).toMatchObject({
    name: 'coordinator',
    replica: 'n1',
    level: expect.any(Number),
    msg: expect.any(String),
  })
})
