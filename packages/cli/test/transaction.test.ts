import { participantName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'
import { collecting, id, inDoubt, recorded } from './samples.ts'

describe('verdict txn show', () => {
  test('shows outcome, reason, votes and hazards', async () => {
    const { code, out } = await new FakeGroup({ leader: 'n1', found: recorded }).run('txn', 'show', recorded.id)
    expect(code).toBe(0)
    expect(out).toMatch(/^outcome +aborted$/m)
    expect(out).toMatch(/^reason +payments: Too little\. \(insufficient-funds\)$/m)
    expect(out).toMatch(/^by +orders, which held a prepared branch$/m)
    expect(out).toMatch(/^settled +no/m)
    expect(out).toMatch(/^decided +2026-03-01T10:19:30\.000Z \(1 min ago\)$/m)
    expect(out).toMatch(/^payments +refused +[a-z2-7]{20}$/m)
    expect(out).toMatch(/^orders +unknown +-$/m)
    expect(out).toMatch(/^trace +1{32}$/m)
    expect(out).toContain('hazard at orders: aborted-met-committed. a row says committed')
  })

  test('hides the raised text of a recorded reason, except in JSON', async () => {
    const reason = { code: 'resource-refused', message: 'PostgreSQL refused (SQLSTATE P0001): Card.', retryable: false }
    const group = new FakeGroup({ leader: 'n1', found: { ...recorded, reason } })
    expect((await group.run('txn', 'show', recorded.id)).out).toContain('(SQLSTATE P0001): a trigger')
    expect(JSON.parse((await group.run('txn', 'show', '--json', recorded.id)).out).reason).toEqual(reason)
  })

  test('shows the label of the transaction, with control characters escaped', async () => {
    const found = { ...recorded, about: 'order 4711\u001b[2J' }
    const { out } = await new FakeGroup({ leader: 'n1', found }).run('txn', 'show', recorded.id)
    expect(out).toMatch(/^about +order 4711\\x1b\[2J$/m)
  })

  test.each(['none', 'expired'] as const)(
    'reports a record that is %s, and never reports the transaction as aborted',
    async (kind) => {
      const group = new FakeGroup({ leader: 'n1', found: { kind, id: id(1) } })
      const { code, out, err } = await group.run('txn', 'show', id(1))
      expect({ code, out }).toEqual({ code: 3, out: '' })
      expect(err).toContain('nothing is recorded')
      expect(err.replace('That does not mean aborted', '')).not.toContain('aborted')
    },
  )

  test('never suggests a retry for a transaction that may have committed in one phase', async () => {
    const once = id(1, 'once')
    const group = new FakeGroup({ leader: 'n1', found: { kind: 'none', id: once } })
    const { err } = await group.run('txn', 'show', once)
    expect(err).toContain("Check that participant's own data")
    expect(err).not.toContain('may retry it')
    const withIdempotencyKey = new FakeGroup({ leader: 'n1', found: { kind: 'none', id: id(1) } })
    expect((await withIdempotencyKey.run('txn', 'show', id(1))).err).toContain('retry it, but only with this id')
  })

  test('names the participants whose votes are missing', async () => {
    const group = new FakeGroup({ leader: 'n1', found: { kind: 'none', id: id(5) }, reports: { n1: { collecting } } })
    const { code, err } = await group.run('txn', 'show', id(5))
    expect(code).toBe(3)
    expect(err).toContain('is in progress and has not been decided yet. It waits for the vote of payments.')
  })

  test.each([
    ['in capitals', (text: string) => text.toUpperCase()],
    ['with what stood around it in a log', (text: string) => ` "${text}", `],
    ['over the end of a line', (text: string) => `${text.slice(0, 30)}\n  ${text.slice(30)}`],
  ])('finds an id that was copied %s', async (_, copied) => {
    const group = new FakeGroup({ leader: 'n1', found: recorded })
    expect(await group.run('txn', 'show', copied(recorded.id))).toMatchObject({ code: 0, err: '' })
  })

  test('refuses an invalid id before it sends anything', async () => {
    const group = new FakeGroup({ leader: 'n1' })
    const { code, err } = await group.run('txn', 'show', 'order-17')
    expect(code).toBe(2)
    expect(err).toContain('"order-17" is not a transaction id')
    expect(group.requestCounts.get('look')).toBeUndefined()
  })

  test('exits with 4 without a leader', async () => {
    expect((await new FakeGroup().run('txn', 'show', id(1))).code).toBe(4)
  })
})

describe('verdict txn list --in-doubt', () => {
  test('lists the oldest first, with their age and the participants that they wait for', async () => {
    const group = new FakeGroup({ leader: 'n1', reports: { n1: { unsettled: 7, inDoubt } } })
    const { code, out, err } = await group.run('txn', 'list', '--in-doubt')
    expect(err).toMatch(/^\nCheck that these services and their databases are running: orders, payments\./)
    const [title, , , ...rows] = out.trimEnd().split('\n')
    expect(title).toContain('7 unsettled, showing the 2 oldest')
    expect(rows.map((row) => row.split(/ {2,}/))).toEqual([
      [id(3), 'committed', '2 h', 'orders, payments', '0'],
      [id(2), 'committed', '5 s', 'orders, payments', '0'],
    ])
    expect(code).toBe(0)
  })

  test('shows the label beside the id, as the other lists do', async () => {
    const about = 'order 4711'
    const [first, ...others] = inDoubt.map((each) => ({ ...each, about }))
    if (first === undefined) throw new Error('nothing is in doubt')
    const payments = participantName('payments')
    const troubles = [{ id: first.id, participant: payments, kind: 'failing' as const, note: 'full', ageMs: 1 }]
    const withHazards = [{ ...first, hazards: [{ participant: payments, kind: 'effects-lost' as const, note: '' }] }]
    const lists = { unsettled: 2, inDoubt: [first, ...others], withHazards, troubles }
    const named = collecting.map((each) => ({ ...each, about }))
    const group = new FakeGroup({ leader: 'n1', reports: { n1: { ...lists, underway: 1, collecting: named } } })
    const shown = async (...args: string[]): Promise<number> =>
      (await group.run(...args)).out.split('("order 4711")').length - 1
    expect(await shown('txn', 'list', '--in-doubt')).toBe(2)
    expect(await shown('txn', 'list', '--under-way')).toBe(1)
    expect(await shown('hazards')).toBe(2)
  })

  test('reports that no transaction is in doubt', async () => {
    const { code, out } = await new FakeGroup({ leader: 'n1' }).run('txn', 'list', '--in-doubt')
    expect({ code, out }).toEqual({ code: 0, out: expect.stringContaining('no transaction is in doubt') })
  })

  test('does not report an empty list if the list was too large to be sent', async () => {
    const group = new FakeGroup({ leader: 'n1', reports: { n1: { unsettled: 7 } } })
    const { out } = await group.run('txn', 'list', '--in-doubt')
    expect(out).toMatch(/7 unsettled\. The list is too large for a NATS message/)
  })

  test('ignores the list of a replica that no longer leads', async () => {
    const group = new FakeGroup({ leader: 'n1', reports: { n1: { role: 'follower', inDoubt } } })
    expect(await group.run('txn', 'list', '--in-doubt')).toMatchObject({ code: 4, out: '' })
  })
})

describe('verdict txn list --under-way', () => {
  test('lists the participants that have not voted yet', async () => {
    const { code, out } = await new FakeGroup({ leader: 'n1', reports: { n1: { underway: 3, collecting } } }).run(
      'txn',
      'list',
      '--under-way',
    )
    const [title, , , row = ''] = out.split('\n')
    expect(title).toContain('3 collecting votes, showing the 1 oldest')
    expect(row.split(/ {2,}/)).toEqual([id(5), '2 s', 'payments'])
    expect(code).toBe(0)
  })

  test.each([
    [0, 'no transaction is collecting votes'],
    [7, '7 collecting votes. The list is too large for a NATS message'],
  ])('reports %i transactions without a list as: %s', async (underway, expected) => {
    const { out } = await new FakeGroup({ leader: 'n1', reports: { n1: { underway } } }).run(
      'txn',
      'list',
      '--under-way',
    )
    expect(out).toContain(expected)
  })
})
