import type { CallKey } from '@verdict/protocol'
import { processClock, sleep } from '@verdict/runtime/internal'
import { expect, test, vi } from 'vitest'
import { type ClaimedRow, shareClaims } from '../src/outbox/claims.ts'

const rowOf = (n: number): ClaimedRow => ({ key: String(n) as CallKey, tries: 1, forgiven: 0 })

test('claims share a statement only if their options are equal, and at most 100 do', async () => {
  const claimAll = vi.fn(async (_: string, wanted: readonly number[]) => wanted.map(rowOf))
  const claim = shareClaims(async () => undefined, claimAll)
  const numbers = Array.from({ length: 102 }, (_, n) => n)
  const claims = await Promise.all(numbers.map((n) => claim(n === 1 ? 'other' : 'usual', n)))
  expect(claims.map((of) => Number(of?.key))).toEqual(numbers)
  expect(claimAll.mock.calls.map(([options, { length }]) => `${options} ${length}`)).toEqual([
    'usual 100',
    'other 1',
    'usual 1',
  ])
})

test('a claim does not wait for an earlier statement, or share its failure', async () => {
  const [sent, reply] = [Promise.withResolvers<void>(), Promise.withResolvers<never>()]
  const claim = shareClaims(
    async () => undefined,
    async (_: string, wanted: readonly number[]) => {
      sent.resolve()
      return wanted.includes(1) ? await reply.promise : wanted.map(rowOf)
    },
  )
  const first = claim('usual', 1)
  await sent.promise
  expect(await claim('usual', 2)).toMatchObject({ key: '2' })
  reply.reject(new Error('lost'))
  await expect(first).rejects.toThrow('lost')
})

test('only a statement that claims nothing is followed by a check for a read-only database', async () => {
  const check = vi.fn(async () => undefined)
  const claim = shareClaims(check, async (count: number) => Array.from({ length: count }, (_, n) => rowOf(n)))
  await Promise.all([claim(1), claim(1)])
  expect(check).not.toHaveBeenCalled()
  expect(await claim(0)).toBeUndefined()
  expect(check).toHaveBeenCalledOnce()
})

test('with a wait, claims share the next statement with the slots of the previous one', async () => {
  const sent = Promise.withResolvers<void>()
  const statements: (readonly number[])[] = []
  const claimAll = async (_: string, wanted: readonly number[]): Promise<readonly ClaimedRow[]> => {
    statements.push(wanted)
    sent.resolve()
    if (wanted.includes(1)) await sleep(processClock, 500) // its slot then has a second to come back
    return wanted.map(rowOf)
  }
  const claim = shareClaims(async () => undefined, claimAll, 60_000)
  const first = claim('usual', 1)
  await sent.promise
  const second = claim('usual', 2)
  await first
  for (let turn = 0; turn < 3; turn += 1) await new Promise(setImmediate)
  await Promise.all([second, claim('usual', 3)])
  expect(statements).toEqual([[1], [2, 3]])
})

test('with a wait, a claim is still sent if the earlier statement hangs', async () => {
  const sent = Promise.withResolvers<void>()
  const claimAll = async (_: string, wanted: readonly number[]): Promise<readonly ClaimedRow[]> => {
    sent.resolve()
    return wanted.includes(1) ? await new Promise(() => undefined) : wanted.map(rowOf)
  }
  const claim = shareClaims(async () => undefined, claimAll, 10)
  void claim('usual', 1)
  await sent.promise
  expect(await claim('usual', 2)).toMatchObject({ key: '2' })
})
