import { InvariantError } from '@verdict/runtime/internal'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { lastIndexOf, lastTermOf } from '../src/core/leader/log.ts'
import { catchingUpTo } from '../src/core/leader/replication-lag.ts'
import { membershipOf } from '../src/core/leader/state.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { entryBytes } from '../src/core/log/entry.ts'
import { encodeMembership } from '../src/core/log/membership.ts'
import { checksumAfter } from '../src/core/log/state-image.ts'
import { raft } from '../src/core/raft/step.ts'
import { DrivenCore } from './driven-core.ts'
import { step } from './step.ts'

const three = ['n1', 'n2', 'n3']
const withLearner = { voters: three, learners: ['n4'] }

function kinds({ sent }: DrivenCore): readonly string[] {
  return sent.map(({ kind, to }) => `${kind} ${to}`)
}

function notices({ effects }: DrivenCore): readonly string[] {
  return effects.flatMap((effect) => (effect.kind === 'notice' ? [effect.event.kind] : []))
}

test('terms in a log never decrease', () => {
  const core = new DrivenCore({ voters: three })
  const entries = [3, 2].map((term, position): Entry => {
    return { term: term as Term, index: (position + 1) as LogIndex, kind: 'command', command: new Uint8Array() }
  })
  const before = { prevIndex: 0 as LogIndex, prevTerm: 0 as Term, commitIndex: 0 as LogIndex }
  expect(() => core.receive('n2', { kind: 'append', term: 3 as Term, ...before, entries })).toThrow(InvariantError)
})

describe('an append counts as a heartbeat', () => {
  const leader = (): DrivenCore => new DrivenCore({ voters: three }).campaign('n2').acknowledge('n2', 'n3')
  const heartbeats = ['heartbeat n2', 'heartbeat n3']

  test('for one interval, if all followers had the whole log', () => {
    const core = leader().tick(25).propose('a')
    expect(kinds(core.tick(25))).toEqual([])
    expect(kinds(core.tick(25))).toEqual(heartbeats)
  })

  test('unless a follower may have lost an earlier append', () => {
    const core = leader().propose('a').acknowledge('n2').tick(25).propose('b')
    expect(kinds(core.tick(25))).toEqual(heartbeats)
  })

  test('unless a read waits for the reply to a heartbeat', () => {
    const core = leader().dispatch({ kind: 'readRequested', read: 1 }).tick(25).propose('a')
    expect(kinds(core.tick(25))).toEqual(heartbeats)
  })
})

describe('a replica with a live leader does not help to depose it', () => {
  test('a follower ignores the term of a vote request, and sends no reply', () => {
    const core = new DrivenCore({ voters: three }).follow('n2', 1).receiveVoteRequest('n3', 9, false)
    expect(core.sent).toEqual([])
    expect(core.term).toBe(1)
  })

  test('the leader ignores a vote request, too', () => {
    const core = new DrivenCore({ voters: three }).campaign('n2').receiveVoteRequest('n3', 9, false)
    expect(core.state.role.kind).toBe('leader')
    expect(core.term).toBe(1)
  })

  test('a follower grants no pre-vote', () => {
    const core = new DrivenCore({ voters: three }).follow('n2', 1)
    const { log } = core.state
    core.receive('n3', { kind: 'requestPreVote', term: 2 as Term, lastIndex: log.baseIndex, lastTerm: log.baseTerm })
    expect(core.sent).toMatchObject([{ kind: 'preVoteReply', to: 'n3', granted: false }])
  })

  test('a replica does vote if the leader itself requested the election', () => {
    const follower = new DrivenCore({ voters: three }).follow('n2', 1).receiveVoteRequest('n3', 2, true)
    expect(follower.sent).toMatchObject([{ kind: 'voteReply', to: 'n3', term: 2, granted: true }])
    const leader = new DrivenCore({ voters: three }).campaign('n2').acknowledge('n2').receiveVoteRequest('n2', 2, true)
    expect(leader.sent).toMatchObject([{ kind: 'voteReply', to: 'n2', term: 2, granted: true }])
    expect(leader.state.role.kind).toBe('follower')
  })

  test('a follower votes again after an election time-out without the leader', () => {
    const core = new DrivenCore({ voters: three }).follow('n2', 1)
    core.tick(499).receiveVoteRequest('n3', 2, false)
    expect(core.sent).toEqual([])
    core.state.electionElapsedMs = 0
    core.tick(1).receiveVoteRequest('n3', 2, false)
    expect(core.sent).toMatchObject([{ kind: 'voteReply', term: 2, granted: true }])
  })
})

