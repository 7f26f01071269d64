import type { Delegating } from './chain-operation.ts'
import { p, q, r } from './names.ts'
import type { Behavior } from './participant-state.ts'
import type { Plan } from './run.ts'
import type { Faults, Scenario } from './scenario.ts'

const none: Faults = { elections: 0, instanceCrashes: 0, lostBranches: 0 }
const oneElection: Faults = { ...none, elections: 1 }
const steady: Behavior = { prepares: ['prepared'], isSlow: false, openings: 1, dies: 'never', callsFail: false }
const atP = { ...steady, name: p, instances: 1 }
const atQ = { ...steady, name: q, instances: 1 }
const twiceAtP = { ...atP, openings: 2 }
const interactive: Plan = {
  participants: [p, q],
  calls: 1,
  isOneShot: false,
  mayAbort: false,
  timesOut: false,
  operation: 'work',
  isCareless: false,
  isUnderLease: false,
}
const patientAtP: Plan = { ...interactive, participants: [p] }
const impatient: Plan = { ...interactive, timesOut: true }
const oneShot: Plan = { ...interactive, calls: 0, isOneShot: true }
const plain: Omit<Scenario, 'name' | 'shows'> = {
  reaches: ['aborted, settled', 'committed, settled', 'returned committed', 'returned aborted'],
  mark: 'once',
  participants: [atP, atQ],
  runs: [interactive],
  faults: none,
  isCalled: true,
  deposedActs: true,
  mayStayUndecided: false,
  resends: false,
  mustEnd: 'never',
}

export const interactiveOnes: readonly Scenario[] = [
  {
    ...plain,
    name: 'calls',
    shows: 'two calls each, one by one; a call may fail, and the client give up, while another one runs',
    reaches: ['committed, settled', 'returned committed', 'returned gave up'],
    participants: [{ ...atP, callsFail: true, isSlow: true }, atQ],
    runs: [{ ...impatient, calls: 2 }],
    isCalled: false,
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'opened twice',
    shows: 'two instances get the same first call, and the client knows one of both branches',
    reaches: ['committed, settled', 'returned committed', 'returned gave up'],
    participants: [{ ...atP, instances: 2, openings: 2 }, atQ],
    runs: [impatient],
    isCalled: false,
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'a call too many',
    shows: 'a call that the client did not wait for runs before or after the branch is asked to prepare',
    reaches: ['aborted, settled', 'committed, settled'],
    participants: [{ ...atP, isSlow: true }, atQ],
    runs: [{ ...interactive, isCareless: true }],
  },
  {
    ...plain,
    name: 'commit',
    shows: 'the leader is deposed at any moment, and goes on acting; whatever dies, it ends without the client',
    faults: oneElection,
    mustEnd: 'without its clients',
  },
  {
    ...plain,
    name: 'abort',
    shows: 'the client requests commit and abort of the same list, at any leader',
    runs: [{ ...interactive, mayAbort: true }],
    faults: oneElection,
  },
  {
    ...plain,
    name: 'refusal',
    shows: 'a branch takes its time to prepare, and may refuse',
    participants: [{ ...atP, prepares: ['prepared', 'refused'], isSlow: true }, atQ],
    faults: oneElection,
  },
  {
    ...plain,
    name: 'uncertain',
    shows: 'the answer of the database to prepare is lost',
    participants: [{ ...atP, prepares: ['uncertain', 'uncertain, not prepared'] }, atQ],
    runs: [impatient],
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'undecided',
    shows: 'a leader does not learn what became of its proposal, and begins again while that may still be applied',
    runs: [{ ...interactive, mayAbort: true }],
    mayStayUndecided: true,
  },
  {
    ...plain,
    name: 'lost list',
    shows: 'another leader and another instance know nothing, and only the database holds the branch',
    reaches: ['aborted, settled', 'committed, settled'],
    mark: 'kept',
    participants: [{ ...atP, dies: 'once prepared' }],
    runs: [patientAtP],
    faults: { ...oneElection, instanceCrashes: 1 },
    deposedActs: false,
    mustEnd: 'without its clients',
  },
  {
    ...plain,
    name: 'instance gone',
    shows:
      'an instance dies at any moment, another one starts; prepares and outcomes find no receiver, and go to any instance',
    participants: [{ ...atP, dies: 'at any time' }, atQ],
    faults: { ...none, instanceCrashes: 1 },
  },
  {
    ...plain,
    name: 'read-only branch',
    shows: 'one branch wrote nothing, and receives no outcome',
    participants: [atP, { ...atQ, prepares: ['read-only'] }],
    faults: oneElection,
  },
  {
    ...plain,
    name: 'only read',
    shows: 'no branch wrote anything, and nothing is logged',
    reaches: ['returned read-only'],
    participants: [
      { ...atP, prepares: ['read-only'] },
      { ...atQ, prepares: ['read-only'] },
    ],
    faults: oneElection,
  },
  {
    ...plain,
    name: 'lost branch',
    shows: 'a database loses a prepared branch: it is never settled in silence',
    reaches: ['committed', 'returned committed with hazards'],
    faults: { ...none, lostBranches: 1 },
  },
]

