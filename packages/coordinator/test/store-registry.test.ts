import { ownerName, type Recall, type Recalled } from '@verdict/protocol'
import { expect, test } from 'vitest'
import { raiseFormat } from '../src/core/machine/format.ts'
import {
  leaveStore,
  leftStoresOf,
  otherStoreOf,
  rememberStore,
  storeOf,
} from '../src/core/machine/participant-stores.ts'
import { type HarnessSettings, LeaderHarness, on, settled } from './leader-harness.ts'
import { Log, resolution } from './log.ts'
import { newGroup } from './memory-space.ts'
import { group, inboxToken, instance, p, q, s, token } from './samples.ts'

const [east, west, north] = [p, q, s].map((of, position) => ({
  mark: token(of),
  text: `the store at ${['east', 'west', 'north'][position]}`,
})) as [Store, Store, Store]
type Store = NonNullable<Recalled['other']>
const ops = ownerName('ops')

function stand(log: Log, store: Store): string | undefined {
  log.apply({ kind: 'stand', participant: p, store })
  return storeOf(log.space, p)?.text
}

function leave(log: Log, from: Store): void {
  log.apply({ kind: 'leave', participant: p, from: from.mark, resolution })
}

test('R9: the first store of a participant is remembered until an operator declares that it was left', () => {
  const log = new Log()
  expect([stand(log, east), stand(log, west)]).toEqual([east.text, east.text])
  leave(log, east)
  expect([stand(log, east), stand(log, west), stand(log, east)]).toEqual([east.text, west.text, west.text])
  expect(storeOf(log.space, q)).toBeUndefined()
})

test('R16: a late command does not release a store that has replaced the one that it names', () => {
  const log = new Log()
  stand(log, east)
  leave(log, east)
  stand(log, west)
  leave(log, east)
  expect([stand(log, north), storeOf(log.space, p)?.left]).toEqual([west.text, undefined])
})

test('R9: every store that was left is refused, also after a later move', () => {
  const log = new Log()
  stand(log, east)
  leave(log, east)
  stand(log, west)
  leave(log, west)
  expect([stand(log, east), stand(log, north)]).toEqual([west.text, north.text])
  expect(leftStoresOf(log.space, p)).toEqual([east, west])
})

test('R16: taking a move back accepts the old store again and leaves its successor, and a late copy changes nothing', () => {
  const log = new Log()
  const back = (from: Store, to: Store): unknown[] => {
    log.apply({ kind: 'return', participant: p, from: from.mark, to: to.mark, resolution })
    return [storeOf(log.space, p), leftStoresOf(log.space, p)]
  }
  stand(log, east)
  leave(log, east)
  expect(back(east, east)).toEqual([east, []])
  leave(log, east)
  stand(log, west)
  expect(back(east, east)).toEqual([west, [east]])
  expect(back(west, north)).toEqual([west, [east]])
  expect(back(west, east)).toEqual([east, [west]])
})

test('a group of format 3 stores a move as release 0.4.0 does, and an upgrade does not refuse the store', () => {
  const space = newGroup(3)
  rememberStore(space, p, east)
  leaveStore(space, p, east.mark, resolution)
  expect(space.list('left/', 1)).toEqual([])
  raiseFormat(space, 4, 4)
  expect(otherStoreOf(space, p, east.mark)).toBeUndefined()
  rememberStore(space, p, west)
  expect(leftStoresOf(space, p)).toEqual([east])
})

/** An instance of p reports its store. Returns the reply. */
async function recall(harness: LeaderHarness, store: Store, more: Partial<Recall> = {}): Promise<unknown[]> {
  harness.publish(on.recall(p), { type: 'recall', instance: instance(p), store, ...more })
  await settled()
  return harness.take('recalled').map(({ subject, message }) => {
    expect(subject).toBe(on.standingInstance(p, instance(p)))
    return message.other ?? 'nothing else'
  })
}

test('R9: an instance learns of another store only after a leadership check, and a remembered store costs one entry', async () => {
  const harness = LeaderHarness.leading()
  expect(await recall(harness, east)).toEqual(['nothing else'])
  expect(await recall(harness, east)).toEqual(['nothing else'])
  expect(await recall(harness, west)).toEqual([east])
  expect(harness.proposals('stand')).toHaveLength(1)
  harness.replica.unconfirmed = true
  expect(await recall(harness, west)).toEqual([])
  harness.replica.confirm()
  await settled()
  expect(harness.take('recalled')).toMatchObject([{ message: { other: east } }])
})

