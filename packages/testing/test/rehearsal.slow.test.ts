import { setTimeout } from 'node:timers/promises'
import { afterCommit, connect, outside, type TransactionOptions } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { timers } from '@verdict/runtime'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  memoryResource,
  type Rehearsal,
  RehearsalError,
  type RehearsalReport,
  rehearse,
  startInProcess,
} from '../src/index.ts'
import { ExtraTime } from '../src/rehearsal/extra-time.ts'
import { applyLate } from '../src/rehearsal/late-commits.ts'

function defineService<const Name extends string>(name: Name) {
  const resource = memoryResource({})
  const participant = defineParticipant({
    name,
    resource,
    operations: {
      add: (n: number, { table }) => table.add(`${n}`, 1),
      read: (n: number, { table }) => table.peek(`${n}`),
      async take({ key, hasLock }: { key: string; hasLock: boolean }, { table }) {
        if (await (hasLock ? table.getForUpdate(key) : table.peek(key))) throw refuse('taken', 'The seat is taken.')
      },
      mark: (key: string, { table }) => table.put(key, 1),
    },
  })
  return { participant, resource }
}

/**
 * Starts two services. `rehearsal` expects one row in each of the named services for exactly the runs that committed.
 */
async function start() {
  const services = { left: defineService('left'), right: defineService('right') }
  const verdict = await startInProcess({
    participants: { left: services.left.participant, right: services.right.participant },
  })
  onTestFinished(() => verdict.stop())
  let runs: readonly number[] = []
  const outcomes: (readonly number[])[] = []
  const rehearsal = (names: readonly ('left' | 'right')[], run: Rehearsal['run']): Rehearsal => ({
    reset(scene) {
      runs = scene.runs
    },
    run,
    check({ committed }) {
      outcomes.push(committed)
      for (const name of names)
        expect(runs.map((n) => services[name].resource.value(`${n}`) ?? 0)).toEqual(
          runs.map((n) => Number(committed.includes(n))),
        )
    },
    settleMs: 0,
  })
  const { client } = verdict
  const addBoth = (n: number, options: TransactionOptions = {}) =>
    client.transaction((tx) => Promise.all([tx.on('left').add(n), tx.on('right').add(n)]), options)
  return { client, services, rehearsal, addBoth, outcomes, seat: () => `seat ${runs[0]}` }
}

type Started = Awaited<ReturnType<typeof start>>

const faultsOf = ({ faults }: RehearsalReport): string[] => faults.map(({ scene, sentence }) => `${scene}: ${sentence}`)

const forms: Readonly<Record<string, (started: Started) => Rehearsal>> = {
  'a transaction that the log decides': ({ rehearsal, addBoth }) => rehearsal(['left', 'right'], (n) => addBoth(n)),
  'a one-phase commit': ({ rehearsal, client }) =>
    rehearsal(['left'], (n) => client.transaction((tx) => tx.on('left').add(n))),
  'a one-phase commit beside a reader': ({ rehearsal, client }) =>
    rehearsal(['left'], (n) => client.transaction((tx) => Promise.all([tx.on('left').add(n), tx.on('right').read(n)]))),
  'a one-shot transaction': ({ rehearsal, client }) =>
    rehearsal(['left', 'right'], (n) => client.submit([client.call('left').add(n), client.call('right').add(n)])),
  'a one-shot transaction of one service': ({ rehearsal, client }) =>
    rehearsal(['left'], (n) => client.submit([client.call('left').add(n)])),
  'a transaction with a kept id': ({ rehearsal, client }) =>
    rehearsal(['left'], (n) => client.transaction((tx) => tx.on('left').add(n), { id: client.newId() })),
  'a transaction with a retry policy': ({ rehearsal, addBoth }) =>
    rehearsal(['left', 'right'], (n) => addBoth(n, { retry: 'retryable' })),
  'a transaction whose deferred call is forwarded': ({ rehearsal, client }) =>
    rehearsal(['left', 'right'], (n) =>
      client.transaction(async (tx) => {
        await tx.on('left').add(n)
        tx.after('right').add(n)
      }),
    ),
  'a transaction that follows one which only reads': ({ rehearsal, client }) =>
    rehearsal(['left'], async (n) => {
      await client.transaction((tx) => tx.on('right').read(n))
      await client.transaction((tx) => tx.on('left').add(n))
    }),
}

