import { ownerName } from '@verdict/protocol'
import { callKey } from '@verdict/protocol/internal'
import { expect, test, vi } from 'vitest'
import { logErrors, logEvents } from '../src/event-log.ts'
import type { ParticipantEvent } from '../src/index.ts'
import { group, idOf } from './names.ts'

interface Line {
  readonly level: string
  readonly fields: Record<string, unknown>
  readonly message: string
}

function recorded(): { readonly write: (event: ParticipantEvent) => void; readonly lines: Line[] } {
  const lines: Line[] = []
  const at = (level: string) => (fields: object, message: string) =>
    void lines.push({ level, fields: { ...fields }, message })
  return { write: logEvents({ info: at('info'), warn: at('warn'), error: at('error') }), lines }
}

test('normal calls and transactions are not logged', () => {
  const { write, lines } = recorded()
  write({ kind: 'read-only', id: idOf(1) })
  write({ kind: 'refused', id: idOf(1), reason: { code: 'out-of-stock', message: 'none left', retryable: false } })
  write({ kind: 'finished', id: idOf(1), outcome: 'committed' })
  expect(lines).toEqual([])
})

test('each hazard is logged as a separate error', () => {
  const { write, lines } = recorded()
  for (const n of [1, 2, 3]) write({ kind: 'hazard', id: idOf(n), hazard: 'effects-lost' })
  expect(lines.map(({ level, fields }) => [level, fields['transaction']])).toEqual(
    [1, 2, 3].map((n) => ['error', idOf(n)]),
  )
})

test("an operator's action on a deferred call is logged each time, with the name that NATS authenticated", () => {
  const { write, lines } = recorded()
  const given = { by: 'alice', because: 'never charged', owner: ownerName('ops') }
  for (const how of ['stopped', 'undone'] as const)
    write({ kind: 'call-ended', id: idOf(1), key: callKey(idOf(1), 1), how, ...given })
  const fields = { transaction: idOf(1), call: `${idOf(1)}.1`, ...given }
  expect(lines).toMatchObject(
    ['stopped', 'undone'].map((how) => ({
      level: 'info',
      fields,
      message: `a deferred call was ${how} by an operator`,
    })),
  )
})

test('a failed attempt of a deferred call is logged with its key and the time of the retry', () => {
  const { write, lines } = recorded()
  const call = callKey(idOf(1), 1)
  write({ kind: 'failed', id: idOf(1), what: 'mailer.send', error: new Error('down'), call, retryInMs: 8_000 })
  expect(lines).toMatchObject([{ fields: { call }, message: 'failed: mailer.send; retrying in 8 s' }])
})

test('endless retries are logged more and more rarely', () => {
  const { write, lines } = recorded()
  const error = new Error('the database is away')
  for (let attempt = 1; attempt <= 100; attempt++) write({ kind: 'retrying', id: idOf(1), attempt, error })
  expect(lines.map(({ fields }) => fields['attempt'])).toEqual([1, 2, 4, 8, 16, 32, 64])
})

test('a branch that stays in doubt is logged more and more rarely, and a new one at once', () => {
  const { write, lines } = recorded()
  for (let inquiryCount = 0; inquiryCount < 100; inquiryCount++) write({ kind: 'in-doubt', group, ids: [idOf(1)] })
  expect(lines).toHaveLength(7)
  write({ kind: 'in-doubt', group, ids: [idOf(1), idOf(2)] })
  expect(lines.at(-1)?.fields).toMatchObject({ transactions: [idOf(2)], count: 1 })
})

test('a branch that is in doubt again after its outcome is logged as new', () => {
  const { write, lines } = recorded()
  for (let inquiryCount = 0; inquiryCount < 3; inquiryCount++) write({ kind: 'in-doubt', group, ids: [idOf(1)] })
  write({ kind: 'finished', id: idOf(1), outcome: 'aborted' })
  write({ kind: 'in-doubt', group, ids: [idOf(1)] })
  expect(lines).toHaveLength(3)
})