const impatientAtP: Plan = { ...patientAtP, timesOut: true }
const unsureAtP: Scenario['participants'][number] = {
  ...twiceAtP,
  prepares: ['prepared', 'refused', 'uncertain', 'uncertain, not prepared'],
  isSlow: true,
  dies: 'at any time',
}

const asking: Plan = { ...interactive, shortPath: true }

/** The owner asks for the votes, and the branches report to it (rules R35, R36). */
export const shortPaths: readonly Scenario[] = [
  {
    ...plain,
    name: 'asked',
    shows:
      'the owner asks for the votes, its request may never arrive, and the leader is deposed; it ends without the client',
    runs: [asking],
    faults: oneElection,
    mustEnd: 'without its clients',
  },
  {
    ...plain,
    name: 'asked, and aborted',
    shows: 'the owner requests the abort while its seals are on their way, and a branch may refuse',
    participants: [{ ...atP, prepares: ['prepared', 'refused'], isSlow: true }, atQ],
    runs: [{ ...asking, mayAbort: true }],
  },
  {
    ...plain,
    name: 'asked, instance gone',
    shows: 'an instance dies before or after its seal',
    participants: [{ ...atP, dies: 'at any time' }, atQ],
    runs: [asking],
    faults: { ...none, instanceCrashes: 1 },
  },
  {
    ...plain,
    name: 'asked, out of time',
    shows: 'the client gives up at any moment, and a branch may turn out to have only read',
    reaches: ['committed, settled', 'returned committed', 'returned gave up', 'returned in doubt'],
    participants: [atP, { ...atQ, prepares: ['prepared', 'read-only'] }],
    runs: [{ ...asking, timesOut: true }],
    isCalled: false,
  },
  {
    ...plain,
    name: 'asked twice',
    shows: 'two runs of one kept id send their seals to the same participant',
    reaches: ['committed, settled', 'returned committed', 'returned replayed'],
    mark: 'kept',
    participants: [twiceAtP],
    runs: [
      { ...asking, participants: [p] },
      { ...asking, participants: [p] },
    ],
    isCalled: false,
  },
  {
    ...plain,
    name: 'asked, old leader',
    shows: 'a leader that ignores the short path asks for the votes as well',
    runs: [{ ...interactive, shortPath: 'ignored by the leader' }],
    mustEnd: 'without its clients',
  },
]

export const loneOnes: readonly Scenario[] = [
  {
    ...plain,
    name: 'lone',
    shows: 'a participant decides by its own row, and may die, or lose the answer of its database, at any moment',
    reaches: ['returned committed', 'returned aborted', 'returned in doubt'],
    participants: [unsureAtP],
    runs: [impatientAtP],
    isCalled: false,
    faults: { ...none, instanceCrashes: 1 },
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'lone one-shot',
    shows: 'a one-shot in one phase reaches two instances, again and again: it takes effect once',
    reaches: ['returned committed', 'returned aborted', 'returned in doubt'],
    participants: [{ ...unsureAtP, instances: 2 }],
    runs: [{ ...impatientAtP, calls: 0, isOneShot: true }],
    isCalled: false,
    faults: { ...none, instanceCrashes: 1 },
    mustEnd: 'with its clients',
  },
]

const readsOrWrites: Behavior = { ...steady, calls: ['reads', 'writes', 'writes unseen'] }

