import { ownerName, participantName } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { FakeGroup, nowMs } from './fake-group.ts'
import { id, recorded } from './samples.ts'

const committed = { ...recorded, outcome: 'committed', actor: { kind: 'owner' } } as const
const why = ['--by', 'alice', '--because', 'orders is down for good']
const abort = ['txn', 'abort', recorded.id, ...why]
const resolve = ['txn', 'resolve', recorded.id, '--participant', 'orders', ...why]
const resolved = {
  ...recorded,
  hazards: [
    {
      participant: participantName('orders'),
      kind: 'aborted-met-committed' as const,
      note: 'a row says committed',
      resolved: { by: 'alice', as: ownerName('ops'), because: 'deleted order 17', atMs: nowMs },
    },
  ],
}

describe('verdict txn abort', () => {
  test('sends operator and reason, and shows the record', async () => {
    const found = { ...recorded, actor: { kind: 'operator', by: 'alice', as: ownerName('ops') } } as const
    const group = new FakeGroup({ leader: 'n1', operated: { done: 'recorded', found } })
    const { code, out, err } = await group.run(...abort, '--yes')
    expect({ code, err }).toEqual({ code: 0, err: '' })
    expect(out).toMatch(/^outcome +aborted$/m)
    expect(out).toMatch(/^by +alice, an operator \(as ops\)$/m)
    const order = { kind: 'abort', by: 'alice', because: 'orders is down for good' }
    expect(group.orders).toMatchObject([{ id: recorded.id, order }])
  })

  test('changes nothing for a committed transaction, shows it, and exits with 5', async () => {
    const group = new FakeGroup({ leader: 'n1', operated: { done: 'recorded', found: committed } })
    const { code, out, err } = await group.run(...abort, '--yes')
    expect(code).toBe(5)
    expect(out).toMatch(/^outcome +committed$/m)
    expect(err).toContain('A recorded outcome is final')
  })

  test('exits with 6 if the reply cannot be read, because the command may have run', async () => {
    const operated = { done: 'undone' as never, found: recorded }
    const { code, err } = await new FakeGroup({ leader: 'n1', operated }).run(...abort, '--yes')
    expect(code).toBe(6)
    expect(err).toMatch(/n1 answered, and the answer cannot be read.*The command may have taken effect/)
  })

  test('exits with 3 for an unknown transaction, and does not report it as aborted', async () => {
    const found = { kind: 'none', id: id(1) } as const
    const { code, err } = await new FakeGroup({ leader: 'n1', operated: { done: 'nothing', found } }).run(
      ...abort,
      '--yes',
    )
    expect(code).toBe(3)
    expect(err).toContain('nothing was aborted')
  })

  test.each(['abort', 'commit'])(
    'reports when to repeat %s if a restored group has no outcome for the transaction',
    async (order) => {
      const found = { kind: 'none', id: recorded.id } as const
      const unaccounted = [{ id: recorded.id, heldBy: [participantName('orders')], ageMs: 29_500 }]
      const group = new FakeGroup({
        leader: 'n1',
        found,
        operated: { done: 'nothing', found },
        reports: { n1: { unaccounted } },
        journals: { type: 'journalsRead', participants: [] },
      })
      const { code, out, err } = await group.run('txn', order, recorded.id, ...why, '--yes')
      expect(code).toBe(3)
      expect(err).toContain('Repeat the command in 91 s.')
      const shown = await group.run('txn', 'show', recorded.id)
      for (const output of [out, shown.err])
        expect(output).toContain('It is held by orders. See `verdict group reconcile`')
    },
  )

  test.each([
    [undefined, 'the other participants are not known'],
    [['payments'], 'payments took part as well'],
  ])('refuses to commit part of a transaction without --partly, and exits with 5', async (missing, message) => {
    const found = { kind: 'none', id: recorded.id } as const
    const others = missing && { missing: missing.map(participantName) }
    const unaccounted = [{ id: recorded.id, heldBy: [participantName('orders')], ...others, ageMs: 130_000 }]
    const operated = { done: 'partial', found } as const
    const group = new FakeGroup({ leader: 'n1', found, operated, reports: { n1: { unaccounted } } })
    const { code, err } = await group.run('txn', 'commit', recorded.id, ...why, '--yes')
    expect(code).toBe(5)
    expect(err).toContain(`held only by orders, and ${message}`)
    await group.run('txn', 'commit', recorded.id, ...why, '--partly', '--yes')
    expect(group.orders.at(-1)).toMatchObject({ order: { kind: 'commit', partly: true } })
  })

  test.each([abort, resolve])(
    'without --yes, %s orders nothing, shows the transaction, and ends with 5',
    async (...args) => {
      const group = new FakeGroup({ leader: 'n1', found: recorded })
      const { code, out, err } = await group.run(...args)
      expect({ code, orders: group.orders }).toEqual({ code: 5, orders: [] })
      expect(out).toContain(recorded.id)
      expect(err).toMatch(/^verdict: Nothing was done\. .*add --yes\.$/m)
    },
  )

  test('exits with 6 without a reply: it may have been run', async () => {
    const { code, out, err } = await new FakeGroup().run(...abort, '--yes')
    expect({ code, out }).toEqual({ code: 6, out: '' })
    expect(err).toContain('it is safe to repeat')
  })

  test.each([
    ['no operator', abort.filter((word) => word !== '--by' && word !== 'alice')],
    ['no reason', abort.slice(0, -2)],
    ['an empty reason', [...abort.slice(0, -1), '  ']],
    ['too long a name', [...abort.slice(0, 4), 'a'.repeat(65), ...abort.slice(5)]],
    ['no id', ['txn', 'abort', 'order-17', ...why, '--yes']],
    ['no participant', ['txn', 'resolve', recorded.id, ...why]],
    ['a participant that cannot be one', ['txn', 'resolve', recorded.id, ...why, '--participant', 'A B']],
  ])('with %s exits with 2 before anything is sent', async (_, args) => {
    const group = new FakeGroup({ leader: 'n1', found: recorded })
    expect(await group.run(...args)).toMatchObject({ code: 2, out: '' })
    expect(group.requestCounts.size).toBe(0)
  })
})

