import { attack, type Mutant, test } from './mutant.ts'

const waits = (name: string): Mutant['caughtBy'] => [
  { kind: 'test', file: 'test/simulation/caller-waits.test.ts', name },
]
const misses = (how: string): Mutant['caughtBy'] => [attack('lease-commits', `missing a commit that returned ${how}`)]

/** A caller sees its own commit: after the default wait, in a replay, and under a lease (rule R21). */
export const callerWaitMutants: readonly Mutant[] = [
  {
    fault: 'caller waits: a signal drops the afterCommit callbacks at once',
    package: 'client',
    code: 'hasCallbacks: interactive.callbacks.needsOutcome,',
    replacement: '',
    caughtBy: [
      { kind: 'test', file: 'packages/client/test/commit.test.ts', name: 'runs them if the outcome follows soon' },
    ],
  },
  {
    fault: 'caller waits: a replay ignores wait',
    package: 'client',
    code: "if (wait === 'decided') return false",
    replacement: 'return false',
    caughtBy: waits('waits until the commit is applied'),
  },
  {
    fault: 'caller waits: the own process gets no more time',
    package: 'client',
    code: 'if (!isCommittingHere(id)) return false',
    replacement: 'return false',
    caughtBy: waits('continues while the own process is committing'),
  },
  {
    fault: 'caller waits: a database that is down delays the caller',
    package: 'participant',
    code: 'this.#retried.add(pending)',
    replacement: '',
    caughtBy: waits('is short if the own database is down'),
  },
  {
    fault: 'caller waits: a holder continues without its own commit',
    package: 'client',
    code: 'tracker.alwaysWait()',
    replacement: 'void 0',
    caughtBy: misses('unapplied'),
  },
  {
    fault: 'caller waits: a holder submits without its own commit',
    package: 'client',
    code: 'await waitBeforeSubmit(context, plan, list)',
    replacement: 'void 0',
    caughtBy: misses('unapplied'),
  },
  {
    fault: 'caller waits: a holder forgets a commit in doubt',
    package: 'client',
    code: 'if (isInDoubt(error)) context.leaseCommits.add(sealed)',
    replacement: '',
    caughtBy: misses('in doubt'),
  },
  {
    fault: 'caller waits: rehearse delays only the first branch',
    package: 'testing',
    code: 'branch < mostBranches',
    replacement: 'branch < 1',
    caughtBy: [test('testing/rehearsal', 'a late commit at right is only a warning')],
  },
]
