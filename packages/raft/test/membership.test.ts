import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { push, truncateFrom } from '../src/core/leader/log.ts'
import { majorityOf } from '../src/core/leader/quorum.ts'
import { defaultSettings } from '../src/core/leader/settings.ts'
import { createState, membershipOf } from '../src/core/leader/state.ts'
import type { Entry, LogIndex, ReplicaId, Term } from '../src/core/log/entry.ts'
import { MalformedMessageError } from '../src/core/log/errors.ts'
import {
  changed,
  decodeMembership,
  encodeMembership,
  type Membership,
  type MembershipChange,
  maxReplicas,
} from '../src/core/log/membership.ts'
import { adopt, rollBack } from '../src/core/raft/membership-change.ts'

const ids = Array.from({ length: 9 }, (_, index) => `n${index + 1}` as ReplicaId)

/** Each of the nine is a voter, a learner or no member. At least one is a voter. */
const membership: fc.Arbitrary<Membership> = fc
  .array(fc.constantFrom('voter', 'learner', 'none'), { minLength: 9, maxLength: 9 })
  .map((roles) => ({
    voters: ids.filter((_, index) => roles[index] === 'voter'),
    learners: ids.filter((_, index) => roles[index] === 'learner'),
  }))
  .filter(({ voters }) => voters.length > 0)

const change: fc.Arbitrary<MembershipChange> = fc.record({
  kind: fc.constantFrom('addLearner', 'promote', 'remove'),
  replica: fc.constantFrom(...ids),
})

/** All smallest majorities. */
function majorities(voters: readonly ReplicaId[]): readonly (readonly ReplicaId[])[] {
  const sets = Array.from({ length: 2 ** voters.length }, (_, bits) =>
    voters.filter((_id, index) => (bits >> index) & 1),
  )
  return sets.filter(({ length }) => length === majorityOf(voters.length))
}

test('any majority before a change shares a replica with any majority after it', async () => {
  await fc.assert(
    fc.property(membership, change, (before, step) => {
      const after = changed(before, step)
      if (typeof after === 'string') return
      for (const one of majorities(before.voters)) {
        for (const other of majorities(after.voters)) expect(one.some((id) => other.includes(id))).toBe(true)
      }
    }),
  )
})

test('a change keeps each list sorted, without duplicates and with a voter, and changes one replica only', async () => {
  await fc.assert(
    fc.property(membership, change, (before, { kind, replica }) => {
      const after = changed(before, { kind, replica })
      if (typeof after === 'string') return
      const all = [...after.voters, ...after.learners]
      expect(new Set(all).size).toBe(all.length)
      expect(after).toEqual({ voters: after.voters.toSorted(), learners: after.learners.toSorted() })
      expect(after.voters.length).toBeGreaterThan(0)
      expect(after.voters.includes(replica)).toBe(kind === 'promote')
      expect(after.learners.includes(replica)).toBe(kind === 'addLearner')
      const others = ({ voters, learners }: Membership): unknown =>
        [voters, learners].map((members) => members.filter((id) => id !== replica))
      expect(others(after)).toEqual(others(before))
    }),
  )
})

test.each([
  ['a member added again', { kind: 'addLearner', replica: 'n1' }, 'alreadyMember'],
  ['a learner added again', { kind: 'addLearner', replica: 'n3' }, 'alreadyMember'],
  ['a voter promoted', { kind: 'promote', replica: 'n1' }, 'alreadyVoter'],
  ['an unknown replica promoted', { kind: 'promote', replica: 'n4' }, 'notLearner'],
  ['an unknown replica removed', { kind: 'remove', replica: 'n4' }, 'notMember'],
] as const)('%s is refused', (_, { kind, replica }, why) => {
  const before = { voters: ['n1', 'n2'], learners: ['n3'] } as unknown as Membership
  expect(changed(before, { kind, replica: replica as ReplicaId })).toBe(why)
})

test('the last voter cannot be removed, and the number of members is limited', () => {
  const [first = '' as ReplicaId] = ids
  expect(changed({ voters: [first], learners: [] }, { kind: 'remove', replica: first })).toBe('lastVoter')
  const many = Array.from({ length: maxReplicas - 1 }, (_, index) => `m${10 + index}` as ReplicaId)
  expect(changed({ voters: [first], learners: many }, { kind: 'addLearner', replica: 'm99' as ReplicaId })).toBe(
    'tooMany',
  )
})

test('a membership is decoded as it was encoded', async () => {
  await fc.assert(
    fc.property(membership, (written) => {
      expect(decodeMembership(encodeMembership(written))).toEqual(written)
    }),
  )
})

test('arbitrary bytes are decoded as a membership or are refused', async () => {
  const mutated = fc.tuple(membership, fc.nat(), fc.nat(255)).map(([written, index, value]) => {
    const bytes = encodeMembership(written).slice()
    bytes[index % bytes.length] = value
    return bytes
  })
  await fc.assert(
    fc.property(fc.oneof(mutated, fc.uint8Array({ maxLength: 40 })), (bytes) => {
      try {
        const { voters, learners } = decodeMembership(bytes)
        expect(new Set([...voters, ...learners]).size).toBe(voters.length + learners.length)
      } catch (error) {
        expect(error).toBeInstanceOf(MalformedMessageError)
      }
    }),
  )
})

test('the membership of the last entry is in force, however often the log is truncated and extended', async () => {
  const steps = fc.array(fc.record({ newMembership: fc.option(membership), cutFrom: fc.option(fc.nat(20)) }), {
    maxLength: 40,
  })
  await fc.assert(
    fc.property(membership, steps, (founding, history) => {
      const state = createState({
        id: 'n1' as ReplicaId,
        settings: defaultSettings,
        hardState: { term: 1 as Term, votedFor: undefined },
        appliedIndex: 0 as LogIndex,
        appliedTerm: 0 as Term,
        entries: [],
        membership: { index: 0 as LogIndex, ...founding },
        staged: undefined,
        chance: 0,
      })
      const { log } = state
      for (const { newMembership, cutFrom } of history) {
        if (cutFrom !== null && cutFrom >= 1 && cutFrom <= log.entries.length) {
          truncateFrom(log, cutFrom as LogIndex)
          rollBack(state, cutFrom as LogIndex)
        }
        const entry: Entry = {
          term: 1 as Term,
          index: (log.entries.length + 1) as LogIndex,
          kind: newMembership === null ? 'noop' : 'members',
          command: newMembership === null ? new Uint8Array() : encodeMembership(newMembership),
        }
        push(log, entry)
        if (newMembership !== null) adopt(state, entry)
        const last = log.entries.findLast(({ kind }) => kind === 'members')
        const expected = last === undefined ? founding : decodeMembership(last.command)
        expect(membershipOf(state)).toEqual({ index: last?.index ?? 0, ...expected })
        expect(state.isVoter).toBe(expected.voters.includes(state.id))
        expect(state.peers).toEqual([...expected.voters, ...expected.learners].filter((id) => id !== state.id))
      }
    }),
  )
})
