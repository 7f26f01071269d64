import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { encodeMessage, maxHeaderBytes } from '../src/core/leader/codec.ts'
import type { Append, Message } from '../src/core/leader/message.ts'
import type { Entry, LogIndex, Term } from '../src/core/log/entry.ts'
import { entryBytes } from '../src/core/log/entry.ts'
import { MalformedMessageError } from '../src/core/log/errors.ts'
import { decodeMessage } from './decode-message.ts'

const term = fc.integer({ min: 1, max: 2 ** 40 }).map((value) => value as Term)
const index = fc.nat(2 ** 40).map((value) => value as LogIndex)
const number = fc.nat(2 ** 40)

const append = fc
  .record({
    prevIndex: fc.integer({ min: 1, max: 2 ** 40 }),
    commitIndex: index,
    terms: fc.array(fc.integer({ min: 1, max: 9 }), { minLength: 1, maxLength: 9 }),
    command: fc.uint8Array({ maxLength: 300 }),
  })
  .map(({ prevIndex, commitIndex, terms, command }): Append => {
    const [prevTerm, ...rest] = terms.toSorted((one, other) => one - other) as Term[]
    const entries = rest.map((entryTerm, position): Entry => {
      const kind = position % 3 === 0 ? 'noop' : 'command'
      return { term: entryTerm, index: (prevIndex + position + 1) as LogIndex, kind, command }
    })
    return {
      kind: 'append',
      term: 9 as Term,
      prevIndex: prevIndex as LogIndex,
      prevTerm: prevTerm as Term,
      entries,
      commitIndex,
    }
  })

/** Some of its entries were proposed again, under a higher number than at first. */
const promise = append.map(({ entries, prevIndex, commitIndex }): Message => {
  const again = entries.map((entry, position) =>
    position % 2 === 0 ? entry : { ...entry, term: 10 as Term, origin: entry.term },
  )
  return { kind: 'promise', term: 11 as Term, prevIndex, commitIndex, entries: again, done: true }
})

const missingEntries = append.map(({ prevIndex, prevTerm, entries, term: sender }): Message => {
  return { kind: 'missingEntries', term: sender, prevIndex, prevTerm, entries }
})

const message: fc.Arbitrary<Message> = fc.oneof(
  promise,
  fc.record({
    kind: fc.constant('prepare'),
    term,
    from: index.map((at) => (at + 1) as LogIndex),
    isTransfer: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('requestPreVote'), term, lastIndex: index, lastTerm: term }),
  fc.record({
    kind: fc.constant('requestVote'),
    term,
    lastIndex: index,
    lastTerm: term,
    isTransfer: fc.boolean(),
  }),
  fc.record({ kind: fc.constant('timeoutNow'), term }),
  fc.record({ kind: fc.constantFrom('preVoteReply', 'voteReply'), term, granted: fc.boolean() }),
  append,
  missingEntries,
  fc.record({ term, one: index, other: index }).map(({ one, other, ...rest }) => ({
    kind: 'appendReply',
    ...rest,
    matchIndex: Math.min(one, other) as LogIndex,
    receivedIndex: Math.max(one, other) as LogIndex,
  })),
  fc
    .record({ term, one: index, more: fc.integer({ min: 1, max: 1000 }), hintTerm: term })
    .map(({ one, more, ...rest }) => ({
      kind: 'appendRefusal',
      ...rest,
      hintIndex: one,
      prevIndex: (one + more) as LogIndex,
    })),
  fc.record({
    kind: fc.constant('heartbeat'),
    term,
    commitIndex: index,
    round: number,
    sentIndex: index,
    matchIndex: index,
  }),
  fc.record({ term, round: number, sentIndex: index, one: index, other: index }).map(({ one, other, ...rest }) => ({
    kind: 'heartbeatReply',
    ...rest,
    matchIndex: Math.min(one, other) as LogIndex,
    receivedIndex: Math.max(one, other) as LogIndex,
  })),
) as fc.Arbitrary<Message>

test('every message is decoded as it was encoded', async () => {
  await fc.assert(
    fc.property(message, (sent) => {
      expect(decodeMessage(encodeMessage(sent))).toEqual(sent)
    }),
  )
})

test('an encoded append is no larger than its estimate', async () => {
  await fc.assert(
    fc.property(append, (sent) => {
      const counted = sent.entries.reduce((bytes, entry) => bytes + entryBytes(entry), maxHeaderBytes)
      expect(encodeMessage(sent).length).toBeLessThanOrEqual(counted)
    }),
  )
})

test('a message that is truncated, or followed by more bytes, is refused', async () => {
  await fc.assert(
    fc.property(message, fc.nat(), (sent, choice) => {
      const bytes = encodeMessage(sent)
      expect(() => decodeMessage(bytes.slice(0, choice % bytes.length))).toThrow(MalformedMessageError)
      expect(() => decodeMessage(Buffer.concat([bytes, Buffer.of(0)]))).toThrow(MalformedMessageError)
    }),
  )
})

test('arbitrary bytes are quickly decoded or refused, and cause no other error', async () => {
  const mutated = fc.tuple(message, fc.nat(), fc.nat(255)).map(([sent, position, value]) => {
    const bytes = encodeMessage(sent).slice()
    bytes[position % bytes.length] = value
    return bytes
  })
  await fc.assert(
    fc.property(fc.oneof(mutated, fc.uint8Array({ maxLength: 100 })), (bytes) => {
      try {
        decodeMessage(bytes)
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedMessageError)
      }
    }),
  )
})

test.each([
  ['a later version', [2, 0, 1, 1, 1], /version is 2/],
  ['an unknown kind', [1, 99, 1], /kind is unknown/],
  ['terms that go back', [1, 4, 5, 1, 3, 0, 1, 2, 1, 0], /go back/],
  ['missing entries whose terms go back', [1, 15, 5, 1, 3, 1, 2, 1, 0], /go back/],
  ['an entry of a term above the sender', [1, 4, 5, 1, 3, 0, 1, 9, 1, 0], /term above/],
  ['more entries than bytes', [1, 4, 5, 1, 3, 0, 0xff, 0xff, 0x03], /no room/],
  ['a number above the safe integers', [1, 2, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f], /too large/],
  ['an entry of an unknown kind', [1, 4, 5, 1, 3, 0, 1, 4, 9, 0], /kind of an entry is unknown/],
  ['a membership without voters', [1, 4, 5, 1, 3, 0, 1, 4, 2, 2, 0, 0], /without voters/],
  ['a membership that ends too early', [1, 4, 5, 1, 3, 0, 1, 4, 2, 1, 1], /ends too early/],
  ['more on disk than received', [1, 8, 1, 1, 5, 5, 6], /more is flushed/],
])('%s is refused', (_, bytes, reason) => {
  expect(() => decodeMessage(Uint8Array.from(bytes))).toThrow(reason)
})
