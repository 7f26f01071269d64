import {
  checkResourceOptions,
  connect,
  currentSession,
  defaultSettings,
  defineParticipant,
  type EventLogger,
  logEvents,
  type MessageLogger,
  NoSessionError,
  type Observer,
  type OperationContext,
  operation,
  type ParticipantErrorCode,
  type ParticipantEvent,
  type ParticipantSettings,
  refuse,
  type Serving,
  type SessionOf,
  SessionWork,
  type StoreIdentity,
  UnawaitedWorkError,
  type Verdict,
} from 'verdict'
import { memoryResource, startInProcess } from 'verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { rejection } from './shop.ts'

const database = memoryResource({ till: 10 })
type Till = SessionOf<typeof database>

class Closed extends Error {}
class Banned extends Error {}

/** A schema of the team's own, by the interface that Zod, Valibot and ArkType share. */
const positive = {
  '~standard': {
    version: 1,
    vendor: 'own',
    validate: (value: unknown) =>
      typeof value === 'number' && value > 0 ? { value } : { issues: [{ message: 'expected more than nothing' }] },
    types: undefined as { input: number; output: number } | undefined,
  },
} as const

/** Written in a file of its own, it names what it works with. */
const put = operation({
  input: positive,
  run: (cents, { table, id, signal }: Till & OperationContext) =>
    signal.aborted ? Promise.reject(new Error(id)) : table.add('till', cents),
})

/** Far below an operation: nobody hands the session down to here. */
async function countTill(): Promise<unknown> {
  return await currentSession(database).table.get('till')
}

const shop = defineParticipant({
  name: 'shop',
  resource: database,
  refusals: { closed: Closed, 'no-entry': Banned },
  operations: {
    put,
    count: () => countTill(),
    enter(who: string) {
      if (who === 'mallory') throw new Banned('Not you.')
      if (who === 'ghost') throw refuse('no-such-guest', { who }, { status: 404, retryable: false })
      throw new Closed('We open at nine.')
    },
    async forget(_: undefined, { table }) {
      void table.put('till', 0) // nobody waits for it
      return 'done'
    },
    other: () => currentSession(memoryResource({})).table.get('till'),
  },
})
type Shop = typeof shop

let verdict: Awaited<ReturnType<typeof startInProcess>>
let client: Verdict<{ shop: Shop }>
let serving: Serving
const events: ParticipantEvent[] = []

beforeAll(async () => {
  verdict = await startInProcess({ namespace: 'market', group: 'stalls' })
  serving = await shop.serve({
    world: verdict.world,
    namespace: 'market',
    settings: { lockTimeoutMs: 1_000, idleMs: 5_000, drainMs: 500, graceMs: 500 },
    migrate: async () => expect(database.value('till')).toBe(10),
    onEvent: (event) => events.push(event),
  })
  client = await connect({ world: verdict.world, owner: 'guest', namespace: 'market', group: 'stalls' })
})
afterAll(async () => {
  await client.close()
  await serving.stop()
  await verdict.stop()
})

const reasonOf = async (run: (shop: ReturnType<typeof on>) => Promise<unknown>) =>
  Object(await rejection(client.transaction((tx) => run(tx.on('shop'))))).reason as { code: string; message: string }
const on = (tx: Parameters<Parameters<typeof client.transaction>[0]>[0]) => tx.on('shop')

test('operations are functions, or have a schema of any library', async () => {
  const { value } = await client.transaction(async (tx) => [await on(tx).put(5), await on(tx).count()])
  expect(value).toEqual([15, 15])
  expect(await reasonOf((stall) => stall.put(-1))).toMatchObject({
    code: 'invalid-input',
    message: expect.stringContaining('expected more than nothing'),
  })
  const next = defineParticipant({ name: 'shop', resource: database, operations: { refund: () => 1 } })
  const early = client.transaction((tx) => tx.on<typeof next>('shop').refund())
  expect(await rejection(early)).toMatchObject({ retryable: true, reason: { code: 'unknown-operation' } })
})

