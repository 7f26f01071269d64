import { setTimeout as sleep } from 'node:timers/promises'
import {
  type DeferredCallContext,
  type DeferredCallStore,
  defineParticipant,
  logEvents,
  type ParticipantEvent,
  type ParticipantSettings,
  refuse,
} from '@verdict/participant'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { memoryDatabase, memoryResource, startInProcess } from '../src/index.ts'

type Handlers = Record<string, (input: number, context: DeferredCallContext) => unknown>
type Failure = Extract<ParticipantEvent, { kind: 'failed' }>

let verdict: Awaited<ReturnType<typeof start>>
const start = () => startInProcess({ participants: {} })
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())

const hang = (_: number, { signal }: DeferredCallContext) => sleep(600_000, undefined, { signal })
/** Gives up before the default budget of 30 s ends a call that hangs. */
const eventually = (check: () => unknown) => vi.waitFor(check, { timeout: 25_000, interval: 10 })

let services = 0

interface Service {
  readonly outbox?: object
  readonly settings?: Partial<ParticipantSettings>
  /** Changes the store, as a custom resource or a fault would. */
  readonly store?: (calls: DeferredCallStore) => DeferredCallStore
}

async function serve(operations: Handlers, { outbox = {}, settings, store = (calls) => calls }: Service = {}) {
  services += 1
  const name = `shop${services}`
  const resource = memoryResource(memoryDatabase())
  const startResource = resource.start.bind(resource)
  let calls: DeferredCallStore | undefined
  resource.start = async (context) => {
    const facts = await startResource(context)
    calls = facts.calls
    return { ...facts, ...(calls && { calls: store(calls) }) }
  }
  const failures: Failure[] = []
  const lines: string[] = []
  const write = (_: object, message: string) => void lines.push(message)
  const log = logEvents({ info: write, warn: write, error: write })
  const onEvent = (event: ParticipantEvent) => {
    if (event.kind === 'failed') failures.push(event)
    log(event)
  }
  const participant = defineParticipant({ name, resource, operations, outbox })
  const serving = await participant.serve({ world: verdict.world, onEvent, settings: { drainMs: 10, ...settings } })
  onTestFinished(() => serving.stop())
  const defer = (operation: string, count = 1, options = {}) =>
    verdict.client.transaction((tx) => {
      for (let n = 0; n < count; n += 1) tx.after<typeof participant>(name, options)[operation]?.(n)
    })
  const state = async (key: string | undefined) => (await calls?.find(key as never))?.state
  return { name, defer, failures, lines, state }
}

describe('1,000 hanging jobs of one operation', () => {
  test.each([
    ['', (calls: DeferredCallStore) => calls],
    [
      ', also in a store without the optional methods',
      (calls: DeferredCallStore): DeferredCallStore => ({
        ...calls,
        claimNew: undefined as never,
        look: async (...given) => {
          const { queues: _queues, ...found } = await calls.look(...given)
          return found
        },
      }),
    ],
  ])('do not delay a new or a delayed job of another operation%s', async (_, store) => {
    const charge = vi.fn()
    const notify = vi.fn(hang)
    // No attempt times out and no regular poll is made during the test.
    const { defer } = await serve({ notify, charge }, { store, settings: { callLookMs: 600_000 } })
    await defer('notify', 500)
    await defer('notify', 500, { delayMs: 1 })
    await defer('charge')
    await eventually(() => expect(charge).toHaveBeenCalledTimes(1))
    await defer('charge', 1, { delayMs: 50 })
    await eventually(() => expect(charge).toHaveBeenCalledTimes(2))
    expect(notify).toHaveBeenCalledTimes(8)
  })
})

