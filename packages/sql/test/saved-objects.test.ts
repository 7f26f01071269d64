import { runAsCallback, type TransactionScope, UnitOfWork } from '@verdict/context'
import { expect, test } from 'vitest'
import { SavedObjects } from '../src/libraries/saved-objects.ts'

class Scope implements Partial<TransactionScope> {
  readonly unit = new UnitOfWork()
  readonly refused: string[] = []

  refuse(message: string): void {
    this.refused.push(message)
  }

  run(work: () => void): void {
    runAsCallback(this as unknown as TransactionScope, work)
  }
}

test.each<[TransactionScope['outcome'], isNew: boolean, inside: string | undefined, outside: string | undefined]>([
  [undefined, true, undefined, undefined], // two requests share the object
  ['committed', true, undefined, undefined],
  ['aborted', true, 'aborted', 'aborted'],
  ['aborted', false, 'aborted', undefined],
  ['in-doubt', true, 'in doubt', undefined],
  ['in-doubt', false, 'in doubt', undefined],
])(
  'after a transaction that is %s (inserted: %s) an object is refused in the next one (%s) and outside (%s)',
  (outcome, isNew, inside, outside) => {
    const objects = new SavedObjects('The library', 'Make a new one.')
    const [first, next] = [new Scope(), new Scope()]
    const order = {}
    first.run(() => objects.saved(order, isNew))
    first.run(() => objects.saved(order, false)) // an update after the insert
    if (outcome !== undefined) first.unit.end(outcome)
    const failure = (): string | undefined => {
      try {
        objects.check(order, 'Order')
        return undefined
      } catch (error) {
        return /attempt that is (.*?)\./.exec(String(error))?.[1]
      }
    }
    const found: unknown[] = []
    next.run(() => found.push(failure()))
    expect([...found, failure()]).toEqual([inside, outside])
    expect(next.refused).toHaveLength(inside === undefined ? 0 : 1)
    objects.reloaded(order)
    next.run(() => found.push(failure()))
    expect(found[1]).toBeUndefined()
  },
)

test('an object waits for the outcome of work that is being committed', async () => {
  const objects = new SavedObjects('The library', 'Make a new one.')
  const [first, next] = [new Scope(), new Scope()]
  const order = {}
  const pending: (Promise<void> | undefined)[] = []
  first.run(() => objects.saved(order, false))
  next.run(() => pending.push(objects.pendingOutcome(order))) // the first may still need a lock of the next
  first.unit.isSealed = true
  next.run(() => pending.push(objects.pendingOutcome(order)))
  expect(pending).toEqual([undefined, expect.any(Promise)])
  first.unit.end('aborted')
  await pending[1]
  expect(() => next.run(() => objects.check(order, 'Order'))).toThrow('aborted')
})
