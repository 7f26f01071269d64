import type { TransactionId } from '@verdict/protocol'
import { expect, test, vi } from 'vitest'
import { LockMonitor } from '../src/branch/lock-monitor.ts'
import { ownersAt } from '../src/branch/session-owners.ts'
import { BranchWaits, type ReadSessionWaits } from '../src/deadlocks/branch-waits.ts'
import { ReadBudget } from '../src/deadlocks/read-budget.ts'

const [a, b, c] = ['a', 'b', 'c'] as [TransactionId, TransactionId, TransactionId]
const address = 'db:5432'
const inspector = { holdersNow: async () => [], holdersBehind: async () => [] }

function waiting(place: string, read: ReadSessionWaits): BranchWaits {
  const waits = new BranchWaits(place, address, read)
  waits.add(1, a).runningSinceMs = -1
  return waits
}

test('the server is asked only while a statement has been running for long enough', async () => {
  const read = vi.fn<ReadSessionWaits>(async () => [])
  const waits = new BranchWaits('idle', address, read)
  const monitor = new LockMonitor(inspector, 60_000, waits.add(1, a))
  waits.add(2, b)
  expect(await waits.read(0)).toBeUndefined()
  monitor.begin()
  expect(await waits.read(60_000)).toBeUndefined()
  expect(await waits.read(0)).toEqual([])
  monitor.end()
  expect(await waits.read(0)).toBeUndefined()
  expect(read.mock.calls).toEqual([[[1]]])
})

test('a holder is named by its transaction, or by a session name that only its own store resolves', async () => {
  ownersAt('named', address).set(2, b)
  const waits = waiting('named', async () => [{ waiter: 1, what: 'account', blockers: [2, c, 3] }])
  const [first, second, third] = (await waits.read(0))?.[0]?.blockers ?? []
  expect([first, second]).toEqual([{ transaction: b }, { transaction: c }])
  const session = third && 'session' in third ? third.session : ''
  ownersAt('named', address).set(3, c)
  ownersAt('other', address).set(3, b)
  expect(waits.ownerOf(session)).toBe(c)
  expect(new BranchWaits('other', address, async () => []).ownerOf(session)).toBeUndefined()
})

test('a session that passes to another branch during the query is neither a holder nor a waiter', async () => {
  ownersAt('reused', address).set(2, b)
  const waits = waiting('reused', async () => {
    ownersAt('reused', address).set(2, c)
    waits.add(4, c)
    return [1, 4].map((waiter) => ({ waiter, what: 'account', blockers: [2] }))
  })
  waits.add(4, b).runningSinceMs = -1
  expect(await waits.read(0)).toEqual([{ waiter: a, what: 'account', blockers: [], sessions: expect.anything() }])
})

test('a holder is not named after the session with the same id at a clone of the server', async () => {
  ownersAt('cloned', address).set(2, b)
  ownersAt('cloned', 'clone:5432').set(2, c).set(3, c)
  const waits = waiting('cloned', async () => [{ waiter: 1, what: 'account', blockers: [2, 3] }])
  expect((await waits.read(0))?.[0]?.blockers).toEqual([{ transaction: b }, { session: expect.any(String) }])
})

test('a wait names the sessions that block it, but none for a holder that the server identifies as prepared', async () => {
  const waits = waiting('seen', async () => [{ waiter: 1, what: 'account', blockers: [2, c] }])
  const [waiter, holder] = [expect.stringMatching(/\/1$/), expect.stringMatching(/\/2$/)]
  expect((await waits.read(0))?.[0]?.sessions).toEqual({ waiter, holders: [holder] })
})

test('the server is not asked before the budget for reads allows it', async () => {
  const [budget, paused] = [new ReadBudget(), Promise.withResolvers<void>()]
  vi.spyOn(budget, 'pauseMs', 'get').mockReturnValue(1)
  vi.spyOn(budget, 'pause').mockReturnValue(paused.promise)
  const read = vi.fn<ReadSessionWaits>(async () => [])
  const waits = new BranchWaits('slow', address, read, budget)
  const reading = waits.read(0)
  waits.add(1, a).runningSinceMs = -1
  paused.resolve()
  await reading
  expect(read.mock.calls).toEqual([[[1]]])
})

test('a row has a new holder only if none of the earlier holders of the same statement is left', async () => {
  let blockers: readonly number[] = []
  const waits = new BranchWaits('queue', address, async () => [{ waiter: 1, what: 'item', blockers }])
  const activity = waits.add(1, a)
  const monitor = new LockMonitor(inspector, 60_000, activity)
  const runStatement = async (...reads: readonly (readonly number[])[]): Promise<boolean> => {
    monitor.begin()
    for (blockers of reads) await waits.read(0)
    monitor.end()
    return activity.newHolderAtMs !== undefined
  }
  expect(await runStatement([2], [], [2, 3], [2])).toBe(false)
  expect(await runStatement([4])).toBe(false)
  expect(await runStatement([4], [], [5])).toBe(true)
})

test('reads that show no holder are counted until one does', async () => {
  let blockers: readonly number[] = []
  const waits = new BranchWaits('counted', address, async () => [{ waiter: 1, what: 'item', blockers }])
  const activity = Object.assign(waits.add(1, a), { runningSinceMs: -1 })
  const counts = [activity.emptyReads]
  for (blockers of [[2], [], [], [2], [], [3]]) counts.push(await waits.read(0).then(() => activity.emptyReads))
  expect(counts).toEqual([undefined, 0, 1, 2, 0, 1, 0])
})

test('a holder is timed from its first read, and the next transaction in its session is a new holder', async () => {
  const waits = new BranchWaits('reused', address, async () => [{ waiter: 1, what: 'item', blockers: [2] }])
  const activity = Object.assign(waits.add(1, a), { runningSinceMs: -1 })
  const owners = ownersAt('reused', address)
  owners.set(2, b)
  await waits.read(0)
  const firstMs = Number(activity.holderSeen?.firstMs)
  await waits.read(0)
  expect(activity.holderSeen?.firstMs).toBe(firstMs)
  expect(activity.holderSeen?.lastMs).toBeGreaterThan(firstMs)
  expect(activity.newHolderAtMs).toBeUndefined()
  owners.set(2, c)
  await waits.read(0)
  expect(activity.newHolderAtMs).toBeGreaterThan(firstMs)
  expect(activity.holderSeen?.firstMs).toBe(activity.newHolderAtMs)
})
