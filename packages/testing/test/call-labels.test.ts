import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Contract, connect, type Transaction } from '@verdict/client'
import { lmdb } from '@verdict/lmdb'
import { type DeferringContext, defineParticipant, type Resource, refuse } from '@verdict/participant'
import { type CallReport, decodePacket } from '@verdict/protocol'
import { afterAll, expect, test } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'
import { requestCalls } from './operator.ts'

/** An operation defers or calls `next` at the service `at`. */
interface Step {
  readonly at: string
  readonly next: 'fail' | 'decline' | 'defer' | 'call'
  readonly input?: Step
  readonly about?: string | undefined
  /** The service that stores the compensation, which fails. */
  readonly undoAt?: string
}
type Steps = Contract<Record<Step['next'] | 'read' | 'callAndDefer', (step?: Step) => void>>

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())

function defer({ at, next, input, about, undoAt }: Step, context: Pick<DeferringContext, 'after'>): void {
  const options = { ...(about && { about }), ...(undoAt && { otherwise: client.call<Steps>(undoAt).fail() }) }
  context.after<Steps>(at, options)[next](input)
}

const define = (name: string, resource: Resource<object>) =>
  defineParticipant({
    name,
    resource,
    callers: ['shop', 'bank', 'cards'],
    outbox: { fail: { attempts: 1 } },
    operations: {
      fail(): void {
        throw new Error('The provider is down.')
      },
      decline(): void {
        throw refuse('declined')
      },
      read() {},
      async callAndDefer({ at, next, input }: Step, context): Promise<void> {
        await context.on<Steps>(at)[next](input)
        defer(failAt(name), context)
      },
      defer,
      call: ({ at, next, input }: Step, { on }): Promise<void> => on<Steps>(at)[next](input),
    },
  })

const { path } = cleanup.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-labels-')))
const inProcess = cleanup.use(await startInProcess())
const resources = { shop: memoryResource(), bank: memoryResource(), cards: lmdb({ path, durability: 'weak' }) }
const participants = Object.entries(resources).map(([name, resource]) => define(name, resource))
for (const participant of participants) cleanup.use(await participant.serve({ onEvent() {} }))
const client = cleanup.use(await connect({ owner: 'shop' }))

/** The labels with which transactions have requested their commits. */
const requestedLabels: (string | undefined)[] = []
inProcess.world.bus.subscribe('verdict.>', ({ payload }) => {
  const { message } = decodePacket(payload)
  if (message.type === 'commit') requestedLabels.push(message.about)
})

const seen = new Set<string>()

/** The calls that have failed since the last look, as `service: label`. */
async function failedCalls(): Promise<readonly string[]> {
  await inProcess.idle()
  const found: string[] = []
  for (const name of Object.keys(resources)) {
    const { calls }: CallReport = await requestCalls({ ...inProcess, client }, name)
    for (const { key, about } of calls) if (!seen.has(key) && seen.add(key)) found.push(`${name}: ${about}`)
  }
  return found.toSorted()
}

const about = 'payout 4711'
const failAt = (at: string, own?: string): Step => ({ at, next: 'fail', about: own })

test.each<[string, (tx: Transaction) => unknown, string]>([
  ['the callback defers', (tx) => tx.after<Steps>('cards').fail(), 'cards'],
  [
    'the callback stores in its own database',
    (tx) => tx.local(participants[0] as never, () => defer(failAt('cards'), tx)),
    'cards',
  ],
  [
    'is sent with the commit request',
    (tx) =>
      tx
        .on<Steps>('bank')
        .read()
        .then(() => defer(failAt('bank'), tx)),
    'bank',
  ],
  ['an operation defers', (tx) => tx.on<Steps>('bank').defer(failAt('bank')), 'bank'],
  ['is relayed', (tx) => tx.on<Steps>('cards').defer(failAt('bank')), 'bank'],
  [
    'an operation defers in a chain of calls',
    (tx) => tx.on<Steps>('bank').call({ at: 'cards', next: 'defer', input: failAt('cards') }),
    'cards',
  ],
  [
    'is the third step',
    (tx) => tx.after<Steps>('bank').defer({ at: 'cards', next: 'defer', input: failAt('shop') }),
    'shop',
  ],
  ['is a compensation', (tx) => defer({ at: 'cards', next: 'decline', undoAt: 'bank' }, tx), 'bank'],
])('a call that %s has the label of its transaction', async (_, work, service) => {
  await client.transaction(work, { about })
  expect(await failedCalls()).toEqual([`${service}: ${about}`])
  await client.transaction(work)
  expect(await failedCalls()).toEqual([`${service}: undefined`])
})

test('a call that calls a service gives its label to that transaction, and to the calls that it defers', async () => {
  const step = { at: 'cards', next: 'defer', input: failAt('cards') } as const
  await client.transaction((tx) => tx.after<Steps>('bank', { about: 'step of 4712' }).callAndDefer(step))
  expect(await failedCalls()).toEqual(['bank: step of 4712', 'cards: step of 4712'])
  expect(requestedLabels).toContain('step of 4712')
  await client.transaction((tx) => tx.after<Steps>('bank').callAndDefer(step))
  expect(await failedCalls()).toEqual(['bank: undefined', 'cards: undefined'])
  expect(requestedLabels).toContain('callAndDefer')
})

test('the calls of a submit have its label, with one service and with two', async () => {
  const atBank = client.call<Steps>('bank').defer(failAt('bank'))
  await client.submit([atBank], { about })
  expect(await failedCalls()).toEqual([`bank: ${about}`])
  await client.submit([atBank], { about, after: [client.call<Steps>('cards').fail()] })
  expect(await failedCalls()).toEqual([`bank: ${about}`, `cards: ${about}`])
})

test('a call can have its own label, which only its steps and its compensation inherit', async () => {
  await client.transaction(
    async (tx) => {
      await tx.on<Steps>('bank').defer(failAt('bank', 'in an operation'))
      defer(failAt('bank', 'in the callback'), tx)
      defer(failAt('bank'), tx)
      defer({ at: 'bank', next: 'defer', about: 'first step', input: failAt('bank') }, tx)
      defer({ at: 'bank', next: 'defer', about: 'replaced', input: failAt('bank', 'second step') }, tx)
      defer({ at: 'bank', next: 'decline', about: 'declined', undoAt: 'bank' }, tx)
    },
    { about },
  )
  const labels = ['declined', 'first step', 'in an operation', 'in the callback', about, 'second step']
  expect(await failedCalls()).toEqual(labels.map((label) => `bank: ${label}`))
})

test('the only call of a transaction keeps its own label', async () => {
  await client.transaction(async (tx) => {
    await tx.on<Steps>('bank').read()
    defer(failAt('bank', about), tx)
  })
  expect(await failedCalls()).toEqual([`bank: ${about}`])
})

test.each(['', 'x'.repeat(65), 4711, null])('the label %j aborts the transaction', async (label) => {
  const deferring = client.transaction((tx) => tx.after<Steps>('bank', { about: label as string }).fail())
  await expect(deferring).rejects.toThrow('expected a string of 1 to 64 characters')
})
