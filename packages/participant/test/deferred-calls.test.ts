import { groupOf } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { describe, expect, test } from 'vitest'
import { readPoll } from '../src/outbox/core/poll.ts'
import { defaultAttempts, runsAloneAfter, stateAfter } from '../src/outbox/core/retry.ts'
import {
  advanceWorker,
  type DueJobs,
  freshWaitMs,
  type Job,
  maxFound,
  newWorker,
  type WorkerEffect,
  type WorkerEvent,
  type WorkerState,
  workerWakeAtMs,
} from '../src/outbox/core/worker.ts'
import { id } from './names.ts'

const reason = { code: 'declined', message: 'no', retryable: false }
const key = (n: number) => callKey(id, n)
const runs = (...jobs: readonly Job[]): WorkerEffect[] => jobs.map((job) => ({ kind: 'run', job }))
const fresh = (n: number, operation = 'send'): Job => ({ kind: 'fresh', operation, key: key(n) })
const due: Job = { kind: 'due', operation: 'send' }
const interrupted: Job = { kind: 'interrupted', operation: 'send' }
const suspect = (operation: string): Job => ({ kind: 'suspect', operation })
const poll = { kind: 'poll' }

function limits(
  slots = 16,
  concurrency: Record<string, number> = { send: 4, charge: 4 },
  singleAttempt: string[] = [],
) {
  return {
    slots,
    concurrency: new Map(Object.entries(concurrency)),
    singleAttempt: new Set(singleAttempt),
    pollMs: 2_000,
  }
}

/** A worker that has polled once and found nothing, and a clock that the test moves. */
class Instance {
  readonly state: WorkerState
  nowMs = 0

  constructor(...given: Parameters<typeof limits>) {
    this.state = newWorker(0, limits(...given))
    this.send({ kind: 'timer' })
    this.polled({})
  }

  get wakeAtMs(): number | undefined {
    return workerWakeAtMs(this.state)
  }

  send(event: WorkerEvent): readonly WorkerEffect[] {
    return advanceWorker(this.state, event, this.nowMs)
  }

  polled(found: Record<string, DueJobs>, nextDueInMs?: number): readonly WorkerEffect[] {
    return this.send({ kind: 'polled', due: new Map(Object.entries(found)), isEmpty: false, nextDueInMs })
  }

  committed(count: number, operation = 'send'): readonly WorkerEffect[] {
    const jobs = Array.from({ length: count }, (_, n) => ({ operation, key: key(n + 1) }))
    return this.send({ kind: 'committed', jobs })
  }

  ended(job: Job, wasClaimed = true): readonly WorkerEffect[] {
    return this.send({ kind: 'ended', job, wasClaimed })
  }

  /** Moves the clock to the next timer. */
  wake(): readonly WorkerEffect[] {
    this.nowMs = this.wakeAtMs ?? Number.NaN
    return this.send({ kind: 'timer' })
  }
}