describe('only voters count', () => {
  test('the votes of a learner and a non-member elect no leader', () => {
    const core = new DrivenCore(withLearner).tick(500)
    for (const other of ['n4', 'n9']) core.receive(other, { kind: 'preVoteReply', term: 1 as Term, granted: true })
    expect(core.state.role.kind).toBe('preCandidate')
    core.receive('n2', { kind: 'preVoteReply', term: 1 as Term, granted: true })
    expect(kinds(core)).toEqual(['requestVote n2', 'requestVote n3'])
    for (const other of ['n4', 'n9']) core.receive(other, { kind: 'voteReply', term: 1 as Term, granted: true })
    expect(core.state.role.kind).toBe('candidate')
    core.receive('n3', { kind: 'voteReply', term: 1 as Term, granted: true })
    expect(core.state.role.kind).toBe('leader')
  })

  test('an entry on the disk of a learner does not count toward a commit', () => {
    const core = new DrivenCore(withLearner).campaign('n2').acknowledge('n4', 'n9')
    expect(core.state.commitIndex).toBe(0)
    core.acknowledge('n3')
    expect(core.state.commitIndex).toBe(1)
  })

  test('a learner confirms no read', () => {
    const core = new DrivenCore(withLearner)
      .campaign('n2')
      .acknowledge('n2')
      .dispatch({ kind: 'readRequested', read: 7 })
    core.answer('n4', 'n9')
    expect(core.effects).toEqual([])
    core.answer('n3')
    expect(core.effects).toContainEqual({ kind: 'readConfirmed', read: 7 })
  })

  test('a leader with replies of learners only steps down', () => {
    const core = new DrivenCore(withLearner).campaign('n2').acknowledge('n2')
    core.tick(400).answer('n4').tick(99)
    expect(core.state.role.kind).toBe('leader')
    core.tick(1)
    expect(core.state.role.kind).toBe('follower')
    expect(notices(core)).toEqual(['lostQuorum', 'lostLeadership', 'leaderChanged'])
  })

  test('a leader with replies of a voter keeps its leadership', () => {
    const core = new DrivenCore(withLearner).campaign('n2').acknowledge('n2')
    core.tick(400).answer('n3').tick(400)
    expect(core.state.role.kind).toBe('leader')
  })
})

describe('a leader that removed itself', () => {
  const leaving = (): DrivenCore => {
    const core = new DrivenCore({ voters: three }).campaign('n2').acknowledge('n2', 'n3')
    return core.dispatch({
      kind: 'changeProposed',
      proposal: 1,
      change: { kind: 'remove', replica: 'n1' as ReplicaId },
    })
  }

  test('does not count its own disk', () => {
    const core = leaving().acknowledge('n2')
    expect(core.state.commitIndex).toBe(1)
    core.acknowledge('n3')
    expect(core.state.commitIndex).toBe(2)
  })

  test('does not count its own reply in a leadership check', () => {
    const core = leaving().dispatch({ kind: 'readRequested', read: 1 }).answer('n2')
    expect(core.effects.some(({ kind }) => kind === 'readConfirmed')).toBe(false)
    core.dispatch({ kind: 'readRequested', read: 2 }).answer('n2', 'n3')
    expect(core.effects).toContainEqual({ kind: 'readConfirmed', read: 2 })
  })

  test('steps down after an election time-out even if no other replica takes over', () => {
    const core = leaving().acknowledge('n2', 'n3')
    expect(kinds(core)).toContain('timeoutNow n2')
    core.tick(250).answer('n2', 'n3').tick(249)
    expect(core.state.role.kind).toBe('leader')
    core.tick(1)
    expect(core.state.role.kind).toBe('follower')
    core.tick(5000)
    expect(core.sent).toEqual([])
  })
})

test.each([
  ['a learner', { id: 'n4', ...withLearner }],
  ['a replica that joins', { id: 'n4', voters: [] }],
  ['a replica that was removed', { id: 'n4', voters: three }],
])('%s never starts an election', (_, options) => {
  const core = new DrivenCore(options).tick(5000)
  expect(core.effects).toEqual([])
  core.follow('n1', 1).tick(5000)
  expect(core.sent.filter(({ kind }) => kind === 'requestPreVote')).toEqual([])
})

