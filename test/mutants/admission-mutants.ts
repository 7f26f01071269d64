import { attack, type Catcher, inFile, type Mutant, test } from './mutant.ts'

const burst = (name: string): Catcher => ({
  kind: 'test',
  file: 'test/simulation/bursts/burst-histories.test.ts',
  name,
})

const ring = (style: string): Catcher => burst(`in a ring of the style ${style}`)

/** The rules that keep transactions from deadlocking on the slots of instances, or from being refused needlessly. */
export const admissionMutants: readonly Mutant[] = [
  {
    fault: 'admission keeps no slot for higher ranks',
    package: 'participant',
    code: 'held >= total - (topRank - upTo)',
    replacement: 'held >= total',
    caughtBy: [ring('parallel')],
  },
  {
    fault: 'admission lets the share of an owner block its higher ranks',
    package: 'participant',
    code: ' || lacksFirstSlot(share)',
    replacement: '',
    caughtBy: [test('participant/ranks', 'the share of an owner does not keep its higher ranks from their slots')],
  },
  {
    fault: 'admission lets other owners overtake a higher rank without a slot',
    package: 'participant',
    code: 'lacksFirstSlot(share) ? 0 : ',
    replacement: '',
    caughtBy: [
      test('participant/ranks', 'the slots of an owner do not keep its higher rank waiting behind a busy owner'),
    ],
  },
  {
    fault: 'admission ignores the branches that parallel calls open during a wait',
    package: 'participant',
    code: 'otherBranches) <= waiting.queue.rank) return',
    replacement: 'otherBranches) >= 0) return',
    caughtBy: [attack('load', 'in opposite orders by parallel calls all commit')],
  },
  {
    fault: 'admission ignores the branches that a one-shot prepares during a wait',
    package: 'participant',
    code: 'this.#admission.promote(existing, message.otherBranches)',
    replacement: '',
    caughtBy: [attack('load', 'in opposite orders by submit all commit')],
  },
  {
    fault: 'the rank for admission rises only when the client repeats a call',
    package: 'client',
    code: 'if (n === 1) this.#announceRanks()',
    replacement: '',
    caughtBy: [burst('with parallel calls to services that have two instances each')],
  },
  {
    fault: 'the rank for admission rises only when the leader repeats a one-shot',
    package: 'coordinator',
    code: "announces ? [prepareAt(commit, branch, 'all')] : []",
    replacement: '[]',
    caughtBy: [
      test('coordinator/commit', 'no copy is sent while an instance runs it, and the query is repeated once a second'),
    ],
  },
  {
    fault: 'the rank for admission leaves out the branch of the callback',
    package: 'client',
    code: ' || this.own.branchOf(participant) !== undefined',
    replacement: '',
    caughtBy: [
      test('testing/admission-rank', 'while the branch of the callback is open has the rank 1 for admission (R7)'),
    ],
  },
  {
    fault: 'the rank for admission leaves out the branch of tx.local',
    package: 'client',
    code: ' || [...this.#waits].some(({ waiter }) => waiter === participant)',
    replacement: '',
    caughtBy: [
      test('testing/admission-rank', 'while the branch of tx.local is open has the rank 1 for admission (R7)'),
    ],
  },
  {
    fault: 'the client queue raises the rank for admission of a spare holder',
    package: 'client',
    code: 'call.hasSpareSlot && { spare: true }',
    replacement: 'call.hasSpareSlot && { otherBranches: call.countOpenBranches() + 1 }',
    caughtBy: [burst('with quiet routes and the capacities 8, 8 and 8')],
  },
  {
    fault: 'the client queue gives a lane the patience of its oldest waiter',
    package: 'client',
    code: 'Math.min(dueAtMs(oldest), lane.dueAtMs)',
    replacement: 'dueAtMs(oldest)',
    caughtBy: [inFile('test/simulation/overload/order-of-arrival', 'a more patient one of its lane is ahead of it')],
  },
  {
    fault: 'the client queue treats every lane as late',
    package: 'client',
    code: 'lane.isLate = neededMs > lateShare * budgetMs',
    replacement: 'lane.isLate = true',
    caughtBy: [inFile('test/simulation/overload/order-of-arrival', 'within two thirds of their budgets')],
  },
  {
    fault: 'the client queue lowers its limit after a timeout',
    package: 'client',
    code: "if (result === 'overloaded') this.#withheld",
    replacement: "if (result === 'overloaded' || result === 'too-slow') this.#withheld",
    caughtBy: [inFile('test/simulation/overload/slot-queue', 'do not lower an adapting limit')],
  },
]
