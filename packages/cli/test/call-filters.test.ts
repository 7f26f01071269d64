import { GroupClient } from '@verdict/admin'
import { type BulkCallStore, type DeferredCallStore, defineParticipant, type NewCall } from '@verdict/participant'
import {
  type CallKey,
  callsOperation,
  encodePayload,
  namespace,
  ownerName,
  type ParticipantContract,
  participantName,
} from '@verdict/protocol'
import { callKey, decodeCallsRequest, maxCallsPerPage, withLabel } from '@verdict/protocol/internal'
import { systemRandom } from '@verdict/runtime'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { requestCalls } from '../../testing/test/operator.ts'
import type { CallList } from '../src/commands/call-list.ts'
import { runAction } from '../src/console/actions.ts'
import { viewCalls } from '../src/console/calls-page.ts'
import type { RunCommand } from '../src/console/run-command.ts'
import type { SubjectOptions } from '../src/console/subject.ts'
import { runProgram } from '../src/program.ts'

const resource = memoryResource()
let store: DeferredCallStore
/** Whether the store behaves like one without the bulk methods. */
let isOldStore = false
const startResource = resource.start.bind(resource)
resource.start = async (...given) => {
  const facts = await startResource(...given)
  store = facts.calls as DeferredCallStore
  const calls = new Proxy(store, {
    get: (own, name) => (name === 'bulk' && isOldStore ? undefined : Reflect.get(own, name)),
  })
  return { ...facts, calls }
}
const mailer = defineParticipant({ name: 'mailer', resource, operations: { send() {}, bounce() {} } })

const start = () => startInProcess({ participants: { mailer } })
let verdict: Awaited<ReturnType<typeof start>>
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())
afterEach(async () => {
  isOldStore = false
  vi.restoreAllMocks()
  await store.drop(() => true, -2 * dayMs)
})

const dayMs = 86_400_000
const reason = { code: 'refused', message: 'no such address', retryable: false }
const signed = ['--by', 'alice', '--because', 'the operation was removed']

/** Stores calls that wait for a day unless `given` overrides that, and returns their keys. */
async function stored(count: number, given: Partial<NewCall>, group?: string): Promise<readonly CallKey[]> {
  const own = verdict.client.newId()
  const id = (group === undefined ? own : own.replace(/^[^_]+/, group)) as typeof own
  const call = {
    operation: 'send',
    input: encodePayload('token', 'an input'),
    ...(!given.at && { delayMs: dayMs }),
    ...given,
  }
  const calls = Array.from({ length: count }, (_, n) => ({ ...call, key: callKey(id, n + 1) }))
  const branch = await resource.open({ lockTimeoutMs: 1_000 })
  await branch.commit({ id, digest: '', token: '', calls, rowAlways: false } as never)
  return calls.map(({ key }) => key)
}

async function failed(count: number, given: Partial<NewCall> = {}, group?: string): Promise<readonly CallKey[]> {
  const keys = await stored(count, given, group)
  await store.bulk?.stop(keys, reason)
  return keys
}

const stopNote = { code: 'operator-aborted', message: 'bob (cli): DO NOT SEND', retryable: false }

async function stopped(count: number, group?: string): Promise<readonly CallKey[]> {
  const keys = await stored(count, {}, group)
  await store.bulk?.stop(keys, stopNote)
  return keys
}

async function run(...args: readonly string[]) {
  const out: string[] = []
  const err: string[] = []
  const code = await runProgram(['call', ...args], '1.2.3', {
    terminal: { out: (text) => void out.push(text), err: (text) => void err.push(text), paint: (_, text) => text },
    wallMs: () => Date.now(),
    random: systemRandom,
    withGroupClient: async (_, use) => use(new GroupClient(verdict.world, namespace(), ownerName('cli'))),
  })
  return { code, out: out.join(''), err: err.join('') }
}

async function list(...args: readonly string[]): Promise<CallList> {
  return JSON.parse((await run('list', 'mailer', '--json', ...args)).out) as CallList
}

const runForPage: RunCommand = (_, ...args) => run(...args)

const view = (query: Record<string, string>) =>
  viewCalls('mailer', { run: runForPage, group: 'main', query: new URLSearchParams(query) } as SubjectOptions)

