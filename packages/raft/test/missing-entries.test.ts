import { expect, test } from 'vitest'
import type { MissingEntries } from '../src/core/leader/message.ts'
import type { Entry, LogIndex, Term } from '../src/core/log/entry.ts'
import { DrivenCore } from './driven-core.ts'

const voters = ['n1', 'n2', 'n3', 'n4', 'n5']

/** Entries with these terms, directly after an index. */
function entriesAfter(prevIndex: number, ...terms: readonly number[]): readonly Entry[] {
  return terms.map((term, position) => {
    const index = (prevIndex + position + 1) as LogIndex
    return { index, term: term as Term, kind: 'command', command: Buffer.from(`${term}.${index}`) }
  })
}

function missing(prevIndex: number, prevTerm: number, ...terms: readonly number[]): MissingEntries {
  const position = { prevIndex: prevIndex as LogIndex, prevTerm: prevTerm as Term }
  return { kind: 'missingEntries', term: 3 as Term, ...position, entries: entriesAfter(prevIndex, ...terms) }
}

/** A replica in term 3 with entries of these terms. */
function coreWith(...terms: readonly number[]): DrivenCore {
  return new DrivenCore({ voters, entries: entriesAfter(0, ...terms), term: 3 })
}

function termsOf({ state }: DrivenCore): readonly number[] {
  return state.log.entries.map(({ term }) => term)
}

function requestsPreVoteAgain(core: DrivenCore): boolean {
  return core.tick(1).sent.some(({ kind }) => kind === 'requestPreVote')
}

test('a refused replica that gets better entries takes them, requests more, and starts an election at once', () => {
  const core = coreWith(1, 1)
    .tick(1_000)
    .receive('n2', missing(2, 1, 2, 2))
  expect(termsOf(core)).toEqual([1, 1, 2, 2])
  expect(core.state.commitIndex).toBe(0)
  expect(core.sent).toEqual([{ kind: 'appendRefusal', to: 'n2', term: 3, prevIndex: 5, hintIndex: 4, hintTerm: 2 }])
  expect(requestsPreVoteAgain(core)).toBe(true)
})

test('a replica leaves its term if it replaces entries, since it may have acknowledged them to the leader', () => {
  const core = coreWith(1, 1).tick(1_000)
  expect(core.receive('n2', missing(2, 1, 2)).term).toBe(3)
  expect(core.receive('n2', missing(1, 1, 2, 2, 2)).term).toBe(4)
  expect(termsOf(core)).toEqual([1, 2, 2, 2])
  expect(core.sent).toMatchObject([{ kind: 'appendRefusal', to: 'n2', term: 4 }])
})

test('a replica starts no election for entries that it already has', () => {
  const core = coreWith(1, 1)
    .tick(1_000)
    .receive('n2', missing(2, 1, 2, 2))
  expect(requestsPreVoteAgain(core)).toBe(true)
  expect(requestsPreVoteAgain(core.receive('n3', missing(2, 1, 2, 2)))).toBe(false)
})

test('entries that would end the log in a lower term replace none', () => {
  const core = coreWith(1, 3)
    .tick(1_000)
    .receive('n2', missing(1, 1, 2, 2, 2))
  expect(termsOf(core)).toEqual([1, 3])
})

test('a follower takes entries from its leader only', () => {
  const core = coreWith(1, 1)
    .follow('n2', 3)
    .receive('n3', missing(1, 1, 2, 2))
  expect(termsOf(core)).toEqual([1, 1])
})

test('a candidate takes no entries, since others vote for the log that it has', () => {
  const core = coreWith(1, 1).tick(1_000)
  for (const voter of ['n3', 'n4']) core.receive(voter, { kind: 'preVoteReply', term: 4 as Term, granted: true })
  expect(core.state.role.kind).toBe('candidate')
  core.receive('n2', { ...missing(1, 1, 2, 2), term: 4 as Term })
  expect(termsOf(core)).toEqual([1, 1])
})

test('committed entries are never replaced by received ones', () => {
  const core = coreWith(1, 1).receive('n2', {
    kind: 'append',
    term: 3 as Term,
    prevIndex: 2 as LogIndex,
    prevTerm: 1 as Term,
    entries: [],
    commitIndex: 2 as LogIndex,
  })
  core
    .tick(1_000)
    .receive('n3', missing(1, 1, 2, 2))
    .receive('n3', missing(2, 2, 2))
  expect(termsOf(core)).toEqual([1, 1])
  expect(core.sent).toEqual([])
})

test('a vote that comes late does not count as a pre-vote', () => {
  const core = coreWith(1, 1).tick(1_000)
  for (const voter of ['n2', 'n3', 'n4']) core.receive(voter, { kind: 'voteReply', term: 3 as Term, granted: true })
  expect(core.state.role.kind).toBe('preCandidate')
  expect(core.sent).toEqual([])
})

test('a replica with a live leader does not notify a candidate that its log is behind', () => {
  const request = { kind: 'requestPreVote', term: 4 as Term, lastIndex: 1 as LogIndex, lastTerm: 1 as Term } as const
  const replies = (core: DrivenCore): readonly string[] => core.receive('n3', request).sent.map(({ kind }) => kind)
  expect(replies(coreWith(1, 1).follow('n2', 3))).toEqual(['preVoteReply'])
  expect(replies(coreWith(1, 1))).toEqual(['voteReply', 'preVoteReply'])
})

test('a replica on an old copy of its store stops at its leader, though it has taken as many entries from another', () => {
  const core = coreWith(1)
    .tick(1_000)
    .receive('n3', missing(1, 1, 2, 2))
  const [two, none] = [2 as LogIndex, 0 as LogIndex]
  core.receive('n2', {
    kind: 'heartbeat',
    term: 3 as Term,
    commitIndex: none,
    round: 1,
    sentIndex: two,
    matchIndex: two,
  })
  const position = { prevIndex: two, prevTerm: 3 as Term, commitIndex: none }
  expect(() => core.receive('n2', { kind: 'append', term: 3 as Term, ...position, entries: [] })).toThrow(
    /has another entry 2, though n1 has told n2 that it holds the log up to 2/,
  )
})
