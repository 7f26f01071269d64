import { describe, expect, test } from 'vitest'
import type { Event } from '../src/core/leader/event.ts'
import { lastIndexOf } from '../src/core/leader/log.ts'
import type { Message } from '../src/core/leader/message.ts'
import type { RaftSettings } from '../src/core/leader/settings.ts'
import { type Entry, entryBytes, type LogIndex, type ReplicaId, type Term } from '../src/core/log/entry.ts'
import { checksumAfter } from '../src/core/log/state-image.ts'
import { paxos } from '../src/core/paxos/paxos.ts'
import { pingBase } from '../src/core/paxos/promises.ts'
import { openingAfter } from '../src/core/paxos/slots.ts'
import { DrivenCore } from './driven-core.ts'
import { step } from './step.ts'

// The core under test is n1, and the takeover has the number 5. Its election timeout is 500 ms, and the longest
// possible one is 1,000 ms.

const term = 5 as Term
const voters = ['n1', 'n2', 'n3', 'n4', 'n5'] as ReplicaId[]
const none = 0 as LogIndex

/**
 * Returns a log with these origins, in which each entry follows the one before it. Each command takes 1 KB in a page.
 */
function logOf(origins: readonly number[]): readonly Entry[] {
  return origins.map((origin, position) => {
    const before = (origins[position - 1] ?? 0) as Term
    const empty: Entry = {
      index: (position + 1) as LogIndex,
      term: origin as Term,
      kind: 'command',
      command: Buffer.of(),
    }
    if (origin !== before) return { ...empty, kind: 'noop', command: openingAfter(before) }
    return { ...empty, command: Buffer.alloc(1024 - entryBytes(empty)) }
  })
}

function longLog(length: number): readonly Entry[] {
  return logOf(Array.from({ length }, () => 1))
}

function follower(entries: readonly Entry[] = [], settings: Partial<RaftSettings> = {}): DrivenCore {
  return new DrivenCore({ consensus: paxos, voters, entries, term: term - 1, settings })
}

function proposer(core = follower()): DrivenCore {
  core.tick(500)
  const next = (core.term + 1) as Term
  for (const voter of ['n2', 'n3']) core.receive(voter, { kind: 'preVoteReply', term: next, granted: true })
  expect(core.state.role.kind).toBe('preparing')
  return core
}

function leader(entries: readonly Entry[]): DrivenCore {
  return proposer(follower(entries))
    .receive('n2', page(1, [], true))
    .receive('n3', page(1, [], true))
}

/** Returns a follower that knows all its entries to be committed, and suspects that its leader is gone. */
function committedFollower(entries: readonly Entry[], settings: Partial<RaftSettings> = {}): DrivenCore {
  const core = follower(entries, settings)
  core.receive('n5', { ...heartbeat(entries.length), term: core.term })
  return core.dispatch({ kind: 'leaderUnreachable', leader: 'n5' as ReplicaId, chance: 1 })
}

function prepare(from: number): Message {
  return { kind: 'prepare', term, from: from as LogIndex, isTransfer: false }
}

function ping(number: number): Message {
  return prepare(pingBase + number)
}

function page(from: number, entries: readonly Entry[], done = false): Message {
  return { kind: 'promise', term, prevIndex: (from - 1) as LogIndex, entries, commitIndex: none, done }
}

function pingReply(number: number): Message {
  return page(pingBase + number, [], true)
}

function heartbeat(index: number): Message {
  const last = index as LogIndex
  return { kind: 'heartbeat', term, commitIndex: last, round: 1, sentIndex: last, matchIndex: last }
}

/** Returns an append without entries, from a leader that has committed everything up to `index`. */
function appendAfter(index: number, origin: number): Message {
  const prevIndex = index as LogIndex
  return { kind: 'append', term, prevIndex, prevTerm: origin as Term, entries: [], commitIndex: prevIndex }
}

function stateImageOf(index: number, origin: number): Message {
  const header = { index: index as LogIndex, term: origin as Term, membership: { index: none, voters, learners: [] } }
  const values = [['key', Buffer.from('value')] as const]
  return { kind: 'snapshotChunk', term, header, after: '', values, checksum: checksumAfter(0, values), done: true }
}

