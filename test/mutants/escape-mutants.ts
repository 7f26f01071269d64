import { inFile, type Mutant } from './mutant.ts'

const checks = (name: string): Mutant['caughtBy'] => [inFile('test/processes/escapes/checks', name)]
const incoming = (name: string): Mutant['caughtBy'] => [inFile('test/processes/escapes/incoming-messages', name)]

/** Each check for escapes reports its mistake. */
export const escapeMutants: readonly Mutant[] = [
  {
    fault: 'the checks for escapes do not watch the writes to sockets',
    package: 'context',
    code: 'if (isOn) check(this, args[0])',
    replacement: '',
    caughtBy: checks('a message that is sent before the commit is reported with its line'),
  },
  {
    fault: 'the checks for escapes ignore a job that runs in another transaction',
    package: 'context',
    code: 'waiter === step.unit ||',
    replacement: 'step.unit !== undefined ||',
    caughtBy: checks('a job that runs in another transaction is reported with both lines'),
  },
  {
    fault: 'the checks for escapes ignore the listener of an older stream',
    package: 'context',
    code: 'stray === undefined || stray.ranIn',
    replacement: 'stray !== null || stray.ranIn',
    caughtBy: checks('a query in a pipeline is reported with both lines'),
  },
  {
    fault: 'the listeners of an upload run outside the transaction',
    package: 'context',
    code: 'if (isRunning || isRest) return',
    replacement: 'if (isRest && !isRunning) return',
    caughtBy: incoming('every piece of an upload is written in the transaction that reads it'),
  },
  {
    fault: "an earlier listener of an upload runs in its reader's transaction",
    package: 'context',
    code: "kind === 'none' ? keepOutside(message, event) : undefined",
    replacement: 'undefined',
    caughtBy: incoming('stays outside a transaction that makes the message emit'),
  },
  {
    fault: "the listener of an ended transaction runs in the next reader's transaction",
    package: 'context',
    code: 'currentUnit() === unit ? call() : outside(call)',
    replacement: 'currentUnit() === unit ? call() : call()',
    caughtBy: incoming('stays outside a transaction that makes the message emit'),
  },
  {
    fault: "the next file of a form is announced in the first file's transaction",
    package: 'context',
    code: "if (message.constructor?.name === 'FileStream') refillAsParser(message)",
    replacement: '',
    caughtBy: [inFile('test/processes/streams/streams', 'seed 239')],
  },
  {
    fault: 'the next file of a form leaves the transaction that parses the form',
    package: 'context',
    code: 'asParser(() => refill',
    replacement: 'outside(() => refill',
    caughtBy: incoming('is announced in the transaction'),
  },
  {
    fault: 'a listener of a failed download leaves its transaction',
    package: 'context',
    code: 'return isUpload && (',
    replacement: 'return (',
    caughtBy: incoming('learns of a failed download stays in its transaction'),
  },
  {
    fault: 'a listener records a lost client inside the transaction',
    package: 'context',
    code: '(isOfBody || !isBrokenOff(message))',
    replacement: 'true',
    caughtBy: incoming('learns of a lost HTTP/1 client runs outside its transaction'),
  },
  {
    fault: 'a download that its client has wrapped is written outside the transaction',
    package: 'context',
    code: 'carriesMessage.get(stream)?.() === true',
    replacement: 'false',
    caughtBy: incoming('every piece of a download of node-fetch is written in the transaction that reads it'),
  },
  {
    fault: 'the end of a wrapped download is written outside the transaction',
    package: 'context',
    code: 'destination.writableEnded || ',
    replacement: '',
    caughtBy: incoming('every piece of gzip data of node-fetch is written in the transaction that reads it'),
  },
  {
    fault: 'a shared connection counts as the upload that was piped into it',
    package: 'context',
    code: 'destination instanceof Transform && ',
    replacement: '',
    caughtBy: incoming('a shared connection that has carried an upload keeps the context of its events'),
  },
  {
    fault: 'a shared stream counts as an upload after that has ended',
    package: 'context',
    code: 'if (!isIncoming(message)) return call()',
    replacement: '',
    caughtBy: incoming('an upload during an aborted transaction still works for other code'),
  },
  {
    fault: 'the checks for escapes ignore an error in the body of a response',
    package: 'http',
    code: 'this.#checkResponse?.(this.#written.bytes, response)',
    replacement: '',
    caughtBy: checks('a failure is reported only if the transaction commits'),
  },
]