describe('a job whose attempt has failed', () => {
  test('is retried for about 13 hours, and fails after the last attempt', () => {
    const states = Array.from({ length: defaultAttempts }, (_, n) =>
      stateAfter({ kind: 'failed', reason }, key(1), n + 1),
    )
    const pauses = states.flatMap((one) => (one.state === 'waiting' ? one.pauseMs : []))
    expect(pauses.length).toBe(defaultAttempts - 1)
    expect(pauses.reduce((sum, ms) => sum + ms) / 3_600_000).toBeCloseTo(13, 0)
    expect(states.at(-1)).toEqual({ state: 'failed', reason })
  })

  test.each([2, 3, 5, 13])('has the last of %i attempts as late as without jitter', (attempts) => {
    const states = Array.from({ length: attempts }, (_, n) =>
      stateAfter({ kind: 'failed', reason }, key(1), n + 1, attempts),
    )
    const totalMs = states.reduce((sum, one) => sum + (one.state === 'waiting' ? one.pauseMs : 0), 0)
    expect(totalMs).toBe(1_000 * (2 ** (attempts - 1) - 1))
  })

  test('gets quick retries before the ordinary pauses only after a conflict in a serializable service (R40)', () => {
    const pauses = (code: string, isSerializable: boolean, attempts = 7) =>
      Array.from({ length: attempts }, (_, n) => {
        const failed = { kind: 'failed', reason: { code, message: '', retryable: true } } as const
        const next = stateAfter(failed, undefined, n + 1, attempts, isSerializable)
        return next.state === 'waiting' ? next.pauseMs : next.state
      })
    expect(pauses('not-serializable', true)).toEqual([20, 20, 20, 20, 1_000, 2_000, 'failed'])
    expect(pauses('deadlock', true, 2)).toEqual([20, 'failed'])
    expect(pauses('not-serializable', true, 1)).toEqual(['failed'])
    expect(pauses('not-serializable', false, 2)).toEqual([1_000, 'failed'])
    expect(pauses('lock-timeout', true, 2)).toEqual([1_000, 'failed'])
  })

  test('does not run alone if it is slow (R40)', () => {
    expect([runsAloneAfter(2, 999), runsAloneAfter(2, 1_000)]).toEqual([true, false])
  })

  test('fails at once if its service refused it', () => {
    expect(stateAfter({ kind: 'refused', reason }, key(1), 1)).toEqual({ state: 'failed', reason })
  })

  test.each([
    [1, 250, 1_000],
    [2, 500, 2_000],
    [4, 2_000, 8_000],
    [13, 3_480_000, 3_600_000],
    [999_998, 3_480_000, 3_600_000],
  ])(
    'does not return together with others: the pauses after attempt %i range from %i to %i ms',
    (attempt, min, max) => {
      const tenths = Array.from({ length: 200 }, (_, n) => {
        const next = stateAfter({ kind: 'failed', reason }, key(n + 1), attempt, 1_000_000)
        return next.state === 'waiting' && Math.floor((10 * (next.pauseMs - min)) / (max - min + 1))
      })
      expect(new Set(tenths)).toEqual(new Set([0, 1, 2, 3, 4, 5, 6, 7, 8, 9]))
    },
  )
})

