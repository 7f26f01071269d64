// Fastify's default handler sends the message of an error to the customer, and logs the error with pino.
import { createServer } from 'node:http'
import { inspect } from 'node:util'
import { ClientError, CommittedWithHazards, connect, InDoubt } from '@verdict/client'
import { joinHttp } from '@verdict/http'
import { currentSession, defineParticipant, refuse } from '@verdict/participant'
import { describeError, type TransactionId } from '@verdict/protocol'
import { loggableError } from '@verdict/protocol/internal'
import { memoryResource, startInProcess } from '@verdict/testing'
import axios from 'axios'
import Fastify from 'fastify'
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { adviseRepeat } from '../../../packages/client/src/core/errors.ts'
import { listen } from '../../../packages/http/test/network.ts'

const cleanup = new AsyncDisposableStack()
afterAll(() => cleanup.disposeAsync())
beforeEach(() => void vi.stubEnv('NODE_ENV', 'production'))
afterEach(() => void vi.unstubAllEnvs())

const inProcess = cleanup.use(await startInProcess())
const paymentsData = memoryResource({})
const payments = defineParticipant({
  name: 'payments',
  resource: paymentsData,
  callers: ['orders', 'stock'],
  operations: {
    charge: (): Promise<void> => Promise.reject(new Error('POST /charge?key=canary failed')),
    decline: (): Promise<void> => Promise.reject(refuse('declined', 'Your card was declined.')),
  },
})
/** What `stock` has caught from its own call. */
let caught: unknown
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource({}),
  callers: ['orders'],
  operations: {
    async sell(_: undefined, { on }): Promise<void> {
      caught = await on<typeof payments>('payments')
        .charge()
        .catch((error: unknown) => error)
    },
  },
})
cleanup.use(await payments.serve({ world: inProcess.world }))
cleanup.use(await stock.serve({ world: inProcess.world }))
const verdict = cleanup.use(await connect({ owner: 'orders', world: inProcess.world }))
const paymentsUrl = await listen(cleanup, createServer())
const undeclaredUrl = await listen(cleanup, createServer())
joinHttp({ payments: paymentsUrl })

const id = 'main_x' as TransactionId
const charge = () => verdict.transaction((tx) => tx.on<typeof payments>('payments').charge())

const thrownBy = (work: () => Promise<unknown>): Promise<Error> =>
  work().then(
    () => expect.fail('The work has succeeded.'),
    (error: Error) => error,
  )

/** Returns what a customer gets from a Fastify server without an error handler, and what the server logs. */
async function respondTo(error: Error): Promise<{ readonly body: string; readonly log: string }> {
  const lines: string[] = []
  const app = Fastify({ logger: { stream: { write: (line: string) => void lines.push(line) } } })
  const { body } = await app.get('/', () => Promise.reject(error)).inject('/')
  await app.close()
  return { body, log: lines.join() }
}

const failures: readonly (readonly [string, string, () => Promise<unknown>])[] = [
  ['the failure of an operation', 'key=canary', charge],
  ['a failure in join', 'key=canary', () => verdict.join((tx) => tx.on<typeof payments>('payments').charge())],
  [
    'a failure that a called service has caught',
    'key=canary',
    () => verdict.transaction((tx) => tx.on<typeof stock>('stock').sell(undefined)).catch(() => Promise.reject(caught)),
  ],
  ['an error of the callback', 'canary', () => verdict.transaction(() => Promise.reject(new Error('canary')))],
  [
    'the label of a refused transaction',
    'canary',
    () => verdict.transaction((tx) => tx.on<typeof payments>('payments').decline(), { about: 'canary' }),
  ],
  [
    'a request of axios that gets no response',
    'payments',
    () => verdict.join(() => axios.post(paymentsUrl, {}, { proxy: false })),
  ],
  [
    'a request of axios to an undeclared origin',
    'its origin is not declared',
    () => verdict.join(() => axios.post(undeclaredUrl, {}, { proxy: false })),
  ],
  ['a misuse that join rethrows', 'currentSession', () => verdict.join(() => currentSession(paymentsData))],
  ['ClientError', 'canary', () => Promise.reject(new ClientError('unavailable', 'NATS at canary is down.'))],
  ['InDoubt', 'canary', () => Promise.reject(new InDoubt(id, 'canary has not replied'))],
  [
    'CommittedWithHazards',
    'canary',
    () => Promise.reject(new CommittedWithHazards(id, [{ participant: 'canary', kind: 'lost', note: '' } as never])),
  ],
]

describe('details reach the logs and not the customer', () => {
  test.for(failures)('%s', async ([, detail, work]) => {
    using _ = collectWarnings()
    const error = await thrownBy(work)
    const { body, log } = await respondTo(error)
    expect(body).not.toContain(detail)
    expect(body).not.toMatch(/canary|payments|127\.0\.0\.1/)
    for (const text of [log, inspect(error), describeError(error), inspect(loggableError(error))])
      expect(text).toContain(detail)
  })
})

test.for([
  [undefined, false],
  ['staging', false],
  ['development', true],
  ['test', true],
] as const)('the details in a message depend on NODE_ENV=%s', async ([mode, isShown]) => {
  vi.stubEnv('NODE_ENV', mode)
  const { message, stack } = await thrownBy(charge)
  expect(message.includes('key=canary')).toBe(isShown)
  expect(message).toMatch(/ \[aborted \(operation-failed\), transaction \S+\]$/)
  expect(stack).toMatch(/^TransactionAborted: .*key=canary.*errors\.md#operation-failed/)
})

test('the message of a refusal reaches the customer', async () => {
  const error = await thrownBy(() => verdict.transaction((tx) => tx.on<typeof payments>('payments').decline()))
  expect(error.message).toMatch(/^Your card was declined\./)
})

test("join leaves the callback's own error unchanged", async () => {
  const own = new Error('canary')
  expect(await thrownBy(() => verdict.join(() => Promise.reject(own)))).toBe(own)
  expect(own.message).toBe('canary')
})

test('advice that is added later reaches the stack, and the message follows the answer', () => {
  const error = new InDoubt(id, 'canary has not replied')
  adviseRepeat(error)
  expect(error.stack).toMatch(/canary has not replied\. Repeat the request with the same idempotency key/)
  expect(error.message).toBe(`${error.answer.message} (See error.stack) [transaction ${id}]`)
})

test('an error of the start keeps its details, because no customer can get it', async () => {
  await expect(connect({} as never)).rejects.toMatchObject({
    code: 'bad-option',
    message: expect.stringContaining('owner is missing'),
  })
})
