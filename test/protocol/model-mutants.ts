import { type Mutant, search } from '../mutants/mutant.ts'

/** Rules that the search sees the want of. */
export const modelMutants: readonly Mutant[] = [
  {
    fault: 'a later decision replaces the first one (R1)',
    package: 'coordinator',
    code: "if (existing !== undefined) return { kind: 'recorded', record: existing }",
    replacement: '',
    caughtBy: [search('commit')],
  },
  {
    fault: 'a commit without the vote of every branch (R1, R2)',
    package: 'coordinator',
    code: "if (commit.branches.some(({ vote }) => vote === 'awaited') || lacksLogOperations(commit)) return undefined",
    replacement: '',
    caughtBy: [search('commit')],
  },
  {
    fault: 'a commit under a lock that has passed on (R20)',
    package: 'coordinator',
    code: "if (operation.kind !== 'hold') continue",
    replacement: 'continue',
    caughtBy: [search('under a lease')],
  },
  {
    fault: 'a leader that lacks the log operations commits without them (R20)',
    package: 'coordinator',
    code: "if (commit.branches.some(({ vote }) => vote === 'awaited') || lacksLogOperations(commit)) return undefined",
    replacement: `if (commit.branches.some(({ vote }) => vote === 'awaited')) return undefined`,
    caughtBy: [search('under a lease')],
  },
  {
    fault: 'a look makes a holder drop what it promised (R3)',
    package: 'coordinator',
    code: `withoutOutcome('expired') : 'unknown'`,
    replacement: `withoutOutcome('expired') : withoutOutcome('discard')`,
    caughtBy: [search('commit')],
  },
  {
    fault: 'votes for another list count (R4)',
    package: 'coordinator',
    code: 'if (commit.sealed?.digest !== digest) return []',
    replacement: '',
    caughtBy: [search('two lists, two leaders')],
  },
  {
    fault: 'a branch that is prepared votes for any list, from its row (R4)',
    package: 'participant',
    code: 'if (row.digest !== digest) return refusedVote(otherList)',
    replacement: '',
    caughtBy: [search('two lists, two instances')],
  },
  {
    fault: 'a list other than the recorded one also receives the outcome (R4)',
    package: 'coordinator',
    code: `if (!isRecordOf(record, digest)) return { kind: 'conflict', recorded: record.digest, outcome }`,
    replacement: '',
    caughtBy: [search('two lists')],
  },
  {
    fault: 'a branch is prepared with calls that the list does not count (R5)',
    package: 'participant',
    code: 'if (branch.running || listed.calls !== branch.started || listed.calls !== branch.calls.length) {',
    replacement: 'if (branch.running) {',
    caughtBy: [search('a call too many')],
  },
  {
    fault: "a first call is given another run's branch (R5, R17)",
    package: 'participant',
    code: `if (event.nonce !== branch.nonce) return [answer(event.call, { kind: 'busy' })]`,
    replacement: '',
    caughtBy: [search('reruns')],
  },
  {
    fault: 'a branch in doubt never sends an inquiry (R6)',
    package: 'participant',
    code: 'if (entry === undefined) continue',
    replacement: 'continue',
    caughtBy: [search('lost list')],
  },
  {
    fault: 'an abort is acknowledged without a tombstone (R8)',
    package: 'participant',
    code: `return { kind: 'tombstone' }`,
    replacement: `return { kind: 'acknowledge', applied: 'aborted' }`,
    caughtBy: [search('abort')],
  },
  {
    fault: 'a commit that finds nothing is acknowledged (R8, R16)',
    package: 'participant',
    code: `return { kind: 'hazard', hazard: 'effects-lost' }`,
    replacement: `return { kind: 'acknowledge', applied: 'committed' }`,
    caughtBy: [search('lost branch')],
  },
  {
    fault: 'a transaction is settled with its first acknowledgement (R8, R10)',
    package: 'coordinator',
    code: '!delivery.recipients.every(({ acknowledged: done }) => done)',
    replacement: '!delivery.recipients.some(({ acknowledged: done }) => done)',
    caughtBy: [search('commit')],
  },
  {
    fault: 'a holder is sent the commit whatever its branch voted (R8, R10)',
    package: 'coordinator',
    code: `return branch?.vote === 'prepared' ?`,
    replacement: 'return branch !== undefined ?',
    caughtBy: [search('read or written')],
  },
  {
    fault: 'branches that only read are sent the outcome (R8, R10)',
    package: 'coordinator',
    code: `return vote === 'prepared' ||`,
    replacement: `return vote === 'prepared' || vote === 'read-only' ||`,
    caughtBy: [search('read-only branch')],
  },
  {
    fault: 'a one-shot that only read is not logged (R10)',
    package: 'coordinator',
    code: `vote.kind === 'read-only' && (branch.listed.kind === 'called' || vote.declared === true)`,
    replacement: `vote.kind === 'read-only'`,
    caughtBy: [search('read or written')],
  },
  {
    fault: 'a run whose list lost is reported as aborted, whatever the other one came to (R17)',
    package: 'client',
    code: `return final({ kind: 'conflict' })
    case 'pending':`,
    replacement: `return final({ kind: 'aborted', reason: unknownReason })
    case 'pending':`,
    caughtBy: [search('two lists, two leaders')],
  },
  {
    fault: 'an answer that is none is taken for an abort (R1)',
    package: 'client',
    code: `    case 'pending':
      return { kind: 'again' }`,
    replacement: `    case 'pending':
      return final({ kind: 'aborted', reason: unknownReason })`,
    caughtBy: [search('undecided')],
  },
  {
    fault: 'nothing recorded is taken for an abort (R3)',
    package: 'client',
    code: `return { kind: 'run' }`,
    replacement: `return { kind: 'aborted', reason: unknownReason }`,
    caughtBy: [search('reruns')],
  },
]
