import { type Catcher, type Mutant, test } from '../mutant.ts'

/** The histories of deadlocks that CI runs without a mutant. */
const caughtBy: readonly Catcher[] = [
  { kind: 'histories', simulator: 'test/simulation/simulate.ts', from: 1, count: 40, given: [['deadlocks', 1]] },
]

/**
 * Rules of deadlock detection, each taken out. The comparison with the true wait-for graph catches most of these
 * mutants.
 */
export const deadlockMutants: readonly Mutant[] = [
  {
    fault: 'in simulated deadlocks: a cycle counts without a round that confirms it',
    package: 'coordinator',
    code: 'if (isConfirmed(cycle)) {',
    replacement: 'if (cycle.length > 0) {',
    caughtBy,
  },
  {
    fault: 'in simulated deadlocks: the oldest transaction of a cycle is the victim',
    package: 'coordinator',
    code: 'rank(edge) > rank(chosen)',
    replacement: 'rank(edge) < rank(chosen)',
    caughtBy,
  },
  {
    fault: 'in deadlocks: a session that is used again keeps the first owner that was reported',
    package: 'participant',
    code: 'const id = this.#source.ownerOf?.(session)',
    replacement: `const known = (globalThis.firstOwners ??= new WeakMap())
      if (!known.has(this)) known.set(this, new Map())
      const id = known.get(this).get(session) ?? this.#source.ownerOf?.(session)
      if (id !== undefined) known.get(this).set(session, id)`,
    caughtBy: [test('participant/wait-reporter', 'names the current owner of a session that is used again')],
  },
  {
    fault: 'in simulated deadlocks: a wait keeps its first holder when the lock passes to another one',
    package: 'coordinator',
    code: "'session' in blocker ? blocker.session : blocker.transaction",
    replacement: "''",
    caughtBy,
  },
  {
    fault: 'in simulated deadlocks: a victim is named with the token of another branch of its cycle',
    package: 'coordinator',
    code: 'const { token } = victim.link.wait',
    replacement: 'const { token } = cycle.find((edge) => edge !== victim).link.wait',
    caughtBy,
  },
  {
    fault: 'in simulated deadlocks: an instance keeps reporting when no branch waits',
    package: 'participant',
    code: 'if (waits.length === 0 && !isDue) return',
    replacement: '',
    caughtBy,
  },
  {
    fault: 'in deadlocks: the owner of a session counts without a round that confirms it',
    package: 'coordinator',
    code: '(link.owner === undefined ? [link] : [link, link.owner])',
    replacement: '[link]',
    caughtBy: [test('coordinator/wait-graph', 'closes no cycle if the session has passed to another transaction')],
  },
  {
    fault: 'in deadlocks: the leader breaks a cycle that its database would break',
    package: 'coordinator',
    code: 'if (isVisibleToStore(cycle)) return victim.waiter',
    replacement: '',
    caughtBy: [test('coordinator/wait-graph', 'is left to a database that sees all of it')],
  },
  {
    fault: 'in deadlocks: an instance rolls back a victim whose token is that of another branch',
    package: 'participant',
    code: 'const runner = this.#table.live(victim.id)',
    replacement: `const runner = this.#table.live(victim.id)
    victim = { ...victim, token: runner?.branch.token }`,
    caughtBy: [
      test('participant/wait-reporter', 'is spared if it is another branch of the transaction, or no longer waits'),
    ],
  },
]