test.for(Object.entries(forms))('the scenes commit and abort %s', async ([, create]) => {
  const started = await start()
  const report = await rehearse(create(started))
  expect(faultsOf(report)).toEqual([])
  expect(started.outcomes.slice(0, 4)).toEqual([[1], [], [3], [4, 5, 6, 7]])
  expect(started.outcomes.slice(4, 6).map(({ length }) => length)).toEqual([2, 2])
  expect(report.warnings).toEqual([])
})

test.for(['left', 'right'] as const)(
  'a caller with retry repeats its own callback, with a call to %s',
  async (second) => {
    const { rehearsal, client } = await start()
    const [runs, callbacks]: [number[], number[]] = [[], []]
    await rehearse(
      rehearsal([], (n) => {
        runs.push(n)
        return client.transaction(
          async (tx) => {
            callbacks.push(n)
            await tx.on('left').add(n)
            await tx.on(second).add(n)
          },
          { retry: 'contention' },
        )
      }),
    )
    expect(runs.slice(0, 4)).toEqual([1, 2, 3, 4])
    expect(callbacks.slice(0, 5)).toEqual([1, 2, 3, 3, 4])
  },
)

test('an independent transaction inside the callback is not the one that aborts', async () => {
  const { rehearsal, client } = await start()
  const returned: number[] = []
  const report = await rehearse(
    rehearsal(['left'], (n) =>
      client.transaction(async (tx) => {
        await tx.on('left').add(n)
        await outside(() => client.transaction((audit) => audit.on('right').add(n)))
        returned.push(n)
      }),
    ),
  )
  expect(faultsOf(report)).toEqual([])
  expect(returned.slice(0, 4)).toEqual([1, 2, 3, 3])
})

test.for([false, true])('commits wait for a slower run, whose check has a lock: %s', async (hasLock) => {
  const { rehearsal, client, seat } = await start()
  const report = await rehearse({
    ...rehearsal([], async (n) => {
      await setTimeout(n % 2 === 0 ? 0 : 80)
      await client.transaction(async (tx) => {
        await tx.on('left').take({ key: seat(), hasLock })
        await tx.on('left').mark(seat())
      })
    }),
    overlapping: 2,
    check: ({ committed }) => expect(committed.length).toBeLessThanOrEqual(1),
  })
  expect(report.faults.map(({ scene }) => scene)).toEqual(hasLock ? [] : ['overlap'])
})

test('runs that take turns around their whole transaction pass', async () => {
  const { rehearsal, addBoth } = await start()
  let last: Promise<unknown> = Promise.resolve()
  const run = (n: number): Promise<unknown> => {
    last = Promise.allSettled([last]).then(() => addBoth(n))
    return last
  }
  expect(faultsOf(await rehearse({ ...rehearsal(['left'], run), overlapping: 2 }))).toEqual([])
})

test('check is repeated until work that is not awaited has ended', async () => {
  const { rehearsal, client } = await start()
  const pending = new Set<number>()
  const report = await rehearse({
    ...rehearsal([], (n) =>
      client.transaction(async (tx) => {
        await tx.on('left').add(n)
        afterCommit(() => pending.add(n))
      }),
    ),
    check() {
      const { size } = pending
      pending.clear()
      expect(size).toBe(0)
    },
    settleMs: 60_000,
  })
  expect(faultsOf(report)).toEqual([])
})

test.for<[string, (started: Started) => Rehearsal['run']]>([
  ['begins no transaction', () => async () => {}],
  ['only reads', (started) => (n) => started.client.transaction((tx) => tx.on('left').read(n))],
])('a run that %s fails the first scene, which ends the rehearsal', async ([, create]) => {
  const started = await start()
  const report = await rehearse(started.rehearsal([], create(started)))
  expect(faultsOf(report)).toEqual([expect.stringMatching(/^commit: `run` resolved without committing a transaction/)])
  expect(report.lines).toHaveLength(1)
})

test('a run that the application always refuses fails the first scene', async () => {
  const { rehearsal, client } = await start()
  const report = await rehearse(rehearsal([], () => client.transaction((tx) => tx.abort('Sold out.'))))
  expect(faultsOf(report)).toEqual([expect.stringMatching(/^commit: `run` failed by itself/)])
  expect(report.faults[0]?.seen).toContain('Sold out.')
})

