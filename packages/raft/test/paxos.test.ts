import { expect, test } from 'vitest'
import { lastIndexOf } from '../src/core/leader/log.ts'
import type { Message } from '../src/core/leader/message.ts'
import type { RaftSettings } from '../src/core/leader/settings.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { paxos } from '../src/core/paxos/paxos.ts'
import { pingBase } from '../src/core/paxos/promises.ts'
import { openingAfter } from '../src/core/paxos/slots.ts'
import { DrivenCore } from './driven-core.ts'
import { step } from './step.ts'

const voters = ['n1', 'n2', 'n3']

function entryOf(index: number, term: number, text = `${index}`): Entry {
  return { index: index as LogIndex, term: term as Term, kind: 'command', command: Buffer.from(text) }
}

/** An opening entry, and commands. */
function entriesOf(count: number, term: number): readonly Entry[] {
  const opening: Entry = { ...entryOf(1, term), kind: 'noop', command: openingAfter(0 as Term) }
  return [opening, ...Array.from({ length: count - 1 }, (_, position) => entryOf(position + 2, term))]
}

function coreWith(entries: readonly Entry[], settings: Partial<RaftSettings> = {}): DrivenCore {
  return new DrivenCore({ consensus: paxos, voters, entries, term: 1, settings })
}

/** Returns a replica that has seen the number 2, so that its entries of the number 1 may have been superseded. */
function laterCoreWith(entries: readonly Entry[], settings: Partial<RaftSettings> = {}): DrivenCore {
  return new DrivenCore({ consensus: paxos, voters, entries, term: 2, settings })
}

/** Lets a replica lead under its next number after one promise. */
function lead(core: DrivenCore, entries: readonly Entry[], commitIndex: number): DrivenCore {
  const [term, prevIndex] = [(core.term + 1) as Term, 0 as LogIndex]
  core.tick(1_000).receive('n2', { kind: 'preVoteReply', term, granted: true })
  return core.receive('n2', {
    kind: 'promise',
    term,
    prevIndex,
    entries,
    commitIndex: commitIndex as LogIndex,
    done: true,
  })
}

function appendOf(term: number, entries: readonly Entry[]): Message {
  const prevIndex = ((entries[0]?.index ?? 1) - 1) as LogIndex
  const prevTerm = (prevIndex === 0 ? 0 : term) as Term
  return { kind: 'append', term: term as Term, prevIndex, prevTerm, entries, commitIndex: 0 as LogIndex }
}

function written({ effects }: DrivenCore): number {
  return effects.reduce((sum, effect) => sum + (effect.kind === 'persist' ? effect.entries.length : 0), 0)
}

test('a takeover writes each open entry once at the leader, and once at each follower', () => {
  const leader = lead(coreWith([]), entriesOf(4_096, 1), 0)
  expect(leader.state.role.kind).toBe('leader')
  expect(written(leader)).toBe(4_096 + 1) // and its opening entry
  const follower = coreWith(entriesOf(4_096, 1))
  const proposals = entriesOf(4_096, 2)
  let count = 0
  for (let at = 0; at < 4_096; at += 1_024)
    count += written(follower.receive('n2', appendOf(2, proposals.slice(at, at + 1_024))))
  expect(count).toBe(4_096)
})

test('a leader sends from its store only what is older than its memory: later entries may be replaced there', () => {
  const old = [...entriesOf(3, 1), entryOf(4, 1, 'replaced')]
  const core = lead(laterCoreWith(old, { entriesInMemory: 1 }), [...entriesOf(3, 1), entryOf(4, 1)], 3)
  expect(core.state.log.baseIndex).toBe(3)
  const [term, none] = [3 as Term, 0 as LogIndex]
  core.receive('n3', { kind: 'appendRefusal', term, prevIndex: 4 as LogIndex, hintIndex: none, hintTerm: term })
  expect(core.effects).toContainEqual({ kind: 'load', to: 'n3', prevIndex: 0 })
  core.dispatch({
    kind: 'loaded',
    to: core.state.peers[1] ?? core.state.id,
    prevIndex: none,
    prevTerm: 0 as Term,
    entries: old,
  })
  const sent = core.sent.flatMap((message) => (message.kind === 'append' ? message.entries : []))
  expect(sent.map(({ index, term: number }) => [index, number])).toEqual([
    [1, 1],
    [2, 1],
    [3, 1],
  ])
})

test('a proposer takes over what is known to be committed before it leads', () => {
  const core = laterCoreWith([entryOf(1, 1, 'own')])
  const term = 3 as Term
  core.tick(1_000).receive('n2', { kind: 'preVoteReply', term, granted: true })
  const page = { term, prevIndex: 0 as LogIndex, entries: [entryOf(1, 1, 'own'), entryOf(2, 1)], done: false }
  core.receive('n2', { kind: 'promise', ...page, commitIndex: 9 as LogIndex })
  expect(core.state.role.kind).toBe('preparing')
  expect(core.state.appliedIndex).toBe(2)
  expect(core.sent).toMatchObject([{ kind: 'prepare', to: 'n2', from: 3 }])
})

