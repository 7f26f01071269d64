import { histories } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const caughtBy = [histories('jobs that hang, fail or have no handler beside healthy ones')]

/** Operations are isolated from each other, and no failure of a job is silent. The simulator catches each of these. */
export const jobQueueMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R32',
    fault: 'job queues: hanging jobs take the slots that are reserved for other operations',
    package: 'participant',
    code: '(running === 0 ? slots : shared)',
    replacement: 'slots',
    caughtBy,
  },
  {
    rule: 'R32',
    fault: 'job queues: a failed attempt produces no event unless its handler threw',
    package: 'participant',
    code: "if (result.kind === 'failed') {",
    replacement: "if (result.kind === 'failed' && this.#thrown !== undefined) {",
    caughtBy,
  },
  {
    rule: 'R32',
    fault: 'job queues: an interrupted attempt produces no event',
    package: 'participant',
    code: "if (wasInterrupted) this.#report('interrupted'",
    replacement: "if (false) this.#report('interrupted'",
    caughtBy,
  },
  {
    rule: 'R32',
    fault: 'job queues: a handler always receives attempt 1',
    package: 'participant',
    code: 'attempt: this.#job.attempts === 1 ? 1 : this.#number,',
    replacement: 'attempt: 1,',
    caughtBy,
  },
]
