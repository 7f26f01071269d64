import type { TransactionId } from '@verdict/protocol'
import * as fc from 'fast-check'
import { beforeEach, expect, test } from 'vitest'
import { LockAbandonedError, LockDeadlockError, type LockMode, LockTable, LockTimeoutError } from '../src/locks.ts'

interface Owner {
  readonly name: string
  readonly id?: TransactionId
}

let fire: (() => void)[]
let locks: LockTable<Owner>
const [a, b, c] = [{ name: 'a' }, { name: 'b' }, { name: 'c' }]

const clock = {
  nowMs: () => 0,
  after(_delayMs: number, callback: () => void) {
    fire.push(callback)
    return { cancel: () => void fire.splice(fire.indexOf(callback), 1) }
  },
}

/** Logs the owners in the order in which they get the lock. */
function watch(log: string[], owner: Owner, key: string, mode: 'shared' | 'exclusive' | 'intent') {
  return locks.acquire(owner, key, mode, 100).then(
    () => void log.push(owner.name),
    (error: Error) => void log.push(`${owner.name}: ${error.name}`),
  )
}
const nextTurn = () => new Promise((resolve) => setImmediate(resolve))

beforeEach(() => {
  fire = []
  locks = new LockTable(clock)
})

test.each([
  ['shared', 'shared', true],
  ['intent', 'intent', true],
  ['shared', 'intent', false],
  ['shared', 'exclusive', false],
  ['exclusive', 'exclusive', false],
  ['intent', 'exclusive', false],
] as const)('%s and %s go together: %j', async (first, second, together) => {
  const log: string[] = []
  void watch(log, a, 'k', first)
  void watch(log, b, 'k', second)
  await nextTurn()
  expect(log).toEqual(together ? ['a', 'b'] : ['a'])
  locks.release(a)
  await nextTurn()
  expect(log).toEqual(['a', 'b'])
})

test('no waiter passes an earlier one', async () => {
  const log: string[] = []
  await watch(log, a, 'k', 'shared')
  void watch(log, b, 'k', 'exclusive')
  void watch(log, c, 'k', 'shared')
  await nextTurn()
  expect(log).toEqual(['a'])
  locks.release(a)
  await nextTurn()
  expect(log).toEqual(['a', 'b'])
})

test('a reader that wants to write waits for the other readers only', async () => {
  const log: string[] = []
  await watch(log, a, 'k', 'shared')
  await watch(log, b, 'k', 'shared')
  void watch(log, c, 'k', 'exclusive')
  void watch(log, a, 'k', 'exclusive')
  await nextTurn()
  locks.release(b)
  await nextTurn()
  expect(log).toEqual(['a', 'b', 'a'])
})

test('if two readers both want to write, the second fails at once, and the first gets the lock when the second ends', async () => {
  const log: string[] = []
  await watch(log, a, 'k', 'shared')
  await watch(log, b, 'k', 'shared')
  expect(() => locks.checkUpgrade(a, 'k', 'exclusive')).not.toThrow()
  void watch(log, a, 'k', 'exclusive')
  expect(() => locks.checkUpgrade(b, 'k', 'shared')).not.toThrow() // it already holds that mode
  expect(() => locks.checkUpgrade(c, 'k', 'exclusive')).not.toThrow() // it waits, and no other waits for it
  expect(() => locks.checkUpgrade(b, 'k', 'exclusive')).toThrow(LockDeadlockError)
  expect(() => locks.checkUpgrade(b, 'k', 'exclusive')).toThrow(
    /^The lock on "k" is shared by several .* another branch \(shared\)/,
  )
  locks.release(b)
  await nextTurn()
  expect(log).toEqual(['a', 'b', 'a'])
})

test('a wait that times out fails, and later waiters continue', async () => {
  const log: string[] = []
  await watch(log, a, 'k', 'shared')
  void watch(log, b, 'k', 'exclusive')
  void watch(log, c, 'k', 'shared')
  fire[0]?.()
  await nextTurn()
  expect(log).toEqual(['a', 'b: LockTimeoutError', 'c'])
  const waiting = locks.acquire(b, 'k', 'exclusive', 7)
  fire.at(-1)?.()
  await expect(waiting).rejects.toThrow(LockTimeoutError)
})