export const oneWriters: readonly Scenario[] = [
  {
    ...plain,
    name: 'one writer',
    shows: 'each branch reads or writes: those that only read end first, and if one is left its participant decides',
    reaches: ['committed, settled', 'returned committed', 'returned read-only', 'returned aborted', 'returned gave up'],
    participants: [
      { ...atP, ...readsOrWrites },
      { ...atQ, ...readsOrWrites },
    ],
    runs: [impatient],
    isCalled: false,
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'one writer of three',
    shows: 'two branches end before the third one, or one before two that the log decides',
    reaches: ['committed, settled', 'returned committed', 'returned read-only', 'returned aborted', 'returned gave up'],
    participants: [
      { ...atP, ...readsOrWrites, calls: ['reads', 'writes unseen'] },
      { ...atQ, ...readsOrWrites, calls: ['reads', 'writes unseen'] },
      { ...steady, name: r, instances: 1, calls: ['reads', 'writes'] },
    ],
    runs: [{ ...impatient, participants: [p, q, r] }],
    isCalled: false,
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'one writer, two leaders',
    shows: 'both may have written, and the leader is deposed once the log decides',
    reaches: ['committed, settled', 'returned committed', 'returned read-only', 'returned aborted', 'returned gave up'],
    participants: [
      { ...atP, calls: ['reads', 'writes unseen'] },
      { ...atQ, calls: ['reads', 'writes'] },
    ],
    runs: [impatient],
    isCalled: false,
    faults: oneElection,
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'one writer, instance gone',
    shows: 'the instance of the reader or of the writer dies at any moment, and another one finds nothing',
    reaches: ['returned committed', 'returned aborted', 'returned gave up', 'returned in doubt'],
    participants: [
      { ...atP, calls: ['reads'], dies: 'at any time', isSlow: true },
      { ...atQ, calls: ['writes'], dies: 'at any time', isSlow: true },
    ],
    runs: [impatient],
    isCalled: false,
    faults: { ...none, instanceCrashes: 1 },
  },
]

export const oneShots: readonly Scenario[] = [
  {
    ...plain,
    name: 'one-shot',
    shows: 'operations travel with prepare, and the leader is deposed at any moment',
    reaches: ['aborted, settled', 'committed, settled'],
    runs: [oneShot],
    isCalled: false,
    faults: oneElection,
  },
  {
    ...plain,
    name: 'one-shot, two instances',
    shows: 'prepare reaches two instances, again and again: it takes effect once',
    reaches: ['aborted, settled', 'committed, settled'],
    participants: [{ ...atP, instances: 2, openings: 2 }, atQ],
    runs: [oneShot],
    isCalled: false,
    resends: true,
  },
  {
    ...plain,
    name: 'read or written',
    shows: 'a one-shot that only read, and writes when it is executed again, by another instance',
    reaches: ['aborted, settled', 'committed, settled'],
    participants: [
      { ...atP, instances: 2, openings: 2, prepares: ['read-only', 'prepared'] },
      { ...atQ, prepares: ['read-only'] },
    ],
    runs: [oneShot],
    isCalled: false,
  },
]

export const underLeases: readonly Scenario[] = [
  {
    ...plain,
    name: 'under a lease',
    shows: 'the lock of the client passes on at any moment, and the leader is deposed',
    participants: [atP],
    runs: [{ ...patientAtP, isUnderLease: true }],
    faults: oneElection,
    mustEnd: 'without its clients',
  },
  {
    ...plain,
    name: 'one-shot under a lease',
    shows: 'operations and log operations travel together, and the lock passes on at any moment',
    reaches: ['aborted, settled', 'committed, settled'],
    participants: [atP],
    runs: [{ ...oneShot, participants: [p], isUnderLease: true }],
    isCalled: false,
    faults: oneElection,
  },
]

export const overlapping: readonly Scenario[] = [
  {
    ...plain,
    name: 'two lists',
    shows: 'two sealed lists of one id share their participants (rule R4)',
    reaches: ['aborted, settled', 'committed, settled'],
    participants: [twiceAtP, atQ],
    runs: [oneShot, { ...oneShot, operation: 'other work' }],
    isCalled: false,
  },
  {
    ...plain,
    name: 'two lists, two leaders',
    shows: 'two lists of one kept id at the same participant, and another leader',
    reaches: ['aborted, settled', 'committed, settled', 'returned replayed'],
    mark: 'kept',
    participants: [twiceAtP],
    runs: [
      { ...oneShot, participants: [p] },
      { ...oneShot, participants: [p], operation: 'other work' },
    ],
    isCalled: false,
    faults: oneElection,
  },
  {
    ...plain,
    name: 'reruns',
    shows: 'two runs of one kept id overlap, and may be given up: paid once (rule R17)',
    reaches: ['committed, settled', 'returned committed', 'returned replayed', 'returned in doubt'],
    mark: 'kept',
    participants: [twiceAtP],
    runs: [patientAtP, impatientAtP],
    isCalled: false,
    faults: oneElection,
    deposedActs: false,
  },
]