test('a run that resolves although its transaction has aborted is reported', async () => {
  const { rehearsal, addBoth } = await start()
  const report = await rehearse(rehearsal([], (n) => addBoth(n).catch(() => {})))
  expect(faultsOf(report)).toEqual(['abort: `run` resolved although its transaction aborted.'])
})

test('a run that is refused as a duplicate of its aborted attempt is reported', async () => {
  const { rehearsal, addBoth } = await start()
  const seen = new Set<number>()
  const run = async (n: number): Promise<void> => {
    if (seen.has(n)) throw new Error('Duplicate request.')
    seen.add(n)
    await addBoth(n)
  }
  expect(faultsOf(await rehearse(rehearsal([], run)))).toEqual([expect.stringMatching(/^retry: After an abort/)])
})

test('overlapping runs that all fail are reported', async () => {
  const { rehearsal, addBoth } = await start()
  const run = (n: number): Promise<unknown> => (n <= 3 ? addBoth(n) : Promise.reject(new Error('Busy.')))
  expect(faultsOf(await rehearse(rehearsal([], run)))).toEqual([expect.stringMatching(/^overlap: No run succeeded/)])
})

test('a run that never ends is reported, and later transactions are left alone', async () => {
  const { rehearsal, addBoth } = await start()
  const report = await rehearse({ ...rehearsal([], () => new Promise(() => {})), timeoutMs: 20 })
  expect(faultsOf(report)).toEqual([expect.stringMatching(/^commit: A run.* did not end in time/)])
  expect(await addBoth(1)).toMatchObject({ outcome: 'committed' })
})

test('a check that returns false fails', async () => {
  const { rehearsal, addBoth } = await start()
  const report = await rehearse({ ...rehearsal([], (n) => addBoth(n)), check: () => false })
  expect(faultsOf(report)).toEqual(['commit: `check` failed after an ordinary commit.'])
})

test('assert names the scene, its usual causes and the error of check', async () => {
  const { rehearsal, addBoth } = await start()
  const cause = new Error('An email was sent.')
  const check: Rehearsal['check'] = ({ committed }) => (committed.length === 0 ? Promise.reject(cause) : undefined)
  const report = await rehearse({ ...rehearsal([], (n) => addBoth(n)), check })
  expect(() => report.assert()).toThrow(RehearsalError)
  expect(new RehearsalError(report).cause).toBe(cause)
  expect(() => report.assert()).toThrow(
    /^Scene 'abort': `check` failed .*Usual causes:.*afterCommit.*Seen: .*An email was sent.*Run 2 rejected.*ok {8}commit.*WRONG {5}abort/s,
  )
})

test('check receives the values of the runs, also with fake timers', async () => {
  const { addBoth } = await start()
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  const report = await rehearse({
    reset() {},
    run: (n) => addBoth(n).then(() => `order ${n}`),
    check: ({ committed, values }) => expect(values).toEqual(committed.map((n) => `order ${n}`)),
  })
  expect(faultsOf(report)).toEqual([])
})

test('rehearse rejects wrong options, a missing Verdict and a second rehearsal at the same time', async () => {
  const options = { reset() {}, run: async () => {}, check() {} }
  await expect(rehearse({ ...options, check: undefined as never })).rejects.toThrow('The option check of rehearse is')
  await expect(rehearse({ ...options, overlapping: 1 })).rejects.toThrow('expected a whole number from 2 to 64')
  await expect(rehearse(options)).rejects.toThrow('Await startInProcess() first')
  await start()
  const first = rehearse(options)
  await expect(rehearse(options)).rejects.toThrow('Another rehearsal')
  await first
})

test.for(['left', 'right'] as const)('a late commit at %s is only a warning', async (late) => {
  const { rehearsal, addBoth, services } = await start()
  // A busy machine can delay any commit, so only the first run in the round of this branch measures the time.
  const measuredRun = { left: 16, right: 20 }[late]
  const isSoonVisible = async (n: number): Promise<boolean> => {
    const beganAtMs = timers.nowMs()
    await addBoth(n, { wait: 'decided' })
    while (services[late].resource.value(`${n}`) !== 1) await setTimeout(1)
    return n !== measuredRun || timers.nowMs() - beganAtMs < 95
  }
  const report = await rehearse({
    ...rehearsal([], isSoonVisible),
    check: ({ values }) => expect(values).not.toContain(false),
    timeoutMs: 30_000,
  })
  expect(faultsOf(report)).toEqual([])
  expect(report.warnings).toEqual([expect.stringContaining('only when one database applied its commits later')])
})