function grantsPreVote(core: DrivenCore, from: string, lastIndex = lastIndexOf(core.state.log) as number): boolean {
  const last = { lastIndex: lastIndex as LogIndex, lastTerm: 1 as Term }
  core.receive(from, { kind: 'requestPreVote', term: (core.term + 1) as Term, ...last })
  expect(core.sent).toMatchObject([{ kind: 'preVoteReply', to: from }])
  return core.sent.some((message) => message.kind === 'preVoteReply' && message.granted)
}

/** Returns the number of entries in each page or append that the last event sent to n2. */
function sizesSent({ sent }: DrivenCore): readonly number[] {
  return sent.flatMap((message) => (message.to === 'n2' && 'entries' in message ? [message.entries.length] : []))
}

function termsOf({ state }: DrivenCore): readonly number[] {
  return state.log.entries.map((entry) => entry.term)
}

describe('pings', () => {
  test('a proposer requests a page again only when a later ping is answered first', () => {
    const core = proposer().tick(50).tick(50)
    expect(core.receive('n2', page(1, longLog(1))).sent).toEqual([{ ...prepare(2), to: 'n2' }])
    core.tick(50).tick(50)
    for (const earlier of [1, 2]) expect(core.receive('n2', pingReply(earlier)).sent).toEqual([])
    expect(core.receive('n2', pingReply(3)).sent).toEqual([{ ...prepare(2), to: 'n2' }])
    expect(core.receive('n2', pingReply(4)).sent).toEqual([])
  })

  test('the reply to a ping does not count as a promise', () => {
    const core = proposer().tick(50)
    for (const acceptor of ['n2', 'n3', 'n4', 'n5']) core.receive(acceptor, pingReply(1))
    expect(core.state.role.kind).toBe('preparing')
  })

  test('a proposer ignores a second copy of a page', () => {
    const core = proposer().receive('n2', page(1, longLog(1)))
    expect(core.receive('n2', page(1, longLog(1))).sent).toEqual([])
  })

  test('a proposer does not request entries that it has learned to be committed', () => {
    const entries = longLog(10)
    const core = proposer().receive('n2', { ...page(1, entries), commitIndex: 10 } as Message)
    expect(core.receive('n3', page(1, entries.slice(0, 2))).sent).toEqual([{ ...prepare(11), to: 'n3' }])
  })

  test('an acceptor answers no ping while it loads a page, and loads the page once', () => {
    const entries = longLog(4)
    const core = committedFollower(entries, { entriesInMemory: 1 }).receive('n2', prepare(1))
    expect(core.effects).toContainEqual({ kind: 'load', to: 'n2', prevIndex: 0 })
    expect(core.receive('n2', ping(1)).effects).toEqual([])
    expect(core.receive('n2', prepare(1)).effects).toEqual([])
    core.dispatch({ kind: 'loaded', to: 'n2' as ReplicaId, prevIndex: none, prevTerm: 0 as Term, entries })
    expect(core.sent).toMatchObject([{ kind: 'promise', prevIndex: 0, entries: entries.slice(0, 3) }])
    expect(core.receive('n2', ping(2)).sent).toEqual([{ ...pingReply(2), commitIndex: 4, to: 'n2' }])
  })
})

