import {
  answerSubject,
  isInboxOf,
  namespace,
  readAnswerer,
  readControllingGroup,
  readGreetedGroup,
  readOwner,
  readVoter,
  senderOf,
  subjects,
} from '@verdict/protocol'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { groupIds, groups, owners, participants, tokens } from './arbitrary.ts'

const ours = namespace('shop')
const of = subjects(ours)

test('readers find the sender that writers named', async () => {
  await fc.assert(
    fc.property(groupIds, groups, owners, participants, tokens<never>(), (group, name, owner, participant, token) => {
      expect(readOwner(of.hello(name, owner))).toBe(owner)
      expect(readOwner(of.firstCall(participant, owner))).toBe(owner)
      expect(readOwner(of.call(participant, token, owner))).toBe(owner)
      expect(readOwner(of.group(group, owner))).toBe(owner)
      expect(readOwner(of.look(group, owner))).toBe(owner)
      expect(readOwner(of.operate(group, owner))).toBe(owner)
      expect(readOwner(of.status(group, 'n1', owner))).toBe(owner)
      expect(readVoter(of.vote(group, participant))).toBe(participant)
      expect(readControllingGroup(of.control(group, participant))).toBe(group)
      expect(readControllingGroup(of.controlInstance(group, participant, token))).toBe(group)
      expect(readControllingGroup(of.news(group))).toBe(group)
      expect(readGreetedGroup(of.hello(name, owner))).toBe(name)
    }),
  )
})

test('the sender of a reply is read from its subject', async () => {
  await fc.assert(
    fc.property(owners, tokens<never>(), participants, groupIds, (owner, token, participant, group) => {
      const inbox = of.inbox(owner, token)
      const byParticipant = { kind: 'participant', participant } as const
      const byReplica = { kind: 'replica', group, replica: 'n1' } as const
      expect(readAnswerer(answerSubject(inbox, byParticipant))).toEqual(byParticipant)
      expect(readAnswerer(answerSubject(inbox, byReplica))).toEqual(byReplica)
    }),
  )
})

test('every subject names its sender', async () => {
  await fc.assert(
    fc.property(groupIds, groups, owners, participants, tokens<never>(), (group, name, owner, participant, token) => {
      const requests = [
        of.hello(name, owner),
        of.firstCall(participant, owner),
        of.call(participant, token, owner),
        of.group(group, owner),
        of.look(group, owner),
        of.operate(group, owner),
        of.status(group, 'n1', owner),
      ]
      expect(new Set(requests.map(senderOf))).toEqual(new Set([owner]))
      expect(senderOf(of.vote(group, participant))).toBe(participant)
      expect(senderOf(of.recall(participant))).toBe(participant)
      expect(senderOf(of.controlInstance(group, participant, token))).toBe(group)
      expect(senderOf(of.news(group))).toBe(group)
      expect(senderOf(answerSubject(of.inbox(owner, token), { kind: 'participant', participant }))).toBe(participant)
      expect(senderOf(answerSubject(of.inbox(owner, token), { kind: 'replica', group, replica: 'n1' }))).toBe('n1')
    }),
  )
})

test('an inbox belongs to one owner of one namespace', async () => {
  await fc.assert(
    fc.property(owners, owners, tokens<never>(), (owner, other, token) => {
      const inbox = of.inbox(owner, token)
      expect(isInboxOf(inbox, ours, owner)).toBe(true)
      expect(isInboxOf(inbox, ours, other)).toBe(owner === other)
      expect(isInboxOf(inbox, namespace('else'), owner)).toBe(false)
      expect(isInboxOf(`${inbox}.p.payments`, ours, owner)).toBe(false)
      expect(isInboxOf(inbox.replace('.ans.', '.vote.'), ours, owner)).toBe(false)
    }),
  )
})

test.each([
  '',
  '.',
  'shop.v1.ans',
  'shop.v1.ans.o.x.p',
  'shop.v1.ans.o.x.q.payments',
  'shop.v1.ans.o.x.p.payments.more',
  'shop.v1.ans.o.x.g.main.n1',
  'shop.v1.vote.g.p.more',
  'shop.v1.hello',
  'shop.v1.ctl.main.p',
  'shop.v1.x.*',
  'shop.v1.x.>',
])('a foreign subject %j has no sender', (subject) => {
  expect(readAnswerer(subject)).toBeUndefined()
  expect(readVoter(subject)).toBeUndefined()
  expect(readControllingGroup(subject)).toBeUndefined()
  expect(readGreetedGroup(subject)).toBeUndefined()
  expect(senderOf(subject)).toBeUndefined()
  expect(isInboxOf(subject, ours, 'o' as never)).toBe(false)
})

test('a namespace is one token', () => {
  for (const bad of ['', 'a.b', 'A', '*', '>', 'a'.repeat(33)]) expect(() => namespace(bad)).toThrow('namespace')
})
