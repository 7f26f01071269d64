import { type Mutant, test } from './mutant.ts'

/** A test of call chains on a NATS server with restricted users. */
function restricted(name: string): Mutant['caughtBy'] {
  return [{ kind: 'test', file: 'test/processes/security/chain.timed.test.ts', name }]
}

/** What NATS permissions allow in a call chain. */
export const permissionMutants: readonly Mutant[] = [
  {
    fault: 'a client that --calls restricts may call every participant',
    package: 'protocol',
    code: '[...calls, probe]',
    replacement: '[any]',
    caughtBy: restricted('a chain of operations aborts with the subject that its owner may not publish on'),
  },
  {
    fault: 'a client that --calls restricts warns of missing permissions at every start',
    package: 'protocol',
    code: '[...calls, probe]',
    replacement: 'calls',
    caughtBy: restricted('does not warn of missing permissions when it connects'),
  },
  {
    fault: 'a client whose name is misspelled in --calls stays unrestricted',
    package: 'cli',
    code: "check(client, clients, '--clients')",
    replacement: '',
    caughtBy: [test('cli/restricted-clients', 'odrers=stock is a usage error')],
  },
  {
    fault: 'a client that --calls does not restrict may answer the delegated calls of another owner',
    package: 'participant',
    code: 'parseId(message.id).owner !== owner',
    replacement: "type !== 'relayed' && parseId(message.id).owner !== owner",
    caughtBy: restricted('only the owner of a transaction can send the result of a delegated call'),
  },
]