describe('the option outbox', () => {
  test('limits how many jobs of an operation run concurrently', async () => {
    const [one, many, last] = [vi.fn(hang), vi.fn(hang), vi.fn()]
    const outbox = { one: { concurrency: 1 }, many: { concurrency: 12 } }
    const { defer } = await serve({ one, many, last }, { outbox })
    await defer('one', 20)
    await defer('many', 20)
    await defer('last')
    await eventually(() => expect([one, many, last].map(({ mock }) => mock.calls.length)).toEqual([1, 12, 1]))
  })

  test('reports a concurrency that the instance cannot provide', async () => {
    const { failures } = await serve({ send: hang }, { outbox: { send: { concurrency: 500 } } })
    expect(String(failures[0]?.error)).toMatch(/outbox.send.concurrency is 500, but this instance runs at most \d+/)
  })

  test('sets the time limit and the attempts, and each attempt gets its number', async () => {
    const attempts: unknown[] = []
    const notify: Handlers[string] = (input, context) => {
      attempts.push(context.attempt)
      return hang(input, context)
    }
    const { name, defer, failures, state } = await serve(
      { notify },
      { outbox: { notify: { budgetMs: 20, attempts: 2 } } },
    )
    await defer('notify')
    await eventually(() => expect(failures).toHaveLength(3))
    expect(failures.map(({ what, attempt, retryInMs }) => [what, attempt, retryInMs])).toEqual([
      [`${name}.notify`, 1, 1_000],
      [`${name}.notify`, 2, undefined],
      ['a deferred call, permanently', 2, undefined],
    ])
    expect([attempts, await state(failures[0]?.call)]).toEqual([[1, 2], 'failed'])
  })

  test.each([
    [{ send: { concurrency: 0 } }, 'send.concurrency is 0, expected a whole number from 1 to 10000'],
    [{ send: { attempts: 1.5 } }, 'send.attempts is 1.5'],
    [{ send: { attempts: '3' } }, 'send.attempts is'],
    [{ send: { budgetMs: Infinity } }, 'send.budgetMs is Infinity'],
    [{ send: { budgetMs: Number.NaN } }, 'send.budgetMs is NaN'],
    [{ send: { retries: 0 } }, 'send.retries is not an option. The options are concurrency, budgetMs, attempts.'],
    [{ send: 3 }, 'send takes its options in an object'],
    [{ sned: {} }, 'there is no operation sned. Did you mean send?'],
    [{ attempts: 3 }, 'Give the options by operation'],
    [[], 'expected options by operation'],
  ])('is refused if it is %j', async (outbox, message) => {
    await expect(serve({ send: hang }, { outbox })).rejects.toThrow(message)
  })
})

test.each([{ callsAtOnce: 1 }, { totalCallsAtOnce: 1 }])(
  '%j alone limits all operations together',
  async (settings) => {
    let [running, most, done] = [0, 0, 0]
    const work = async () => {
      running += 1
      most = Math.max(most, running)
      await sleep(5)
      running -= 1
      done += 1
    }
    const { defer } = await serve({ one: work, other: work }, { settings })
    await Promise.all([defer('one', 5), defer('other', 5)])
    await eventually(() => expect(done).toBe(10))
    expect(most).toBe(1)
  },
)