/** Opens a page of the console, and returns a function that sends its first form. */
async function openForm(query: Record<string, string>) {
  const [offer = expect.fail('the page has no form')] = (await view(query)).offers ?? []
  const form = new URLSearchParams({ order: offer.name, ...offer.fields })
  return () => runAction(runForPage, { kind: 'calls', name: 'mailer' }, new URLSearchParams(query), form, 'main')
}

const keysIn = ({ calls }: CallList): readonly string[] => calls.map(({ key }) => key)

test('the default list shows stranded calls beside 60 failed ones, with the reason why they wait', async () => {
  await failed(60)
  const [unknown] = await stored(1, { operation: 'old.remind', at: new Date(Date.now() - 2.5 * dayMs) })
  const [foreign] = await stored(1, {}, 'gone')
  const [relayed] = await stored(1, { called: participantName('crm') })
  const [started = '' as CallKey] = await stored(1, {})
  await store.claimNew?.(started, dayMs)
  const { out, err } = await run('list', 'mailer')
  expect(out).toMatch(new RegExp(`${unknown} +old.remind +waiting +0 +2 d ago +unknown operation`))
  expect(out).toMatch(new RegExp(`${foreign} .* other group`))
  expect(out).toMatch(new RegExp(`${relayed} +crm.send .* for another service`))
  expect(out).toMatch(new RegExp(`${started} .* running or interrupted`))
  expect(err).toContain('These are 50 of 64 calls')
  expect(await list('--state', ' Started')).toMatchObject({
    failed: 60,
    matching: 1,
    calls: [{ key: started, notes: ['started'] }],
  })
  expect(keysIn(await list('--older-than', '2 d'))).toEqual([unknown])
  expect(keysIn(await list('--older-than', '2 Days'))).toEqual([unknown])
  expect(keysIn(await list('--foreign'))).toEqual([foreign])
  expect((await run('list', 'mailer', '--operation', 'mailer.send')).err).toContain('try --operation send.')
})