test('errors of the service refuse, under codes that callers know', async () => {
  expect(await reasonOf((stall) => stall.enter('anna'))).toMatchObject({ code: 'closed', message: 'We open at nine.' })
  expect(await reasonOf((stall) => stall.enter('mallory'))).toMatchObject({ code: 'no-entry', message: 'Not you.' })
  expect(await reasonOf((stall) => stall.enter('ghost'))).toMatchObject({ code: 'no-such-guest', status: 404 })
})

test('an operation that does not wait for its work, or leaves its session, is refused', async () => {
  expect(await reasonOf((stall) => stall.forget())).toMatchObject({ code: 'operation-failed' })
  expect(await reasonOf((stall) => stall.other())).toMatchObject({ code: 'operation-failed' })
  expect(() => currentSession(database)).toThrow(NoSessionError)
  expect(new UnawaitedWorkError('a put', 'had no answer')).toMatchObject({ code: 'unawaited-work' })
  expect(database.value('till')).toBe(15)
})

test('an instance tells what happens, and counts it', async () => {
  const { receipt } = await client.transaction((tx) => on(tx).put(1))
  await expect
    .poll(() => events.filter(({ kind }) => kind === 'finished'))
    .toContainEqual({
      kind: 'finished',
      id: receipt.id,
      outcome: 'committed',
    })
  expect(events.map(({ kind }) => kind)).toEqual(expect.arrayContaining(['opened', 'refused', 'failed', 'finished']))
  expect(serving).toMatchObject({ instance: expect.any(String), counters: { hazards: 0, forgotten: 0, dropped: 0 } })
  const { opened, committed, refused, failed } = serving.counters
  expect([opened > 0, committed > 0, refused > 0, failed > 0]).toEqual([true, true, true, true])
})

test('each time and bound of an instance can be set', async () => {
  const settings: ParticipantSettings = {
    ...{ lockTimeoutMs: 3_000, idleMs: 30_000, drainMs: 100, graceMs: 2_000, inquireAfterMs: 5_000 },
    ...{ inquiryPauseMs: 1_000, maxInquiryPauseMs: 15_000, inquirySpreadMs: 1_000, inquiryWaveMs: 50 },
    ...{ sweepMs: 5_000, collectSpreadMs: 2_000, maxCollectPauseMs: 60_000, retryMs: 50, maxRetryMs: 5_000 },
    ...{ stuckAfterMs: 30_000, maxStuckRetryMs: 60_000, alarmAfterMs: 60_000, troubleReportMs: 15_000 },
    ...{ poisonedMs: 60_000, maxTroubles: 512, maxReports: 4_096, maxWaitingForRoom: 256, maxWaitingCalls: 64 },
    ...{ maxKeptBytes: 2 ** 20, maxNotes: 10_000, maxLooks: 256, maxEndings: 10_000, maxDoubts: 4_096 },
  }
  expect(Object.keys(defaultSettings)).toEqual(expect.arrayContaining(Object.keys(settings)))
  const set = defineParticipant({ name: 'set', resource: memoryResource() })
  await (await set.serve({ world: verdict.world, settings })).stop()
  const wrong = set.serve({ world: verdict.world, settings: { drainMs: -1 } })
  expect(await rejection(wrong)).toMatchObject({ code: 'bad-definition' })
})

test('what is probably a mistake is warned of, by a code', async () => {
  const codes: unknown[] = []
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation((_, options) => {
    codes.push(Object(options).code)
  })
  try {
    const faulty = defineParticipant({ name: 'faulty', resource: memoryResource(), operations: { ask: () => 1 } })
    const onEvent = () => {
      throw new Error('a fault of the handler')
    }
    await using _faulty = await faulty.serve({ world: verdict.world, namespace: 'market', onEvent })
    await rejection(client.transaction((tx) => tx.on<typeof faulty>('faulty').ask()))
    let late = async (): Promise<unknown> => undefined
    await client.transaction(async (tx) => {
      late = () => on(tx).count()
      return await late()
    })
    expect(await rejection(late())).toMatchObject({ code: 'transaction-over' })
    await client.setting('rate').set('seven')
    using _watch = await client.setting<string>('rate').watch()
    using _numbers = await client.setting('rate', z.union([z.number(), z.literal('seven')])).watch()
    await client.setting('rate').set('eight')
    await vi.waitFor(() => expect(codes).toContain('VERDICT_UNREADABLE_VALUE'), { timeout: 10_000 })
  } finally {
    warned.mockRestore()
  }
  expect(codes).toEqual(expect.arrayContaining(['VERDICT_EVENT_HANDLER', 'VERDICT_LOST_CALL']))
})