describe('page sizes', () => {
  /** Returns the sizes in KB of the first ten pages of a promise. */
  function pagesOn({ latencyMs = 0, msPerKb = 0 }): readonly number[] {
    const core = follower(longLog(2_400))
    let from = 2
    return Array.from({ length: 10 }, () => {
      const [size = 0] = sizesSent(core.receive('n2', prepare(from)))
      core.tick(latencyMs + size * msPerKb)
      from += size
      return size
    })
  }

  test('the pages of a promise start small, and grow to the size of an append on a fast link', () => {
    expect(pagesOn({}).slice(0, 4)).toEqual([16, 64, 256, 256])
  })

  test('on a slow link, a page shrinks until it takes 200 ms, but not below 4 KB', () => {
    expect([25, 1_000].map((msPerKb) => pagesOn({ msPerKb }).at(-1))).toEqual([8, 4])
  })

  test('the latency of a link does not keep pages small', () => {
    for (const latencyMs of [200, 400]) expect(pagesOn({ latencyMs }).at(-1)).toBe(256)
  })

  test('pings and repeated requests do not change the size of a page', () => {
    const core = follower(longLog(200)).receive('n2', prepare(2)).receive('n2', ping(1))
    expect(sizesSent(core.receive('n2', prepare(2)))).toEqual([16])
    expect(sizesSent(core.tick(200).receive('n2', ping(2)).tick(200).receive('n2', prepare(18)))).toEqual([8])
  })

  test('a new leader sends one append at a time, sized for the link, until the follower has the opening entry', () => {
    const core = leader(longLog(200))
    const acknowledge = (index: number): readonly number[] => {
      const last = index as LogIndex
      return sizesSent(core.receive('n2', { kind: 'appendReply', term, receivedIndex: last, matchIndex: last }))
    }
    expect(sizesSent(core)).toEqual([1])
    core.receive('n2', {
      kind: 'appendRefusal',
      term,
      prevIndex: 200 as LogIndex,
      hintIndex: 1 as LogIndex,
      hintTerm: term,
    })
    expect(sizesSent(core)).toEqual([16])
    core.tick(400)
    expect([17, 25, 57, 185, 201].map(acknowledge)).toEqual([[8], [32], [128], [16], []])
    expect([sizesSent(core.propose('a')), sizesSent(core.propose('b'))]).toEqual([[1], [1]])
  })
})

describe('a stalled proposer', () => {
  /** Returns the time without a page after which a proposer grants pre-votes. */
  function patienceMs(core: DrivenCore): number {
    let elapsedMs = 0
    for (; elapsedMs < 20_000 && !grantsPreVote(core, 'n5'); elapsedMs += 250) core.tick(250)
    return elapsedMs
  }

  test('a proposer keeps its number and its pages after an election timeout', () => {
    const entries = longLog(3)
    const core = proposer()
      .receive('n2', page(1, entries.slice(0, 2)))
      .receive('n3', page(1, [], true))
    core.tick(10_000).receive('n2', page(3, entries.slice(2), true))
    expect([core.state.role.kind, termsOf(core)]).toEqual(['leader', [5, 5, 5, 5]])
  })

  test('a proposer that was refused starts a new election after an election timeout', () => {
    const core = proposer().receive('n2', { kind: 'voteReply', term, granted: false })
    expect(core.tick(499).state.role.kind).toBe('preparing')
    expect(core.tick(1).state.role.kind).toBe('preCandidate')
  })

  test('a proposer that was refused stops pinging, so that its acceptors can support another replica', () => {
    const core = proposer().receive('n3', page(1, [], true))
    expect(core.tick(50).sent).toHaveLength(4)
    core.receive('n2', { kind: 'voteReply', term, granted: false })
    expect(core.tick(50).sent).toEqual([])
  })

  test('a stalled proposer pings so rarely that its acceptors can start an election', () => {
    const core = proposer()
    const times: number[] = []
    for (let nowMs = 50; nowMs <= 5_000; nowMs += 50) if (core.tick(50).sent.length > 0) times.push(nowMs)
    expect(times).toEqual([50, 100, 150, 200, 250, 300, 350, 400, 450, 2_450, 4_450])
  })

  test('a stalled proposer grants pre-votes, and waits twice as long for its next page, up to 16 timeouts', () => {
    const core = proposer()
    const waits = longLog(6).map((entry) => patienceMs(core.receive('n2', page(entry.index, [entry]))))
    expect(waits).toEqual([500, 1_000, 2_000, 4_000, 8_000, 8_000])
  })

  test('a proposer waits for one timeout again after it has followed a leader', () => {
    const core = proposer()
      .tick(500)
      .follow('n2', term + 1)
    expect(patienceMs(proposer(core))).toBe(500)
  })

  test('a proposer waits for one timeout again after it has led', () => {
    const core = proposer()
      .tick(500)
      .receive('n2', page(1, [], true))
      .receive('n3', page(1, [], true))
    expect(core.tick(1_000).state.role.kind).toBe('follower')
    expect(patienceMs(proposer(core))).toBe(500)
  })
})