test('an operator finds a call by a part of its label, in the command line and in the console', async () => {
  const [key = ''] = await failed(1, { trace: withLabel(undefined, 'Payout <4711>') })
  await Promise.all([failed(1, { trace: withLabel(undefined, 'payout 4712') }), failed(1)])
  expect(await list('--about', ' "payout <4711" ')).toMatchObject({
    matching: 1,
    calls: [{ key, about: 'Payout <4711>' }],
  })
  expect((await list()).calls.filter(({ about }) => about === null)).toHaveLength(1)
  expect((await run('list', 'mailer')).out).toMatch(new RegExp(`ABOUT[^]*${key} +send +Payout <4711> +failed`))
  const { out } = await run('show', 'mailer', key)
  expect(out).toContain('\nabout: Payout <4711>\n')
  expect(out).not.toContain('trace:')
  expect(await run('list', 'mailer', '--about', ' ')).toMatchObject({ code: 2 })

  const found = await view({ about: '4711' })
  expect(found.body.text).toMatch(/Showing 1 of 1 call.*Payout &#60;4711&#62;/s)
  expect((await view({ key })).body.text).toContain('Payout &#60;4711&#62;')
  await (await openForm({ about: '4711' }))()
  expect(keysIn(await list('--state=waiting'))).toEqual([key])
})

test.each([['stop', ...signed], ['discard', ...signed], ['retry']])(
  '%s takes no part of a label',
  async (command, ...more) => {
    await Promise.all([stored(1, {}), failed(1)])
    expect(await run(command, 'mailer', '--operation=send', '--about=47', '--yes', ...more)).toMatchObject({ code: 2 })
    expect(await list()).toMatchObject({ waiting: 1, failed: 1 })
  },
)

test('a search by label is refused if a custom store ignores that condition', async () => {
  await failed(1)
  const bulk = store.bulk as BulkCallStore
  const search = bulk.search.bind(bulk)
  vi.spyOn(bulk, 'search').mockImplementation((_, ...others) => search({}, ...others))
  expect(await run('list', 'mailer', '--about=4711')).toMatchObject({
    code: 1,
    err: expect.stringContaining('cannot search deferred calls by their label'),
  })
})

test('pages and --all list every call once, also if long reasons do not fit into one reply', async () => {
  const keys = await stored(maxCallsPerPage + 10, {})
  await store.bulk?.stop(keys, { ...reason, message: '語'.repeat(300) })
  const all = await list('--all')
  expect([keysIn(all), all.next]).toEqual([keys.toSorted(), null])
  const first = await list('--limit', '170')
  const second = await list('--after', first.next ?? '')
  expect([first.calls.length, second.matching, second.next]).toEqual([170, keys.length, null])
  expect([...keysIn(first), ...keysIn(second)]).toEqual(keys.toSorted())
})

test('an operator stops and then discards the calls of a removed operation, and no others', async () => {
  const count = maxCallsPerPage + 1
  const [key = '' as CallKey] = await stored(count, { operation: 'remind', at: new Date(0) })
  await Promise.all([stored(1, {}), failed(1)])
  const filter = ['mailer', '--operation', 'remind', '--older-than', '1h', ...signed]
  expect(await run('discard', ...filter, '--yes')).toMatchObject({
    code: 3,
    err: expect.stringContaining(`To discard the ${count} that match, first run`),
  })
  expect(await run('stop', ...filter)).toMatchObject({ code: 5, out: expect.stringContaining(`${count} matching`) })
  expect(await list()).toMatchObject({ waiting: count + 1, failed: 1 })
  expect(await run('stop', ...filter, '--yes')).toEqual({ code: 0, out: `mailer: ${count} stopped\n`, err: '' })
  expect(await run('discard', ...filter)).toMatchObject({
    code: 5,
    err: expect.stringContaining(`discard ${count} calls`),
  })
  const { out } = await run('discard', ...filter, '--yes', '--json')
  expect(JSON.parse(out)).toEqual({ participant: 'mailer', discarded: count, skipped: 0 })
  expect(await list()).toMatchObject({ waiting: 1, failed: 1 })
  expect(await store.find(key)).toMatchObject({ state: 'discarded', reason: 'alice (cli): the operation was removed' })
})

test('--failed selects the failed calls for list and discard, as it does for retry', async () => {
  await Promise.all([stored(1, {}), failed(2)])
  expect(await list('--failed')).toMatchObject({ matching: 2 })
  expect(await run('discard', 'mailer', '--failed', ...signed)).toMatchObject({ code: 5 })
  expect(await run('discard', 'mailer', '--failed', ...signed, '--yes')).toMatchObject({ out: 'mailer: 2 discarded\n' })
  expect(await list()).toMatchObject({ waiting: 1, failed: 0 })
})

test('a retry by a filter needs --yes, and takes over the calls of another group only with --foreign', async () => {
  await Promise.all([failed(2), failed(1, { operation: 'bounce' }), failed(1, {}, 'gone')])
  const retry = ['retry', 'mailer', '--failed', '--operation', 'send']
  expect(await run(...retry)).toMatchObject({ code: 5, err: expect.stringContaining('retry 2 calls') })
  expect(await list()).toMatchObject({ failed: 4 })
  expect(await run(...retry, '--yes')).toMatchObject({ code: 0, out: 'mailer: 2 to be retried\n' })
  const search = { filter: { operation: 'send' }, limit: 10, retry: true }
  await requestCalls(verdict, 'mailer', { search })
  expect(await list()).toMatchObject({ waiting: 2, failed: 2, foreign: 1 })
  expect(await run('retry', 'mailer', '--foreign', '--operation', 'send', '--yes')).toMatchObject({ code: 0 })
  expect(await list()).toMatchObject({ waiting: 3, failed: 1, foreign: 0 })
})

const bulkRetries = [['--failed'], ['--all'], ['--state=failed', '--yes'], ['--operation=send', '--yes']]

test.for(bulkRetries)('retry %s leaves a stopped call, also if the store would run it', async (options) => {
  const [keys] = await Promise.all([stopped(1), failed(2)])
  const retry = store.retry.bind(store)
  vi.spyOn(store, 'retry').mockImplementation((calls, group) => retry(calls, group))
  expect(await run('retry', 'mailer', ...options)).toEqual({
    code: 0,
    out: 'mailer: 2 to be retried\n',
    err: expect.stringContaining('1 call that an operator has stopped stays stopped'),
  })
  expect(keysIn(await list('--failed'))).toEqual(keys)
})

test('retry --foreign leaves a stopped call of another group', async () => {
  const [keys] = await Promise.all([stopped(1, 'gone'), failed(1, {}, 'gone')])
  expect(await run('retry', 'mailer', '--foreign')).toMatchObject({ code: 0 })
  expect(keysIn(await list('--foreign'))).toEqual(keys)
})

test('stopped calls are retried together only with --state stopped --yes', async () => {
  await stopped(maxCallsPerPage + 1)
  expect(await run('retry', 'mailer', '--failed')).toMatchObject({
    code: 3,
    err: expect.stringContaining('call retry mailer --state stopped'),
  })
  const keys = await failed(1)
  expect(await run('retry', 'mailer', '--state=stopped')).toMatchObject({
    code: 5,
    out: expect.stringMatching(/201 matching.*DO NOT SEND/s),
  })
  expect(await list()).toMatchObject({ waiting: 0 })
  expect(await run('retry', 'mailer', '--state=stopped', '--yes')).toMatchObject({ out: 'mailer: 201 to be retried\n' })
  expect(keysIn(await list('--failed'))).toEqual(keys)
})

test('a bulk retry does not count all calls again for each batch', async () => {
  await failed(maxCallsPerPage + 1)
  const listed = vi.spyOn(store, 'list')
  expect(await run('retry', 'mailer', '--failed')).toMatchObject({ out: 'mailer: 201 to be retried\n' })
  expect(listed).not.toHaveBeenCalled()
})

test('a discard of the failed calls includes the stopped ones', async () => {
  await Promise.all([stopped(1), failed(1)])
  expect(await run('discard', 'mailer', '--failed', ...signed, '--yes')).toMatchObject({ out: 'mailer: 2 discarded\n' })
})

/** Lets another operator stop a call between the next retry's read and its change. */
function stopBeforeNextRetry(keys: readonly CallKey[]): void {
  const retry = store.retry.bind(store)
  vi.spyOn(store, 'retry').mockImplementationOnce(async (...given) => {
    await retry(keys, given[1])
    await store.bulk?.stop(keys, stopNote)
    return await retry(...given)
  })
}

test('a call that is stopped while a bulk retry is on its way stays stopped', async () => {
  const [keys] = await Promise.all([stored(1, {}), failed(1)])
  stopBeforeNextRetry(keys)
  const { out } = await run('retry', 'mailer', '--all', '--json')
  expect(JSON.parse(out)).toMatchObject({ retried: 1, skipped: 1 })
  expect(keysIn(await list('--failed'))).toEqual(keys)
})

test('a call that is stopped while the command of a form is on its way stays stopped', async () => {
  const keys = await failed(1)
  const send = await openForm({})
  stopBeforeNextRetry(keys)
  await send()
  expect(keysIn(await list('--failed'))).toEqual(keys)
})

test.for([{ retry: 'failed' }, { retry: 'all' }, { search: { filter: {}, limit: 10, retry: true } }])(
  'an instance leaves a stopped call if an older command line requests %j',
  async (request) => {
    const [keys] = await Promise.all([stopped(1), failed(1)])
    await requestCalls(verdict, 'mailer', request)
    expect(keysIn(await list('--failed'))).toEqual(keys)
  },
)

test('a form retries only the failed calls that its page showed, and that have not changed since', async () => {
  const [[discarded, kept, ...restopped], later] = [await failed(3), await stored(1, {})]
  const left = [...(await stopped(1)), ...(await failed(1, {}, 'gone'))]
  const send = await openForm({})
  await run('discard', 'mailer', discarded ?? '', ...signed, '--yes')
  await run('retry', 'mailer', ...restopped)
  await store.bulk?.stop([...restopped, ...later], stopNote)
  const unseen = await failed(1)
  expect(await send()).toMatchObject({ code: 0, err: 'Left out: 2 calls that had changed since you opened the form.' })
  expect(keysIn(await list('--state=waiting'))).toEqual([kept])
  expect(keysIn(await list('--failed'))).toEqual([...restopped, ...later, ...left, ...unseen].toSorted())
})

test('a store without filters retries its failed calls, but no stopped one', async () => {
  const retry = store.retry.bind(store)
  vi.spyOn(store, 'retry').mockImplementation((calls, group) => retry(calls, group))
  isOldStore = true
  await failed(60)
  expect(await run('retry', 'mailer', '--failed')).toMatchObject({ err: expect.stringContaining('Repeat the command') })
  expect(await run('retry', 'mailer', '--failed')).toEqual({ code: 0, out: 'mailer: 10 to be retried\n', err: '' })
  await Promise.all([stopped(1), failed(1)])
  expect(await run('retry', 'mailer', '--failed')).toMatchObject({ out: 'mailer: 1 to be retried\n' })
  expect(await list()).toMatchObject({ waiting: 61, failed: 1 })
})

test.for([{}, { retry: 'failed' }, { search: { filter: {}, limit: 10, retry: true } }])(
  'a client that is no operator cannot request %j',
  async (request) => {
    await failed(1)
    const sent = verdict.client.transaction((tx) => tx.on<ParticipantContract>('mailer')[callsOperation]?.(request))
    await expect(sent).rejects.toMatchObject({ reason: { code: 'call-not-allowed' } })
    expect(await list()).toMatchObject({ waiting: 0, failed: 1 })
  },
)

test('a slow retry is sent only once, because a copy could run a call again that has failed meanwhile', async () => {
  await failed(1)
  const retry = store.retry.bind(store)
  const retried = vi.spyOn(store, 'retry').mockImplementationOnce(async (...given) => {
    // A request that only reads is repeated, and reaches the instance again while its first copy waits.
    vi.spyOn(store, 'list').mockReturnValueOnce(new Promise(() => undefined))
    await list()
    return await retry(...given)
  })
  expect(await run('retry', 'mailer', '--failed')).toMatchObject({ code: 0 })
  expect(retried).toHaveBeenCalledOnce()
})

test('a store without filters refuses them, and still lists its calls', async () => {
  await failed(2)
  isOldStore = true
  for (const args of [
    ['list', 'mailer'],
    ['retry', 'mailer', '--yes'],
    ['discard', 'mailer', '--yes', ...signed],
  ])
    expect(await run(...args, '--operation', 'bounce')).toMatchObject({
      code: 1,
      err: expect.stringContaining('cannot filter or page'),
    })
  expect(await list()).toMatchObject({ failed: 2, calls: { length: 2 } })
})

test('the command asks for newer servers if the leader drops its request', async () => {
  await failed(1)
  const sendOrder = Reflect.get(GroupClient.prototype, 'sendOrder')
  vi.spyOn(GroupClient.prototype, 'sendOrder').mockImplementation(function (this: GroupClient, group, message, answer) {
    const known = Object.entries(message).filter(([name]) => name !== 'request')
    return sendOrder.call(this, group, Object.fromEntries(known) as never, answer)
  })
  expect(await run('retry', 'mailer', '--failed')).toMatchObject({
    code: 1,
    err: expect.stringContaining('Upgrade the servers'),
  })
  expect(await requestCalls(verdict, 'mailer')).toMatchObject({ failed: 1 })
})

test('a batch changes nothing if the leader drops its keys', async () => {
  await failed(2)
  const sendOrder = Reflect.get(GroupClient.prototype, 'sendOrder')
  vi.spyOn(GroupClient.prototype, 'sendOrder').mockImplementation(function (this: GroupClient, group, message, answer) {
    return sendOrder.call(
      this,
      group,
      Object.fromEntries(Object.entries(message).filter(([name]) => name !== 'keys')) as never,
      answer,
    )
  })
  const { out } = await run('discard', 'mailer', '--state', 'failed', '--yes', ...signed)
  expect(out).toContain('mailer: 0 discarded')
  expect(await list()).toMatchObject({ failed: 2 })
})

test.each([
  [{ search: { filter: { tenant: 'a' }, limit: 1, retry: true } }],
  [{ search: { filter: {}, limit: 1 }, retry: 'all' }],
])('an instance refuses a request of which it would ignore a condition: %j', (request) => {
  expect(() => decodeCallsRequest(encodePayload(request, 'a request'))).toThrow('cannot be read')
})

test.each([
  [['discard', 'mailer', '--yes', ...signed], 'either one key, or a filter'],
  [['discard', 'mailer', 'KEY', '--operation', 'send', ...signed], 'either one key, or a filter'],
  [['discard', 'mailer', '--state', 'waiting', ...signed], 'Expected one of: failed, discarded'],
  [['stop', 'mailer', '--operation', ' ', ...signed], 'Expected the name of an operation'],
  [['retry', 'mailer', 'KEY', '--operation', 'send'], 'Specify which calls'],
  [['retry', 'mailer', '--failed', '--state', 'waiting'], 'cannot be used with'],
  [['list', 'mailer', '--operation', 'a', '--operation', 'b'], 'only once'],
  [['list', 'mailer', '--older-than', '10'], 'one of the units'],
  [['list', 'mailer', '--older-than', '10ms'], 'one of the units'],
  [['list', 'mailer', '--limit', '0'], 'positive integer'],
])('verdict call %j is a usage error', async (args, message) => {
  expect(await run(...args)).toMatchObject({ code: 2, err: expect.stringContaining(message) })
})
