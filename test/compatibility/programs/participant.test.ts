import { connect } from '@verdict/client'
import {
  type Counters,
  defaultSettings,
  defineParticipant,
  type EventLogger,
  logEvents,
  type Observer,
  operation,
  ParticipantError,
  type ParticipantEvent,
  type ParticipantSettings,
  Refusal,
  ResourceRefusal,
  ResourceUnfitError,
  refuse,
  type Serving,
} from '@verdict/participant'
import { startInProcess } from '@verdict/testing'
import { expect, test } from 'vitest'
import { z } from 'zod'
import { Ledger, type LedgerSession, ledgerResource } from './ledger.ts'

const input = z.object({ account: z.string(), cents: z.number().int() })

/** An operation that stands on its own. */
const post = operation({
  input,
  run: ({ account, cents }, { ledger }: LedgerSession) => {
    if (cents === 0) throw refuse('nothing-to-post', 'Nothing would change.', { retryable: true })
    if (cents > 1_000_000) throw new Error('out of range')
    ledger.add(account, cents)
    return ledger.balance(account)
  },
})
const balance = operation({
  input: z.string(),
  readOnly: true,
  run: (account, { ledger }: LedgerSession) => ledger.balance(account),
})

const define = (name: string, ledger: Ledger) =>
  defineParticipant({ name, resource: ledgerResource(ledger), operations: { post, balance } })
type Bank = ReturnType<typeof define>

/** Counts what happens, by kind, as a service's own metrics would. */
function counting(seen: Map<string, number>): Observer {
  return (event: ParticipantEvent) => {
    const isTelling =
      event.kind === 'rejected' ? event.subject.length > 0 : event.kind === 'forgot' ? event.rows > 0 : true
    if (isTelling) seen.set(event.kind, (seen.get(event.kind) ?? 0) + 1)
  }
}

test('a service of its own resource, operations and event handler takes part, and counts what it did', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const [here, there] = [new Ledger(), new Ledger()]
  const seen = new Map<string, number>()
  const settings: Partial<ParticipantSettings> = { lockTimeoutMs: 1_000, graceMs: 500, drainMs: 1_000 }
  const definition = define('here', here)
  expect(definition).toMatchObject({ name: 'here', operations: { balance: { readOnly: true } } })
  const serving: Serving = await definition.serve({ world, settings, onEvent: counting(seen) })
  await using _there = await define('there', there).serve({ world })
  await using client = await connect({ world, owner: 'shop' })

  const transfer = (cents: number) =>
    client.transaction(
      async (tx) => {
        await tx.on<Bank>('here').post({ account: 'till', cents })
        return tx.on<Bank>('there').post({ account: 'till', cents: -cents })
      },
      { wait: 'applied' },
    )
  expect((await transfer(5)).value).toBe(-5)
  await expect(transfer(0)).rejects.toMatchObject({ reason: { code: 'nothing-to-post', retryable: true } })
  await expect(transfer(2_000_000)).rejects.toMatchObject({ reason: { code: 'operation-failed' } })
  expect((await client.submit([client.call<Bank>('here').balance('till')])).values).toEqual([5])

  const counters: Readonly<Counters> = serving.counters
  expect(serving.instance).toMatch(/^[a-z2-7]+$/)
  expect(counters).toMatchObject({
    prepared: 1,
    committed: 1,
    aborted: 0,
    hazards: 0,
    failed: 1,
    readOnly: expect.any(Number),
  })
  expect(Object.fromEntries(seen)).toMatchObject({ opened: expect.any(Number), prepared: 1, finished: 1, failed: 1 })
  await serving.stop()
  expect(here.prepared.size).toBe(0)
})

test('an instance that died with a prepared branch is followed by one that ends it', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const [here, there] = [new Ledger(), new Ledger()]
  const settings = { inquireAfterMs: 50, inquiryPauseMs: 50, inquirySpreadMs: 10, sweepMs: 50, drainMs: 1 }
  const resource = ledgerResource(here)
  const finish = resource.finish.bind(resource)
  let isDead = true
  const flaky = {
    ...resource,
    finish: async (...args: Parameters<typeof finish>) => (isDead ? 'busy' : finish(...args)),
  }
  const first = await defineParticipant({ name: 'here', resource: flaky, operations: { post } }).serve({
    world,
    settings,
  })
  await using _there = await define('there', there).serve({ world })
  await using client = await connect({ world, owner: 'shop' })
  await client.transaction(async (tx) => {
    await tx.on<Bank>('here').post({ account: 'till', cents: 3 })
    await tx.on<Bank>('there').post({ account: 'till', cents: -3 })
  })
  await first.stop()
  expect(here.prepared.size).toBe(1)
  isDead = false
  await using _second = await define('here', here).serve({ world, settings })
  await expect.poll(() => here.accounts.get('till'), { timeout: 10_000 }).toBe(3)
})

test('events go into a log of the service’s own kind', () => {
  const lines: string[] = []
  const write = (level: string) => (fields: object, message: string) =>
    void lines.push(`${level} ${message} ${Object.keys(fields).join()}`)
  const log: EventLogger = { info: write('info'), warn: write('warn'), error: write('error') }
  const observe = logEvents(log)
  observe({ kind: 'failed', what: 'here.post', error: new Error('a fault') })
  observe({ kind: 'rejected', subject: 'somewhere', why: 'damaged' })
  expect(lines.map((line) => line.split(' ')[0])).toEqual(['error', 'warn'])
})

test('what cannot be served is refused, with a code', async () => {
  await using verdict = await startInProcess()
  const { world } = verdict
  const definition = define('here', new Ledger())
  await using _serving = await definition.serve({ world })
  const again = await definition.serve({ world }).catch((error: unknown) => error)
  expect(again).toBeInstanceOf(ParticipantError)
  expect(again).toMatchObject({ code: 'already-serving', retryable: false })
  expect(() => define('No Name', new Ledger())).toThrow(expect.objectContaining({ code: 'bad-name' }))
  const unfit = {
    ...ledgerResource(new Ledger()),
    start: () => Promise.reject(new ResourceUnfitError('no room for votes')),
  }
  const refused = defineParticipant({ name: 'unfit', resource: unfit, operations: {} }).serve({ world })
  await expect(refused).rejects.toMatchObject({ code: 'resource-unfit', message: 'no room for votes' })
  expect(refuse('gone', { sku: 'a1' })).toBeInstanceOf(Refusal)
  expect(refuse('gone', { sku: 'a1' })).toMatchObject({ code: 'gone', retryable: false, message: 'gone {"sku":"a1"}' })
  const reason = { code: 'full', message: 'no room', retryable: true }
  expect(new ResourceRefusal(reason)).toMatchObject({ code: 'resource-refused', reason })
  expect(defaultSettings).toMatchObject({ lockTimeoutMs: expect.any(Number), drainMs: expect.any(Number) })
})
