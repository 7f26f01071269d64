import { reasonCodes } from '@verdict/protocol'
import { httpOperation, isWithoutArguments, offerMs, offerOperation } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { post } from '../chains/http-route.ts'
import type { Run } from './client.ts'
import type { ServiceOptions } from './service.ts'
import { Stage } from './stage.ts'
import type { Sent } from './wire.ts'

function setStage(options: ServiceOptions = {}): Promise<Stage> {
  return Stage.set({ services: { alpha: { instances: 2, hasRoute: true, ...options } } })
}

/** Begins a transaction whose only request adds an amount, and takes this long. */
function begin(stage: Stage, { ms = 0, amount = 1, key = 'a' } = {}): Run<unknown> {
  return stage.client.begin((verdict) => verdict.transaction(() => post('alpha', { key, amount, ms })))
}

async function ended(stage: Stage, run: Run<unknown>, withinMs?: number): Promise<string> {
  await stage.until(() => run.done, withinMs)
  return run.result === 'committed' ? run.result : Object(run.error).reason.code
}

const isQuestion = ({ message }: Sent): boolean => message.type === 'call' && message.operation === offerOperation

const isRequest = ({ message }: Sent): boolean =>
  message.type === 'call' && message.operation === httpOperation && !isWithoutArguments(message.args)

const isRefusal = ({ message }: Sent): boolean => message.type === 'result' && message.result.kind === 'refused'

/** Waits until the route runs, and returns the number of its instance. */
async function executor(stage: Stage): Promise<number> {
  await stage.until(() => stage.alpha.executed.length > 0)
  return Number(/\d/.exec(String(stage.alpha.executed[0])))
}