test('an owner that ends while it waits gets an error, and no lock', async () => {
  await locks.acquire(a, 'k', 'exclusive', 100)
  const waiting = locks.acquire(b, 'k', 'exclusive', 100)
  locks.release(b)
  await expect(waiting).rejects.toThrow(LockAbandonedError)
  locks.release(a)
  expect(locks.held()).toEqual([])
  expect(fire).toEqual([])
})

test('an owner that waits for two modes at once keeps the stronger mode, and gets both before any other owner', async () => {
  const log: string[] = []
  await watch(log, a, 'k', 'exclusive')
  void watch(log, b, 'k', 'shared')
  void watch(log, c, 'k', 'shared')
  void watch(log, b, 'k', 'exclusive')
  void watch(log, b, 'k', 'shared')
  locks.release(a)
  await nextTurn()
  expect(log).toEqual(['a', 'b', 'b', 'b'])
  expect(locks.held()).toEqual([{ key: 'k', mode: 'exclusive', owner: b }])
})

const modes = ['shared', 'intent', 'exclusive'] as const
const steps = fc.array(
  fc.record({ ownerIndex: fc.nat(2), action: fc.constantFrom(...modes, 'release' as const), thenPause: fc.boolean() }),
  { maxLength: 14 },
)

test('a granted lock is held until its release, is compatible with the other locks, and is granted once conflicting locks are released', async () => {
  await fc.assert(
    fc.property(steps, async (history) => {
      locks = new LockTable(clock)
      const owners = [a, b, c].map((owner) => ({ owner, requested: 0, granted: [] as LockMode[] }))
      const check = (): void => {
        const held = locks.held()
        for (const { owner, granted } of owners) {
          const mode = held.find((lock) => lock.owner === owner)?.mode
          expect(granted.every((one) => one === mode || mode === 'exclusive')).toBe(true)
        }
        const together = new Set(held.map(({ mode }) => mode))
        expect(held.length < 2 || (together.size === 1 && !together.has('exclusive'))).toBe(true)
      }
      for (const { ownerIndex, action, thenPause } of history) {
        const one = owners[ownerIndex]
        if (one === undefined) throw new Error('Broken invariant: there are three.')
        if (action === 'release') {
          locks.release(one.owner)
          Object.assign(one, { requested: 0, granted: [] })
        } else {
          const { granted } = one
          one.requested += 1
          locks.acquire(one.owner, 'k', action, 100).then(
            () => granted.push(action),
            () => undefined,
          )
        }
        if (thenPause) await nextTurn()
        if (thenPause) check()
      }
      for (const one of owners) {
        for (const other of owners) if (other !== one) locks.release(other.owner)
        await nextTurn()
        if (one === owners[0]) expect(one.granted).toHaveLength(one.requested)
        locks.release(one.owner)
      }
      expect(locks.held()).toEqual([])
    }),
    { numRuns: 300, seed: 1 },
  )
})

test('locks are restored after a restart, and conflicting holders are a broken invariant', () => {
  locks.restore(a, 'k', 'exclusive')
  expect(locks.heldBy(a)).toEqual([['k', 'exclusive']])
  expect(() => locks.restore(b, 'k', 'shared')).toThrow('broken invariant')
})

test('the error of a lock timeout names the holder, or the earlier waiter', async () => {
  const [holder, first, last] = ['t1', 't2', undefined].map((id) => ({
    name: 'x',
    id: id as TransactionId | undefined,
  }))
  if (!holder || !first || !last) throw new Error('Broken invariant: three were made.')
  const table = new LockTable<{ id?: TransactionId | undefined }>(clock)
  await table.acquire(holder, 'k', 'shared', 100)
  const waits = [table.acquire(first, 'k', 'exclusive', 100), table.acquire(last, 'k', 'shared', 100)]
  fire[1]?.()
  await expect(waits[1]).rejects.toMatchObject({ heldBy: [{ what: 'k', mode: 'shared', transaction: 't1' }] })
  fire[0]?.()
  await expect(waits[0]).rejects.toThrow(
    '"k" was not released within 100 ms: k is held by transaction t1 (shared). Try again.',
  )
  const upgrade = table.acquire(holder, 'k', 'exclusive', 100)
  await expect(upgrade).resolves.toBeUndefined()
  const behind = table.acquire(last, 'k', 'exclusive', 100)
  fire.at(-1)?.()
  await expect(behind).rejects.toMatchObject({ heldBy: [{ mode: 'exclusive', transaction: 't1' }] })
})
