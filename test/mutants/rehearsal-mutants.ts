import { type Mutant, test } from './mutant.ts'

const rehearsal = (name: string): Mutant['caughtBy'] => [test('testing/rehearsal', name)]
const withDatabases = (name: string): Mutant['caughtBy'] => [
  { kind: 'test', file: 'test/processes/rehearsal/faults.slow.test.ts', name },
]
const withWrappers = (name: string): Mutant['caughtBy'] => [
  { kind: 'test', file: 'test/processes/rehearsal/wrapped-pools.slow.test.ts', name },
]
const allScenes = rehearsal('the scenes commit and abort a transaction that the log decides')

/** Each scene of `rehearse` produces its moment, and reports what goes wrong in it. */
export const rehearsalMutants: readonly Mutant[] = [
  {
    fault: 'rehearse accepts a run that commits nothing',
    package: 'testing',
    code: 'if (!hasCommitted(gate)) throw new SceneFailure(findings.noTransaction, results)',
    replacement: '',
    caughtBy: rehearsal('a run that only reads fails the first scene, which ends the rehearsal'),
  },
  {
    fault: 'rehearse does not check the data after an abort',
    package: 'testing',
    code: 'await stage.check(results, findings.wrongAfterAbort)',
    replacement: '',
    caughtBy: rehearsal('assert names the scene, its usual causes and the error of check'),
  },
  {
    fault: 'rehearse accepts a run that hides its abort',
    package: 'testing',
    code: 'if (hasResolved(results) && !hasCommitted(gate)) throw',
    replacement: 'if (false) throw',
    caughtBy: rehearsal('a run that resolves although its transaction has aborted is reported'),
  },
  {
    fault: 'rehearse lets a one-phase commit through instead of aborting it',
    package: 'testing',
    code: 'return [...releases, { request, message: bare }]',
    replacement: 'return [{ request, message }]',
    caughtBy: rehearsal('the scenes commit and abort a one-phase commit'),
  },
  {
    fault: 'rehearse aborts an independent transaction inside the callback',
    package: 'testing',
    code: 'hasReturned && fate !== reason',
    replacement: 'fate !== reason',
    caughtBy: rehearsal('an independent transaction inside the callback is not the one that aborts'),
  },
  {
    fault: 'rehearse aborts for a reason that the application does not retry',
    package: 'testing',
    code: 'await playAborted(stage, runs, conflict)',
    replacement: 'await playAborted(stage, runs, finalAbort)',
    caughtBy: rehearsal('a caller with retry repeats its own callback, with a call to right'),
  },
  {
    fault: 'rehearse accepts a retry that fails',
    package: 'testing',
    code: 'if (!hasResolved(results)) throw new SceneFailure(findings.retryFails, results)',
    replacement: '',
    caughtBy: rehearsal('a run that is refused as a duplicate of its aborted attempt is reported'),
  },
  {
    fault: 'rehearse does not check the data after a retry',
    package: 'testing',
    code: 'await stage.check(results, findings.wrongAfterRetry)',
    replacement: '',
    caughtBy: allScenes,
  },
  {
    fault: 'rehearse does not hold the commits of overlapping runs',
    package: 'testing',
    code: 'if (this.#isHolding) this.#held.push(message)',
    replacement: 'if (false) this.#held.push(message)',
    caughtBy: rehearsal('commits wait for a slower run, whose check has a lock: false'),
  },
  {
    fault: 'rehearse aborts none of the overlapping runs',
    package: 'testing',
    code: '!isLate && aborts(position++)',
    replacement: 'false',
    caughtBy: allScenes,
  },
  {
    fault: 'rehearse accepts overlapping runs that all fail',
    package: 'testing',
    code: 'throw new SceneFailure(findings.noneCommits, results)',
    replacement: 'break',
    caughtBy: rehearsal('overlapping runs that all fail are reported'),
  },
  {
    fault: 'rehearse accepts a call in the context of another transaction if the data is right',
    package: 'testing',
    code: 'seen.size > 0',
    replacement: 'false',
    caughtBy: withDatabases('a shared queue is found even if it makes only some runs fail, and the data is right'),
  },
  {
    fault: 'rehearse accepts a check that returns false',
    package: 'testing',
    code: 'if (verdict === false) throw',
    replacement: 'if (false) throw',
    caughtBy: rehearsal('a check that returns false fails'),
  },
  {
    fault: 'rehearse fails code whose work after the commit is still running',
    package: 'testing',
    code: 'if (isLast) throw new SceneFailure',
    replacement: 'throw new SceneFailure',
    caughtBy: rehearsal('check is repeated until work that is not awaited has ended'),
  },
  {
    fault: 'rehearse misses a cache above the pool',
    package: 'testing',
    code: 'await stage.forbidCachedReads(results)',
    replacement: '',
    caughtBy: withWrappers('a cache above the pool of Drizzle is found'),
  },
  {
    fault: 'rehearse blames a wrapper of the pool for any lock timeout',
    package: 'testing',
    code: 'queuedPolls >= minQueuedPolls',
    replacement: 'queuedPolls >= 0',
    caughtBy: withWrappers('a lock timeout that the wrapper has not caused is no finding'),
  },
]
