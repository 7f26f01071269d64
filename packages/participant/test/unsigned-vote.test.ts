import { describe, expect, test } from 'vitest'
import type { Row } from '../src/core/row.ts'
import {
  busyNothing,
  busyUnderway,
  refusedVote,
  type UnsignedVote,
  unknownBranch,
  voteFor,
} from '../src/core/unsigned-vote.ts'
import { digestNumber, payloadOf, tokenOf } from './names.ts'

const digest = digestNumber(1)
const otherDigest = digestNumber(2)
const token = tokenOf(1)
const results = [payloadOf(1)]

describe('the vote from a journal row', () => {
  test.each<{ row: Row; vote: UnsignedVote }>([
    { row: { state: 'prepared', digest, token, history: 'same' }, vote: { kind: 'prepared', token } },
    {
      row: { state: 'prepared', digest, token, history: 'same', results },
      vote: { kind: 'prepared', token, results },
    },
    {
      row: { state: 'committed', mode: 'logged', digest, token, results },
      vote: { kind: 'prepared', token, results },
    },
    { row: { state: 'underway' }, vote: busyUnderway },
  ])('$row.state under the same list gives $vote.kind', ({ row, vote }) => {
    expect(voteFor(row, digest, busyNothing)).toEqual(vote)
  })

  test.each<Row>([
    { state: 'prepared', digest: otherDigest, token, history: 'same' },
    { state: 'committed', mode: 'logged', digest: otherDigest, token },
  ])('$state under another list is a conflict', (row) => {
    expect(voteFor(row, digest, busyNothing)).toMatchObject({ kind: 'refused', reason: { code: 'conflict' } })
  })

  test('an aborted branch is refused', () => {
    expect(voteFor({ state: 'aborted' }, digest, busyNothing)).toMatchObject({ kind: 'refused' })
  })

  test.each([busyNothing, refusedVote(unknownBranch)])('without a row the given vote counts: $kind', (otherwise) => {
    expect(voteFor({ state: 'nothing' }, digest, otherwise)).toEqual(otherwise)
  })
})