test.each([
  ['a learner', { id: 'n4', ...withLearner }],
  ['a replica that joins', { id: 'n4', voters: [] }],
  ['a replica that does not know the candidate', { id: 'n2', voters: three }],
])('%s still votes, because its own membership may be old', (_, options) => {
  const core = new DrivenCore(options).receiveVoteRequest('n7', 3, false)
  expect(core.sent).toMatchObject([{ kind: 'voteReply', to: 'n7', term: 3, granted: true }])
  core.receiveVoteRequest('n8', 3, false)
  expect(core.sent).toMatchObject([{ kind: 'voteReply', to: 'n8', term: 3, granted: false }])
})

test('after a restart the memberships of the log are in force again, applied or not', () => {
  const command = encodeMembership({ voters: ['n2', 'n3', 'n4'] as ReplicaId[], learners: ['n1'] as ReplicaId[] })
  const entry = { term: 1 as Term, index: 1 as LogIndex, kind: 'members', command } as const
  const core = new DrivenCore({ voters: three, term: 1, entries: [entry] })
  expect(membershipOf(core.state)).toMatchObject({ index: 1, voters: ['n2', 'n3', 'n4'], learners: ['n1'] })
})

test('a replica that an uncommitted change removes campaigns without its own vote', () => {
  const command = encodeMembership({ voters: ['n2', 'n3', 'n4'] as ReplicaId[], learners: [] })
  const entry = { term: 1 as Term, index: 1 as LogIndex, kind: 'members', command } as const
  const core = new DrivenCore({ voters: three, term: 1, entries: [entry] }).tick(1000)
  expect(kinds(core)).toEqual(['requestPreVote n2', 'requestPreVote n3', 'requestPreVote n4'])
  core.receive('n2', { kind: 'preVoteReply', term: 2 as Term, granted: true })
  expect(core.state.role.kind).toBe('preCandidate')
  core.receive('n3', { kind: 'preVoteReply', term: 2 as Term, granted: true })
  core.receive('n2', { kind: 'voteReply', term: 2 as Term, granted: true })
  expect(core.state.role.kind).toBe('candidate')
  core.receive('n3', { kind: 'voteReply', term: 2 as Term, granted: true })
  expect(core.state.role.kind).toBe('leader')
})

test('messages that wait for a flush that does not end are limited', () => {
  const { state } = new DrivenCore({ voters: three })
  const request = { term: 5 as Term, lastIndex: 0 as LogIndex, lastTerm: 0 as Term }
  const from = 'n2' as ReplicaId
  step(raft, state, [{ kind: 'received', from, message: { kind: 'requestVote', ...request, isTransfer: false } }])
  for (let round = 0; round < 5000; round++) {
    step(raft, state, [{ kind: 'received', from, message: { kind: 'requestPreVote', ...request } }])
  }
  expect(state.awaitingHardState).toHaveLength(1024)
  const effects = step(raft, state, [{ kind: 'persisted', write: 1 }])
  expect(effects[0]).toMatchObject({ kind: 'send', to: 'n2', message: { kind: 'voteReply', granted: true } })
})

describe('applied changes', () => {
  const settings = { applyFlushEntries: 3, applyFlushMs: 200 }
  const leader = (): DrivenCore => new DrivenCore({ voters: three, settings }).campaign('n2').acknowledge('n2')
  /** For each write of the last event, whether it includes applied changes. */
  const writes = ({ effects }: DrivenCore): readonly boolean[] =>
    effects.flatMap((effect) => (effect.kind === 'persist' ? [effect.membership !== undefined] : []))

  test('wait for a later write while they are few, and go with the next one once they are not', () => {
    const core = leader() // whose first entry is applied
    expect(writes(core.propose('a'))).toEqual([false])
    expect(writes(core.acknowledge('n2').propose('b'))).toEqual([false])
    expect(writes(core.acknowledge('n2'))).toEqual([]) // three are applied, but no write is due
    expect(writes(core.propose('c'))).toEqual([true])
    expect(writes(core.acknowledge('n2').propose('d'))).toEqual([false])
  })

  test('go with the last chunk of a state image, so that none is left for the new space', () => {
    const core = leader().follow('n2', 2)
    const { term } = core
    const header = { index: 9 as LogIndex, term, membership: membershipOf(core.state) }
    const contents = { after: '', values: [], checksum: checksumAfter(0, []), done: true }
    expect(writes(core.receive('n2', { kind: 'snapshotChunk', term, header, ...contents }))).toEqual([true])
  })

  test('are written alone after a while', () => {
    const core = leader()
    expect(writes(core.tick(199))).toEqual([])
    expect(writes(core.tick(1))).toEqual([true])
    expect(writes(core.tick(500))).toEqual([])
  })
})