describe('verdict txn resolve', () => {
  test('shows how the hazard was resolved', async () => {
    const group = new FakeGroup({ leader: 'n1', found: recorded, operated: { done: 'recorded', found: resolved } })
    const { code, out, err } = await group.run(...resolve, '--yes')
    expect(err).toBe('The transaction no longer waits for orders.\n')
    expect(code).toBe(0)
    expect(out).toContain(
      'resolved at orders: aborted-met-committed. a row says committed\n' +
        '  by alice (as ops) at 2026-03-01T10:21:00.000Z: deleted order 17\n',
    )
    expect(group.orders).toMatchObject([{ order: { kind: 'resolve', participant: 'orders', by: 'alice' } }])
  })

  test('reports when a quarantined branch will be rolled back', async () => {
    const group = new FakeGroup({
      leader: 'n1',
      found: recorded,
      operated: { done: 'released', found: { kind: 'expired', id: id(1) } },
    })
    const { code, err } = await group.run(...resolve, '--yes')
    expect(code).toBe(0)
    expect(err).toContain('orders will roll back its branch')
  })

  test('exits with 3 if there is nothing to resolve', async () => {
    const group = new FakeGroup({ leader: 'n1', found: recorded, operated: { done: 'nothing', found: recorded } })
    const { code, err } = await group.run(...resolve, '--yes')
    expect(code).toBe(3)
    expect(err).toContain('is not waiting for orders')
  })

  test('names the participants if one is mistyped', async () => {
    const group = new FakeGroup({ leader: 'n1', found: recorded, operated: { done: 'nothing', found: recorded } })
    const { code, err } = await group.run('txn', 'resolve', recorded.id, '--participant', 'order', ...why, '--yes')
    expect({ code, err }).toEqual({
      code: 3,
      err: expect.stringContaining('Its participants are orders, payments. Nothing'),
    })
  })

  test('names the open hazards of that branch, so that a repeated command resolves no later ones', async () => {
    const open = {
      ...resolved,
      hazards: resolved.hazards.map(({ participant, kind, note }) => ({ participant, kind, note })),
    }
    const group = new FakeGroup({ leader: 'n1', found: open, operated: { done: 'recorded', found: resolved } })
    expect(await group.run(...resolve, '--gone', '--yes')).toMatchObject({ code: 0 })
    expect(group.orders).toMatchObject([{ order: { hazards: ['aborted-met-committed'], isGone: true } }])
  })
})

test('verdict txn retry decides nothing, and reports what it did', async () => {
  const group = new FakeGroup({ leader: 'n1', operated: { done: 'tried', found: committed } })
  const { code, out, err } = await group.run('txn', 'retry', recorded.id)
  expect(code).toBe(0)
  expect(out).toMatch(/^outcome +committed$/m)
  expect(err).toBe('The group is resending its requests to all participants that it waits for.\n')
  expect(group.orders).toMatchObject([{ order: { kind: 'retry' } }])
})
