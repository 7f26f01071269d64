import { attack, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** The leader holds decisions, and nothing overtakes them (rule R37). */
export const batchMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R11',
    fault: 'the entry that moves the horizon overtakes a held decision',
    package: 'coordinator',
    code: 'batch.release()\n      return instrumentation',
    replacement: 'return instrumentation',
    caughtBy: [attack('batches', 'the horizon does not overtake a held decision')],
  },
  {
    rule: 'R37',
    fault: 'a leadership check overtakes a held decision',
    package: 'coordinator',
    code: 'batch.release()\n      replica.confirmLeadership()',
    replacement: 'replica.confirmLeadership()',
    caughtBy: [test('coordinator/decision-batch', 'is proposed before a leadership check')],
  },
  {
    rule: 'R37',
    fault: 'a transfer of leadership overtakes a held decision',
    package: 'coordinator',
    code: 'context.batch.release()\n  carryOut(',
    replacement: 'carryOut(',
    caughtBy: [test('coordinator/decision-batch', 'is proposed before leadership is transferred')],
  },
  {
    rule: 'R37',
    fault: 'a leader that shuts down drops a held decision',
    package: 'coordinator',
    code: 'this.#leader?.releaseBatch()',
    replacement: '',
    caughtBy: [attack('batches', 'a leader that shuts down completes its held decisions')],
  },
  {
    rule: 'R37',
    fault: 'a deposed leader proposes a held decision',
    package: 'coordinator',
    code: 'this.#context.batch.stop()',
    replacement: '',
    caughtBy: [test('coordinator/decision-batch', 'is dropped when leadership is lost')],
  },
  {
    rule: 'R37',
    fault: 'a held decision waits for one-shots that need its locks',
    package: 'coordinator',
    code: ' && !waiter.oneShot) this.#context.batch',
    replacement: ') this.#context.batch',
    caughtBy: [test('coordinator/decision-batch', 'which all collect votes while they wait')],
  },
]