test('a log of any kind is written to', () => {
  const lines: unknown[][] = []
  const write =
    (level: string) =>
    (...said: unknown[]) =>
      void lines.push([level, ...said])
  const fieldsFirst: EventLogger = { info: write('info'), warn: write('warn'), error: write('error') }
  const messageFirst: MessageLogger = { log: write('log'), warn: write('warn'), error: write('error') }
  const observers: Observer[] = [
    logEvents(fieldsFirst),
    logEvents(messageFirst),
    logEvents({ ...console, error: write('console') }),
  ]
  for (const observe of observers) observe({ kind: 'hazard', id: client.newId(), hazard: 'effects-lost' })
  expect(lines).toMatchObject([
    ['error', { hazard: 'effects-lost' }, expect.any(String)],
    ['error', expect.any(String), { hazard: 'effects-lost' }],
    ['console', expect.any(String), { hazard: 'effects-lost' }],
  ])
})

test('what cannot be served is refused, with a code', async () => {
  const codeOf = (define: () => unknown): unknown => {
    try {
      define()
    } catch (error) {
      return Object(error).code
    }
    return undefined
  }
  const code: ParticipantErrorCode = 'bad-definition'
  const resource = memoryResource()
  expect(codeOf(() => defineParticipant({ name: 'a', resource, operations: { b: 7 as never } }))).toBe(code)
  expect(codeOf(() => defineParticipant({ name: 'a', resource, refusals: 'closed' as never, operations: {} }))).toBe(
    code,
  )
  const { world } = verdict
  const noResource = defineParticipant({ name: 'a', resource: undefined as never, operations: {} })
  expect(await rejection(noResource.serve({ world }))).toMatchObject({ code })
  expect(await rejection(shop.serve({ world }))).toMatchObject({ code: 'already-serving' })
  const idle = defineParticipant({ name: 'idle', resource })
  expect(await rejection(client.transaction((tx) => tx.local(idle, () => 1)))).toMatchObject({
    cause: { code: 'not-served' },
  })
  const fails = { world, migrate: () => Promise.reject(new Error('no such table')) }
  expect(await rejection(idle.serve(fails))).toMatchObject({ message: expect.stringContaining('no such table') })
  await (await idle.serve({ world })).stop() // as often as it takes
})

test('a second instance on another store is refused', async () => {
  const { world } = verdict
  const define = (values: { [key: string]: number }) =>
    defineParticipant({ name: 'kiosk', resource: memoryResource(values) })
  await using _first = await define({ till: 1 }).serve({ world })
  expect(await rejection(define({ till: 2 }).serve({ world }))).toMatchObject({ code: 'other-store', retryable: false })
})

test('a resource of one’s own checks its options, and keeps account of what is asked of it', async () => {
  const known = { path: true, capacity: true, durability: true }
  checkResourceOptions('files', { path: '/srv', capacity: 3, durability: 'weak' }, known)
  const bad = [{ capacity: 0 }, { durability: 'some' }, 'text']
  for (const options of bad) {
    expect(() => checkResourceOptions('files', options, known)).toThrow(
      expect.objectContaining({ code: 'resource-unfit' }),
    )
  }
  const work = new SessionWork(undefined)
  expect([await work.ask('a read', async () => 5), work.left]).toEqual([5, undefined])
  void work.ask('a write', () => new Promise(() => undefined))
  expect(work.left).toMatchObject({ code: 'operation-failed', retryable: false })
  const identity: StoreIdentity = { place: 'here', lineage: 'mine', text: 'a folder', endsWithProcess: true }
  expect(identity.text).toBe('a folder')
})
