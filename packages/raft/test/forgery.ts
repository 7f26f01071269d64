import * as fc from 'fast-check'
import type { Append, Message } from '../src/core/leader/message.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { encodeMembership, type Membership } from '../src/core/log/membership.ts'
import { checksumAfter } from '../src/core/log/state-image.ts'
import type { RunningReplica } from '../src/replica/replica.ts'

type Victim = Pick<RunningReplica<string>, 'status' | 'state'>

/** An index close to one of the replica's own. */
interface RelativeIndex {
  readonly of: 'start' | 'applied' | 'commit' | 'last'
  readonly off: number
}

const relativeIndex: fc.Arbitrary<RelativeIndex> = fc.record({
  of: fc.constantFrom('start', 'applied', 'commit', 'last'),
  off: fc.constantFrom(-2, -1, 0, 0, 1, 2, 9),
})

function indexAt({ of, off }: RelativeIndex, replica: Victim): LogIndex {
  const { appliedIndex, commitIndex, lastIndex } = replica.status()
  const from = { start: 0, applied: appliedIndex, commit: commitIndex, last: lastIndex }[of]
  return Math.max(0, from + off) as LogIndex
}

/** Relative to the replica's term. */
const termOffset = fc.constantFrom(-1, 0, 0, 0, 1, 1, 2)

function termAt(offset: number, replica: Victim): Term {
  return Math.max(1, replica.status().term + offset) as Term
}

const [n1, n2, n3] = ['n1', 'n2', 'n3'] as [ReplicaId, ReplicaId, ReplicaId]
const memberships: readonly Membership[] = [
  { voters: [n1], learners: [] },
  { voters: [n1, n2, n3], learners: [] },
  { voters: [n2, n3], learners: [n1] },
  { voters: [n2, n3], learners: [] },
]

const entryShape = fc.record({
  rise: fc.constantFrom(0, 0, 1),
  kind: fc.constantFrom<Entry['kind']>('noop', 'command', 'command', 'members'),
  membership: fc.constantFrom(...memberships),
})

const append = fc
  .record({
    offset: termOffset,
    prev: relativeIndex,
    prevTermBelow: fc.nat(3),
    commit: relativeIndex,
    shapes: fc.array(entryShape, { maxLength: 5 }),
  })
  .map(({ offset, prev, prevTermBelow, commit, shapes }) => (replica: Victim): Append => {
    const term = termAt(offset, replica)
    const prevIndex = indexAt(prev, replica)
    let entryTerm = prevIndex === 0 ? 0 : Math.max(1, term - prevTermBelow)
    const prevTerm = entryTerm as Term
    const entries = shapes.map(({ rise, kind, membership }, at): Entry => {
      entryTerm = Math.min(term, Math.max(1, entryTerm + rise))
      const command = kind === 'members' ? encodeMembership(membership) : Buffer.from(kind === 'noop' ? '' : `${at}`)
      return { term: entryTerm as Term, index: (prevIndex + at + 1) as LogIndex, kind, command }
    })
    return { kind: 'append', term, prevIndex, prevTerm, entries, commitIndex: indexAt(commit, replica) }
  })

const missingEntries = append.map((forge) => (replica: Victim): Message => {
  const { term, prevIndex, prevTerm, entries } = forge(replica)
  return { kind: 'missingEntries', term, prevIndex, prevTerm, entries }
})

const chunk = fc
  .record({
    offset: termOffset,
    at: relativeIndex,
    below: fc.nat(2),
    membership: fc.constantFrom(...memberships),
    after: fc.constantFrom('', '', 'a', 'b'),
    keys: fc.uniqueArray(fc.constantFrom('c', 'd', 'e')),
    isRight: fc.boolean(),
    done: fc.boolean(),
  })
  .map(({ offset, at, below, membership, after, keys, isRight, done }) => (replica: Victim): Message => {
    const term = termAt(offset, replica)
    const index = Math.max(1, indexAt(at, replica)) as LogIndex
    const header = {
      index,
      term: Math.max(1, term - below) as Term,
      membership: { index: Math.max(0, index - 1) as LogIndex, ...membership },
    }
    const values = keys.toSorted().map((key) => [key, Buffer.from(key)] as const)
    const checksum = isRight ? checksumAfter(replica.state.staged?.checksum ?? 0, values) : 7
    const position = isRight ? (replica.state.staged?.position ?? '') : after
    const fitting = values.filter(([key]) => key > position)
    return { kind: 'snapshotChunk', term, header, after: position, values: fitting, checksum, done }
  })

const other = fc
  .record({
    kind: fc.constantFrom(
      'requestPreVote',
      'preVoteReply',
      'requestVote',
      'voteReply',
      'appendReply',
      'appendRefusal',
      'heartbeat',
      'heartbeatReply',
      'timeoutNow',
      'snapshotReply',
      'prepare',
    ),
    offset: termOffset,
    one: relativeIndex,
    two: relativeIndex,
    three: relativeIndex,
    round: fc.nat(4),
    flag: fc.boolean(),
  })
  .map(({ kind, offset, one, two, three, round, flag }) => (replica: Victim): Message => {
    const term = termAt(offset, replica)
    const [low, high] = [indexAt(one, replica), indexAt(two, replica)].toSorted((a, b) => a - b) as [LogIndex, LogIndex]
    const third = indexAt(three, replica)
    switch (kind) {
      case 'requestPreVote':
        return { kind, term, lastIndex: high, lastTerm: term }
      case 'requestVote':
        return { kind, term, lastIndex: high, lastTerm: term, isTransfer: flag }
      case 'preVoteReply':
      case 'voteReply':
        return { kind, term, granted: flag }
      case 'appendReply':
        return { kind, term, receivedIndex: high, matchIndex: low }
      case 'appendRefusal':
        return { kind, term, prevIndex: (high + 1) as LogIndex, hintIndex: low, hintTerm: term }
      case 'heartbeat':
        // `matchIndex` is what the replica has acknowledged. A higher one would look like a store from a backup.
        return { kind, term, commitIndex: high, round, sentIndex: third, matchIndex: 0 as LogIndex }
      case 'heartbeatReply':
        return { kind, term, round, sentIndex: third, receivedIndex: high, matchIndex: low }
      case 'timeoutNow':
        return { kind, term }
      case 'snapshotReply':
        return { kind, term, index: high, snapshotTerm: term, position: flag ? 'c' : '', checksum: round }
      case 'prepare':
        return { kind, term, from: (high + 1) as LogIndex, isTransfer: flag }
    }
  })

const promise = fc
  .record({
    offset: termOffset,
    commit: relativeIndex,
    below: fc.array(fc.nat(3), { maxLength: 5 }),
    done: fc.boolean(),
  })
  .map(({ offset, commit, below, done }) => (replica: Victim): Message => {
    const term = termAt(offset, replica)
    const { commitIndex } = replica.status()
    const entries = below.map((less, at): Entry => {
      const index = (commitIndex + at + 1) as LogIndex
      return { term: Math.max(1, term - less) as Term, index, kind: 'command', command: Buffer.from(`${at}`) }
    })
    const isLast = done || entries.length === 0
    const page = { prevIndex: commitIndex, entries, commitIndex: indexAt(commit, replica), done: isLast }
    return { kind: 'promise', term, ...page }
  })

/** Forged messages that could be meant for a replica in its present state, whatever their sender. */
export const forgery: fc.Arbitrary<(replica: Victim) => Message> = fc.oneof(
  append,
  append,
  missingEntries,
  chunk,
  promise,
  other,
  other,
  other,
)
