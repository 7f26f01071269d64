import { inFile, type Mutant, test } from './mutant.ts'

const kit = (name: string) => inFile('packages/testing/test/crash-kit/delegated-calls', name)
const traced = (name: string) => inFile('test/processes/telemetry/chain', name)

/** How the crash kit, traces and pictures treat delegated calls. */
export const chainToolMutants: readonly Mutant[] = [
  {
    fault: 'the crash kit commits after a delegated call was refused',
    package: 'testing',
    code: 'calls.forbidCommit(message)',
    replacement: 'void 0',
    caughtBy: [kit('crashTest > a missing stand-in is reported even if the operation catches the error')],
  },
  {
    fault: 'the crash kit takes a call that the operation has deferred for a run of the example',
    package: 'testing',
    code: 'operation === test.call.operation && isJob === isDeferred(test)',
    replacement: 'true',
    caughtBy: [
      test('testing/crash-kit/crash-kit', 'crashTest passes an operation that defers further calls (deferred: false)'),
    ],
  },
  {
    fault: 'a delegated call leaves the trace of its transaction',
    package: 'client',
    code: 'isInTrace ? remote :',
    replacement: 'remote ? remote :',
    caughtBy: [
      traced('a delegated call stays in the trace of its transaction if the operation has started another trace'),
    ],
  },
  {
    fault: 'a commit request lists more delegated calls than the group accepts',
    package: 'client',
    code: 'delegated.length < maxDelegatedInCommit',
    replacement: 'true',
    caughtBy: [
      test(
        'cli/delegated-picture',
        'a transaction with more delegated operations than a commit request can list still commits',
      ),
    ],
  },
  {
    fault: 'the leader notes delegated calls again for each repeated commit request',
    package: 'coordinator',
    code: "notes.some(({ what }) => what === 'relayed')",
    replacement: 'notes.some(() => false)',
    caughtBy: [test('cli/delegated-picture', 'also after a repeated commit request')],
  },
]