describe('pre-votes during a takeover', () => {
  test('a proposer refuses pre-votes until an acceptor refuses its number', () => {
    const core = proposer()
    expect(grantsPreVote(core, 'n5')).toBe(false)
    expect(grantsPreVote(core.receive('n2', { kind: 'voteReply', term, granted: false }), 'n5')).toBe(true)
  })

  test('an acceptor refuses the pre-votes of other candidates until its proposer is silent for an election timeout', () => {
    const core = follower().receive('n2', prepare(1))
    expect([grantsPreVote(core, 'n3'), grantsPreVote(core, 'n2')]).toEqual([false, true])
    expect(grantsPreVote(core.tick(400).receive('n2', ping(1)).tick(499), 'n3')).toBe(false)
    core.tick(1).tick(250) // by now its own pre-vote has no priority
    expect(grantsPreVote(core, 'n3')).toBe(true)
  })

  test('an acceptor grants pre-votes while its proposer lacks committed entries', () => {
    const core = committedFollower(longLog(40)).receive('n2', prepare(1))
    expect(grantsPreVote(core, 'n3')).toBe(true)
    expect(grantsPreVote(core.receive('n2', ping(1)), 'n3')).toBe(true)
    expect(grantsPreVote(core.receive('n2', prepare(17)), 'n3')).toBe(false)
  })

  test('a proposer that lacks committed entries does not postpone the election of an acceptor', () => {
    const core = committedFollower(longLog(400)).receive('n2', prepare(1))
    core.state.suspicion = undefined // so that only the timeout starts an election
    core.tick(200).receive('n2', prepare(17)).tick(200).receive('n2', ping(1))
    expect(core.tick(99).state.role.kind).toBe('follower')
    expect(core.tick(1).state.role.kind).toBe('preCandidate')
  })

  test('an acceptor sends a new proposer a page, although it was loading one for the previous proposer', () => {
    const core = committedFollower(longLog(4), { entriesInMemory: 1 }).receive('n2', prepare(1))
    core.receive('n3', { ...prepare(4), term: (term + 1) as Term })
    expect(core.sent).toMatchObject([{ kind: 'promise', to: 'n3', prevIndex: 3, done: true }])
  })
})

describe('a lagging candidate', () => {
  test('a candidate that lacks more than 256 entries is refused until the other replicas have had their turn', () => {
    const core = follower(longLog(300))
    expect([grantsPreVote(core, 'n2', 44), grantsPreVote(core, 'n2', 43)]).toEqual([true, false])
    expect(grantsPreVote(core.tick(900).tick(349), 'n2', 43)).toBe(false)
    expect(grantsPreVote(core.tick(1), 'n2', 43)).toBe(true)
  })

  test('a lagging candidate gives way to a simultaneous candidate, although its own id is lower', () => {
    const core = follower().tick(500)
    expect([grantsPreVote(core, 'n2', 256), grantsPreVote(core, 'n2', 257)]).toEqual([false, true])
  })
})