describe('an instance', () => {
  test('runs the jobs that it has committed at once, up to the concurrency of their operation', () => {
    const instance = new Instance()
    expect(instance.committed(6)).toEqual(runs(fresh(1), fresh(2), fresh(3), fresh(4)))
    expect(instance.ended(fresh(2))).toEqual(runs(fresh(5)))
    expect(instance.ended(fresh(1), false)).toEqual(runs(fresh(6)))
    expect(instance.ended(fresh(3))).toEqual([])
  })

  test('starts no job of an operation that it lacks', () => {
    const instance = new Instance()
    expect(instance.committed(1, 'removed')).toEqual([])
    instance.wake()
    expect(instance.polled({ removed: { count: 5 } })).toEqual([])
  })

  test('polls at its interval', () => {
    const instance = new Instance()
    expect(instance.wakeAtMs).toBe(2_000)
    expect(instance.wake()).toEqual([poll])
    expect(instance.wakeAtMs).toBeUndefined()
    expect(instance.polled({})).toEqual([])
    expect(instance.wakeAtMs).toBe(4_000)
  })

  test('polls rarely until its participant has a job', () => {
    const unused = newWorker(0, limits())
    expect(advanceWorker(unused, { kind: 'timer' }, 0)).toEqual([poll])
    const empty = { kind: 'polled', due: new Map(), isEmpty: true } as const
    advanceWorker(unused, empty, 0)
    expect(workerWakeAtMs(unused)).toBe(30_000)
    advanceWorker(unused, { kind: 'committed', jobs: [] }, 10_000)
    expect(workerWakeAtMs(unused)).toBe(12_000)
    expect(advanceWorker(unused, { kind: 'timer' }, 12_000)).toEqual([poll])
    advanceWorker(unused, empty, 12_000)
    expect(workerWakeAtMs(unused)).toBe(14_000)
  })

  test('polls when a delayed job or a retry becomes due, but at most five times a second', () => {
    const instance = new Instance()
    instance.committed(1)
    instance.send({ kind: 'ended', job: fresh(1), wasClaimed: true, retryInMs: 1_000 })
    expect(instance.wakeAtMs).toBe(1_000)
    instance.wake()
    instance.send({ kind: 'committed', jobs: [], nextDueInMs: 500 })
    instance.polled({}, 700)
    expect(instance.wakeAtMs).toBe(1_500)
    instance.wake()
    instance.polled({}, 1)
    expect(instance.wakeAtMs).toBe(1_700)
  })

  test('keeps polling, and knows the wait of new jobs, while all slots of an operation are taken', () => {
    const instance = new Instance()
    instance.committed(9)
    instance.wake()
    expect(instance.polled({ send: { count: 50 } })).toEqual([])
    expect(instance.wake()).toEqual([poll])
    expect(freshWaitMs(instance.state, instance.nowMs)).toBe(4_000)
  })

  test('shares the slots of an operation between a backlog and new jobs', () => {
    const instance = new Instance()
    instance.wake()
    expect(instance.polled({ send: { count: 9 } })).toEqual(runs(due, due, due, due))
    expect(instance.committed(3)).toEqual([])
    expect(instance.ended(due)).toEqual(runs(fresh(1)))
    expect(instance.ended(due)).toEqual(runs(fresh(2)))
    expect(instance.ended(due)).toEqual(runs(due))
    expect(instance.ended(fresh(1))).toEqual(runs(fresh(3)))
  })

  test('polls again at once if more jobs are due than a poll counts', () => {
    const instance = new Instance()
    instance.wake()
    instance.polled({ send: { count: maxFound } })
    for (let left = maxFound - 4; left > 1; left -= 1) expect(instance.ended(due)).toEqual(runs(due))
    expect(instance.ended(due)).toEqual([...runs(due), poll])
  })

  test('stops claiming when other instances have taken the jobs', () => {
    const instance = new Instance()
    instance.wake()
    instance.polled({ send: { count: 9 } })
    expect(instance.ended(due, false)).toEqual([])
    expect(instance.ended(due, false)).toEqual([])
    expect(instance.wakeAtMs).toBe(4_000)
  })

  test('retries an interrupted job beside other jobs, and then polls for the next one', () => {
    const instance = new Instance()
    instance.committed(1)
    instance.wake()
    expect(instance.polled({ send: { count: 1, interrupted: 'interrupted' } })).toEqual(runs(interrupted, due))
    expect(instance.committed(1, 'charge')).toEqual(runs(fresh(1, 'charge')))
    expect(instance.ended(interrupted)).toEqual([poll])
  })

  test('retries jobs that may crash the process one at a time', () => {
    const instance = new Instance()
    instance.wake()
    const found = { count: 0, interrupted: 'suspect' } as const
    expect(instance.polled({ send: found, charge: found })).toEqual(runs(suspect('send')))
    expect(instance.committed(1, 'charge')).toEqual(runs(fresh(1, 'charge')))
    expect(instance.ended(suspect('send'))).toEqual([...runs(suspect('charge')), poll])
  })

  test('without slots leaves all jobs to other instances', () => {
    const instance = new Instance(0)
    expect(instance.committed(2)).toEqual([])
    expect(instance.wakeAtMs).toBeUndefined()
  })

  test('runs only the jobs that it has committed while it drains', () => {
    const instance = new Instance()
    instance.committed(5)
    expect(instance.send({ kind: 'draining' })).toEqual([])
    expect(instance.polled({ charge: { count: 9 } })).toEqual([])
    expect(instance.ended(fresh(1))).toEqual(runs(fresh(5)))
    expect(instance.wakeAtMs).toBeUndefined()
  })

  test('starts a job that has only one attempt only during the first second of draining', () => {
    const instance = new Instance(16, { send: 1, charge: 1 }, ['send'])
    instance.committed(3)
    instance.committed(2, 'charge')
    instance.send({ kind: 'draining' })
    instance.nowMs = 999
    expect(instance.ended(fresh(1))).toEqual(runs(fresh(2)))
    instance.nowMs = 1_000
    expect([instance.ended(fresh(2)), instance.committed(1)]).toEqual([[], []])
    expect(instance.ended(fresh(1, 'charge'))).toEqual(runs(fresh(2, 'charge')))
  })

  test('lets a hanging suspect delay the suspects of other operations for at most 30 s', () => {
    const instance = new Instance()
    const found = { count: 0, interrupted: 'suspect' } as const
    instance.nowMs = 1_000
    expect(instance.polled({ send: found })).toEqual(runs(suspect('send')))
    instance.nowMs = 30_999
    expect(instance.polled({ send: found, charge: found })).toEqual([poll])
    instance.nowMs = 31_000
    expect(instance.polled({ send: found, charge: found })).toEqual(runs(suspect('charge')))
    expect(instance.ended(suspect('charge'))).toEqual([poll])
  })

  test('starts nothing once it has stopped', () => {
    const instance = new Instance()
    instance.committed(5)
    expect(instance.send({ kind: 'stopped' })).toEqual([])
    expect(instance.ended(fresh(1))).toEqual([])
    expect(instance.wakeAtMs).toBeUndefined()
  })
})

