import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { actionFor, type GroupAnswer, type OutcomeAction } from '../src/core/outcome-action.ts'
import type { Row } from '../src/core/row.ts'
import { digestNumber, tokenOf } from './names.ts'

const digest = digestNumber(1)
const token = tokenOf(1)
const otherDigest = digestNumber(2)
const otherToken = tokenOf(2)

const committed: GroupAnswer = { kind: 'committed', digest, token }
const aborted: GroupAnswer = { kind: 'aborted', digest, token }
const discard: GroupAnswer = { kind: 'discard', digest }
const expired: GroupAnswer = { kind: 'expired', digest }
const released: GroupAnswer = { kind: 'released', digest }

const prepared: Row = { state: 'prepared', digest, token, history: 'same' }
const rows = {
  prepared,
  'prepared, other token': { ...prepared, token: otherToken },
  'prepared, other digest': { ...prepared, digest: otherDigest },
  'prepared, history changed': { ...prepared, history: 'changed' },
  'prepared, other digest, history changed': { ...prepared, digest: otherDigest, history: 'changed' },
  committed: { state: 'committed', mode: 'logged', digest, token },
  'committed, other digest': { state: 'committed', mode: 'logged', digest: otherDigest, token },
  'committed, other token': { state: 'committed', mode: 'logged', digest, token: otherToken },
  aborted: { state: 'aborted' },
  'open, or nothing': { state: 'nothing' },
  'under way': { state: 'underway' },
} as const satisfies Record<string, Row>

const finish = (
  row: keyof typeof rows,
  ending: Extract<OutcomeAction, { kind: 'finish' }>['ending'],
): OutcomeAction => {
  const branch: Row = rows[row]
  if (branch.state !== 'prepared') throw new Error('only a prepared branch is finished')
  return { kind: 'finish', branch, ending }
}
const hazard = (kind: Extract<OutcomeAction, { kind: 'hazard' }>['hazard']): OutcomeAction => ({
  kind: 'hazard',
  hazard: kind,
})
const acknowledge = (applied: 'committed' | 'aborted'): OutcomeAction => ({ kind: 'acknowledge', applied })
const ignore: OutcomeAction = { kind: 'ignore' }
const later: OutcomeAction = { kind: 'later' }
const quarantine: OutcomeAction = { kind: 'quarantine', why: 'another history' }

/** Rule R8, row by row. A row that is being written is looked up again. */
const table: readonly (readonly [keyof typeof rows, { [answer in GroupAnswer['kind']]: OutcomeAction }])[] = [
  [
    'prepared',
    {
      committed: finish('prepared', 'committed'),
      aborted: finish('prepared', 'aborted'),
      discard: finish('prepared', 'discarded'),
      expired: finish('prepared', 'discarded'),
      released: finish('prepared', 'released'),
    },
  ],
  [
    'prepared, other token',
    {
      committed: hazard('other-branch-prepared'),
      aborted: finish('prepared, other token', 'aborted'),
      discard: finish('prepared, other token', 'discarded'),
      expired: finish('prepared, other token', 'discarded'),
      released: finish('prepared, other token', 'released'),
    },
  ],
  [
    'prepared, other digest',
    {
      committed: hazard('other-branch-prepared'),
      aborted: ignore,
      discard: ignore,
      expired: finish('prepared, other digest', 'discarded'),
      released: ignore,
    },
  ],
  [
    'prepared, history changed',
    {
      committed: finish('prepared, history changed', 'committed'),
      aborted: finish('prepared, history changed', 'aborted'),
      discard: quarantine,
      expired: quarantine,
      released: finish('prepared, history changed', 'released'),
    },
  ],
  [
    'prepared, other digest, history changed',
    {
      committed: hazard('other-branch-prepared'),
      aborted: ignore,
      discard: ignore,
      expired: quarantine,
      released: ignore,
    },
  ],
  [
    'committed',
    {
      committed: acknowledge('committed'),
      aborted: hazard('aborted-met-committed'),
      discard: ignore,
      expired: ignore,
      released: ignore,
    },
  ],
  [
    'committed, other digest',
    {
      committed: hazard('other-branch-prepared'),
      aborted: hazard('aborted-met-committed'),
      discard: ignore,
      expired: ignore,
      released: ignore,
    },
  ],
  [
    'committed, other token',
    {
      committed: hazard('other-branch-prepared'),
      aborted: hazard('aborted-met-committed'),
      discard: ignore,
      expired: ignore,
      released: ignore,
    },
  ],
  [
    'aborted',
    {
      committed: hazard('committed-met-aborted'),
      aborted: acknowledge('aborted'),
      discard: ignore,
      expired: ignore,
      released: ignore,
    },
  ],
  [
    'open, or nothing',
    {
      committed: hazard('effects-lost'),
      aborted: { kind: 'tombstone' },
      discard: ignore,
      expired: ignore,
      released: ignore,
    },
  ],
  ['under way', { committed: later, aborted: later, discard: later, expired: later, released: later }],
]

