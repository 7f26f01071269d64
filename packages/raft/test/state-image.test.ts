import { expect, test } from 'vitest'
import { encodeMessage } from '../src/core/leader/codec.ts'
import type { Effect } from '../src/core/leader/effect.ts'
import type { Event } from '../src/core/leader/event.ts'
import { lastIndexOf } from '../src/core/leader/log.ts'
import type { Message, StateImageChunk } from '../src/core/leader/message.ts'
import { defaultSettings } from '../src/core/leader/settings.ts'
import { createState, type RaftState } from '../src/core/leader/state.ts'
import type { LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { checksumAfter, type SpaceValues } from '../src/core/log/state-image.ts'
import { raft } from '../src/core/raft/step.ts'
import { decodeMessage } from './decode-message.ts'
import { step } from './step.ts'
import { entryAt } from './store-samples.ts'

const term = 4 as Term
const leader = 'n2' as ReplicaId
const voters = ['n1', 'n2', 'n3'] as ReplicaId[]
const membership = { index: 0 as LogIndex, voters, learners: [] }

/** A follower with entries of these terms, the first `applied` of them applied. */
function follower(terms: readonly number[], applied = 0): RaftState {
  const entries = terms.map((entryTerm, at) => entryAt(at + 1, entryTerm))
  return createState({
    id: 'n1' as ReplicaId,
    settings: defaultSettings,
    hardState: { term, votedFor: undefined },
    appliedIndex: applied as LogIndex,
    appliedTerm: (terms[applied - 1] ?? 0) as Term,
    entries: entries.slice(applied),
    membership,
    staged: undefined,
    chance: 0,
  })
}

function chunk(index: number, snapshotTerm: number, part: Partial<StateImageChunk> = {}): StateImageChunk {
  const header = { index: index as LogIndex, term: snapshotTerm as Term, membership }
  const values: SpaceValues = [['a', Buffer.from('1')]]
  const checksum = checksumAfter(0, values)
  return { kind: 'snapshotChunk', term, header, after: '', values, checksum, done: true, ...part }
}

function take(state: RaftState, message: Message): readonly Effect[] {
  return step(raft, state, [{ kind: 'received', from: leader, message }])
}

function kinds(effects: readonly Effect[]): readonly string[] {
  return effects.filter(({ kind }) => kind !== 'notice').map(({ kind }) => kind)
}

function sentBy(effects: readonly Effect[]): readonly Message[] {
  return effects.flatMap((effect) => (effect.kind === 'send' ? [effect.message] : []))
}

/** Completes the write in progress. */
function landed(state: RaftState): readonly Effect[] {
  return step(raft, state, [{ kind: 'persisted', write: state.writes }])
}

test('a state image that the log already contains is acknowledged, and removes nothing', () => {
  const state = follower([1, 2, 3, 3])
  const effects = take(state, chunk(2, 2))
  expect(sentBy(effects)).toEqual([{ kind: 'appendReply', term, receivedIndex: 2, matchIndex: 2 }])
  expect([lastIndexOf(state.log), state.commitIndex]).toEqual([4, 2])
  expect(state.incoming).toBeUndefined()
})

test('a state image older than the commit index gets a reply, and changes nothing', () => {
  const state = follower([1, 2, 3, 3], 3)
  const effects = take(state, chunk(2, 2))
  expect(kinds(effects)).toEqual(['send'])
  expect([state.commitIndex, state.appliedIndex, lastIndexOf(state.log)]).toEqual([3, 3, 4])
})

test('a state image whose last entry has another term in the log replaces the log, with all that follows there', () => {
  const state = follower([1, 1, 1, 1])
  expect(kinds(take(state, chunk(3, 2)))).toEqual(['persist'])
  expect(kinds(landed(state))).toEqual(['install'])
  const effects = landed(state)
  expect(sentBy(effects)).toEqual([{ kind: 'appendReply', term, receivedIndex: 3, matchIndex: 3 }])
  expect([lastIndexOf(state.log), state.log.baseTerm, state.commitIndex, state.appliedIndex]).toEqual([3, 2, 3, 3])
})

test('a chunk with a wrong checksum is not staged', () => {
  const state = follower([])
  expect(kinds(take(state, chunk(5, 2, { checksum: 7 })))).toEqual(['send'])
  expect(state.incoming).toBeUndefined()
  const first = chunk(5, 2, { done: false })
  expect(kinds(take(state, first))).toEqual(['persist'])
  landed(state)
  const values: SpaceValues = [['b', Buffer.from('2')]]
  const [reply] = sentBy(take(state, chunk(5, 2, { after: 'a', values, checksum: checksumAfter(0, values) })))
  expect(reply).toMatchObject({ kind: 'snapshotReply', position: '' })
  expect(state.staged).toBeUndefined()
})

test('one chunk is accepted at a time, and acknowledged when it is on disk', () => {
  const state = follower([])
  const first = chunk(5, 2, { done: false })
  take(state, first)
  expect(take(state, first)).toEqual([])
  expect(sentBy(landed(state))).toMatchObject([{ kind: 'snapshotReply', position: 'a' }])
})

test('between the last chunk and the installation no entry is accepted or applied', () => {
  const state = follower([1, 1])
  const append: Message = {
    kind: 'append',
    term,
    prevIndex: 2 as LogIndex,
    prevTerm: 1 as Term,
    entries: [3, 4, 5, 6, 7].map((index) => entryAt(index, 4)),
    commitIndex: 2 as LogIndex,
  }
  take(state, { ...append, entries: [], commitIndex: 0 as LogIndex })
  take(state, chunk(5, 2))
  for (let write = 0; write < 2; write++) {
    expect(kinds(take(state, append))).toEqual([])
    const heartbeat = { commitIndex: 2 as LogIndex, round: 1, sentIndex: 0 as LogIndex, matchIndex: 0 as LogIndex }
    expect(kinds(take(state, { kind: 'heartbeat', term, ...heartbeat }))).toEqual(['send'])
    landed(state)
  }
  expect([lastIndexOf(state.log), state.appliedIndex]).toEqual([5, 5])
  // The leader then learns of the state image's entries.
  const heartbeat = { commitIndex: 7 as LogIndex, round: 1, sentIndex: 7 as LogIndex, matchIndex: 0 as LogIndex }
  const [answer] = sentBy(take(state, { kind: 'heartbeat', term, ...heartbeat }))
  expect(answer).toMatchObject({ receivedIndex: 5, matchIndex: 5 })
})

test('a chunk that is written while a new term begins is staged', () => {
  const state = follower([])
  take(state, chunk(5, 2, { done: false }))
  const heartbeat = { commitIndex: 0 as LogIndex, round: 1, sentIndex: 0 as LogIndex, matchIndex: 0 as LogIndex }
  take(state, { kind: 'heartbeat', term: 6 as Term, ...heartbeat })
  landed(state)
  expect(state.staged?.position).toBe('a')
  expect(sentBy(landed(state))).toMatchObject([{ kind: 'heartbeatReply' }, { kind: 'snapshotReply', position: 'a' }])
})

test('chunks prevent an election, as heartbeats do', () => {
  const state = follower([])
  for (let passes = 0; passes < 5; passes++) {
    step(raft, state, [{ kind: 'tick', elapsedMs: 400, chance: 0 }])
    take(state, chunk(5, 2, { done: false }))
  }
  expect(state.role.kind).toBe('follower')
})

/** A leader whose store has compacted the entries that n3 needs, and n3's progress. */
function leading(): { readonly state: RaftState; readonly dispatch: (event: Event) => readonly Effect[] } {
  const state = follower([1, 1], 2)
  const dispatch = (event: Event): readonly Effect[] => step(raft, state, [event])
  dispatch({ kind: 'tick', elapsedMs: 1000, chance: 0 })
  const reply = { granted: true, term: (term + 1) as Term }
  dispatch({ kind: 'received', from: leader, message: { kind: 'preVoteReply', ...reply } })
  landed(state)
  dispatch({ kind: 'received', from: leader, message: { kind: 'voteReply', ...reply } })
  const behind = { prevIndex: 2 as LogIndex, hintIndex: 0 as LogIndex, hintTerm: 0 as Term }
  const from = 'n3' as ReplicaId
  dispatch({ kind: 'received', from, message: { kind: 'appendRefusal', term: reply.term, ...behind } })
  return { state, dispatch }
}

test('a duplicated reply leaves one chunk in flight', () => {
  const { state, dispatch } = leading()
  const to = 'n3' as ReplicaId
  const header = { index: 2 as LogIndex, term: 1 as Term, membership }
  const effects = dispatch({ kind: 'compacted', to, prevIndex: 0 as LogIndex })
  const { maxAppendBytes: maxBytes } = defaultSettings
  expect(effects).toContainEqual({ kind: 'readStateImage', to, header: undefined, after: '', maxBytes })
  const values: SpaceValues = [['a', Buffer.from('1')]]
  dispatch({ kind: 'stateImageRead', to, header, after: '', values, done: false })
  const message: Message = {
    kind: 'snapshotReply',
    term: state.hardState.term,
    index: 2 as LogIndex,
    snapshotTerm: 1 as Term,
    position: 'a',
    checksum: 1,
  }
  expect(kinds(dispatch({ kind: 'received', from: to, message }))).toEqual(['readStateImage'])
  expect(kinds(dispatch({ kind: 'received', from: to, message }))).toEqual([])
})

/** A leader that has sent n3 the first chunk of a state image. */
function sending(): ReturnType<typeof leading> & {
  /** Lets time pass, while n2 replies. Returns the positions of the chunks that were sent meanwhile. */
  readonly pass: (elapsedMs: number) => readonly string[]
  readonly answerHeartbeat: () => void
} {
  const { state, dispatch } = leading()
  const to = 'n3' as ReplicaId
  const header = { index: 2 as LogIndex, term: 1 as Term, membership }
  const read = (effects: readonly Effect[]): readonly string[] =>
    effects.flatMap((effect) => {
      if (effect.kind !== 'readStateImage') return []
      const values: SpaceValues = [[`${effect.after}a`, Buffer.from('1')]]
      dispatch({ kind: 'stateImageRead', to, header, after: effect.after, values, done: false })
      return [effect.after]
    })
  const replyToHeartbeat = (from: ReplicaId): readonly Effect[] => {
    const round = state.role.kind === 'leader' ? state.role.round : 0
    const none = { sentIndex: 0 as LogIndex, receivedIndex: 0 as LogIndex, matchIndex: 0 as LogIndex }
    return dispatch({
      kind: 'received',
      from,
      message: { kind: 'heartbeatReply', term: state.hardState.term, round, ...none },
    })
  }
  const pass = (elapsedMs: number): readonly string[] => {
    const sent: string[] = []
    for (let passedMs = 0; passedMs < elapsedMs; passedMs += 50) {
      replyToHeartbeat(leader)
      sent.push(...read(dispatch({ kind: 'tick', elapsedMs: 50, chance: 0 })))
    }
    return sent
  }
  read(dispatch({ kind: 'compacted', to, prevIndex: 0 as LogIndex }))
  return { state, dispatch, pass, answerHeartbeat: () => void replyToHeartbeat(to) }
}

test('a chunk on a slow link is sent again only after the reply to a later heartbeat', () => {
  const { pass, answerHeartbeat } = sending()
  const { snapshotResendMs } = defaultSettings
  expect(pass(8 * snapshotResendMs)).toEqual([])
  answerHeartbeat()
  expect(pass(snapshotResendMs - 50)).toEqual([])
  expect(pass(50)).toEqual([''])
  expect(pass(8 * snapshotResendMs)).toEqual([])
})

test('chunks shrink where they delay heartbeats, and grow again', () => {
  const { state, dispatch, pass } = sending()
  const sizes: number[] = []
  const answer = (position: string): void => {
    const { term } = state.hardState
    const about = { index: 2 as LogIndex, snapshotTerm: 1 as Term, position, checksum: 1 }
    const effects = dispatch({
      kind: 'received',
      from: 'n3' as ReplicaId,
      message: { kind: 'snapshotReply', term, ...about },
    })
    for (const effect of effects) {
      if (effect.kind !== 'readStateImage') continue
      sizes.push(effect.maxBytes / 1024)
      const header = { index: 2 as LogIndex, term: 1 as Term, membership }
      const values: SpaceValues = [[`${position}a`, Buffer.from('1')]]
      dispatch({ kind: 'stateImageRead', to: effect.to, header, after: position, values, done: false })
    }
  }
  for (const [position, takesMs] of [450, 450, 200, 50, 50, 50].entries()) {
    pass(takesMs)
    answer('a'.repeat(position + 1))
  }
  expect(sizes).toEqual([128, 64, 64, 128, 256, 256])
})

test('a state image is released for a silent follower, and when leadership is lost', () => {
  const { state, dispatch } = leading()
  const to = 'n3' as ReplicaId
  expect(kinds(dispatch({ kind: 'compacted', to, prevIndex: 0 as LogIndex }))).toContain('readStateImage')
  const header = { index: 2 as LogIndex, term: 1 as Term, membership }
  dispatch({ kind: 'stateImageRead', to, header, after: '', values: [['a', Buffer.from('1')]], done: true })
  const released: string[] = []
  const heartbeatReply: Event = {
    kind: 'received',
    from: leader,
    message: {
      kind: 'heartbeatReply',
      term: state.hardState.term,
      round: 1,
      sentIndex: 0 as LogIndex,
      receivedIndex: 0 as LogIndex,
      matchIndex: 0 as LogIndex,
    },
  }
  for (let elapsedMs = 0; elapsedMs < defaultSettings.snapshotPatienceMs; elapsedMs += 400) {
    const effects = step(raft, state, [{ kind: 'tick', elapsedMs: 400, chance: 0 }, heartbeatReply])
    released.push(...kinds(effects).filter((kind) => kind === 'releaseStateImage'))
  }
  expect(released).toEqual(['releaseStateImage'])
  // A silent follower gets no new state image.
  const again = dispatch({ kind: 'compacted', to, prevIndex: 0 as LogIndex })
  expect(kinds(again)).not.toContain('readStateImage')
  const gone = dispatch({
    kind: 'received',
    from: leader,
    message: { kind: 'voteReply', term: 9 as Term, granted: false },
  })
  expect(kinds(gone)).toContain('releaseStateImage')
})

test('chunks and their replies are decoded as they were encoded, and refused if they are impossible', () => {
  const header = { index: 70_000 as LogIndex, term: 3 as Term, membership: { ...membership, index: 9 as LogIndex } }
  const values: SpaceValues = [
    ['b', new Uint8Array([0, 1, 255])],
    ['c/1', new Uint8Array()],
  ]
  const message = chunk(1, 1, { header, after: 'a', values, checksum: 0xffff_ffff, done: false })
  expect(decodeMessage(encodeMessage(message))).toEqual(message)
  const reply: Message = {
    kind: 'snapshotReply',
    term,
    index: 70_000 as LogIndex,
    snapshotTerm: 3 as Term,
    position: 'a/b',
    checksum: 0xffff_ffff,
  }
  expect(decodeMessage(encodeMessage(reply))).toEqual(reply)
  const wrong: readonly Partial<StateImageChunk>[] = [
    { after: 'b' },
    { values: values.toReversed() },
    { header: { ...header, term: 5 as Term } },
    { header: { ...header, membership: { ...membership, index: 70_001 as LogIndex } } },
    { after: '\u0007' },
  ]
  for (const part of wrong) {
    expect(() => decodeMessage(encodeMessage({ ...message, ...part }))).toThrow(/cannot be used/)
  }
})