export const deferring: readonly Scenario[] = [
  {
    ...plain,
    name: 'deferred call',
    shows: 'two instances run a deferred call, and one may die at any moment: it takes effect once, or is undone',
    reaches: ['returned committed', 'the call has run', 'the call was compensated', 'the call has failed'],
    participants: [{ ...atP, instances: 2, dies: 'at any time', handles: 'defers' }],
    runs: [impatientAtP],
    faults: { ...none, instanceCrashes: 1 },
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'deferred call, sent with the commit',
    shows: 'the last call of a branch comes with the commit request, which may be doubled, lost or late, and may fail',
    reaches: ['returned committed', 'returned aborted', 'returned in doubt', 'the call has run'],
    participants: [{ ...unsureAtP, callsFail: true, handles: 'defers' }],
    runs: [{ ...impatientAtP, calls: 2, defers: true }],
    isCalled: false,
    faults: { ...none, instanceCrashes: 1 },
    mustEnd: 'with its clients',
  },
  {
    ...plain,
    name: 'deferred call, two participants',
    shows: 'a call of a transaction that may abort runs only if that transaction commits',
    reaches: ['committed, settled', 'aborted, settled', 'the call has run'],
    participants: [
      { ...atP, handles: 'defers' },
      { ...atQ, prepares: ['prepared', 'refused'] },
    ],
    mustEnd: 'without its clients',
  },
  {
    ...plain,
    name: 'passed call',
    shows: 'a call leaves a database as it comes to another one, unless other transactions or an operator are faster',
    reaches: [
      'committed, settled',
      'aborted, settled',
      'returned gave up',
      'the call has run',
      'the call was compensated',
      'the call has failed',
      'another transaction has passed the call on',
    ],
    participants: [
      { ...atP, handles: 'passes on', dies: 'once prepared' },
      { ...atQ, handles: 'defers', prepares: ['prepared', 'refused'] },
    ],
    runs: [impatient],
    isCalled: false,
    faults: { ...none, instanceCrashes: 1 },
    mustEnd: 'with its clients',
  },
]

/**
 * `p` only reads in most chains. Then `q` commits in one phase, which has far fewer states than a commit in the log.
 */
const callsQ = (...ways: Delegating['ways']): Scenario['participants'][number] => ({
  ...atP,
  calls: ['reads'],
  delegations: { to: q, ways },
})
const writesAtQ: Scenario['participants'][number] = { ...atQ, calls: ['writes'] }
const delegating: Plan = { ...patientAtP, relays: true }
const chain: Omit<Scenario, 'name' | 'shows' | 'participants'> = {
  ...plain,
  reaches: ['returned committed', 'returned gave up', 'committed delegated calls: 1'],
  runs: [delegating],
  isCalled: false,
  mustEnd: 'with its clients',
}

export const chains: readonly Scenario[] = [
  {
    ...chain,
    name: 'chain',
    shows: 'an operation calls another participant once or twice, that call may fail, and the log decides',
    reaches: [...chain.reaches, 'committed delegated calls: 2', 'committed, settled', 'aborted, settled'],
    participants: [
      { ...atP, delegations: { to: q, ways: ['calls once', 'calls twice in turn', 'calls twice at once'] } },
      { ...atQ, callsFail: true },
    ],
    runs: [{ ...delegating, timesOut: true }],
  },
  {
    ...chain,
    name: 'chain, two copies',
    shows:
      'two instances run copies of the first call, and each may delegate: only the calls of one copy are committed',
    reaches: [...chain.reaches, 'committed one of two copies that delegated', 'committed delegated calls: 2'],
    participants: [
      { ...callsQ('makes no call', 'calls once', 'calls twice at once'), instances: 2, openings: 2 },
      writesAtQ,
    ],
  },
  {
    ...chain,
    name: 'chain, copy released',
    shows: 'the owner releases the copy that it has not pinned, and its refusal does not abort the transaction',
    reaches: ['returned committed'],
    participants: [
      { ...callsQ('calls once'), instances: 2, openings: 2, neverTimesOut: true },
      { ...writesAtQ, neverTimesOut: true },
    ],
    mustCommit: true,
    mustEnd: 'never',
  },
  {
    ...chain,
    name: 'chain, branch forgotten',
    shows: 'an instance forgets the branch that has delegated, and opens another one for a copy of the first call',
    participants: [
      { ...callsQ('makes no call', 'calls once', 'calls twice at once'), openings: 2, forgets: true },
      writesAtQ,
    ],
    runs: [{ ...delegating, timesOut: true }],
  },
  {
    ...chain,
    name: 'chain, instance gone',
    shows:
      'the instance that delegates, or the one that it calls, dies at any moment, and another one runs the call again',
    participants: [
      { ...callsQ('calls once'), openings: 2, dies: 'at any time' },
      { ...writesAtQ, openings: 2, dies: 'at any time' },
    ],
    faults: { ...none, instanceCrashes: 1 },
    mustEnd: 'never',
  },
  {
    ...chain,
    name: 'chain, repeated',
    shows:
      'each delegation and each result is lost once and nothing times out, so only their repetitions lead to the commit',
    reaches: ['returned committed', 'committed delegated calls: 2'],
    participants: [
      { ...callsQ('calls twice in turn', 'calls twice at once'), losesFirstDelegations: true, neverTimesOut: true },
      { ...writesAtQ, neverTimesOut: true },
    ],
    runs: [{ ...delegating, relays: 'first results lost' }],
    mustCommit: true,
  },
  {
    ...chain,
    name: 'chain, not awaited',
    shows: 'an operation returns before its call has a result, or makes the call afterwards',
    reaches: [...chain.reaches, 'committed delegated calls: 0'],
    participants: [callsQ('does not await its call', 'calls after it has returned'), writesAtQ],
  },
  {
    ...chain,
    name: 'chain, diamond',
    shows: 'the owner calls both participants twice, and each call to the first one also calls the second one',
    reaches: ['returned committed', 'committed delegated calls: 2'],
    participants: [callsQ('calls once'), writesAtQ],
    runs: [{ ...delegating, participants: [p, q], calls: 2 }],
  },
]