describe('the log', () => {
  test('has a line for the first failure of every job', async () => {
    const send: Handlers[string] = (_, { attempt }) => attempt === 1 && Promise.reject(new Error('down'))
    const { defer, failures, lines } = await serve({ send })
    await defer('send', 7)
    await eventually(() => expect(failures.length).toBeGreaterThanOrEqual(7))
    expect(lines.filter((line) => line.endsWith('send; retrying in 1 s'))).toHaveLength(7)
  })

  test.each<[string, Handlers[string], RegExp]>([
    ['begins a transaction', () => verdict.client.transaction(() => 1), /transaction/],
    [
      'refuses with a retryable error, but not its message',
      () => Promise.reject(refuse('busy', 'anna@example.com is busy', { retryable: true })),
      /^Error: The call was refused \("busy"\)\. Run `verdict call show/,
    ],
  ])('has a line for a job that %s', async (_, send, error) => {
    const { defer, failures } = await serve({ send })
    await defer('send')
    await eventually(() => expect(String(failures[0]?.error)).toMatch(error))
  })

  test.each([
    [
      { kind: 'refused', reason: { code: 'resource-refused', message: 'a constraint', retryable: false } },
      'a constraint',
    ],
    [{ kind: 'busy' }, 'did not reply to the COMMIT'],
  ] as const)('has a line for a commit that returns %j', async (result, error) => {
    const store = (calls: DeferredCallStore): DeferredCallStore => ({
      ...calls,
      open: async (...given) => {
        const open = await calls.open(...given)
        return open && { ...open, commit: async () => result }
      },
    })
    const { defer, failures } = await serve({ send() {} }, { store })
    await defer('send')
    await eventually(() => expect(String(failures[0]?.error)).toContain(error))
  })
})

describe('a job whose first attempt was interrupted', () => {
  /** Another instance claims each new job, and dies at once. */
  const store = (calls: DeferredCallStore): DeferredCallStore => ({
    ...calls,
    claimNew: async (key) => void (await calls.claimNew?.(key, 0)),
  })
  const settings = { callLookMs: 20 }

  test('is logged before it is retried', async () => {
    const seen: unknown[] = []
    const send: Handlers[string] = (_, { attempt }) => seen.push([attempt, failures.map(({ error }) => String(error))])
    const { defer, failures } = await serve({ send }, { store, settings })
    await defer('send')
    const report = expect.stringMatching(/An attempt started but never finished.* is being retried\.$/)
    await eventually(() => expect(seen).toEqual([[2, [report]]]))
  })

  test('fails without running again if it has only one attempt', async () => {
    const send = vi.fn()
    const { defer, failures, state } = await serve({ send }, { store, settings, outbox: { send: { attempts: 1 } } })
    await defer('send')
    await eventually(async () => expect(await state(failures[0]?.call)).toBe('failed'))
    expect(send).not.toHaveBeenCalled()
  })
})

test.each<[string, () => Promise<undefined>]>([
  ['fails', () => Promise.reject(new Error('too many connections'))],
  ['finds the row locked', async () => undefined],
])('a job with one attempt still runs if beginning its transaction %s once', async (_, fault) => {
  const send = vi.fn()
  const store = (calls: DeferredCallStore) => ({
    ...calls,
    open: vi.fn(calls.open.bind(calls)).mockImplementationOnce(fault),
  })
  const { defer } = await serve({ send }, { store, settings: { callLookMs: 20 }, outbox: { send: { attempts: 1 } } })
  await defer('send')
  await eventually(() => expect(send).toHaveBeenCalledTimes(1))
})

test('a job with one attempt keeps its lease beyond its time limit, so that no instance treats it as interrupted after its rollback', async () => {
  const leases: number[] = []
  const store = (calls: DeferredCallStore): DeferredCallStore => ({
    ...calls,
    claimNew: async (key, leaseMs) => {
      leases.push(leaseMs)
      return await calls.claimNew?.(key, leaseMs)
    },
  })
  const { defer } = await serve({ send() {} }, { store, outbox: { send: { attempts: 1, budgetMs: 60_000 } } })
  await defer('send')
  await eventually(() => expect(leases).toEqual([75_000]))
})

test('the backlog of one operation causes no claims for the others in a store that does not report its queues', async () => {
  let [looks, claims] = [0, 0]
  const store = (calls: DeferredCallStore): DeferredCallStore => ({
    ...calls,
    look: async (...given) => {
      looks += 1
      const { queues: _queues, ...found } = await calls.look(...given)
      return found
    },
    claim: (options) => {
      claims += 1
      return calls.claim(options)
    },
  })
  const notify = vi.fn(hang)
  const { defer } = await serve({ notify, charge() {} }, { store, settings: { callLookMs: 20 } })
  await defer('notify', 8)
  await eventually(() => expect(notify).toHaveBeenCalledTimes(8))
  await defer('notify', 20, { delayMs: 1 })
  looks = 0
  await eventually(() => expect(looks).toBeGreaterThan(10))
  expect(claims).toBe(0)
})