test('the disk gets the membership as of the applied index, not one that may be rolled back', () => {
  const settings = { applyFlushEntries: 1 }
  const core = new DrivenCore({ voters: three, settings }).campaign('n2').acknowledge('n2')
  core.dispatch({ kind: 'changeProposed', proposal: 1, change: { kind: 'addLearner', replica: 'n4' as ReplicaId } })
  const written = core.effects.find((effect) => effect.kind === 'persist')
  expect(written).toMatchObject({ membership: { index: 0, voters: three, learners: [] } })
})

describe("an election at the leader's request", () => {
  const timeoutNow = (term: number): { kind: 'timeoutNow'; term: Term } => ({ kind: 'timeoutNow', term: term as Term })

  test('needs no pre-vote, and is marked as requested by the leader', () => {
    const core = new DrivenCore({ voters: three }).follow('n2', 1).receive('n2', timeoutNow(1))
    expect(core.sent).toMatchObject([
      { kind: 'requestVote', to: 'n2', term: 2, isTransfer: true },
      { kind: 'requestVote', to: 'n3', term: 2, isTransfer: true },
    ])
  })

  test('is started only for the present leader', () => {
    const core = new DrivenCore({ voters: three }).follow('n2', 5)
    expect(core.receive('n3', timeoutNow(5)).sent).toEqual([])
    expect(core.receive('n2', timeoutNow(4)).sent).toEqual([])
    expect(core.receive('n3', timeoutNow(6)).sent).toEqual([])
  })

  test('is not started by a learner', () => {
    const core = new DrivenCore({ id: 'n4', ...withLearner }).follow('n1', 1)
    expect(core.receive('n1', timeoutNow(1)).sent).toEqual([])
  })

  test('is requested only when everything is committed and the target has it', () => {
    const core = new DrivenCore({ voters: [...three, 'n4', 'n5'] })
      .campaign('n2', 'n3')
      .acknowledge('n2', 'n3')
      .propose('a')
    core.dispatch({ kind: 'transferRequested', transfer: 1, to: 'n2' as ReplicaId })
    expect(kinds(core)).toEqual([])
    core.acknowledge('n2')
    expect(kinds(core)).not.toContain('timeoutNow n2')
    core.acknowledge('n3')
    expect(kinds(core)).toContain('timeoutNow n2')
  })
})

describe('a follower is catching up', () => {
  const at = (index: number): LogIndex => index as LogIndex
  /** The leader sends this commit index, and the entries up to `last`. */
  const receiveAppend = (core: DrivenCore, commitIndex: number, last = commitIndex): DrivenCore => {
    const prevIndex = lastIndexOf(core.state.log)
    const entries = Array.from({ length: last - prevIndex }, (_, position): Entry => {
      return { term: core.term, index: at(prevIndex + position + 1), kind: 'command', command: new Uint8Array() }
    })
    const append = { prevIndex, prevTerm: lastTermOf(core.state.log), entries, commitIndex: at(commitIndex) }
    return core.receive(core.term === 1 ? 'n2' : 'n3', { kind: 'append', term: core.term, ...append })
  }
  const follower = (): DrivenCore => new DrivenCore({ voters: three, term: 1 })

  test('until it has what was committed when it began, however much follows meanwhile', () => {
    const core = receiveAppend(follower(), 5000, 10)
    expect(catchingUpTo(core.state)).toBe(5000)
    receiveAppend(core.tick(400), 9000, 4000)
    expect(catchingUpTo(core.state)).toBe(9000)
    receiveAppend(core.tick(400), 9000, 8000) // what it has now was committed 0.8 s ago
    expect(catchingUpTo(core.state)).toBeUndefined()
  })

  test('while its entries are older than a second, though it reaches one goal after the other', () => {
    const core = receiveAppend(follower(), 5000, 10)
    for (let round = 1; round <= 3; round++) {
      receiveAppend(core.tick(400).tick(601), 5000 + 4000 * round, 1000 + 4000 * round)
      expect(catchingUpTo(core.state)).toBe(5000 + 4000 * round)
    }
  })

  test('until it has an entry of the term, because a new leader may not know the newest commit', () => {
    const core = receiveAppend(follower(), 10)
    expect(catchingUpTo(core.state)).toBeUndefined()
    const prev = { prevIndex: at(10), prevTerm: core.term }
    const append = { kind: 'append', term: 2 as Term, ...prev, entries: [], commitIndex: at(10) } as const
    core.receive('n3', append)
    expect(catchingUpTo(core.state)).toBe(10)
    receiveAppend(core, 5000, 11)
    expect(catchingUpTo(core.state)).toBe(5000)
  })

  test("unless it is only a little behind all the time, or waits during a leader's announced pause", () => {
    const core = receiveAppend(follower(), 10)
    for (let last = 20; last < 2000; last += 10) {
      receiveAppend(core.tick(50), last + 10, last)
      expect(catchingUpTo(core.state)).toBeUndefined()
    }
    receiveAppend(core, 2000).state.restMs = 2000
    expect(catchingUpTo(core.tick(1000).tick(900).state)).toBeUndefined()
  })
})

