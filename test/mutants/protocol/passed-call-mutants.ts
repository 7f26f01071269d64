import { attack, conformance, search, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** Deferred calls that one participant keeps, and another one makes. */
export const passedCallMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R29',
    fault: 'a job that a client sends may have unknown fields, such as its target',
    package: 'protocol',
    code: '.strict() // as for deferred calls',
    replacement: '// as for deferred calls',
    caughtBy: [
      test(
        'testing/passed-calls',
        'a client can neither make a participant store a call for another participant, nor reuse the key of a call',
      ),
    ],
  },
  {
    rule: 'R31',
    fault: 'a call keeps its key when it is passed on, so that any client can occupy it',
    package: 'participant',
    code: 'key: passedKey(call.key, by)',
    replacement: 'key: call.key',
    caughtBy: [
      test(
        'testing/passed-calls',
        'a client can neither make a participant store a call for another participant, nor reuse the key of a call',
      ),
    ],
  },
  {
    rule: 'R31',
    fault: 'LMDB passes a call on that another branch has taken along',
    package: 'lmdb',
    code: 'if (!this.#isLocked(call.key)) found.push(call)',
    replacement: 'found.push(call)',
    caughtBy: [conformance('lmdb', 'two branches never take the same call along')],
  },
  {
    rule: 'R31',
    fault: 'a call is passed on again while it is unknown whether it was',
    package: 'testing',
    code: '!backend.isCallLocked(this.#participant, key)',
    replacement: 'key.length > 0',
    caughtBy: [attack('passed-calls', 'though it is done there before its row is deleted here')],
  },
  {
    rule: 'R31',
    fault: 'LMDB keeps a call that was passed on',
    package: 'lmdb',
    code: '...deletionsOf(row.taken)',
    replacement: '',
    caughtBy: [conformance('lmdb', 'a call that a prepared branch takes along, if that is committed after a crash')],
  },
  {
    rule: 'R31',
    fault: 'a participant that does not reply is queried again at once',
    package: 'participant',
    code: 'queue.notBeforeMs = nowMs + silentPauseMs',
    replacement: 'queue.notBeforeMs = nowMs + 100',
    caughtBy: [
      attack('passed-calls', 'costs one message every 30 s, however many calls wait, and delays no other'),
      test(
        'participant/relay',
        'probes a silent participant every 30 s, even if new jobs are stored for it, and delays no other participant',
      ),
    ],
  },
  {
    rule: 'R31',
    fault: 'the calls for all participants are passed on one after another',
    package: 'participant',
    code: 'const existing = queues.get(nameOf(to))',
    replacement: 'const [existing] = queues.values()',
    caughtBy: [attack('passed-calls', 'costs one message every 30 s, however many calls wait, and delays no other')],
  },
  {
    rule: 'R31',
    fault: 'a participant runs a job that it stores for another participant',
    package: 'lmdb',
    code: `    called === undefined &&
`,
    replacement: '',
    caughtBy: [search('passed call')],
  },
  {
    rule: 'R34',
    fault: 'a call that an operator has stopped is passed on',
    package: 'lmdb',
    code: `call.state !== 'waiting' || `,
    replacement: '',
    caughtBy: [search('passed call')],
  },
]
