import { defineParticipant, type RefuseOptions, refuse } from '@verdict/participant'
import { afterAll, expect, test } from 'vitest'
import { requestedPauseMs } from '../../participant/src/contract/retry-after.ts'
import { memoryResource, startInProcess } from '../src/index.ts'
import { requestCalls } from './operator.ts'

const dayMs = 86_400_000

test.each<[unknown, number]>([
  ['120', 120_000],
  [' 120 ', 120_000],
  [1.5, 1_500],
  ['Sun, 06 Nov 1994 08:49:37 GMT', 37_000],
  ['Sunday, 06-Nov-94 08:49:37 GMT', 37_000],
  ['Sun Nov  6 08:49:37 1994', 37_000],
  [new Date('1994-11-06T08:49:37Z'), 37_000],
  ['1799567353', dayMs],
  [Number.POSITIVE_INFINITY, dayMs],
  [new Date(8.64e15), dayMs],
  ...[new Date(0), new Date(Number.NaN), Number.NaN, -5, '-5', '', 'soon', null, undefined, {}, 5n].map(
    (value): [unknown, number] => [value, 0],
  ),
])('retryAfter %s asks for a pause of %i ms', (retryAfter, pauseMs) => {
  expect(requestedPauseMs(retryAfter as string, Date.parse('1994-11-06T08:49:00Z'))).toBe(pauseMs)
})

const compensated: string[] = []
const cards = defineParticipant({
  name: 'cards',
  resource: memoryResource(),
  outbox: { charge: { attempts: 2 } },
  operations: {
    charge(options: RefuseOptions): void {
      throw refuse('rate-limited', 'The provider is busy.', options)
    },
    cancel: (_: undefined, { refusal }) => void compensated.push(refusal?.key ?? ''),
  },
})
const verdict = await startInProcess({ participants: { cards } })
afterAll(() => verdict.stop())

/** Defers a call that refuses with these options, and waits for its first attempt. */
async function refused(options: RefuseOptions) {
  const startMs = Date.now()
  const otherwise = verdict.client.call('cards').cancel()
  const { receipt } = await verdict.client.transaction((tx) => tx.after('cards', { otherwise }).charge(options))
  await verdict.idle()
  const key = `${receipt.id}.1`
  return { startMs, key, show: async () => (await requestCalls(verdict, 'cards', { show: key })).shown }
}

test('a call waits until retryAfter, and fails without a compensation after its last attempt', async () => {
  const { startMs, key, show } = await refused({ retryAfter: '7200' })
  await verdict.idle({ upTo: new Date(startMs + 7_199_000) })
  expect(await show()).toMatchObject({ state: 'waiting', tries: 1, code: 'rate-limited' })
  await verdict.idle({ upTo: new Date(Date.now() + 7_201_000) })
  expect(await show()).toMatchObject({ state: 'failed', tries: 2 })
  expect(compensated).not.toContain(key)
})

test.each([null, undefined, 'soon', 0, 0.001])(
  'retryAfter %j keeps the usual pause, and compensates nothing',
  async (retryAfter) => {
    const { startMs, key, show } = await refused({ retryAfter })
    expect((await show())?.due.getTime()).toBeGreaterThanOrEqual(startMs + 990)
    expect(compensated).not.toContain(key)
  },
)

test('a refusal that is declared not retryable is final in spite of retryAfter', async () => {
  const { key } = await refused({ retryable: false, retryAfter: '60' })
  expect(compensated).toContain(key)
})
