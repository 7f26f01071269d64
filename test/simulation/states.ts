/** The states of an id at a participant, and at a leader. */
const rows = ['nothing', 'open', 'prepared', 'prepared otherwise', 'committed', 'aborted'] as const
const records = ['no record', 'committed', 'aborted', 'settled committed', 'settled aborted'] as const
const votes = ['prepared', 'read-only', 'refused', 'busy'] as const
/** Why a leader refuses to change its group's members, or to transfer leadership. */
const refusals = [
  'used-before',
  'changeUnderWay',
  'notCaughtUp',
  'silent',
  'tooFewAlive',
  'notLearner',
  'lastVoter',
  'noVoter',
  'unreachable',
  'timedOut',
  'too-many-voters',
] as const

function pairs(left: readonly string[], right: readonly string[]): string[] {
  return left.flatMap((one) => right.map((other) => `${one} × ${other}`))
}

/**
 * Every state of the protocol that `coverage.ts` can see, by rule, including each pair of a role's state and a message
 * that it receives. A run prints how often each was reached, and those that never were.
 */
export const states: Readonly<Record<string, readonly string[]>> = {
  R1: [
    'first decision',
    'decided again',
    'decided again, otherwise',
    ...['committed', 'aborted', 'read-only', 'conflict', 'pending', 'expired'].map((answer) => `answered ${answer}`),
    ...pairs(['commit'], records),
    ...pairs(['commit'], records.slice(1)).map((pair) => `${pair} of another list`),
  ],
  R2: [
    'voted prepared',
    'voted read-only',
    'voted refused',
    'busy: nothing',
    'busy: underway',
    'busy: at work',
    ...pairs(
      votes.map((vote) => `vote ${vote}`),
      records,
    ),
  ],
  R3: [
    ...['owner', 'holder', 'operator'].map((actor) => `aborted by ${actor}`),
    ...['owner', 'holder', 'operator'].map((actor) => `committed by ${actor}`),
    'found recorded',
    'found none',
    'found expired',
    ...pairs(['look'], records),
    ...pairs(['release'], rows),
  ],
  R4: pairs(['prepare'], rows),
  R5: [
    ...['value', 'refused', 'busy', 'underway', 'free'].map((answer) => `call answered ${answer}`),
    ...pairs(
      ['first call', 'later call'],
      rows.filter((row) => row !== 'prepared otherwise'),
    ),
  ],
  R6: [
    'new leader',
    'new leader with outcomes to send',
    'taken up',
    ...['committed', 'aborted', 'discard', 'expired', 'released', 'pending'].map((answer) => `answered ${answer}`),
    ...pairs(['inquiry with list', 'inquiry without list'], records),
  ],
  R7: ['lock time-out'],
  R8: [
    ...pairs(rows, ['committed', 'aborted', 'discard', 'expired', 'released', 'pending']),
    ...['effects-lost', 'committed-met-aborted', 'aborted-met-committed', 'other-branch-prepared'].map(
      (kind) => `hazard ${kind}`,
    ),
    'ignored aborted',
    'ignored discard',
    'rolled back without an outcome',
  ],
  R9: [
    ...['committed', 'aborted', 'read-only', 'conflict', 'expired', 'busy', 'underway', 'free'].map(
      (answer) => `answered ${answer}`,
    ),
    ...['read-only', 'written', 'refused'].map((answer) => `branch that is to end: ${answer}`),
    ...pairs(['alone'], ['nothing', 'open', 'committed', 'aborted']),
  ],
  R10: [
    ...['prepared', 'read-only'].map((vote) => `committed, a branch voted ${vote}`),
    ...['prepared', 'read-only', 'refused', 'unknown'].map((vote) => `aborted, a branch voted ${vote}`),
    'settled one',
    'settled many',
    ...pairs(['ack committed'], ['committed', 'settled committed', 'no record']),
    ...pairs(['ack aborted'], ['aborted', 'settled aborted', 'no record']),
  ],
  R11: ['epoch moved', 'horizon moved', 'records forgotten'],
  R12: ['refused below the floor', 'rows deleted', 'sweep answered forgotten', 'sweep answered kept'],
  R13: ['quarantined', 'recovered committed', 'recovered aborted'],
  R15: [
    'participant rejects a message',
    'replica drops a message',
    ...pairs(['add', 'promote', 'remove', 'lead'], ['leader', 'voter', 'learner', 'stranger']),
    'change made',
    ...refusals.map((why) => `change refused: ${why}`),
    'removed replica learns of it',
    'replica joins by a state image',
  ],
  R16: [
    ...pairs(['abort', 'resolve', 'retry'], records),
    ...pairs(['commit'], ['no record', 'committed']),
    ...['recorded', 'released', 'tried', 'nothing'].map((done) => `done ${done}`),
    ...['effects-lost', 'committed-met-aborted', 'aborted-met-committed', 'other-branch-prepared'].map(
      (kind) => `recorded ${kind}`,
    ),
    ...['committed', 'aborted'].map((outcome) => `operator's abort found ${outcome}`),
    ...['quarantined', 'failing', 'overdue'].map((kind) => `participant in trouble: ${kind}`),
    ...['quarantined', 'failing', 'overdue'].map((kind) => `leader shows trouble: ${kind}`),
    'leader alarms',
  ],
  R17: ['committed', 'committed with hazards', 'aborted', 'refused', 'read-only', 'expired'].map(
    (outcome) => `client got ${outcome}`,
  ),
  R30: ['call made', 'call undone'],
  R31: ['call passed on'],
  R34: ['stopped', 'undone', 'discarded'].map((how) => `call ${how} by an operator`),
  R37: ['held one decision', 'held several decisions'],
  R38: ['call waited', 'answered pending', 'answered committed'],
}

