import { type Catcher, inFile, type Mutant, test } from './mutant.ts'

function mutant(home: string, fault: string, code: string, replacement: string, catcher: Catcher): Mutant {
  return { fault: `R42: ${fault}`, package: home, code, replacement, caughtBy: [catcher] }
}

const cutOff = (title: string): Catcher => inFile('test/processes/outage/cut-off', title)
const limits = (title: string): Catcher => inFile('test/processes/outage/cut-off-limits', title)
const remoteCall = cutOff('aborts without a retry when it uses stock')

/** Local work during an outage of the servers. */
export const outageMutants: readonly Mutant[] = [
  mutant(
    'service',
    'the option is ignored',
    'link, options.duringOutage)',
    'link)',
    cutOff('commits in its own database'),
  ),
  mutant(
    'client',
    'a callback begins without the option',
    "if (duringOutage === 'local') context.localWork",
    'context.localWork',
    limits('without the option no callback begins, and the error names it'),
  ),
  mutant(
    'client',
    "the service's own database counts as remote",
    'participant === this.#own || !(this.isOutage',
    '!(this.isOutage',
    cutOff('commits in its own database'),
  ),
  mutant(
    'client',
    'a remote call waits for its whole budget',
    'isFirst ? context.localWork?.check(plan.id, participant) : undefined',
    'undefined',
    remoteCall,
  ),
  mutant(
    'client',
    'a setting waits for its whole budget',
    'if (outage !== undefined) this.#state.setRollbackOnly(outage)',
    '',
    cutOff('aborts without a retry when it uses a setting'),
  ),
  mutant(
    'client',
    'a remote transaction is retried during the outage',
    'error.reason.code === reasonCodes.unreachable && localWork?.isOutage',
    'false',
    remoteCall,
  ),
  mutant(
    'client',
    'a transaction with a kept id begins',
    'id === undefined && under === undefined &&',
    'under === undefined &&',
    cutOff('refuses beforehand a kept id'),
  ),
  mutant(
    'client',
    'a transaction under a lease begins',
    'id === undefined && under === undefined &&',
    'id === undefined &&',
    cutOff('refuses beforehand a lease'),
  ),
  mutant(
    'client',
    'a process that has never reached the group is admitted',
    ' && this.#availability.canWorkAlone()',
    '',
    cutOff('admits no transaction in a process that starts meanwhile'),
  ),
  mutant(
    'client',
    'transactions begin with an epoch that has expired',
    '!group.hasExpired &&',
    '',
    limits('stops once the floor has reached its epoch'),
  ),
  mutant(
    'client',
    'each transaction waits for the epoch of a silent group',
    "this.#isSilent = kind !== 'answered'",
    '',
    test('client/epochs', 'does not delay each transaction while the group is silent'),
  ),
  mutant(
    'cli',
    'store moved does not warn of instances that are cut off',
    '{cutOffWarning} Check',
    '{participant} Check',
    test('cli/store', 'warns of instances that are cut off (R42)'),
  ),
]