test('R9: a refused store is shown until its instance is accepted, or has not come back for long', async () => {
  const harness = LeaderHarness.leading()
  const { refusedStores } = harness.leader
  await recall(harness, east)
  expect(refusedStores.list()).toEqual([])
  await recall(harness, west)
  await harness.clock.pass(60_000)
  await recall(harness, west)
  await recall(harness, east)
  const refused = { participant: p, known: east.text, found: west.text }
  expect(refusedStores.list()).toEqual([{ ...refused, ageMs: 60_000 }])
  const order = { from: east.mark, by: 'alice', because: 'a new cluster' }
  harness.request(
    { type: 'move', participant: p, order },
    { subject: on.operate(group, ops), inbox: on.inbox(ops, inboxToken(1)) },
  )
  await settled()
  await recall(harness, west)
  expect(refusedStores.list()).toEqual([])
  await recall(harness, east)
  expect(refusedStores.list()).toEqual([
    { participant: p, known: west.text, found: east.text, leftMark: east.mark, ageMs: 0 },
  ])
  await harness.clock.pass(600_000)
  expect(refusedStores.list()).toEqual([])
})

test('R9: a start that another instance has refused is shown, and never records its store', async () => {
  const harness = LeaderHarness.leading()
  const refusedByPeer = { onlyAsks: true, onlyIfRefused: true } as const
  await recall(harness, west, refusedByPeer)
  expect(harness.proposals('stand')).toEqual([])
  await recall(harness, east)
  await recall(harness, west, { onlyAsks: true })
  expect(harness.leader.refusedStores.list()).toEqual([])
  await recall(harness, west, refusedByPeer)
  expect(harness.leader.refusedStores.list()).toMatchObject([{ known: east.text, found: west.text }])
})

test('R9: the periodic check of a running instance gets a reply only if its store is refused', async () => {
  const harness = LeaderHarness.leading()
  const periodic = { isRunning: true, onlyIfRefused: true } as const
  await recall(harness, east)
  expect([await recall(harness, east, periodic), await recall(harness, west, periodic)]).toEqual([[], [east]])
  expect(harness.leader.refusedStores.list()).toEqual([])
})

test.each<[string, HarnessSettings]>([
  ['of format 1', { format: 1 }],
  ['that ends with its process', { rememberStores: false }],
])('a group %s remembers no store, and answers all the same', async (_, settings) => {
  const harness = LeaderHarness.leading(settings)
  expect([await recall(harness, east), await recall(harness, west)]).toEqual([['nothing else'], ['nothing else']])
  expect(harness.replica.proposed).toEqual([])
})

test('R16: an operator sees which store is remembered, and lets the next store replace it', async () => {
  const harness = LeaderHarness.leading()
  await recall(harness, east)
  const move = async (order?: { from: Store['mark']; by: string; because: string }): Promise<unknown> => {
    const message = { type: 'move', participant: p, ...(order && { order }) } as const
    const request = harness.request(message, { subject: on.operate(group, ops), inbox: on.inbox(ops, inboxToken(1)) })
    await settled()
    return harness.answers(request)
  }
  expect(await move()).toEqual([{ type: 'moved', store: east, leftStores: [] }])
  expect(await move({ from: west.mark, by: 'alice', because: 'a slip' })).toEqual([
    { type: 'moved', store: east, leftStores: [] },
  ])
  const left = { by: 'alice', as: ops, because: 'a new cluster', atMs: expect.any(Number) }
  const order = { from: east.mark, by: 'alice', because: 'a new cluster' }
  expect([await move(order), await move(order)]).toEqual(
    Array(2).fill([{ type: 'moved', store: { ...east, left }, leftStores: [east] }]),
  )
  expect(harness.proposals('leave')).toHaveLength(1)
  expect(harness.events).toContainEqual({ kind: 'moved', participant: p, from: east.text, by: 'alice', as: ops })
  expect([await recall(harness, west), await recall(harness, east)]).toEqual([['nothing else'], [west]])
})

test('a question about a store does not make its sender a known service', async () => {
  const harness = LeaderHarness.leading()
  const services = () => harness.leader.instanceReports.look().survey.services
  await recall(harness, east, { onlyAsks: true })
  expect(services()).toEqual([])
  await recall(harness, east)
  expect(services()).toMatchObject([{ participant: p }])
})

test.each([
  ['restore', true],
  ['ops', undefined],
])('after a move by %s, only a store that a restore has replaced is refused as such', async (name, wasRestored) => {
  const harness = LeaderHarness.leading()
  const owner = ownerName(name)
  const move = async (from: Store): Promise<void> => {
    harness.request(
      { type: 'move', participant: p, order: { from: from.mark, by: 'alice', because: 'a test' } },
      { subject: on.operate(group, owner), inbox: on.inbox(owner, inboxToken(1)) },
    )
    await settled()
  }
  const refusalOf = async (store: Store): Promise<unknown[]> => {
    harness.publish(on.recall(p), { type: 'recall', instance: instance(p), store })
    await settled()
    return harness.take('recalled').flatMap(({ message }) => [message.wasLeft, message.wasRestored])
  }
  await recall(harness, east)
  await move(east)
  await recall(harness, west)
  expect(await refusalOf(east)).toEqual([true, wasRestored])
  await move(west)
  expect(await refusalOf(west)).toEqual([true, undefined])
})