test.for(['reset', 'check'] as const)('a %s without data for the late commits causes no warning', async (step) => {
  const { rehearsal, addBoth } = await start()
  let calls = 0
  const limited = (): void => expect(++calls).toBeLessThanOrEqual(6)
  const report = await rehearse({ ...rehearsal([], addBoth), [step]: limited, timeoutMs: 30_000 })
  expect([report.faults, report.warnings]).toEqual([[], []])
  expect(calls).toBeGreaterThan(6)
})

test('transactions with one writer get no rounds with late commits', async () => {
  const { rehearsal, client, outcomes } = await start()
  await rehearse(rehearsal([], (n) => client.transaction((tx) => tx.on('left').add(n), { id: client.newId() })))
  expect(outcomes).toHaveLength(6)
})

test.for([
  [0, false, false],
  [1_000, false, false],
  [4_000, false, true],
  [0, true, true],
] as const)(
  'late commits after %i ms, with timeoutMs: %s, are rehearsed: %s',
  async ([spentMs, hasOwnTimeout, runs]) => {
    const reset = vi.fn(() => Promise.reject(new Error('No data is left.')))
    const extraTime = new ExtraTime(hasOwnTimeout, timers.nowMs() - spentMs)
    await applyLate({ extraTime, mostBranches: 2, reset } as never, 100)
    expect([reset.mock.calls.length, extraTime.skipped.length]).toEqual(runs ? [1, 0] : [0, 1])
  },
)

test('the report lists skipped rounds apart from warnings and escapes', async () => {
  const { rehearsal, addBoth } = await start()
  const noTime = vi.spyOn(ExtraTime.prototype, 'leftMs', 'get').mockReturnValue(-1)
  onTestFinished(() => noTime.mockRestore())
  const report = await rehearse(rehearsal([], addBoth))
  expect(report.warnings).toEqual([])
  expect(report.skipped.at(-1)).toContain('applies its commits late')
  expect(String(report.escapes)).not.toContain('later overlapping rounds')
  expect(String(report)).toContain('skipped: Rounds in which')
})

class Price {
  readonly cents = 250
  format(): string {
    return `${this.cents / 100}`
  }
}

type Keyed = <T>(value: T, hasKey?: boolean) => Promise<{ readonly value: T; readonly replayed: boolean }>

test.for<[string, (order: Keyed) => Promise<unknown>, string?]>([
  ['accepts plain data', (order) => order({ at: new Date() })],
  ['ignores headers', async (order) => new Response('a', { headers: { replayed: `${(await order(1)).replayed}` } })],
  ['finds a missing key', (order) => order(1, false), '`check` failed after a run that had committed'],
  ['finds a lost class', (order) => order(new Price()), 'another result'],
  ['finds a replay that throws', async (order) => (await order(new Price())).value.format(), 'another result'],
  ['finds another body', async (order) => Response.json((await order(1)).replayed), 'another result'],
  [
    "reads Hapi's payload",
    async (order) => ({ statusCode: 200, headers: {}, payload: `${(await order(1)).replayed}` }),
    'another result',
  ],
  [
    "reads undici's body",
    async (order) => ({ statusCode: 200, headers: {}, body: new Blob([(await order(1)).replayed ? 'a' : 'b']) }),
    'another result',
  ],
])('the option repeat %s', async ([, run, fault]) => {
  const { rehearsal, services } = await start()
  await using left = await connect({ owner: 'left' })
  const orderOf =
    (n: number): Keyed =>
    (value, hasKey = true) =>
      left.transaction(
        (tx) => tx.local(services.left.participant, ({ table }) => table.add(`${n}`, 1)).then(() => value),
        { idempotencyKey: hasKey ? n : undefined },
      )
  const report = await rehearse({ ...rehearsal(['left'], (n) => run(orderOf(n))), repeat: true })
  expect(faultsOf(report)).toEqual(fault === undefined ? [] : [expect.stringContaining(fault)])
})