/** States that the seeds of CI may miss, and what leads to them. A long run may reach them. */
export const rareStates: Readonly<Record<string, string>> = {
  'R1 answered pending': 'two lists of one id, of which one only reads, at the same leader',
  'R1 decided again, otherwise':
    'a leader is deposed before its entry is committed, and the next one decides otherwise',
  'R2 vote busy × committed': 'a late vote of an instance that the call had not reached',
  'R2 vote refused × committed': 'a duplicate prepare is refused after the commit, before all have acknowledged',
  'R2 vote read-only × committed': 'a late vote',
  'R3 release × prepared otherwise': 'a late release',
  'R5 later call × prepared': 'a late copy of a call',
  'R5 later call × aborted': 'a late copy of a call',
  'R8 nothing × released': 'a forced rollback while the branch ends otherwise',
  'R8 open × expired': 'a late answer',
  'R8 prepared otherwise × expired': 'an answer about another list arrives late',
  'R8 open × released': 'the same, and the id is opened again',
  'R8 open × discard': 'a late answer',
  'R8 open × pending': 'a late answer',
  'R8 open × committed': 'a branch is opened again after a store lost it',
  'R8 nothing × discard': 'a late answer',
  'R8 prepared × released': 'a forced rollback of a branch in quarantine',
  'R8 prepared otherwise × released': 'the same under another list',
  'R8 prepared otherwise × discard': 'an answer about another list arrives late',
  'R8 prepared otherwise × pending': 'an answer about another list arrives late',
  'R8 prepared otherwise × aborted': 'two lists of one id',
  'R8 committed × discard': 'a late answer after a commit by hand',
  'R8 committed × released': 'a late answer after a commit by hand',
  'R8 aborted × committed': 'attacks/databases.test.ts: no random history writes a tombstone for a committed id',
  'R8 aborted × discard': 'a late answer',
  'R8 aborted × expired': 'a late answer: an abort is kept until its participant has acknowledged it',
  'R8 aborted × released': 'a late answer',
  'R8 hazard committed-met-aborted': 'as R8 aborted × committed',
  'R8 ignored aborted': 'two lists of one id',
  'R8 ignored discard': 'an answer about another list arrives late',
  'R9 answered conflict': 'attacks/lone.test.ts: clients send only one list unless they have a kept id',
  'R15 add × leader': 'a command to add a replica is replayed once that replica leads',
  'R15 lead × learner': 'only for a voter that was removed and added again since the command',
  'R15 change refused: silent': 'a replica that was added is promoted before it is started',
  'R15 change refused: too-many-voters': 'replicas are added and promoted, and none is removed',
  'R3 committed by operator': 'a group is lost when only a client has got the commit',
  'R13 recovered committed': 'the same, or only one participant has got it',
  'R16 commit × no record': 'as R3 committed by operator',
  'R16 commit × committed': 'the command for an unaccounted transaction is sent twice',
  'R16 recorded other-branch-prepared':
    'a store loses the branch that was counted, and another one of the id is prepared since',
  'R16 recorded committed-met-aborted': 'as R8 aborted × committed',
}
