import { expect, test } from 'vitest'
import { FakeGroup } from './fake-group.ts'
import { releasedFields } from './reference.ts'
import { collecting, id, inDoubt, recorded, withHazards } from './samples.ts'

const group = (): FakeGroup =>
  new FakeGroup({
    leader: 'n1',
    silent: ['n2'],
    found: { ...recorded, branches: recorded.branches.toReversed() },
    reports: {
      n1: {
        collecting,
        inDoubt,
        withHazards,
        troubles: [{ id: id(4), kind: 'poisoned', note: 'a fault', ageMs: 1 }],
        silent: [{ replica: 'n2', silentMs: 61_000 }],
      },
    },
  })

test.each([['status'], ['txn', 'show', recorded.id], ['txn', 'list', '--in-doubt'], ['hazards']])(
  'verdict %s %s --json prints JSON and nothing else',
  async (...words) => {
    const { out, err } = await group().run(...words, '--json')
    expect(JSON.parse(out)).toBeTypeOf('object')
    expect(err).toBe('')
  },
)

test('verdict status --json has the released fields', async () => {
  const { out } = await group().run('status', '--json')
  const status = JSON.parse(out) as { replicas: readonly object[] }
  expect(Object.keys(status)).toEqual(['group', 'leader', 'replicas', 'findings', 'tolerance', 'services'])
  expect(status.replicas[1]).toEqual({ replica: 'n2', standing: 'voter', answered: false })
  const fields = Object.keys({ ...status.replicas[0], why: '' })
  expect(fields.toSorted()).toEqual(releasedFields.ReplicaStatus.toSorted())
})

test('verdict txn list --under-way --json has the fields of the reference', async () => {
  const { out } = await group().run('txn', 'list', '--under-way', '--json')
  const list = JSON.parse(out) as { transactions: readonly object[] }
  expect(Object.keys(list)).toEqual(['group', 'underway', 'transactions'])
  expect(Object.keys(list.transactions[0] ?? {})).toEqual(['id', 'about', 'ageMs', 'waitingFor'])
})

test('verdict txn show --json reports that nothing is recorded', async () => {
  const nothing = new FakeGroup({ leader: 'n1', found: { kind: 'none', id: id(1) } })
  const { out } = await nothing.run('txn', 'show', id(1), '--json')
  expect(JSON.parse(out)).toEqual({ id: id(1), recorded: false, found: 'none' })
})
