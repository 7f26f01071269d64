import type { CallKey } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import type { FoundCall } from '../src/contract/deferred-call-store.ts'
import { FailingJobs } from '../src/health/failing-jobs.ts'
import { headsOf } from '../src/outbox/core/poll.ts'
import { group, idOf, otherGroup } from './names.ts'

const key = (n: number): CallKey => callKey(idOf(n), 1)

class Store {
  readonly rows = new Map<CallKey, FoundCall>()
  reads = 0

  set(n: number, tries: number, state: FoundCall['state'] = 'waiting', isCounted = false): void {
    const last = { key: key(n), tries, forgiven: 0, isCounted }
    this.rows.set(key(n), { key: key(n), operation: 'send', code: 'down', state, tries, due: new Date(0), group, last })
  }

  async find(of: CallKey): Promise<FoundCall | undefined> {
    this.reads += 1
    return this.rows.get(of)
  }
}

test.each<[string, (store: Store) => void]>([
  ['has succeeded', (store) => store.rows.clear()],
  ['is stopped', (store) => store.set(1, 5, 'failed')],
  ['is discarded', (store) => store.set(1, 5, 'discarded')],
  ['is retried by an operator', (store) => store.set(1, 1, 'waiting', true)],
])('the job with the most failed attempts is reported until it %s', async (_, end) => {
  const [store, jobs] = [new Store(), new FailingJobs()]
  store.set(1, 5)
  jobs.note(key(1), 4)
  await jobs.check(store, [])
  expect(jobs.worst).toEqual({ key: key(1), operation: 'send', tries: 5, code: 'down' })
  expect(jobs.count).toBe(1)
  end(store)
  await jobs.check(store, [])
  expect([jobs.worst, jobs.count]).toEqual([undefined, 0])
})

test('a new instance finds a failing job at the head of any queue, and keeps it when other jobs pass it', async () => {
  const [store, jobs] = [new Store(), new FailingJobs()]
  const heads = Array.from({ length: 20 }, (_, n) => key(n))
  for (const n of heads.keys()) store.set(n, n)
  for (const _ of [1, 2, 3]) await jobs.check(store, heads)
  await jobs.check(store, [])
  expect(jobs.worst).toMatchObject({ key: key(19), tries: 19 })
})

test('a check reads at most 12 rows, however many jobs fail', async () => {
  const [store, jobs] = [new Store(), new FailingJobs()]
  for (let n = 0; n < 200; n += 1) {
    store.set(n, n === 50 ? 9 : 1)
    jobs.note(key(n), n === 50 ? 9 : 1)
  }
  await jobs.check(store, [...store.rows.keys()].toReversed())
  expect([store.reads, jobs.worst?.key]).toEqual([12, key(50)])
})

test('only the heads of queues that the instance runs are candidates', () => {
  const queue = (n: number) => ({ operation: 'send', group, count: 0, first: { key: key(n), dueForMs: -5 } })
  const queues = [queue(1), { ...queue(2), group: otherGroup }, { ...queue(3), operation: 'other' }]
  const found = { count: 0, hasInterrupted: false, isEmpty: false, queues }
  expect(headsOf(found, { groups: [group], operations: ['send'] })).toEqual([key(1)])
})
