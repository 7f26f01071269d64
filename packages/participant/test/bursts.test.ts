import { Simulation } from '@verdict/runtime/simulated'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { defaultSettings } from '../src/core/settings.ts'
import { AdmissionQueue, type Admittable, maxWaitingBytes } from '../src/instance/admission-queue.ts'
import type { InstanceContext } from '../src/instance/instance-context.ts'
import { idOf, oneShotList, owner, payloadOf } from './names.ts'
import { TestEnvironment, writing } from './test-environment.ts'

const budgetMs = 10_000
const capacity = 8
const { lockTimeoutMs, maxWaitingForRoom } = defaultSettings

/** Branches that each hold a slot for `workMs`, with the default settings and a simulated clock. */
class Load {
  /** The time from the arrival of each branch to the end of its work, or to its refusal. */
  readonly servedMs: number[] = []
  readonly refusedMs: number[] = []
  readonly limits: string[] = []
  workMs: number
  readonly #simulation = new Simulation({ seed: 1 })
  readonly #queue: AdmissionQueue<Admittable>

  constructor(workMs: number) {
    this.workMs = workMs
    const process = this.#simulation.process('payments')
    process.start()
    this.#queue = new AdmissionQueue({
      facts: { capacity },
      settings: defaultSettings,
      world: process.world,
      instrumentation: { refused: (limit: string) => this.limits.push(limit) },
    } as unknown as InstanceContext)
  }

  arrive(count: number, bytes = 0): void {
    for (let n = 0; n < count; n += 1) void this.#run(bytes)
  }

  arriveEvery(pauseMs: number): void {
    this.arrive(1)
    this.#simulation.plan(pauseMs, () => this.arriveEvery(pauseMs))
  }

  async pass(ms: number): Promise<void> {
    await this.#simulation.run({ untilMs: this.#simulation.nowMs + ms })
  }

  async #run(bytes: number): Promise<void> {
    const [item, atMs] = [{ owner }, this.#simulation.nowMs]
    if (this.#queue.refusal(owner) === undefined && (await this.#queue.admit(item, budgetMs, bytes))) {
      this.#simulation.plan(this.workMs, () => {
        this.#queue.release(item)
        this.servedMs.push(this.#simulation.nowMs - atMs)
      })
    } else this.refusedMs.push(this.#simulation.nowMs - atMs)
  }
}

describe('a burst', () => {
  test.each([
    [200, 250],
    [1_000, 60],
  ])(
    'of %i branches of %i ms, which fits its budget, is served together with later arrivals',
    async (count, workMs) => {
      const load = new Load(workMs)
      load.arrive(count)
      for (let n = 0; n < 10; n += 1) {
        await load.pass(500)
        load.arrive(1)
      }
      await load.pass(budgetMs)
      expect([load.servedMs.length, load.refusedMs]).toEqual([count + 10, []])
      expect(Math.max(...load.servedMs)).toBeGreaterThan(2 * lockTimeoutMs)
    },
  )

  test.each([250, 1_000, 2_100])(
    'of too many branches of %i ms is served only as far as the budget allows',
    async (workMs) => {
      const load = new Load(workMs)
      load.arrive(1_000)
      await load.pass(2 * budgetMs)
      expect(load.servedMs.length).toBeGreaterThanOrEqual(capacity * Math.floor(budgetMs / 2 / workMs))
      expect(Math.max(...load.servedMs)).toBeLessThan(budgetMs)
      expect(load.refusedMs.filter((ms) => ms <= lockTimeoutMs).length / load.refusedMs.length).toBeGreaterThan(0.9)
    },
  )
})

test('a burst is served although its first branches are slow', async () => {
  const load = new Load(1_500)
  load.arrive(180)
  await load.pass(1)
  load.workMs = 250
  await load.pass(budgetMs)
  expect([load.servedMs.length, load.refusedMs]).toEqual([180, []])
})

test('a slow opening postpones the first check of a waiting branch, by less than one lock timeout', async () => {
  const env = await TestEnvironment.set()
  const connected = env.store.hold('open')
  for (let n = 0; n <= env.store.capacity; n += 1) env.call({ operation: 'write', id: idOf(n) }, { value: 'a' })
  await env.advance(1_000)
  connected()
  await env.advance(lockTimeoutMs - 800)
  expect(env.results).toHaveLength(env.store.capacity)
  await env.advance(2_000)
  expect(env.results.slice(env.store.capacity)).toMatchObject([{ reason: { code: 'overloaded' } }])
})

describe('a stalled queue', () => {
  test('refuses its branches within the lock timeout, and those beyond its length at once', async () => {
    const load = new Load(60_000)
    load.arrive(capacity + maxWaitingForRoom + 5)
    expect([load.refusedMs.length, load.limits[0]]).toEqual([5, 'maxWaitingForRoom'])
    await load.pass(lockTimeoutMs + 1)
    expect(load.refusedMs).toHaveLength(maxWaitingForRoom + 5)
  })

  test('holds a limited number of bytes, and frees them when their branches leave', async () => {
    const load = new Load(60_000)
    load.arrive(capacity)
    for (const round of [1, 2]) {
      load.arrive(257, maxWaitingBytes / 256)
      expect(load.limits).toEqual(Array(round).fill('maxWaitingBytes'))
      await load.pass(lockTimeoutMs + 1)
    }
  })

  test('counts the input of a first call and of a one-shot', async () => {
    const admit = vi.spyOn(AdmissionQueue.prototype, 'admit')
    onTestFinished(() => admit.mockRestore())
    const env = await TestEnvironment.set()
    const [operation, metadata] = [writing('a'), payloadOf({ user: 'ada' })]
    env.call({ operation: 'write', metadata }, { value: 'a' })
    await env.advance()
    env.prepare(oneShotList([operation, operation]), { operations: [operation, operation], id: idOf(2) })
    await env.advance()
    const { length } = operation.args
    expect(admit.mock.calls.map(([, , bytes]) => bytes)).toEqual([length + metadata.length, 2 * length])
  })

  test('that was advancing refuses its branches one lock timeout later at most', async () => {
    const load = new Load(250)
    load.arrive(200)
    await load.pass(2_000)
    load.workMs = 60_000
    await load.pass(2 * lockTimeoutMs - 2_000 + 1)
    expect(load.servedMs.length + load.refusedMs.length).toBe(200 - capacity)
  })
})

test.each([
  [250, 1.2],
  [250, 3],
  [2_500, 2],
])(
  'lasting overload with branches of %i ms, at %f times the capacity, keeps the throughput and spends no budget',
  async (workMs, factor) => {
    const load = new Load(workMs)
    const totalMs = 90_000
    const pauseMs = workMs / capacity / factor
    load.arriveEvery(pauseMs)
    await load.pass(totalMs)
    expect(load.servedMs.length).toBeGreaterThan((0.95 * capacity * totalMs) / workMs)
    expect(Math.max(...load.servedMs)).toBeLessThan(budgetMs)
    expect(Math.max(...load.servedMs.slice(-50))).toBeLessThanOrEqual(lockTimeoutMs + workMs + 1)
    expect(Math.max(...load.refusedMs.slice(-20))).toBeLessThanOrEqual(lockTimeoutMs + 1)
  },
)