describe('entries that a follower already has', () => {
  test('a follower accepts its own entries under the new number, and acknowledges them after writing them', () => {
    const core = follower(logOf([1, 1, 2, 2, 2])).receive('n2', appendAfter(4, 2))
    expect(termsOf(core)).toEqual([5, 5, 5, 5, 2])
    const written = core.effects.flatMap((effect) => (effect.kind === 'persist' ? effect.entries : []))
    expect(written).toMatchObject([1, 1, 2, 2].map((origin) => ({ term, origin })))
    expect(core.sent.at(-1)).toMatchObject({ kind: 'appendReply', matchIndex: 4 })
  })

  test('a follower with a shorter log requests only the entries that it lacks', () => {
    const core = follower(logOf([1, 1, 1])).receive('n2', appendAfter(5, 1))
    expect(core.sent).toMatchObject([{ kind: 'appendRefusal', hintIndex: 3 }])
    expect([termsOf(core), core.state.commitIndex]).toEqual([[1, 1, 1], 0])
  })

  test('a follower does not accept its own entries if the last one has another origin', () => {
    for (const origin of [1, 3]) {
      const core = follower(logOf([1, 1, 2, 2])).receive('n2', appendAfter(4, origin))
      expect(core.sent).toMatchObject([{ kind: 'appendRefusal', hintIndex: 2 }])
      expect([termsOf(core), core.state.commitIndex]).toEqual([[1, 1, 2, 2], 0])
    }
  })

  test('a follower does not accept entries that do not follow each other, although the last one has the right origin', () => {
    // Another leader has replaced the first two entries. The rest begins with an opening entry, or with a command.
    for (const leaderLog of [logOf([1, 1, 3, 3]), logOf([1, 3, 3, 3])]) {
      const core = follower([...logOf([2, 2]), ...leaderLog.slice(2)]).receive('n2', appendAfter(4, 3))
      expect(core.sent).toMatchObject([{ kind: 'appendRefusal', hintIndex: 2 }])
      expect([termsOf(core), core.state.commitIndex]).toEqual([[2, 2, 3, 3], 0])
    }
  })
})

describe('a late state image chunk', () => {
  /**
   * Restarts a follower that has acknowledged six entries. It then receives a state image of four entries and a
   * heartbeat, before any write ends.
   */
  function receiveLateStateImage(entries: readonly Entry[]): { core: DrivenCore; installs: number } {
    const core = new DrivenCore({ consensus: paxos, voters, entries, term })
    const from = 'n2' as ReplicaId
    let events = [stateImageOf(4, term), heartbeat(6)].map((message): Event => ({ kind: 'received', from, message }))
    let installs = 0
    while (events.length > 0) {
      const effects = step(paxos, core.state, events)
      installs += effects.filter(({ kind }) => kind === 'install').length
      events = effects.flatMap((effect) => ('write' in effect ? [{ kind: 'persisted', write: effect.write }] : []))
    }
    return { core, installs }
  }

  test('a restarted follower that has the last entry of a late state image does not install it', () => {
    const { core, installs } = receiveLateStateImage(logOf([5, 5, 5, 5, 5, 5]))
    expect([installs, core.state.appliedIndex]).toEqual([0, 6])
  })

  test('a follower commits nothing while it installs a late state image, and continues afterwards', () => {
    // The first entry is of another leader, so the follower cannot infer from its log that it has entry 4.
    const { core, installs } = receiveLateStateImage([...logOf([1]), ...logOf([5, 5, 5, 5, 5, 5]).slice(1)])
    expect([installs, core.state.appliedIndex]).toEqual([1, 4])
    expect(core.receive('n2', heartbeat(6)).state.appliedIndex).toBe(6)
  })
})

describe('the entries that a proposer already has', () => {
  const requested = (core: DrivenCore) =>
    core.sent.flatMap((message) => (message.kind === 'prepare' ? [message.from] : []))

  test('are not requested if they were accepted under the number directly before its own', () => {
    expect(requested(proposer(follower(logOf([4, 4, 4]))))).toEqual([4, 4, 4, 4])
  })

  test('are requested if they were accepted under an older number, because an acceptor may have newer ones', () => {
    const core = proposer(follower(logOf([3, 3, 3])))
    expect(requested(core)).toEqual([1, 1, 1, 1])
    core.receive('n2', page(1, logOf([4, 4]), true)).receive('n3', page(1, [], true))
    expect(core.state.log.entries.map(({ origin }) => origin)).toEqual([4, 4, undefined])
  })

  test('are requested after all if a long run of committed entries follows them', () => {
    const entries = logOf([4, 4, 4, 4])
    const core = proposer(follower(entries.slice(0, 2)))
    core.receive('n2', { ...page(3, entries.slice(2), false), commitIndex: 100 } as Message)
    expect(requested(core)).toEqual([1])
  })
})
