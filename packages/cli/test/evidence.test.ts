import { type Digest, ownerOf, participantName, type TransactionId } from '@verdict/protocol'
import type { JournalEntry } from '@verdict/protocol/internal'
import { expect, test } from 'vitest'
import { weighEvidence } from '../src/reconcile/evidence.ts'
import { id } from './samples.ts'

const [orders, payments, stock] = [participantName('orders'), participantName('payments'), participantName('stock')]
const [once, kept] = [id(1, 'once'), id(2, 'kept')]
const [own, other] = ['a' as Digest, 'b' as Digest]

type Trace = Omit<JournalEntry, 'id'> | 'nothing' | 'unread'

/** `orders` is prepared, and the other participants have these traces. */
function weigh(of: TransactionId, traces: readonly Trace[], more = {}) {
  const answers = [{ state: 'prepared', digest: own } as const, ...traces].map((trace, at) => ({
    participant: [orders, payments, stock][at] ?? expect.unreachable(),
    ...(trace !== 'unread' && { entries: trace === 'nothing' ? [] : [{ id: of, ...trace }] }),
  }))
  const unaccounted = { id: of, heldBy: [orders], missing: [payments, stock], ageMs: 0, ...more }
  const { outcome, isUnapplied } = weighEvidence({ id: of, unaccounted }, answers, [orders, payments, stock])
  return outcome ?? (isUnapplied ? 'unapplied' : 'open')
}

test.each<[string, TransactionId, Trace[], string]>([
  ['a committed row', once, [{ state: 'committed' }], 'committed'],
  ['an idempotency key', once, [{ state: 'key' }, 'unread'], 'committed'],
  ['an aborted row', once, [{ state: 'aborted' }], 'aborted'],
  ['rows that contradict each other', once, [{ state: 'aborted' }, { state: 'committed' }], 'open'],
  ['a silent service', once, ['nothing'], 'open'],
  ['an unread journal', once, ['nothing', 'unread'], 'open'],
  ['a row that is being written', once, ['nothing', { state: 'other' }], 'open'],
  ['no trace', once, ['nothing', 'nothing'], 'unapplied'],
  ['a committed row of a kept id', kept, [{ state: 'committed', digest: own }], 'committed'],
  ['the commit of another attempt', kept, [{ state: 'committed', digest: other }, 'nothing'], 'open'],
  ['an aborted row of a kept id', kept, [{ state: 'aborted' }, 'nothing'], 'open'],
])('R41: the result of %s', (_, of, traces, result) => {
  expect(weigh(of, traces)).toBe(result)
})

test.each([{ mayBeForgotten: true }, { inLog: 'committed' }])('R41: no trace means nothing with %o', (more) => {
  expect(weigh(once, ['nothing', 'nothing'], more)).toBe('open')
})

test('R41: an aborted row proves nothing if it may come from a forced rollback', () => {
  expect(weigh(once, [{ state: 'aborted' }, 'nothing'], { mayBeForgotten: true })).toBe('open')
  const answers = [{ participant: payments, entries: [{ id: once, state: 'aborted' } as const] }]
  expect(weighEvidence({ id: once }, answers, [payments]).outcome).toBe('aborted')
  expect(weighEvidence({ id: once, isQuarantined: true }, answers, [payments]).outcome).toBeUndefined()
})

test('R41: a transaction with an unknown list is not unapplied while the service that began it is unknown', () => {
  expect(weigh(once, ['nothing', 'nothing'], { missing: undefined })).toBe('open')
})

test('R41: the evidence says that further participants may exist if their list is lost', () => {
  const services = [participantName(ownerOf(once)), stock]
  const answers = services.map((participant) => ({ participant, entries: [] }))
  const unaccounted = { id: once, heldBy: services, ageMs: 0 }
  expect(weighEvidence({ id: once, unaccounted }, answers, services)).toMatchObject({
    isUnapplied: true,
    why: expect.stringContaining(`a service other than ${services.join(', ')} may have taken part`),
  })
  const withList = { id: once, unaccounted: { ...unaccounted, missing: [] } }
  expect(weighEvidence(withList, answers, services).why).not.toContain('other than')
})
