import type { OwnerName, ParticipantName, TransactionId } from '@verdict/protocol'
import type { LogIndex, ReplicaId } from '@verdict/raft'
import { createLog } from '@verdict/telemetry'
import { expect, test } from 'vitest'
import { EventLog } from '../src/replica/event-log.ts'

interface Line {
  readonly level: number
  readonly msg: string
  readonly dropped?: number
}

function recorded(): { readonly events: EventLog; readonly lines: Line[] } {
  const lines: Line[] = []
  const destination = { write: (text: string) => void lines.push(JSON.parse(text) as Line) }
  const log = createLog({ name: 'coordinator', level: 'debug', base: { replica: 'n1' }, destination })
  return { events: new EventLog(log), lines }
}

const fatal = 60 // as pino counts

test('a failure of the replica is fatal, with its cause', () => {
  const { events, lines } = recorded()
  events.write({ kind: 'raft', event: { kind: 'failed', error: new Error('the disk is full') } })
  expect(lines).toMatchObject([{ level: fatal, err: { message: 'the disk is full' } }])
})

test('a line about another replica names both the peer and the replica that logs', () => {
  const { events, lines } = recorded()
  const replica = 'n2' as ReplicaId
  events.write({ kind: 'raft', event: { kind: 'followerSilent', replica, silentMs: 5_000 } })
  events.write({ kind: 'raft', event: { kind: 'followerHeard', replica, silentMs: 6_000 } })
  events.write({ kind: 'raft', event: { kind: 'outdatedPeer', replica } })
  events.write({ kind: 'raft', event: { kind: 'snapshotSent', to: replica, index: 7 as LogIndex } })
  expect(lines).toHaveLength(4)
  for (const line of lines) expect(line).toMatchObject({ replica: 'n1', peer: 'n2' })
})

test('a flood of messages that cannot be used writes a line for each sender', () => {
  const { events, lines } = recorded()
  for (let count = 0; count < 500; count++) {
    for (const sender of ['payments', 'orders'])
      events.write({ kind: 'unusableMessage', subject: `verdict.v1.vote.main.${sender}`, why: 'damaged', sender })
  }
  expect(lines.map(({ msg }) => msg)).toEqual([
    'dropped an unusable message from payments: damaged',
    'dropped an unusable message from orders: damaged',
  ])
})

test('a flood of messages of other replicas that cannot be used writes few lines', () => {
  const { events, lines } = recorded()
  for (let count = 0; count < 500; count++) {
    events.write({ kind: 'raft', event: { kind: 'malformed', subject: 'verdict.v1.raft.x', why: 'damaged', count } })
  }
  expect(lines.map(({ dropped }) => dropped)).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256])
})

test('a change of the members is attributed to an operator only if no server has requested it', () => {
  const { events, lines } = recorded()
  for (const as of ['server', 'ops'] as OwnerName[])
    events.write({ kind: 'reconfigured', change: 'add', replica: 'b-2bbbbbb', as })
  expect(lines).toMatchObject([
    { level: 30, msg: "a server changed the group's members" },
    { level: 40, msg: "an operator changed the group's members" },
  ])
})

test('single batches and decisions are not logged', () => {
  const { events, lines } = recorded()
  events.write({ kind: 'settled', count: 3 })
  events.write({ kind: 'raft', event: { kind: 'appended', entries: 3, flushMs: 1 } })
  events.write({ kind: 'raft', event: { kind: 'applied', index: 3, entries: 3 } })
  expect(lines).toEqual([])
})

test('events that need an operator are errors, and actions of operators are logged: one line each', () => {
  const { events, lines } = recorded()
  const id = 'an id' as TransactionId
  const participant = 'orders' as ParticipantName
  const operator = { by: 'alice', as: 'ops' as OwnerName }
  events.write({ kind: 'hazard', id, hazard: { participant, kind: 'effects-lost', note: 'gone' } })
  events.write({ kind: 'trouble', trouble: { id, participant, kind: 'failing', note: 'disk full', ageMs: 1 } })
  events.write({ kind: 'poisoned', id, error: new Error('a fault') })
  events.write({ kind: 'overdue', id, ageMs: 60_000 })
  events.write({ kind: 'forced', id, outcome: 'aborted', ...operator })
  events.write({ kind: 'resolved', id, participant, ...operator })
  expect(lines.map(({ level }) => level)).toEqual([50, 50, 50, 50, 40, 40])
  for (const line of lines) expect(line).toMatchObject({ transaction: id })
  for (const line of lines.slice(4)) expect(line).toMatchObject(operator)
})