describe.each(table)('a row that is %s', (row, endings) => {
  test.each([committed, aborted, discard, expired, released])('and a group that answers $kind', (answer) => {
    expect(actionFor(rows[row], answer)).toEqual(endings[answer.kind])
  })
})

test('the table names every row', () => {
  expect(table.map(([row]) => row)).toEqual(Object.keys(rows))
})

test('an aborted record without a token ends a branch of its digest', () => {
  expect(actionFor(prepared, { kind: 'aborted', digest, token: undefined })).toEqual(finish('prepared', 'aborted'))
})

test('committed without a token never matches a branch', () => {
  expect(actionFor(prepared, { kind: 'committed', digest, token: undefined })).toEqual(hazard('other-branch-prepared'))
})

test.each(['discard', 'released'] as const)('the answer %s for one opening ends no other opening', (kind) => {
  const answer: GroupAnswer = { kind, digest, token }
  expect(actionFor(prepared, answer)).toMatchObject({ kind: 'finish', branch: { token } })
  expect(actionFor(rows['prepared, other token'], answer)).toEqual(ignore)
})

test('R13: an expired branch is kept while its group may have deleted the record of its commit', () => {
  const answer: GroupAnswer = { kind: 'expired', digest, mayHaveCommitted: true }
  expect(actionFor(prepared, answer)).toEqual({ kind: 'quarantine', why: 'forgotten commits' })
  expect(actionFor({ state: 'nothing' }, answer)).toEqual(ignore)
})

/** The words of docs/internals/wire.md for rows, and for the action. */
const documented = {
  rows: {
    '`prepared`, same digest and token': [rows.prepared],
    '`prepared`, same digest, other token': [rows['prepared, other token']],
    '`prepared`, other digest': [rows['prepared, other digest']],
    '`committed`, same digest and token': [rows.committed],
    '`committed`, other digest or token': [rows['committed, other digest'], rows['committed, other token']],
    '`aborted`': [rows.aborted],
    none: [rows['open, or nothing']],
    'one that is being written': [rows['under way']],
  },
  endings: {
    'make it final, flush, `ack`': 'finish',
    'roll back, row `aborted`, flush, `ack`': 'finish',
    'roll back what is open, row `aborted`, flush, `ack`': 'tombstone',
    '`ack`': 'acknowledge',
    '`hazard`': 'hazard',
    'do nothing': 'ignore',
    'check again soon': 'later',
  },
} as const satisfies { rows: Record<string, Row[]>; endings: Record<string, OutcomeAction['kind']> }

test.each(Object.entries(documented.rows))(
  'docs/internals/wire.md states the action for an outcome and a row %s',
  (name, found) => {
    const page = readFileSync(new URL('../../../docs/internals/wire.md', import.meta.url), 'utf8')
    const cells = page.split(`\n| ${name} | `)[1]?.split(' |')
    const documentedActions = cells?.slice(0, 2).map((cell) => Reflect.get(documented.endings, cell.trim()))
    for (const row of found)
      expect(documentedActions).toEqual([committed, aborted].map((answer) => actionFor(row, answer).kind))
  },
)