describe('operations whose jobs hang', () => {
  const names = Array.from({ length: 12 }, (_, n) => `operation${n}`)

  test('leave a slot to each other operation, until a quarter of the slots is used for that', () => {
    const instance = new Instance(32, Object.fromEntries(names.map((name) => [name, 8])))
    expect(names.map((name) => instance.committed(1_000, name).length)).toEqual([8, 8, 8, 1, 1, 1, 1, 1, 1, 1, 1, 0])
  })

  test('leave a slot to another operation even if their concurrency would take all', () => {
    const instance = new Instance(2, { send: 2, charge: 2 })
    expect(instance.committed(9)).toEqual(runs(fresh(1)))
    expect(instance.committed(9, 'charge')).toEqual(runs(fresh(1, 'charge')))
  })

  test('take turns with the others if there is only one slot', () => {
    const instance = new Instance(1)
    instance.committed(9)
    expect(instance.committed(1, 'charge')).toEqual([])
    expect(instance.ended(fresh(1))).toEqual(runs(fresh(1, 'charge')))
  })
})

describe('the result of a poll', () => {
  const group = groupOf(id)
  const runnable = { operations: ['send', 'charge'], groups: [group] }
  const totals = { count: 1, hasInterrupted: true, isEmpty: false }

  test('does not take a job for interrupted that is still running here', () => {
    const found = {
      ...totals,
      queues: [{ operation: 'send', group, count: 0, interrupted: { key: key(1), tries: 1 } }],
    }
    expect(readPoll(found, runnable, new Set([key(1)])).due.size).toBe(0)
    expect(readPoll(found, runnable, new Set()).due.get('send')).toEqual({ count: 0, interrupted: 'interrupted' })
  })

  test('makes a job a suspect when it is interrupted after more than one attempt', () => {
    const found = {
      ...totals,
      queues: [{ operation: 'send', group, count: 0, interrupted: { key: key(1), tries: 2 } }],
    }
    expect(readPoll(found, runnable, new Set()).due.get('send')?.interrupted).toBe('suspect')
  })

  test('applies to every operation if the store reports no queues', () => {
    expect([...readPoll(totals, runnable, new Set()).due.keys()]).toEqual(['send', 'charge'])
  })
})
