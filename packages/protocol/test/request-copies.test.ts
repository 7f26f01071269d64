import { describe, expect, test } from 'vitest'
import {
  type InstanceId,
  idleInstance,
  mayWaitForAnotherCopy,
  newCopies,
  nextSending,
  noteAtWork,
  noteDraining,
  noteIdle,
} from '../src/index.ts'
import type { RequestCopies } from '../src/internal.ts'

const [one, other] = ['a'.repeat(20), 'b'.repeat(20)] as [InstanceId, InstanceId]

/** What each message is; `noResponders` is true for a message if the one before had no receivers. */
function sendings(copies: RequestCopies, noResponders: readonly boolean[]): string[] {
  return noResponders.map((hadNoResponders) => nextSending(copies, hadNoResponders, false))
}

describe('a request that any instance may run', () => {
  test('is queried at all instances before another copy is sent', () => {
    expect(sendings(newCopies(), [false, false, false, false])).toEqual(['copy', 'question', 'copy', 'question'])
  })

  test('is sent again if it had no receivers', () => {
    expect(sendings(newCopies(), [false, true, true, false])).toEqual(['copy', 'copy', 'copy', 'question'])
  })

  test('goes to an instance that has offered to run it since the last query', () => {
    const copies = newCopies()
    sendings(copies, [false, false])
    for (const instance of [other, one, other]) noteIdle(copies, instance)
    expect(nextSending(copies, false, false)).toBe('copy')
    expect([idleInstance(copies, 0), idleInstance(copies, 0.99)]).toEqual([other, one])
    expect(nextSending(copies, false, false)).toBe('question')
    expect(idleInstance(copies, 0)).toBeUndefined()
  })

  test('is queried again if the instance that offered to run it is now stopping', () => {
    const copies = newCopies()
    sendings(copies, [false, false])
    expect(noteDraining(copies, one)).toBe(false)
    noteIdle(copies, one)
    expect([nextSending(copies, false, false), noteDraining(copies, one)]).toEqual(['copy', true])
    expect(nextSending(copies, false, false)).toBe('question')
  })

  test('is queried as long as an instance reports that it runs a copy', () => {
    const copies = newCopies()
    sendings(copies, [false, false])
    for (const _ of [3, 4, 5]) {
      noteAtWork(copies, one)
      expect(nextSending(copies, false, false)).toBe('question')
    }
    expect(nextSending(copies, false, false)).toBe('copy')
  })
})

test('every second message is a copy once half of the time is over, since an instance that runs one may hang', () => {
  const copies = newCopies()
  sendings(copies, [false, false])
  const late = [1, 2, 3, 4].map(() => {
    noteAtWork(copies, one)
    return nextSending(copies, false, true)
  })
  expect(late).toEqual(['copy', 'question', 'copy', 'question'])
})

describe('a lock timeout', () => {
  test('is final if one copy was sent', () => {
    const copies = newCopies()
    sendings(copies, [false])
    expect(mayWaitForAnotherCopy(copies, one, false)).toBe(false)
  })

  test('is not final for one of two copies, which may have waited for the other, until it is reported again', () => {
    const copies = newCopies()
    sendings(copies, [false, false, false])
    expect(mayWaitForAnotherCopy(copies, one, false)).toBe(true)
    expect(mayWaitForAnotherCopy(copies, one, false)).toBe(false)
  })

  test('is not final while another copy runs, however often it is reported, and is final once none runs', () => {
    const copies = newCopies()
    sendings(copies, [false, false, false])
    noteAtWork(copies, other)
    for (const _ of [4, 5]) {
      expect(mayWaitForAnotherCopy(copies, one, false)).toBe(true)
      expect(nextSending(copies, false, false)).toBe('question')
    }
    expect(mayWaitForAnotherCopy(copies, one, false)).toBe(false)
  })

  test('is not final for the only known copy if the transaction itself holds the lock, until it is reported again', () => {
    const copies = newCopies()
    sendings(copies, [false])
    expect(mayWaitForAnotherCopy(copies, one, true)).toBe(true)
    expect(mayWaitForAnotherCopy(copies, one, true)).toBe(false)
  })

  test('is final once both copies have reported it', () => {
    const copies = newCopies()
    sendings(copies, [false, false, false])
    expect(mayWaitForAnotherCopy(copies, one, false)).toBe(true)
    expect(mayWaitForAnotherCopy(copies, other, false)).toBe(false)
  })
})