/** Small enough that all of them together are searched whenever the tests run. */
export const scenarios: readonly Scenario[] = [
  ...interactiveOnes,
  ...shortPaths,
  ...loneOnes,
  ...oneWriters,
  ...oneShots,
  ...underLeases,
  ...overlapping,
  ...deferring,
  ...chains,
]

/** Minutes, and gigabytes, each. */
export const largeScenarios: readonly Scenario[] = [
  {
    ...plain,
    name: 'two lists, two instances',
    shows: 'the second list reaches an instance that remembers nothing of the first one',
    reaches: ['aborted, settled', 'committed, settled', 'returned replayed'],
    mark: 'kept',
    participants: [{ ...atP, instances: 2, openings: 1 }],
    runs: [
      { ...oneShot, participants: [p] },
      { ...oneShot, participants: [p], operation: 'other work' },
    ],
    faults: oneElection,
    deposedActs: false,
  },
  {
    ...plain,
    name: 'commit, three terms',
    shows: 'the first leader leads again',
    faults: { ...none, elections: 2 },
    mustEnd: 'without its clients',
  },
  {
    ...plain,
    name: 'instances',
    shows: 'two instances, of which one may die, and everything is sent again',
    participants: [{ ...atP, instances: 2, openings: 2, dies: 'at any time' }, atQ],
    faults: { ...none, instanceCrashes: 1 },
    resends: true,
  },
  {
    ...plain,
    name: 'two lists, one branch shared',
    shows: 'two lists of one kept id, one branch shared, and another leader',
    mark: 'kept',
    participants: [twiceAtP, atQ],
    runs: [oneShot, { ...oneShot, participants: [p], operation: 'other work' }],
    isCalled: false,
    faults: oneElection,
  },
  {
    ...plain,
    name: 'reruns, two participants',
    shows: 'two runs of one kept id overlap at two participants',
    mark: 'kept',
    participants: [twiceAtP, { ...atQ, openings: 2 }],
    runs: [interactive, interactive],
    isCalled: false,
  },
  {
    ...chain,
    name: 'chain, two writers',
    shows: 'two copies of the first call delegate, an instance may forget its copy, and the log decides',
    participants: [
      {
        ...atP,
        instances: 2,
        openings: 2,
        forgets: true,
        delegations: { to: q, ways: ['calls once', 'calls twice at once'] },
      },
      atQ,
    ],
    mustEnd: 'never',
  },
  {
    ...chain,
    name: 'chain of three',
    shows: 'p calls q, which calls r, and the first calls of p and q have two copies each',
    participants: [
      { ...callsQ('calls once'), instances: 2, openings: 2 },
      {
        ...atQ,
        calls: ['reads'],
        instances: 2,
        openings: 2,
        delegations: { to: r, ways: ['calls once', 'calls twice at once'] },
      },
      { ...writesAtQ, name: r },
    ],
  },
]
