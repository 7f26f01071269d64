import { groupIdOf, lastDecidedAtMs, makeManifest, restoreGroup, startCoordinator } from 'verdict/coordinator'
import {
  copyLmdbStore,
  type FollowerStatus,
  identifyLmdbStore,
  initLmdbStore,
  type LmdbStoreOptions,
  type MembershipChange,
  openLmdbStore,
  type RaftEvent,
  type RaftSettings,
  type ReplicaId,
  type StateMachine,
  startReplica,
  succeedLmdbStore,
} from 'verdict/raft'
import {
  connectNats,
  type NatsAccess,
  natsAccess,
  natsVariables,
  noopBus,
  systemClock,
  systemRandom,
  type World,
} from 'verdict/runtime'
import { startInProcess } from 'verdict/testing'
import { expect, test } from 'vitest'
import { startNats, temporaryFolder } from '../surroundings.ts'
import { rejection } from './shop.ts'

/** By what code it fails. */
const codeOf = async (running: Promise<unknown>): Promise<unknown> => Object(await rejection(running)).code

const text = (bytes: Uint8Array | undefined) => new TextDecoder().decode(bytes)

/** Keeps the last word, and takes none that is empty. */
const lastWord: StateMachine<string> = {
  checkCommand(command) {
    if (command.length === 0) throw new RangeError('a word has letters')
  },
  apply(space, _, command) {
    space.put('word', command)
    return text(command)
  },
}

const [a, b, c] = ['a', 'b', 'c'] as ReplicaId[]
const settings: RaftSettings = {
  ...{ heartbeatMs: 20, maxRestMs: 100, electionTimeoutMinMs: 200, electionTimeoutMaxMs: 400, silentFollowerMs: 5_000 },
  ...{ maxEntriesPerAppend: 1_024, maxAppendBytes: 2 ** 18, maxAppendsInFlight: 4, maxUncommittedEntries: 16_384 },
  ...{ maxUncommittedBytes: 2 ** 24, maxUnflushedBytes: 2 ** 26, maxReadsWaiting: 16_384, maxPromotionLag: 1_024 },
  ...{ maxMessagesPerTurn: 4_096, maxMessageBytesPerTurn: 2 ** 24, entriesInMemory: 4_096, bytesInMemory: 2 ** 23 },
  ...{ retainedEntries: 100_000, retainedBytes: 2 ** 26, snapshotResendMs: 500, snapshotPatienceMs: 10_000 },
  ...{ catchUpPatienceMs: 30_000, applyFlushEntries: 1_024, applyFlushMs: 200 },
}