test('the promise of a proposer to itself counts only once it is on disk', () => {
  const { state } = new DrivenCore({ voters: ['n1'] })
  const nothing = { receivedIndex: 0 as LogIndex, matchIndex: 0 as LogIndex }
  const message: Message = { kind: 'appendReply', term: 5 as Term, ...nothing }
  step(paxos, state, [{ kind: 'received', from: 'n9' as ReplicaId, message }])
  step(paxos, state, [{ kind: 'tick', elapsedMs: 1_000, chance: 0 }])
  step(paxos, state, [{ kind: 'persisted', write: 1 }])
  expect([state.role.kind, state.hardState.term]).toEqual(['preparing', 6])
  step(paxos, state, [{ kind: 'persisted', write: 2 }])
  expect(state.role.kind).toBe('leader')
})

const none = 0 as LogIndex

/** Lets a replica of five request promises under 2. */
function prepareAmongFive(): DrivenCore {
  const core = new DrivenCore({ consensus: paxos, voters: ['n1', 'n2', 'n3', 'n4', 'n5'], term: 1 })
  core.tick(1_000)
  for (const voter of ['n2', 'n3']) core.receive(voter, { kind: 'preVoteReply', term: 2 as Term, granted: true })
  expect(core.state.role.kind).toBe('preparing')
  return core
}

function pageOf(entries: readonly Entry[], done: boolean): Message {
  const prevIndex = ((entries[0]?.index ?? 1) - 1) as LogIndex
  return { kind: 'promise', term: 2 as Term, prevIndex, entries, commitIndex: none, done }
}

test('an acceptor that has promised receives messages from its proposer while the proposer collects the pages of others', () => {
  const proposer = prepareAmongFive().receive('n2', pageOf([], true))
  const acceptor = new DrivenCore({ consensus: paxos, id: 'n2', voters: ['n1', 'n2', 'n3', 'n4', 'n5'], term: 1 })
  for (let page = 1; page <= 40; page++) {
    proposer.receive('n3', pageOf([entryOf(page, 1)], false)).tick(50)
    for (const { to, ...message } of proposer.sent) if (to === 'n2') acceptor.receive('n1', message)
    acceptor.tick(50)
  }
  expect([proposer.state.role.kind, acceptor.state.role.kind]).toEqual(['preparing', 'follower'])
  expect(acceptor.term).toBe(2)
})

test('a page that is on its way is not requested again, however long it takes', () => {
  const core = prepareAmongFive()
  const sentDuring = (totalMs: number): readonly Message[] =>
    Array.from({ length: totalMs / 50 }, () => core.tick(50).sent).flat()
  const isPing = (message: Message): boolean => message.kind === 'prepare' && message.from > pingBase
  expect(new Set(sentDuring(5_000).map(isPing))).toEqual(new Set([true]))
  core.receive('n3', pageOf([entryOf(1, 1)], false))
  expect(core.sent).toMatchObject([{ kind: 'prepare', to: 'n3', from: 2 }])
  expect(new Set(sentDuring(5_000).map(isPing))).toEqual(new Set([true]))
})

test('a proposer can lack more entries than a function takes arguments, and keeps none that it knows to be committed', () => {
  const core = prepareAmongFive()
  const entries = entriesOf(200_000, 1)
  core.receive('n2', { ...pageOf(entries.slice(0, 100), false), commitIndex: 100 as LogIndex } as Message)
  core.receive('n3', pageOf(entries, true))
  const { role } = core.state
  expect(role.kind === 'preparing' && role.found.size).toBe(entries.length - 100)
  core.receive('n4', pageOf([], true))
  expect([core.state.role.kind, lastIndexOf(core.state.log)]).toEqual(['leader', entries.length + 1])
})

test('a restarted follower goes on, though a late copy of an earlier append comes before the next heartbeat', () => {
  const second: Entry = { ...entryOf(5, 2), kind: 'noop', command: openingAfter(1 as Term) }
  const core = new DrivenCore({
    consensus: paxos,
    voters,
    entries: [...entriesOf(4, 1), second, entryOf(6, 2)],
    term: 2,
  })
  core.receive('n2', appendOf(2, entriesOf(2, 1)))
  const term = 2 as Term
  const [commitIndex, held] = [4 as LogIndex, 6 as LogIndex]
  core.receive('n2', { kind: 'heartbeat', term, commitIndex, round: 1, sentIndex: held, matchIndex: held })
  expect(core.sent).toContainEqual(expect.objectContaining({ kind: 'heartbeatReply', receivedIndex: 6 }))
  core.receive('n2', appendOf(2, [entryOf(7, 2)]))
  expect(core.sent.at(-1)).toMatchObject({ kind: 'appendReply', matchIndex: 7 })
})

test('only the pages of a promise grant a number', () => {
  const core = prepareAmongFive()
  for (const voter of ['n2', 'n3', 'n4', 'n5'])
    core.receive(voter, { kind: 'voteReply', term: 2 as Term, granted: true })
  expect(core.state.role.kind).toBe('preparing')
})

test('a replica supports a rival of a higher id whose number is higher than its own would be', () => {
  const rival = (term: number): unknown => {
    const core = coreWith([]).tick(1_000)
    core.receive('n2', { kind: 'requestPreVote', term: term as Term, lastIndex: none, lastTerm: 0 as Term })
    return core.sent
  }
  expect(rival(2)).toMatchObject([{ kind: 'preVoteReply', granted: false }])
  expect(rival(3)).toMatchObject([{ kind: 'preVoteReply', granted: true }])
})