test('a flood of failures and of unusable messages writes few lines, counted separately by kind', () => {
  const { write, lines } = recorded()
  for (let n = 0; n < 500; n++) {
    write({ kind: 'failed', id: idOf(1), what: 'payments.charge', error: new TypeError('no such account') })
    for (const sender of ['checkout', 'billing'])
      write({ kind: 'rejected', subject: `verdict.v1.call.payments.${sender}`, why: 'damaged', sender })
  }
  write({ kind: 'failed', what: 'payments.refund', error: new TypeError('no such account') })
  expect(lines.filter(({ message }) => message.includes('charge'))).toHaveLength(9)
  expect(lines.filter(({ message }) => message.startsWith('dropped')).map(({ message }) => message)).toEqual([
    'dropped an unusable message from checkout: damaged',
    'dropped an unusable message from billing: damaged',
  ])
  expect(lines.at(-1)).toMatchObject({ level: 'error', message: 'failed: payments.refund' })
})

test('a store that is down is logged more and more rarely, and its final refusals are not', () => {
  const { write, lines } = recorded()
  const reason = { code: 'resource-refused', message: 'The connection was lost.', retryable: true }
  for (let n = 0; n < 100; n++) write({ kind: 'refused', id: idOf(1), reason })
  write({ kind: 'refused', id: idOf(1), reason: { ...reason, retryable: false } })
  expect(lines).toHaveLength(7)
  expect(lines[0]).toMatchObject({ level: 'error', fields: { why: 'The connection was lost.' } })
})

test('a stuck branch is logged as an error', () => {
  const { write, lines } = recorded()
  write({ kind: 'trouble', id: idOf(1), trouble: 'failing', note: 'the disk is full' })
  expect(lines).toMatchObject([{ level: 'error', fields: { transaction: idOf(1), trouble: 'failing' } }])
})

test.each([
  ['winston', { transports: [] }],
  ['console', { table: () => undefined }],
])('a logger that takes the message first gets it first: %s', (_, marks) => {
  const lines: unknown[][] = []
  const take = (...line: unknown[]): void => void lines.push(line)
  const write = logEvents({ info: take, log: take, warn: take, error: take, ...marks })
  write({ kind: 'hazard', id: idOf(1), hazard: 'effects-lost' })
  write({ kind: 'discarded', id: idOf(2) })
  expect(lines.map(([message]) => message)).toEqual([
    expect.stringMatching(/^hazard: /),
    expect.stringMatching(/^rolled back /),
  ])
  expect(lines[0]?.[1]).toMatchObject({ transaction: idOf(1) })
})

test('a logger of NestJS gets the cause and the fields in the message, and only a stack beside it', () => {
  const lines: unknown[][] = []
  const take = (...line: unknown[]): void => void lines.push(line)
  const write = logEvents({ log: take, warn: take, error: take })
  write({ kind: 'failed', what: 'confirm', id: idOf(1), error: new Error('No mail.', { cause: new Error('Full.') }) })
  write({ kind: 'retrying', id: idOf(2), attempt: 1, error: new Error('Down.') } as never)
  write({ kind: 'hazard', id: idOf(3), hazard: 'effects-lost' })
  write({ kind: 'discarded', id: idOf(4) })
  expect(lines).toEqual([
    [expect.stringMatching(`^failed: confirm.*No mail.*Full.*${idOf(1)}`), expect.stringContaining('\n    at ')],
    [expect.stringMatching(`Down.*${idOf(2)}`)],
    [expect.stringMatching(`^hazard: .*${idOf(3)}.*effects-lost`)],
    [expect.stringMatching(`^rolled back .*${idOf(4)}`)],
  ])
})

test('a logger function that writes its first argument as text writes the message', () => {
  const texts: string[] = []
  const take = (message: { toString: () => string }): void => void texts.push(message.toString())
  logEvents({ info: take, warn: take, error: take })({ kind: 'hazard', id: idOf(1), hazard: 'effects-lost' })
  expect(texts).toEqual([expect.stringMatching(/^hazard: /)])
})

test('without a listener an unexpected error goes to stderr with its stack, and a normal one does not', () => {
  const written = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  try {
    const observe = logErrors('payments')
    observe({ kind: 'finished', id: idOf(1), outcome: 'committed' })
    observe({ kind: 'failed', id: idOf(1), what: 'payments.charge', error: new TypeError('no such thing') })
    expect(written.mock.calls.map(([text]) => String(text))).toEqual([
      expect.stringMatching(
        /^payments: failed: payments\.charge [\s\S]*TypeError: no such thing\n\s+at [\s\S]*event-log\.test/,
      ),
    ])
  } finally {
    written.mockRestore()
  }
})
