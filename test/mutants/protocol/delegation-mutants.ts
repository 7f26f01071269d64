import { test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const ofOwner = (name: string) => [test('client/delegations', name)]
const ofBranch = (name: string) => [test('participant/branch-delegations', name)]
const ofInbound = (name: string) => [test('participant/inbound-delegated', name)]
const ofSizes = (what: string, bytes: number) => [
  test('protocol/message-sizes', `${what} may have ${bytes} bytes, and no more`),
]

/**
 * The cores and messages of call chains, as far as the model cannot see a fault. The others are in
 * test/protocol/model-mutants.ts.
 */
export const delegationMutants: readonly ProtocolMutant[] = [
  {
    rule: 'C1',
    fault: 'delegation: an operation that has returned delegates while its branch is checked for writes',
    package: 'participant',
    code: 'n === started && call?.result === undefined ?',
    replacement: 'n === started ?',
    caughtBy: ofBranch('is refused while the branch is checked for writes'),
  },
  {
    rule: 'C2',
    fault: 'delegation: the owner does not learn of a pinned opening, and releases it as a stray one',
    package: 'client',
    code: `{ kind: 'pinned', opening: branch.opening }, `,
    replacement: '',
    caughtBy: ofOwner('is pinned by its first delegation, before the delegated call is made'),
  },
  {
    rule: 'C2',
    fault: 'delegation: a copy that is not pinned keeps its locks',
    package: 'client',
    code: `token === undefined ? [] : [{ kind: 'release', opening: { instance, token } }]`,
    replacement: '[]',
    caughtBy: ofOwner('a copy at another instance is released on its reply relay'),
  },
  {
    rule: 'C2',
    fault: 'delegation: the owner goes on waiting for a pinned opening that its instance has lost',
    package: 'client',
    code: `isSameInstance ? 'lost' : 'ignored'`,
    replacement: `'ignored'`,
    caughtBy: ofOwner('the reply relay of a new opening at that instance fails the call'),
  },
  {
    rule: 'C2',
    fault: 'delegation: another instance without a branch can refuse a pinned call',
    package: 'client',
    code: '(isSameInstance && token === undefined)',
    replacement: 'token === undefined',
    caughtBy: ofOwner('a refusal of another instance that has opened no branch is ignored'),
  },
  {
    rule: 'C3',
    fault: 'delegation: the owner keeps results that the instance has confirmed',
    package: 'client',
    code: 'if (stored <= confirmed) delegations.results.delete(stored)',
    replacement: 'void stored',
    caughtBy: ofOwner('deletes the stored results that it confirms, and no others'),
  },
  {
    rule: 'C3',
    fault: 'delegation: an instance confirms no result',
    package: 'participant',
    code: `({ kind: 'relay', confirmed, ...delegation })`,
    replacement: `({ kind: 'relay', confirmed: 0, ...delegation })`,
    caughtBy: ofBranch('confirm the results before the oldest open delegation, and no later ones'),
  },
  {
    rule: 'C3',
    fault: 'delegation: all open delegations are sent, without a window',
    package: 'participant',
    code: 'k >= from && k <= confirmed + delegationWindow',
    replacement: 'k >= from',
    caughtBy: ofBranch('are sent and repeated up to 32 from the oldest one'),
  },
  {
    rule: 'C3',
    fault: 'delegation: each repetition sends 32 delegations, however large they are',
    package: 'participant',
    code: ' && bytes <= delegationWindowBytes',
    replacement: '',
    caughtBy: ofBranch('are sent and repeated up to 1 MiB of arguments'),
  },
  {
    rule: 'C3',
    fault: 'delegation: those beyond the window wait for the next repetition of the call',
    package: 'participant',
    code: 'return delegationsToSend(open, firstUnsent)',
    replacement: 'return []',
    caughtBy: ofBranch('that have waited are sent once, when the oldest one has its result'),
  },
  {
    rule: 'C3',
    fault: 'delegation: the question to all instances repeats no delegation',
    package: 'participant',
    code: ', ...repeatDelegations(branch.calls[0], event.call)]',
    replacement: ']',
    caughtBy: ofBranch('are repeated when all instances are asked for the call'),
  },
  {
    rule: 'C6',
    fault: 'delegation: an operation may return with one open delegation',
    package: 'participant',
    code: 'call.delegations.length > 0',
    replacement: 'call.delegations.length > 1',
    caughtBy: ofBranch('ends its branch if a delegation is open'),
  },
  {
    rule: 'C7',
    fault: 'delegation: a delegated call reaches its branch as a call of the owner',
    package: 'participant',
    code: '...(via && { caller: via.caller }),',
    replacement: '',
    caughtBy: ofInbound('with its own operation, its caller and the metadata (C7)'),
  },
  {
    rule: 'R15',
    fault: "delegation: a client sends a result to another owner's transaction",
    package: 'participant',
    code: 'if (parseId(message.id).owner !== owner) return refuse(',
    replacement: `if (type !== 'relayed' && parseId(message.id).owner !== owner) return refuse(`,
    caughtBy: ofInbound('is rejected from another owner'),
  },
  {
    rule: 'R15',
    fault: 'delegation: a result is taken on any subject',
    package: 'participant',
    code: `audience === 'instance' ? { kind: 'relayed', message }`,
    replacement: `true ? { kind: 'relayed', message }`,
    caughtBy: ofInbound('is rejected on the subject for all instances'),
  },
  {
    rule: 'H2',
    fault: 'delegation: an error response leaves its branch open',
    package: 'participant',
    code: 'return [...fail(branch, result.reason), ...responses]',
    replacement: 'return responses',
    caughtBy: ofBranch('ends the branch, and is sent with the refusal'),
  },
  {
    rule: 'H2',
    fault: 'delegation: a refusal lacks its error response',
    package: 'participant',
    code: `if (result.kind === 'refused' && result.response !== undefined) {`,
    replacement: 'if (false) {',
    caughtBy: ofBranch('ends the branch, and is sent with the refusal'),
  },
  {
    rule: 'H7',
    fault: 'delegation: the arguments of any call may be as large as an HTTP request',
    package: 'protocol',
    code: 'checkArguments(context, (message.serializable ?? message.via ?? message).operation, message.args)',
    replacement: '',
    caughtBy: ofSizes('the arguments of a call', 65_536),
  },
  {
    rule: 'H7',
    fault: 'delegation: the limit of a delegated call depends on the name under which it is sent',
    package: 'protocol',
    code: '(message.serializable ?? message.via ?? message).operation',
    replacement: 'message.operation',
    caughtBy: ofSizes('a delegated HTTP request', 524_288),
  },
  {
    rule: 'H7',
    fault: 'delegation: the arguments in any delegation may be as large as an HTTP request',
    package: 'protocol',
    code: 'checkArguments(context, operation, args)',
    replacement: 'undefined',
    caughtBy: ofSizes('the arguments in a delegation', 65_536),
  },
]
