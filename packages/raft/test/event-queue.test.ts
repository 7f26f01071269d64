import { expect, test } from 'vitest'
import type { ReplicaId, Term } from '../src/core/log/entry.ts'
import { EventQueue } from '../src/replica/event-queue.ts'

const from = 'n2' as ReplicaId
const message = { kind: 'timeoutNow', term: 1 as Term } as const

test('a turn takes a limited number of messages, but all events of the replica itself', () => {
  const inbox = new EventQueue({ maxMessagesPerTurn: 3, maxMessageBytesPerTurn: 1000 })
  for (let count = 0; count < 5; count++) {
    if (inbox.hasRoom()) inbox.addMessage(from, message, 10)
    inbox.add({ kind: 'readRequested', read: count })
  }
  expect(inbox.hasRoom()).toBe(false)
  expect(inbox.take().map(({ kind }) => kind)).toEqual([
    'received',
    'readRequested',
    'received',
    'readRequested',
    'received',
    'readRequested',
    'readRequested',
    'readRequested',
  ])
  expect(inbox.hasRoom()).toBe(true)
  expect(inbox.take()).toEqual([])
})

test('a turn takes a limited number of bytes, and at most one message more', () => {
  const inbox = new EventQueue({ maxMessagesPerTurn: 100, maxMessageBytesPerTurn: 1000 })
  let taken = 0
  while (inbox.hasRoom()) {
    inbox.addMessage(from, message, 300)
    taken++
  }
  expect(taken).toBe(4)
})