describe('H11: an HTTP request', () => {
  test('runs once and is sent once, although its route takes most of the budget', async () => {
    const stage = await setStage()
    expect(await ended(stage, begin(stage, { ms: 8_000 }))).toBe('committed')
    expect(stage.alpha.executed).toHaveLength(1)
    expect(stage.wire.sent.filter(isRequest)).toHaveLength(1)
    const kinds = stage.wire.sent.map(({ message }) => message.type === 'result' && message.result.kind)
    expect(kinds).toContain('underway')
  })

  test('waits for an instance that stands still', async () => {
    const stage = await setStage()
    const run = begin(stage, { ms: 10 })
    const instance = stage.alpha.instance(await executor(stage))
    instance.pause()
    await stage.pass(7_000)
    instance.resume()
    expect(await ended(stage, run)).toBe('committed')
    expect(stage.alpha.executed).toHaveLength(1)
  })

  test.each([0, 4_000])('aborts soon if its instance dies after %i ms', async (ms) => {
    const stage = await setStage()
    const run = begin(stage, { ms: 8_000 })
    const number = await executor(stage)
    await stage.pass(ms)
    stage.alpha.crash(number)
    expect(await ended(stage, run, 2_600)).toBe(reasonCodes.instanceGone)
    expect(run.error).toMatchObject({ reason: { retryable: true } })
    expect(stage.alpha.executed).toHaveLength(1)
  })

  test('is sent again if its instance has never received it', async () => {
    const stage = await setStage()
    const stopLosing = stage.wire.lose('call', isRequest)
    const run = begin(stage)
    await stage.until(() => stage.wire.sent.some(isRequest))
    stopLosing()
    expect(await ended(stage, run, 1_500)).toBe('committed')
    expect(stage.alpha.executed).toHaveLength(1)
  })

  test.each(['serving', 'stopping'])(
    'does not run again if its refusal is lost, and a %s instance has forgotten the branch',
    async (state) => {
      const stage = await setStage({ instances: 1, settings: { maxNotes: 1 } })
      const stopLosing = stage.wire.lose('result', isRefusal)
      const run = begin(stage, { amount: -1_000 })
      await stage.until(() => stage.wire.sent.some(isRefusal))
      stopLosing()
      await ended(stage, begin(stage, { amount: -1_000 }))
      begin(stage, { ms: 3_000 })
      await stage.pass(20)
      if (state === 'stopping') void stage.alpha.serving.get('alpha-1')?.stop()
      expect(await ended(stage, run)).toBe(reasonCodes.unknownBranch)
      for (const request of stage.wire.sent.filter(isRequest)) stage.wire.again(request)
      await stage.pass(4_000)
      expect(stage.alpha.executed).toHaveLength(3)
    },
  )

  test('does not move to another instance if its route is cut off by a stop', async () => {
    const stage = await setStage({ settings: { drainMs: 10 } })
    const run = begin(stage, { ms: 3_000 })
    void stage.alpha.serving.get(`alpha-${await executor(stage)}`)?.stop()
    expect(await ended(stage, run)).toBe(reasonCodes.draining)
    expect(stage.alpha.executed).toHaveLength(1)
  })

  test.each(['is gone', 'stops'])('goes to another instance at once if the one that made an offer %s', async (how) => {
    const stage = await setStage()
    await ended(stage, begin(stage))
    const left = stage.alpha.instanceId(1)
    const before = stage.wire.sent.length
    const runs = Array.from({ length: 16 }, (_, index) => begin(stage, { key: `row ${index}` }))
    if (how === 'is gone') stage.alpha.crash(1)
    else {
      // The instance stops while requests are on their way.
      await stage.until(() => stage.wire.sent.slice(before).some(isRequest))
      void stage.alpha.serving.get('alpha-1')?.stop()
    }
    for (const run of runs) expect(await ended(stage, run, 100)).toBe('committed')
    expect(stage.wire.sent.slice(before).some((sent) => isRequest(sent) && sent.subject.includes(left))).toBe(true)
    expect(stage.alpha.executed).toHaveLength(17)
  })

  test('waits in the queue of an instance that is full', async () => {
    const stage = await setStage({ instances: 1, capacity: 1 })
    begin(stage, { ms: 1_000 })
    await executor(stage)
    const other = await stage.anotherClient('other')
    other.begin((verdict) => verdict.transaction(() => post('alpha', { key: 'b', amount: 1, ms: 0 })))
    await stage.until(() => stage.wire.sent.filter(isRequest).length === 2, 10)
    await stage.until(() => stage.alpha.balance('b') === 101)
  })

  test('goes to an instance whose offer has lapsed if none replies', async () => {
    const stage = await setStage()
    await ended(stage, begin(stage))
    await stage.pass(2 * offerMs)
    stage.wire.lose('call', isQuestion)
    expect(await ended(stage, begin(stage), 300)).toBe('committed')
  })

  test('aborts as unreachable if the service has no instance', async () => {
    const stage = await setStage({ instances: 1 })
    await ended(stage, begin(stage))
    stage.alpha.crash()
    expect(await ended(stage, begin(stage), 4_500)).toBe(reasonCodes.unreachable)
  })
})

describe('H11: choosing the instance', () => {
  test('costs a busy client no round trip, and avoids an instance that stands still', async () => {
    const stage = await setStage()
    stage.alpha.instance(1).pause()
    await ended(stage, begin(stage))
    for (let count = 0; count < 30; count += 1) {
      await stage.pass(100)
      const before = stage.wire.sent.filter(isRequest).length
      const run = begin(stage)
      await stage.until(() => stage.wire.sent.filter(isRequest).length > before, 0.1)
      expect(await ended(stage, run, 100)).toBe('committed')
    }
    expect(stage.wire.sent.filter(isQuestion).length).toBeLessThan(20)
    expect(stage.client.verdict.counters).toEqual({ late: 0, foreign: 0, malformed: 0 })
  })

  test('spreads a burst over all instances, although one replies sooner', async () => {
    const stage = await setStage()
    stage.simulation.network.intercept(({ from }) => (from === 'alpha-2' ? { delayMs: 3 } : 'pass'))
    const runs = Array.from({ length: 40 }, (_, index) => begin(stage, { key: `row ${index}` }))
    for (const run of runs) expect(await ended(stage, run)).toBe('committed')
    expect(stage.alpha.executed.filter((one) => one.startsWith('alpha-2')).length).toBeGreaterThan(10)
  })
})
