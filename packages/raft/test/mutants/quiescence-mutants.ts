import { type Mutant, test } from '../../../../test/mutants/mutant.ts'

const scene = test('raft/transcripts', 'rest.txt')

/** Groups that have nothing to do. */
export const quiescenceMutants: readonly Mutant[] = [
  {
    fault: 'a leader pauses though some replica does not understand it',
    package: 'raft',
    code: '!mayRest || restMs',
    replacement: 'restMs',
    caughtBy: [test('raft/quiescence', 'heartbeats pause only if all replicas understand it')],
  },
  {
    fault: 'a leader pauses though a follower lacks something',
    package: 'raft',
    code: `    matchIndex === lastIndex &&
    silentMs`,
    replacement: '    silentMs',
    caughtBy: [test('raft/quiescence', 'does not pause before all replicas have the whole log')],
  },
  {
    fault: 'a leader pauses though a follower is silent',
    package: 'raft',
    code: 'silentMs < settings.electionTimeoutMinMs / 2 &&',
    replacement: '',
    caughtBy: [scene],
  },
  {
    fault: 'the silence of a pausing leader counts',
    package: 'raft',
    code: 'return elapsedMs - restedMs',
    replacement: 'return elapsedMs',
    caughtBy: [scene],
  },
  {
    fault: 'a leader pauses on though there is a request',
    package: 'raft',
    code: ': eventsThatNeedLeader.has(event.kind)',
    replacement: ': false',
    caughtBy: [test('raft/quiescence', 'is woken by a request for a read, and sends heartbeats as usual')],
  },
  {
    fault: 'a leader pauses on though another replica knows of no leader',
    package: 'raft',
    code: `event.message.kind !== 'heartbeatReply'`,
    replacement: 'false',
    caughtBy: [test('raft/quiescence', 'is woken by a replica without a leader')],
  },
  {
    fault: 'what happens during a pause is processed without the time that has passed',
    package: 'raft',
    code: 'if (this.#restMs > 0 && !this.#turnDue) this.#tick()',
    replacement: '',
    caughtBy: [test('raft/quiescence', 'whatever other messages arrive meanwhile')],
  },
]
