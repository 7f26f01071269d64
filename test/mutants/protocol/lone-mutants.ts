import { attack, histories, search, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** Transactions that a participant decides, and ids that a caller keeps (rules R9, R17). */
export const loneMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R9',
    fault: 'a one-phase commit is reported as aborted before its tombstone is written',
    package: 'participant',
    code: 'const written = await resource.tombstone(id, digest)',
    replacement: "const written: string = 'done'",
    caughtBy: [
      attack(
        'lone',
        'R9: a transaction that was reported as aborted stays aborted, although an earlier copy of the request arrives when it would succeed',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'a COMMIT whose answer is lost is reported as aborted',
    package: 'participant',
    code: `branch.reason = result.kind === 'exists' ? unknownBranch : uncertain
      return [abortWithTombstone(sealed, onePhase, branch.reason)]`,
    replacement: `branch.reason = result.kind === 'exists' ? unknownBranch : uncertain
      return [{ kind: 'reply-one-phase', replyTo: onePhase.replyTo, digest, answer: { kind: 'aborted', reason: branch.reason } }]`,
    caughtBy: [
      test('participant/one-phase', 'is committed when the tombstone finds its row, and its callbacks run'),
      search('lone'),
    ],
  },
  {
    rule: 'R9',
    fault: 'a branch commits alone with more calls than the list names',
    package: 'participant',
    code: 'if (branch.running || earlier !== branch.started || earlier !== branch.calls.length)',
    replacement: 'if (branch.running || earlier > branch.started)',
    caughtBy: [attack('lone', 'R5, R9: a branch that has executed a call which is not in the list commits nothing')],
  },
  {
    rule: 'R9',
    fault: 'a branch commits without its last call, which was to come with the request',
    package: 'participant',
    code: 'const earlier = lastCall === undefined ? listed.calls : listed.calls - 1',
    replacement: 'const earlier = lastCall === undefined ? branch.started : listed.calls - 1',
    caughtBy: [
      test('participant/one-phase', 'that is missing commits nothing'),
      search('deferred call, sent with the commit'),
    ],
  },
  {
    rule: 'R9',
    fault: 'a branch takes one more call while its last one runs',
    package: 'participant',
    code: '!mayBeDropped(branch) || branch.sealed !== undefined || branch.endReadOnly',
    replacement: '!mayBeDropped(branch) || branch.endReadOnly',
    caughtBy: [test('participant/one-phase', 'closes the branch to further calls while it runs')],
  },
  {
    rule: 'R9',
    fault: 'the last call runs again with each copy of the request',
    package: 'participant',
    code: `if (branch.sealed !== undefined) return isSame ? join(branch, request) : [busy(sealed, request)]
      // The list names`,
    replacement: `if (branch.sealed !== undefined && !isSame) return [busy(sealed, request)]
      // The list names`,
    caughtBy: [test('participant/one-phase', 'is waited for by a copy of the request that arrives while it runs')],
  },
  {
    rule: 'R9',
    fault: 'the last call goes to an instance that would drop it',
    package: 'client',
    code: 'return only.takesLastCall && only.sent',
    replacement: 'return only.sent',
    caughtBy: [
      test('client/one-phase-commit', 'is sent before it to an instance without takesLastCall, which would drop it'),
    ],
  },
  {
    rule: 'R9',
    fault: 'a one-shot that only read keeps no row',
    package: 'participant',
    code: 'const rowAlways = branch.nonce === undefined && !branch.readOnly',
    replacement: 'const rowAlways = false',
    caughtBy: [attack('lone', 'R9, R10: a one-shot that only read has a row, and does not write when it runs again')],
  },
  {
    rule: 'R9',
    fault: 'a request with another list gets the outcome of the committed one',
    package: 'participant',
    code: `if (row.digest !== digest) return { kind: 'conflict' }`,
    replacement: '',
    caughtBy: [test('participant/one-phase', 'under another list than the committed one replies with no outcome')],
  },
  {
    rule: 'R9',
    fault: 'silence of a participant is reported as an abort',
    package: 'client',
    code: 'throw new InDoubt(id, whyUnanswered(response, participant, endsAtMs - begunAtMs), { list, cause })',
    replacement: `if (cause !== undefined) throw new InDoubt(id, 'cancelled', { list, cause })
  return { kind: 'aborted', reason: { code: 'unreachable', message: 'No answer.', retryable: true } }`,
    caughtBy: [
      test(
        'client/one-phase-commit',
        'without a reply is in doubt, never aborted, and has a doubt for verdict.outcome',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'another instance buries what the slow one still runs',
    package: 'client',
    code: 'const triesAnyInstance = this.#deliveredAttempts >= attemptsAtHolder && this.#deliveredAttempts % 2 === 0',
    replacement: 'const triesAnyInstance = this.#deliveredAttempts > 0',
    caughtBy: [
      test(
        'client/one-phase-commit',
        'is requested again from the instance with the branch while that does not know the outcome',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'another instance buries what one has that moves to another NATS server',
    package: 'client',
    code: 'this.#isGone ||= nowMs - this.#absentSinceMs >= goneAfterMs',
    replacement: 'this.#isGone = true',
    caughtBy: [
      test(
        'client/one-phase-commit',
        'is requested from the instance with the branch while that moves to another NATS server',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'a group records what a participant decides by itself',
    package: 'coordinator',
    code: 'if (isAlone && !isRecovered) return',
    replacement: 'if (isAlone && branches.length > 1 && !isRecovered) return',
    caughtBy: [
      test(
        'coordinator/decisions',
        'a decision with one branch is malformed from any proposer, except under a kept id (R9)',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'groups take requests for one branch',
    package: 'protocol',
    code: 'if (isOnePhase(sealed.id, sealed.list))\n    refuse',
    replacement: 'if (sealed.list.length === 0)\n    refuse',
    caughtBy: [
      test(
        'protocol/codec',
        'has two or more branches or a kept id if it is for a group, and one branch if it is for a participant',
      ),
    ],
  },
  {
    rule: 'R17',
    fault: 'one branch under a kept id is decided by its participant',
    package: 'protocol',
    code: `!isLogBranch(only) && parseId(id).mark === 'once'`,
    replacement: '!isLogBranch(only) && parseId(id).epoch > 0',
    caughtBy: [attack('lone', 'R9, R17: under a kept id a single branch is logged, and no participant decides it')],
  },
  {
    rule: 'R17',
    fault: 'reads under a kept id are not logged',
    package: 'coordinator',
    code: 'if (!onlyRead || commit.hasKeptId) return',
    replacement: 'if (!onlyRead) return',
    caughtBy: [
      attack('reruns', 'R10, R17: reads under a kept id are logged, so that a later run of the id is not executed'),
    ],
  },
  {
    rule: 'R17',
    fault: 'runs that overlap share a branch',
    package: 'participant',
    code: `if (event.nonce !== branch.nonce) return [answer(event.call, { kind: 'busy' })]`,
    replacement: '',
    caughtBy: [attack('reruns', 'R17: runs that overlap share no branch: the second one sees no result of the first')],
  },
  {
    rule: 'R17',
    fault: 'a run begins without a look',
    package: 'client',
    code: 'if (before?.replayed) return replayed(before)',
    replacement: '',
    caughtBy: [test('client/kept-id', 'that was committed before returns that, and runs nothing')],
  },
  {
    rule: 'R17',
    fault: 'a run that found another one is reported as aborted',
    package: 'client',
    code: 'if (!busy) throw failure',
    replacement: 'if (!found.replayed) throw failure',
    caughtBy: [
      test('client/kept-id', 'whose call finds another run that stays undecided is in doubt, and never aborted'),
    ],
  },
  {
    rule: 'R17',
    fault: 'a run whose list lost is reported as aborted',
    package: 'client',
    code: "if (parseId(id).mark !== 'kept') throw new TransactionAborted(id, otherList, true)",
    replacement: 'if (list.length > 0) throw new TransactionAborted(id, otherList, true)',
    caughtBy: [
      attack('reruns', 'R4, R17: a run whose list lost against that of another run gets the outcome of the other run'),
    ],
  },
  {
    rule: 'R9',
    fault: 'the branch of one payment is queried for another payment',
    package: 'client',
    code: 'bound === undefined || bound === digest',
    replacement: 'bound === undefined || bound !== undefined',
    caughtBy: [
      attack(
        'lone',
        'R9: a doubt that combines the id of one payment with the branch of another never returns that other outcome',
      ),
      histories('clients that mix up what they are in doubt of', 70),
    ],
  },
  {
    rule: 'R9',
    fault: 'what is committed under another list is reported as a conflict, which a client may take for an abort',
    package: 'participant',
    code: 'message: isConflict ? otherListFailure : message',
    replacement: 'message: isConflict ? message : message',
    caughtBy: [test('participant/one-phase', 'under another list than the committed one replies with no outcome')],
  },
  {
    rule: 'R3',
    fault: 'a transaction in doubt that no participant knows stays in doubt',
    package: 'client',
    code: 'if (list === undefined || signal?.aborted)',
    replacement: 'if (clock.nowMs() + pauseMs >= deadlineMs - graceMs)',
    caughtBy: [
      attack(
        'decisions',
        'R3, R4: a doubt is resolved although the commit request never arrived, and a late arrival of that request decides nothing',
      ),
    ],
  },
  {
    rule: 'R17',
    fault: 'a run without calls is not recorded',
    package: 'client',
    code: 'if (called.length === 0 && logOperations.length === 0 && !hasKeptId) {',
    replacement: 'if (called.length === 0 && logOperations.length === 0) {',
    caughtBy: [
      attack('reruns', 'R17: a run without calls gets committed, and so does every later run, but none of them pays'),
    ],
  },
  {
    rule: 'R17',
    fault: 'the commit of a run without calls applies to every list',
    package: 'coordinator',
    code: "(branches.length === 0 && outcome === 'aborted')",
    replacement: '(branches.length === 0 && outcome !== undefined)',
    caughtBy: [
      attack(
        'reruns',
        'R4, R17: the commit of a run without calls does not commit another run that has made calls and prepared',
      ),
    ],
  },
  {
    rule: 'R17',
    fault: 'a client that gives up during another run reports that nothing took effect',
    package: 'client',
    code: 'if (signal?.aborted && !busy) throw failure',
    replacement: 'if (signal?.aborted) throw failure',
    caughtBy: [
      test(
        'client/kept-id',
        'whose caller cancels during another run is in doubt: under a new id it could take effect twice',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'what is known to be committed is in doubt again once its record is forgotten',
    package: 'client',
    code: 'latest : (known ?? latest)',
    replacement: 'latest : latest',
    caughtBy: [
      test(
        'client/commit',
        'that is known to be committed stays so, whatever reply comes while it is applied: {"kind":"expired"}',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'an instance serves on another store than the others of its name',
    package: 'participant',
    code: 'if (this.difference !== undefined) throw errorOf(this.difference)',
    replacement: '',
    caughtBy: [
      test('participant/peer-store-check', 'an instance on another store is refused, and the error names both'),
    ],
  },
  {
    rule: 'R9',
    fault: 'what ran at another store is reported as aborted, since it is not to be found here',
    package: 'participant',
    code: 'usedOtherStore(ranAt, this.#context.facts.store)',
    replacement: 'usedOtherStore(ranAt, undefined)',
    caughtBy: [
      test(
        'testing/other-database',
        'R9: a payment is in doubt, and not aborted, while its service is back on another database',
      ),
      test(
        'testing/other-database',
        'R9: a one-shot transaction whose reply was lost does not run again on another database',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'a group forgets the store of a participant for any other one',
    package: 'coordinator',
    code: `return remembered?.mark === mark || remembered?.left !== undefined ? undefined : remembered`,
    replacement: `return remembered && mark === '' ? remembered : undefined`,
    caughtBy: [
      test(
        'coordinator/store-registry',
        'R9: the first store of a participant is remembered until an operator declares that it was left',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'the command for a moved participant drops a store that it has used since',
    package: 'coordinator',
    code: ' || remembered.mark !== from',
    replacement: '',
    caughtBy: [
      test(
        'coordinator/store-registry',
        'R16: a late command does not release a store that has replaced the one that it names',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'a group accepts a store that was left',
    package: 'coordinator',
    code: 'if (hasLeftStore(space, participant, mark)) return remembered',
    replacement: '',
    caughtBy: [test('coordinator/store-registry', 'R9: every store that was left is refused, also after a later move')],
  },
  {
    rule: 'R9',
    fault: 'a group of format 3 stores more than its older replicas do',
    package: 'coordinator',
    code: 'formatOf(space) < leftStoresFormat || ',
    replacement: '',
    caughtBy: [
      test(
        'coordinator/store-registry',
        'a group of format 3 stores a move as release 0.4.0 does, and an upgrade does not refuse the store',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'a running instance does not check its address',
    package: 'participant',
    code: 'if (!isInTest) void this.#checkAddress()',
    replacement: '',
    caughtBy: [attack('stores', 'refuses branches at once, until the address is back')],
  },
  {
    rule: 'R9',
    fault: 'a paused instance runs jobs',
    package: 'participant',
    code: 'this.#state.isStopped || this.#context.isPaused()',
    replacement: 'this.#state.isStopped',
    caughtBy: [
      attack(
        'stores',
        'R9: an instance on a store that was left finishes its branch, and runs no branch or job until the move is taken back',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'an instance on the wrong store answers the outcomes of the right one',
    package: 'participant',
    code: 'if (this.#storeCheck?.isOnWrongStore && !this.#branches.knows(id)) return',
    replacement: '',
    caughtBy: [
      attack(
        'stores',
        'R9: an instance on the wrong store does not answer the outcome of a branch that is prepared in the right one',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'an instance does not query a group that had no leader when it started',
    package: 'participant',
    code: `if ((this.#terms.get(group) ?? 0) >= term) return`,
    replacement: `if (this.#terms.size >= 0 || term === 0) return`,
    caughtBy: [
      test(
        'participant/group-store-check',
        'R9: an instance queries a group again once it has a leader, and pauses if the group has recorded another store',
      ),
    ],
  },
  {
    rule: 'R9',
    fault: 'the commit of one branch is requested from the group',
    package: 'client',
    code: 'return isOnePhase(id, list) ? list[0] : undefined',
    replacement: 'return undefined',
    caughtBy: [
      attack(
        'lone',
        'R9: a one-phase transaction is decided by its participant in two hops, without a message to the group',
      ),
    ],
  },
  {
    rule: 'R17',
    fault: 'what has expired is run',
    package: 'client',
    code: `case 'expired':
      return { kind: 'expired' }
`,
    replacement: `case 'expired':
      return { kind: 'run' }
`,
    caughtBy: [test('client/kept-id', 'whose record is deleted is in doubt for good')],
  },
  {
    rule: 'R17',
    fault: 'a client that waits until all have applied a commit is answered at once',
    package: 'coordinator',
    code: 'return settled || (pending !== undefined && deliveryWakeAtMs(pending.delivery) === undefined)',
    replacement: 'return true',
    caughtBy: [
      attack(
        'answers',
        "wait: 'applied' returns when every branch has applied the commit, and 'decided' returns earlier",
      ),
    ],
  },
]
