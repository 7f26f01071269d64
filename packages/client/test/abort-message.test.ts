import type { Reason, TransactionId } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { describeAbort } from '../src/core/abort-message.ts'
import { addAbout, appendToMessage, TransactionAborted } from '../src/core/errors.ts'

const request = { code: 'http-409', participant: 'stock', operation: '(http)' }
const call = { code: 'operation-failed', participant: 'stock', operation: 'reserve' }
const timeout = { code: 'budget-spent' }

test.each<[string, Omit<Reason, 'message' | 'retryable'>, string]>([
  [
    'stock responded to POST /reservations with 409, so the transaction was rolled back.',
    request,
    'stock responded to POST /reservations with 409, so the transaction was rolled back.',
  ],
  [
    'POST /reservations of stock responded with status 409.',
    request,
    'The transaction failed at stock and was rolled back: POST /reservations of stock responded with status 409.',
  ],
  ['Sold out.', call, 'The transaction failed at stock.reserve and was rolled back: Sold out.'],
  ['stock.reserve failed: Error', call, 'The transaction was rolled back: stock.reserve failed: Error'],
  [
    'It was spent before orders.(local) answered.',
    timeout,
    'The transaction was rolled back: It was spent before orders answered.',
  ],
  [
    'It was spent before stock.(http) answered.',
    timeout,
    'The transaction was rolled back: It was spent before stock answered.',
  ],
  [
    'Not all have voted within the budget of 2500 ms (budgetMs): stock did not answer.',
    timeout,
    'The transaction was rolled back: The budget of 2500 ms (budgetMs) ran out during the commit (stock did not answer). Run `verdict status` to check the services.',
  ],
  [
    'Not all have voted within the budget (budgetMs), which was over when the group was asked for the commit, 510 ms after the transaction began: stock did not answer.',
    timeout,
    'The transaction was rolled back: It reached its commit after 510 ms, when its budget was already spent (stock did not answer). Increase budgetMs, or do less in one transaction.',
  ],
])('an abort describes the reason "%s"', (message, fields, expected) => {
  expect(describeAbort({ ...fields, message, retryable: false })).toBe(expected)
})

test('the link, the id and the label stay at the end of a message that quotes an id', () => {
  const reason = { code: 'deadlock', message: 'It waited [transaction main_x]', retryable: true }
  const error = new TransactionAborted('main_x' as TransactionId, reason, true)
  addAbout(error, 'order "[1]"')
  appendToMessage(error, 'Retry.')
  expect(error.message).toBe(
    'The transaction was rolled back: It waited [transaction main_x]. Retry. (See docs/reference/errors.md#deadlock) [aborted (deadlock), transaction main_x ("order \\"[1]\\"")]',
  )
})