test('a replica that stops writes its applied changes, and reports it once they are on disk', () => {
  const core = new DrivenCore({ voters: three }).campaign('n2').propose('a').acknowledge('n2')
  const { appliedIndex, appliedHandedIndex } = core.state
  expect(appliedIndex).toBeGreaterThan(appliedHandedIndex)
  core.dispatch({ kind: 'shutdownRequested', hasLed: true })
  expect(core.effects.filter(({ kind }) => kind === 'persist' || kind === 'stopped')).toMatchObject([
    { kind: 'persist', membership: { voters: three } },
    { kind: 'stopped' },
  ])
  expect(core.state.appliedHandedIndex).toBe(appliedIndex)
})

test('a disk that lost acknowledged entries stops the replica', () => {
  const core = new DrivenCore({ voters: three }).follow('n2', 1)
  const heartbeat = {
    term: 1 as Term,
    round: 2,
    commitIndex: core.state.commitIndex,
    sentIndex: core.state.commitIndex,
  }
  core.receive('n2', { kind: 'heartbeat', ...heartbeat, matchIndex: core.state.log.durableIndex })
  expect(() =>
    core.receive('n2', { kind: 'heartbeat', ...heartbeat, matchIndex: 1 as typeof heartbeat.sentIndex }),
  ).toThrow(expect.objectContaining({ name: 'StoreError', code: 'outdated' }))
})

test('a follower that refuses entries which it acknowledged gets one append for each heartbeat', () => {
  const core = new DrivenCore({ voters: three }).campaign('n2').acknowledge('n2', 'n3')
  const lastIndex = core.state.commitIndex
  const refuse = (): DrivenCore => {
    const none = 0 as LogIndex
    const refusal = { prevIndex: lastIndex, hintIndex: none, hintTerm: core.term } as const
    return core.receive('n2', { kind: 'appendRefusal', term: core.term, ...refusal })
  }
  /** It has received nothing since a restart, and its disk has the whole log. */
  const answer = (): DrivenCore => {
    core.tick(50)
    const position = { round: 1, sentIndex: lastIndex, receivedIndex: 0 as LogIndex, matchIndex: 0 as LogIndex }
    return core.receive('n2', { kind: 'heartbeatReply', term: core.term, ...position })
  }
  for (let round = 0; round < 3; round++) {
    expect(answer().sent).toMatchObject([{ kind: 'append', to: 'n2', prevIndex: lastIndex }])
    expect(refuse().sent).toEqual([])
  }
})

test('bytes in flight to one follower are limited, however much waits', async () => {
  const settings = { maxAppendBytes: 4000, maxAppendsInFlight: 3 }
  const batches = fc.array(fc.array(fc.nat(3900), { maxLength: 10 }), { maxLength: 8 })
  await fc.assert(
    fc.property(batches, (turns) => {
      const core = new DrivenCore({ voters: three, settings }).campaign('n2').acknowledge('n2', 'n3')
      let inFlight = 0
      for (const sizes of turns) {
        core.propose(...sizes.map((size) => 'x'.repeat(size)))
        for (const message of core.sent) {
          if (message.kind !== 'append' || message.to !== 'n3') continue
          const bytes = message.entries.reduce((sum, entry) => sum + entryBytes(entry), 0)
          expect(bytes).toBeLessThanOrEqual(settings.maxAppendBytes)
          inFlight += bytes
        }
        expect(inFlight).toBeLessThanOrEqual(settings.maxAppendsInFlight * settings.maxAppendBytes)
      }
    }),
  )
})
