import assert from 'node:assert/strict'
import { memoryResource } from '@verdict/testing'
import { expect, test } from 'vitest'
import { connectionError } from '../src/trial/mysql.ts'
import { describeTrial, type Leftover } from '../src/trial/report.ts'
import type { Rule } from '../src/trial/rules.ts'
import { runTrial } from '../src/trial/run.ts'
import { newRun, ofTrials, type Scratch, withDatabase } from '../src/trial/scratch.ts'

const leftoverOf = (run: string): Leftover => ({ run, what: 'a table', database: 'shop', statements: [`DROP ${run}`] })
const passing: Rule = { sentence: 'passes', check: async () => {} }
const failing: Rule = { sentence: 'fails', check: async () => assert.fail('a lock was lost') }
const { signal } = new AbortController()

function fakeScratch(): Scratch<object> & { readonly objects: Set<Leftover>; readonly participants: Set<string> } {
  const [run, objects, participants] = [newRun(), new Set<Leftover>(), new Set<string>()]
  const nothing = async (): Promise<undefined> => undefined
  return {
    run,
    objects,
    participants,
    access: { read: nothing, write: nothing, committed: nothing },
    connect: async () => 'Fake 1',
    leftovers: async () => [...objects],
    async create() {
      objects.add(leftoverOf(run))
      return {}
    },
    instance() {
      const resource = memoryResource()
      const start = resource.start.bind(resource)
      resource.start = async (context) => {
        participants.add(context.participant)
        const { lockWaits: _, ...facts } = await start(context)
        return { ...facts, store: { place: 'fake', text: 'fake' } }
      }
      return Object.assign(resource, { identify: nothing })
    },
    clear: nothing,
    remove: async (leftover) => void objects.delete(leftover),
    close: nothing,
  }
}

test('a trial runs under its own participant name, and removes only its own objects', async () => {
  const scratch = fakeScratch()
  const other = leftoverOf(newRun())
  const report = await runTrial(scratch, [{ ...passing, check: async () => void scratch.objects.add(other) }], signal)
  expect(report).toMatchObject({ result: 'passed', failed: [], passed: ['passes'] })
  expect([...scratch.participants]).toEqual([`trial-${scratch.run}`])
  expect([...scratch.objects]).toEqual([other])
})

test.each<Rule>([
  { sentence: 'a crash', check: async (fixture) => void (await fixture.crash()) },
  { sentence: 'a read-only server', check: async ({ store }) => store.setReadOnly?.(true) },
  { sentence: 'another address', check: async ({ store }) => store.setReplaced?.(true) },
  { sentence: 'another default level', check: async ({ store }) => store.setDefaultIsolation?.('serializable') },
  { ...passing, sentence: 'a failover', needs: 'failover' },
  { ...passing, sentence: 'hidden lock waits', needs: 'lockWaits' },
])('a rule that needs $sentence does not count as passed', async (rule) => {
  expect(await runTrial(fakeScratch(), [rule], signal)).toMatchObject({
    passed: [],
    failed: [],
    notChecked: [{ rule: rule.sentence }],
  })
})

test.each([
  ['the server hides lock waits', 'incomplete', 'lockWaits', {}],
  ['the role may not read lock waits', 'incomplete', 'lockWaits', { lockWaits: 'no privilege' }],
  ['no trial causes a failover', 'passed', 'failover', {}],
  ['the server has no notifications', 'passed', 'notify', { notify: 'none' }],
] as const)('a trial that leaves out a rule because %s has the result %s', async (_, result, needs, lacks) => {
  const scratch = { ...fakeScratch(), create: async () => lacks }
  const report = await runTrial(scratch, [{ ...passing, needs }, passing], signal)
  expect(report).toMatchObject({ result, passed: ['passes'], notChecked: [{}] })
})

test.each([
  ['queues', { calls: { look: async () => ({ count: 0 }) } }],
  ['claimNew', { calls: { claimNew: undefined } }],
  ['acceptsAnyName', { schedules: { acceptsAnyName: undefined } }],
  ['others', { schedules: { read: async () => ({ rows: new Map() }) } }],
  ['identify', { resource: { identify: undefined } }],
])(
  'a resource without %s fails the trial, because rules would pass untested',
  async (name, changes: Readonly<Record<string, object | undefined>>) => {
    const scratch = fakeScratch()
    const instance: typeof scratch.instance = () => {
      const resource = scratch.instance()
      const start = resource.start.bind(resource)
      resource.start = async (context) => {
        const { calls, schedules, ...facts } = await start(context)
        assert.ok(calls && schedules)
        return { ...facts, calls: { ...calls, ...changes.calls }, schedules: { ...schedules, ...changes.schedules } }
      }
      return Object.assign(resource, changes.resource)
    }
    expect(await runTrial({ ...scratch, instance }, [passing], signal)).toMatchObject({
      result: 'failed',
      passed: [],
      failed: [{ cause: expect.stringContaining(name) }],
    })
  },
)

test.each([
  [{ code: 'PUBLIC_KEY_RETRIEVAL_NOT_ALLOWED' }, 'allowPublicKeyRetrieval=true'],
  [{ code: 'ER_SECURE_TRANSPORT_REQUIRED' }, 'ssl={'],
  [{ code: 'HANDSHAKE_SSL_ERROR' }, 'NODE_EXTRA_CA_CERTS'],
  [new URIError('URI malformed'), '%25'],
])('the remedy for a failed MySQL login works with a URL alone (%#)', (cause, remedy) => {
  const error = cause instanceof Error ? cause : Object.assign(new Error('refused'), cause)
  expect(connectionError(error)).toHaveProperty('remedy', expect.stringContaining(remedy))
})

test('one failed rule fails the trial, which still cleans up', async () => {
  const scratch = fakeScratch()
  const report = await runTrial(scratch, [failing, passing], signal)
  expect(report).toMatchObject({ result: 'failed', passed: ['passes'], failed: [{ cause: 'a lock was lost' }] })
  expect(scratch.objects.size).toBe(0)
})

test('an interrupted trial cleans up and does not pass', async () => {
  const [scratch, stop] = [fakeScratch(), new AbortController()]
  const report = await runTrial(scratch, [{ ...passing, check: async () => stop.abort() }, failing], stop.signal)
  expect(report).toMatchObject({ result: 'interrupted', notChecked: [{ rule: 'fails' }] })
  expect(scratch.objects.size).toBe(0)
})

test('a trial whose cleanup has no effect fails, and prints the statements', async () => {
  const scratch = { ...fakeScratch(), remove: async (): Promise<void> => {} }
  const report = await runTrial(scratch, [passing], signal)
  expect(report.result).toBe('failed')
  expect(describeTrial(report, (_, text) => text)).toContain(`in the database shop:\n  DROP ${scratch.run};`)
})

test('names of services and their databases are not taken for those of a trial', () => {
  const rows = [
    'verdict_trial',
    'verdict_trial_0123456789abcdef',
    'verdict_trial-users_a',
    "verdict_trial-0123456789ab_'",
  ].map((name) => ({ name }))
  expect([...ofTrials('scratch', rows), ...ofTrials('prepared', rows)]).toEqual([])
})

test.each([
  ['postgres://a:b%2F@host:1/shop?sslrootcert=/ca', 'postgres://a:b%2F@host:1/new?sslrootcert=/ca'],
  ['postgres://a@/shop?host=/run', 'postgres://a@/new?host=/run'],
  ['postgres://host', 'postgres://host/new'],
])('only the database of %s is replaced', (url, expected) => {
  expect(withDatabase(url, 'new')).toBe(expected)
})
