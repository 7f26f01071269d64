import { manyCopies } from '../../simulation/biases.ts'
import type { Overrides } from '../../simulation/history-config.ts'
import type { Catcher, Mutant } from '../mutant.ts'

/** Some histories of call chains. CI runs them without a mutant. */
function chains(from: number, count = 10, rates: Overrides = []): readonly Catcher[] {
  return [
    { kind: 'histories', simulator: 'test/simulation/simulate.ts', from, count, given: [['chains', 1], ...rates] },
  ]
}

/** Rules of call chains, each taken out. Random call trees catch these mutants. */
export const chainHistoryMutants: readonly Mutant[] = [
  {
    fault: 'C2, in call trees: the copy of a first call that has delegated last replaces the pinned one',
    package: 'client',
    code: 'const isSameInstance = instance === branch.opening.instance',
    replacement: `if (n === 1 && result.kind === 'relay' && token !== undefined) branch.opening = { instance, token }
  const isSameInstance = instance === branch.opening.instance`,
    caughtBy: chains(142),
  },
  {
    fault: 'C2, in call trees: the owner also makes the calls of a copy that is not pinned',
    package: 'client',
    code: 'const isSameInstance = instance === branch.opening.instance',
    replacement: `if (result.kind === 'relay') return { meaning: 'underway', effects: takeDelegation(delegations, result) }
  const isSameInstance = instance === branch.opening.instance`,
    caughtBy: chains(274, 1, manyCopies),
  },
  {
    fault: 'C2, in call trees: the owner takes the value of a copy that is not pinned',
    package: 'client',
    code: 'const isSameInstance = instance === branch.opening.instance',
    replacement: `if (n === 1 && result.kind === 'value' && token !== undefined) branch.opening = { instance, token }
  const isSameInstance = instance === branch.opening.instance`,
    caughtBy: chains(313, 1),
  },
  {
    fault: 'C3, in call trees: a repeated delegation is made again while its call is running',
    package: 'client',
    code: "return result === undefined ? [] : [{ kind: 'reply', k, result }]",
    replacement: "return result === undefined ? [{ kind: 'call', request }] : [{ kind: 'reply', k, result }]",
    caughtBy: chains(1),
  },
  {
    fault: 'C3, in call trees: a delegation that follows a gap is made, and the missing one never is',
    package: 'client',
    code: 'if (k === delegations.started + 1) {',
    replacement: 'if (k > delegations.started) {',
    caughtBy: chains(62, 1),
  },
  {
    fault: 'C3, in call trees: the owner does not store the result of a delegation',
    package: 'client',
    code: 'delegations.results.set(k, result)',
    replacement: '',
    caughtBy: chains(18),
  },
  {
    fault: 'C3, in call trees: a repeated call does not repeat its open delegations',
    package: 'participant',
    code: 'return repeatDelegations(call, { n, replyTo })',
    replacement: 'return []',
    caughtBy: chains(5),
  },
  {
    fault: 'C3, in call trees: the result of a delegation goes to the call that has waited longest',
    package: 'participant',
    code: `this.#waiting.get(k)?.(result)
    this.#waiting.delete(k)`,
    replacement: `const [oldest = k] = this.#waiting.keys()
    this.#waiting.get(oldest)?.(result)
    this.#waiting.delete(oldest)`,
    caughtBy: chains(6),
  },
  {
    fault: 'C4, in call trees: a transaction goes on without the branch of a delegated call that has failed',
    package: 'client',
    code: "return { kind: 'refused', reason, ...(response && { response }) }",
    replacement: `this.#state.branches.rollbackReason = undefined
      this.#state.branches.byParticipant.delete(participant)
      return { kind: 'refused', reason, ...(response && { response }) }`,
    caughtBy: chains(28),
  },
  {
    fault: 'C4, in call trees: a delegated call does not wait for its turn',
    package: 'client',
    code: '(previous) => this.#callAfter(previous, call, waiter)',
    replacement: '(previous) => this.#callAfter(call.caller ? undefined : previous, call, waiter)',
    caughtBy: chains(6),
  },
  {
    fault: 'C5, in call trees: a cycle of delegated calls waits for the budget',
    package: 'client',
    code: 'const waiter = call.caller ?? local',
    replacement: 'const waiter = local',
    caughtBy: chains(6),
  },
  {
    fault: 'C5, in call trees: a cycle through the callback of tx.local waits for the budget',
    package: 'client',
    code: 'const waiter = call.caller ?? local',
    replacement: 'const waiter = call.caller',
    caughtBy: chains(59, 2),
  },
  {
    fault: 'C5, in call trees: a call that has ended still counts as part of a cycle',
    package: 'client',
    code: 'if (edge !== undefined) this.#waits.delete(edge)',
    replacement: '',
    caughtBy: chains(82, 1),
  },
  {
    // The state machine of the branch checks this again, so the replacement also hides the delegations from it.
    fault: 'C6, in call trees: an operation may return while one of its delegations is open',
    package: 'participant',
    code: 'if (open !== undefined) throw leftRunningError(open.what)',
    replacement: 'if (open !== undefined) for (const call of this.#run.branch.branch.calls) delete call.delegations',
    caughtBy: chains(13),
  },
  {
    fault: 'C6, in call trees: an operation waits forever for a delegation of a branch that has ended',
    package: 'participant',
    code: "for (const k of this.#waiting.keys()) this.resume(k, { kind: 'refused', reason })",
    replacement: '',
    caughtBy: chains(3),
  },
  {
    fault: 'R32, in call trees: the afterCommit callback is lost without polling the journal',
    package: 'participant',
    code: 'this.#commitWatch.add(runner)',
    replacement: 'undefined',
    caughtBy: chains(417_880_518, 1),
  },
]
