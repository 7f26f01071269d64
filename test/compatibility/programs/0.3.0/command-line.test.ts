import { connect, defineParticipant, refuse, type Verdict } from 'verdict'
import type { DoctorReport, GroupStatus, MadeGroup } from 'verdict/cli'
import { lmdb } from 'verdict/lmdb'
import { schemaSql as mysqlSchema } from 'verdict/mysql'
import { schemaSql as postgresSchema } from 'verdict/postgres'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { serving, startNats, startVerdict, temporaryFolder, verdict } from '../surroundings.ts'

const patiently = { timeout: 30_000 }
const running = new AsyncDisposableStack()
const folder = running.use(temporaryFolder())
const store = lmdb({ path: `${folder.path}/cards`, durability: 'weak' })
let isDeclining = true
const cards = defineParticipant({
  name: 'cards',
  resource: store,
  operations: {
    async charge(order: string, session) {
      if (isDeclining) throw refuse('declined')
      await session.store.put(order, 'charged')
    },
    cancel: (order: string, session) => session.store.put(order, 'cancelled'),
  },
})

let servers: string
let group: MadeGroup
let client: Verdict<{ cards: typeof cards }>

/** Runs a command that has to succeed, and returns what it prints for programs. */
async function command<T>(...args: readonly string[]): Promise<T> {
  const done = await verdict([...args, '--json'], { VERDICT_NATS_URL: servers })
  expect(done, args.join(' ')).toMatchObject({ code: 0 })
  return JSON.parse(done.out) as T
}

async function listedCalls(): Promise<readonly { readonly key: string; readonly state: string }[]> {
  return (await command<{ calls: { key: string; state: string }[] }>('call', 'list', 'cards')).calls
}

/** Defers a charge for a day, with a compensation, and stops it. Returns its key. */
async function stoppedCharge(order: string): Promise<string> {
  await client.transaction(async (tx) => {
    tx.after('cards', { delayMs: 86_400_000, otherwise: client.call('cards').cancel(order) }).charge(order)
  })
  const calls = await listedCalls()
  expect(calls).toMatchObject([{ operation: 'charge', state: 'waiting', tries: 0 }])
  const key = calls[0]?.key ?? ''
  await command('call', 'stop', 'cards', key, ...confirmed)
  expect(await listedCalls()).toMatchObject([{ key, state: 'failed' }])
  return key
}

const confirmed = ['--by', 'alice', '--because', 'the customer has called', '--yes']

// All commands run against a group on Paxos.
beforeAll(async () => {
  servers = running.adopt(await startNats(), (nats) => nats.stop()).url
  const made = ['--name', 'main', '--replicas', 'n1,n2,n3', '--consensus', 'paxos', '--folder', `${folder.path}/main`]
  group = await command('group', 'init', ...made)
  // Two of the three replicas are a majority.
  for (const { replica, dataFolder } of group.replicas.slice(0, 2)) {
    const place = ['--replica', replica, '--group-file', group.manifest, '--data-folder', dataFolder]
    const how = ['--http-host', '127.0.0.1', '--http-port', '0', '--log-level', 'info', '--servers', servers]
    running.adopt(
      await startVerdict(['replica', ...place, ...how], {}, serving),
      async (each) => void (await each.stop('SIGTERM')),
    )
  }
  running.use(await cards.serve({ servers }))
  client = running.use(await connect<{ cards: typeof cards }>({ servers, owner: 'shop' }))
})
afterAll(() => running.disposeAsync())

test('a group on Paxos elects a leader, and records a decision', async () => {
  const id = client.newId()
  await client.submit([client.call('cards').cancel('first')], { id, budgetMs: 30_000 })
  expect((await command<GroupStatus>('status')).leader).toMatch(/^n[12]$/)
  expect(JSON.stringify(await command('txn', 'show', id))).toContain('"outcome":"committed"')
})

test('an operator has a failed call tried again', async () => {
  await client.transaction(async (tx) => tx.after('cards').charge('mug'))
  await expect.poll(listedCalls, patiently).toMatchObject([{ state: 'failed', reason: expect.any(String) }])
  isDeclining = false
  expect(await command('call', 'retry', 'cards', '--failed')).toMatchObject({ participant: 'cards', retried: 1 })
  await expect.poll(() => store.read('mug'), patiently).toBe('charged')
  await expect.poll(listedCalls, patiently).toEqual([])
})

test('an operator stops a call, looks at it, and starts its compensation', async () => {
  const key = await stoppedCharge('vase')
  expect(await command('call', 'show', 'cards', key)).toMatchObject({ key, undo: [expect.stringContaining('cancel')] })
  await command('call', 'undo', 'cards', key, ...confirmed)
  await expect.poll(() => store.read('vase'), patiently).toBe('cancelled')
  await expect.poll(listedCalls, patiently).toEqual([])
})

test('an operator discards a call together with its compensation', async () => {
  const key = await stoppedCharge('plate')
  await command('call', 'discard', 'cards', key, ...confirmed)
  expect(await command('call', 'show', 'cards', key)).toMatchObject({ state: 'discarded' })
  expect(await listedCalls()).toEqual([])
  expect(store.read('plate')).toBeUndefined()
})

test('the doctor finds the replica that does not run', async () => {
  await vi.waitFor(async () => {
    const asked = ['doctor', '--strict', '--manifest', group.manifest, '--timeout', '1', '--json']
    const { code, out } = await verdict(asked, { VERDICT_NATS_URL: servers })
    const { findings, passed } = JSON.parse(out) as DoctorReport
    expect(code).toBe(1)
    expect(JSON.stringify(findings)).toContain('n3')
    expect(passed).not.toEqual([])
  }, patiently)
})

test('the console prints a link to a page', async () => {
  const served = await startVerdict(['console', '--json', '--servers', servers], {}, /^.*"link".*$/)
  running.defer(async () => void (await served.stop('SIGINT')))
  const { link } = JSON.parse(served.line) as { link: string }
  expect(new URL(link).hostname).toBe('127.0.0.1')
  const response = await fetch(link, { redirect: 'manual' })
  await response.body?.cancel()
  expect(response.status).toBeLessThan(400)
})

test('the schema commands print what schemaSql returns, with the tables for calls and schedules', async () => {
  const forMysql = await verdict(['mysql', 'schema', '--user', 'payments'])
  expect(forMysql).toMatchObject({ code: 0, out: mysqlSchema({ user: 'payments' }) })
  expect(forMysql.out).toMatch(/verdict_call.*verdict_schedule/s)
  const forPostgres = await verdict(['postgres', 'schema', '--from', '3', '--role', 'payments'])
  expect(forPostgres).toMatchObject({ code: 0, out: postgresSchema({ from: 3, role: 'payments' }) })
  expect(forPostgres.out).toMatch(/verdict\.call.*verdict\.schedule/s)
})