test('a replicated log grows by a learner, rests, and goes on from a copy', async () => {
  if (!a || !b || !c) throw new Error('there are three')
  using folder = temporaryFolder()
  await using nats = await startNats()
  await using bus = await connectNats({ servers: nats.url, name: 'words' })
  const world: World = { clock: systemClock, random: systemRandom, bus }
  const events: RaftEvent[] = []
  const optionsOf = (replica: ReplicaId, members: readonly ReplicaId[]): LmdbStoreOptions => ({
    ...{ group: 'words', replica, members },
    path: `${folder.path}/${replica}`,
  })
  const start = async (options: LmdbStoreOptions, over: World = world) =>
    startReplica({
      ...{ store: await openLmdbStore(options), machine: lastWord, world: over, settings },
      subject: (from, to) => `words.${from}.${to}`,
      mayRest: () => true,
      onEvent: (event) => events.push(event),
    })
  expect(await identifyLmdbStore(`${folder.path}/a`)).toBeUndefined()
  await initLmdbStore(optionsOf(a, [a]))
  await initLmdbStore(optionsOf(b, []))
  expect(await identifyLmdbStore(`${folder.path}/a`)).toEqual({ group: 'words', replica: a, members: [a] })
  const first = await start(optionsOf(a, [a]))
  await expect.poll(() => first.status().role, { timeout: 20_000 }).toBe('leader')
  expect(await first.propose(Buffer.from('hello'))).toBe('hello')
  expect(await rejection(first.propose(new Uint8Array()))).toBeInstanceOf(RangeError)
  expect(
    await Promise.all([
      codeOf(first.propose(new Uint8Array(2 ** 20))),
      codeOf(first.transferLeadership()),
      codeOf(first.removeReplica(a)),
      codeOf(openLmdbStore(optionsOf(a, [a]))),
      codeOf(initLmdbStore(optionsOf(b, []))),
      codeOf(initLmdbStore({ ...optionsOf(c, [a, b]), path: `${folder.path}/even` })),
    ]),
  ).toEqual([
    ...['command-too-large', 'transfer-failed', 'membership-change-refused'],
    ...['in-use', 'initialised', 'bad-configuration'],
  ])

  const second = await start(optionsOf(b, []))
  expect(await codeOf(second.propose(Buffer.from('mine')))).toBe('not-leader')
  const changes: readonly MembershipChange['kind'][] = ['addLearner', 'promote', 'remove']
  for (const kind of changes) {
    const changed = async () => await first.changeMembership({ kind, replica: b }).catch((error: unknown) => error)
    await expect.poll(changed, { timeout: 20_000 }).toMatchObject({ voters: expect.any(Array) })
    const followers: readonly FollowerStatus[] = first.status().followers ?? []
    if (kind !== 'remove') expect(followers).toMatchObject([{ replica: b, isSilent: expect.any(Boolean) }])
  }
  await second.stop()

  await first.stop()
  await copyLmdbStore(`${folder.path}/a`, `${folder.path}/copy`)
  const path = `${folder.path}/c`
  const identity = await succeedLmdbStore({ from: `${folder.path}/copy`, path, replica: c })
  const alone = await start({ path, ...identity }, { ...world, bus: noopBus })
  await expect.poll(() => alone.status().role, { timeout: 20_000 }).toBe('leader')
  // A leader applies what it finds in its log once an entry of its own term is committed.
  await expect.poll(() => text(alone.space.get('word')), { timeout: 20_000 }).toBe('hello')
  await alone.stop()
  expect(new Set(events.map(({ kind }) => kind))).toContain('membershipChanged')
})

test('a group of coordinators begins again from what is left of its store', async () => {
  using folder = temporaryFolder()
  await using verdict = await startInProcess()
  const { world } = verdict
  const replica = 'n1' as ReplicaId
  const manifest = makeManifest('left', [replica], systemRandom)
  expect(manifest.format).toEqual(expect.any(Number))
  const options = { path: `${folder.path}/n1`, group: groupIdOf(manifest), replica, members: [replica] }
  await initLmdbStore(options)
  const raft = { heartbeatMs: 5, electionTimeoutMinMs: 10, electionTimeoutMaxMs: 20 }
  const coordinator = await startCoordinator({
    ...{ manifest, replica, store: await openLmdbStore(options), world, raft, version: 'mine' },
    settings: { rememberStores: false },
  })
  await expect.poll(() => coordinator.status().role, { timeout: 20_000 }).toBe('leader')
  await coordinator.stop()
  const path = `${folder.path}/n2`
  const identity = await succeedLmdbStore({ from: options.path, path, replica: 'n2' as ReplicaId })
  const store = await openLmdbStore({ path, ...identity })
  expect(lastDecidedAtMs(store)).toBeUndefined()
  expect(await restoreGroup(manifest, identity.replica, store, Date.now())).toBeGreaterThan(1_000_000)
})

test('settings that came as texts say how NATS is reached', () => {
  const access: NatsAccess = natsAccess({
    servers: ' nats://10.0.0.1 ',
    user: '"shop"',
    pass: ' s3cret \n',
    ca: '/etc/ca.pem',
  })
  expect(access).toEqual({
    servers: 'nats://10.0.0.1',
    credentials: { user: 'shop', pass: ' s3cret ' },
    tls: { caFile: '/etc/ca.pem' },
  })
  expect(natsVariables).toMatchObject({
    servers: 'VERDICT_NATS_URL',
    creds: 'VERDICT_NATS_CREDS',
    ca: 'VERDICT_NATS_TLS_CA',
  })
})
