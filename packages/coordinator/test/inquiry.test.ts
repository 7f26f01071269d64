import type { DecidedBranch, DecisionRecord, Epoch, HeldBranch } from '@verdict/protocol'
import { digestOf, sealList } from '@verdict/protocol'
import { describe, expect, test } from 'vitest'
import { answerHolder, lookUp, trustedList } from '../src/core/inquiry.ts'
import { calledList, decision, id, oneShot, otherDigest, p, q, s, token } from './samples.ts'

const list = calledList(p, q)
const digest = digestOf(id(1), list)
const noHorizon = 0 as Epoch

function record(outcome: DecisionRecord['outcome'], vote: DecidedBranch['vote'], settled = false): DecisionRecord {
  const base = decision(id(1), outcome, list)
  return { ...base, branches: base.branches.map((branch) => ({ ...branch, vote })), settled, hazards: [] }
}

describe('R8: the answer to the holder of a prepared branch', () => {
  const mine = { id: id(1), digest }
  const other = { id: id(1), digest: otherDigest(id(1)) }
  test.each([
    [
      'a commit that counted its vote',
      record('committed', 'prepared'),
      mine,
      p,
      { answer: 'committed', token: token(p) },
    ],
    [
      'the same, acknowledged before',
      record('committed', 'prepared', true),
      mine,
      p,
      { answer: 'committed', token: token(p) },
    ],
    ['a commit that counted it as read-only', record('committed', 'read-only'), mine, p, { answer: 'discard' }],
    ['a commit that does not list it', record('committed', 'prepared'), mine, s, { answer: 'discard' }],
    ['a commit under another list', record('committed', 'prepared'), other, p, { answer: 'discard' }],
    ['an abort', record('aborted', 'prepared'), mine, p, { answer: 'aborted', token: token(p) }],
    ['an abort without its vote', record('aborted', 'unknown'), mine, p, { answer: 'aborted', token: token(p) }],
    ['an abort that does not know it', record('aborted', 'unknown'), mine, s, { answer: 'aborted' }],
    ['an abort under another list', record('aborted', 'prepared'), other, p, { answer: 'discard' }],
  ] as const)('%s', (_, of, held, requester, answer) => {
    expect(answerHolder(of, noHorizon, requester, held)).toEqual({ ...held, ...answer })
  })

  test('is expired without a record behind the horizon, and otherwise the transaction must be resumed', () => {
    expect(answerHolder(undefined, 1 as Epoch, p, mine)).toEqual({ ...mine, answer: 'expired' })
    expect(answerHolder(undefined, noHorizon, p, mine)).toBe('unknown')
  })

  test('is aborted for every holder if the abort covers every list', () => {
    const ofAll = { ...record('aborted', 'unknown'), branches: [] }
    expect(answerHolder(ofAll, noHorizon, p, other)).toEqual({ ...other, answer: 'aborted' })
  })

  test('is released after a forced rollback, but only if there is no outcome (R13)', () => {
    const answer = (of: DecisionRecord | undefined, held = mine, requester = p): unknown =>
      answerHolder(of, 1 as Epoch, requester, held, () => true)
    expect(answer(undefined)).toEqual({ ...mine, answer: 'released' })
    expect(answer(record('committed', 'prepared'), other)).toEqual({ ...other, answer: 'released' })
    expect(answer(record('committed', 'prepared'))).toMatchObject({ answer: 'committed' })
    expect(answer(record('aborted', 'prepared'))).toMatchObject({ answer: 'aborted' })
    expect(answerHolder(undefined, noHorizon, p, mine, () => true)).toBe('unknown')
  })

  test('comes from the record, even behind the horizon', () => {
    expect(answerHolder(record('committed', 'prepared'), 9 as Epoch, p, mine)).toMatchObject({ answer: 'committed' })
  })
})

describe('R6: the list in an inquiry', () => {
  const held: HeldBranch = { id: id(1), digest, token: token(p), list }

  test('is trusted if its digest matches and it names the branch that the participant holds', () => {
    expect(trustedList(p, held)).toBe(list)
  })

  test.each<[string, HeldBranch]>([
    ['there is none', { id: id(1), digest, token: token(p) }],
    ['its digest binds another list', { ...held, digest: otherDigest(id(1)) }],
    ['its digest binds another transaction', { ...held, id: id(2) }],
    ['it names another opening', { ...held, token: token(p, 1) }],
  ])('is not trusted when %s', (_, of) => {
    expect(trustedList(p, of)).toBeUndefined()
  })

  test('is not trusted if it does not name the inquiring participant', () => {
    expect(trustedList(s, held)).toBeUndefined()
  })

  test('is trusted with any token if it is a one-shot, which names no opening', () => {
    const shots = sealList([oneShot(p), oneShot(q)])
    expect(trustedList(p, { id: id(1), digest: digestOf(id(1), shots), token: token(p, 3), list: shots })).toBe(shots)
  })
})

describe('R3: a lookup', () => {
  test('returns the record, or that there is none and whether that can still change', () => {
    expect(lookUp(record('committed', 'prepared'), 9 as Epoch, id(1))).toMatchObject({
      kind: 'recorded',
      outcome: 'committed',
      settled: false,
    })
    expect(lookUp(undefined, noHorizon, id(1))).toEqual({ kind: 'none', id: id(1) })
    expect(lookUp(undefined, 1 as Epoch, id(1))).toEqual({ kind: 'expired', id: id(1) })
  })
})
