import { inFile, type Mutant } from './mutant.ts'

const mutant = (fault: string, code: string, replacement: string, name: string): Mutant => ({
  fault: `the client queue ${fault}`,
  package: 'client',
  code,
  replacement,
  caughtBy: [{ kind: 'test', file: 'test/simulation/overload/overload.test.ts', name }],
})

const withId = 'never reports a refused transaction with an id as aborted, and replays a committed one'

/** The rules of the client's queue. */
export const queueMutants: readonly Mutant[] = [
  mutant('reports a transaction with an id as aborted', 'const error = plan.hasKeptId', 'const error = false', withId),
  mutant(
    'aborts a transaction with an id at its first call',
    'if (ticket.refusal !== undefined) throw ticket.error()',
    '',
    withId,
  ),
  mutant(
    'does not tell the instance about a spare slot',
    "this.hasSpareSlot = slot === 'spare'",
    '',
    'for a service do not delay a third',
  ),
  mutant(
    'ignores clients that leave',
    'claim.queue.noteLoss(claim, this.#context.world.clock.nowMs())',
    'void claim',
    'customers who leave and try again are served normally within 15 s',
  ),
  mutant(
    'holds a key during afterCommit',
    "this.#state.plan.ticket?.end('success')",
    '',
    'frees the key after an abort, and before afterCommit',
  ),
  mutant(
    'is the only limit whose refusals yield',
    'if (isRefusal(error)) await this.nextTurn()',
    '',
    'a refusal lets the event loop turn',
  ),
  {
    fault: 'the client queue makes a mixed lane wait before its callbacks',
    package: 'client',
    code: 'this.#mixedLanes.has(lane, this.#clock.nowMs())',
    replacement: 'false',
    caughtBy: [inFile('test/simulation/overload/busy-programs', 'pass a crowd that has their wrapper')],
  },
]
