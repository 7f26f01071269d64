import { attack, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** What becomes of branches once there is an outcome, and what cannot be honoured (rules R8, R10). */
export const outcomeMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R7',
    fault: 'locks are released before other participants have committed',
    package: 'coordinator',
    code: `const waits = recipient.last === 'yes' && changesAreAwaited(delivery)`,
    replacement: 'const waits = false',
    caughtBy: [test('coordinator/delivery', 'receives the commit once the branches with changes have acknowledged')],
  },
  {
    rule: 'R32',
    fault: 'a branch that another instance has committed is forgotten before its callbacks and jobs have started',
    package: 'participant',
    code: `if (finished === 'absent') return 'changed'`,
    replacement: `if (finished === 'absent') {
      this.#branches.notPrepared(id)
      return 'changed'
    }`,
    caughtBy: [
      test('participant/outcomes', 'run if the outcome arrives after another instance has committed the branch'),
    ],
  },
  {
    rule: 'R32',
    fault: 'the commit of another opening starts the callbacks and jobs of a branch',
    package: 'participant',
    code: `branch.stage === 'uncertain') && branch.token === token`,
    replacement: `branch.stage === 'uncertain')`,
    caughtBy: [
      test(
        'participant/outcomes',
        'do not run if another opening of the branch has committed ({ isReplyLost: true, getsOutcome: true })',
      ),
    ],
  },
  {
    rule: 'R8',
    fault: 'a commit of what is not there is acknowledged',
    package: 'participant',
    code: `return { kind: 'hazard', hazard: 'effects-lost' }`,
    replacement: `return { kind: 'acknowledge', applied: 'committed' }`,
    caughtBy: [
      attack(
        'databases',
        'R8, R16: a failover that loses the prepare is a hazard that is reported and recorded, and never acknowledged or settled',
      ),
    ],
  },
  {
    rule: 'R8',
    fault: 'a commit ends a prepared branch of another opening',
    package: 'participant',
    code: 'return row.digest === answer.digest && row.token === answer.token',
    replacement: 'return row.digest === answer.digest',
    caughtBy: [test('participant/outcome-action', 'prepared, other token > and a group that answers committed')],
  },
  {
    rule: 'R8',
    fault: 'a hazard is reported from memory',
    package: 'participant',
    code: `(isOutcome(answer) && actionFor(known, answer).kind === 'finish')`,
    replacement: 'isOutcome(answer)',
    caughtBy: [
      attack(
        'databases',
        'R8, R16: an instance whose memory outlived its branch reports no hazard when another one has committed it',
      ),
    ],
  },
  {
    rule: 'R8',
    fault: 'an abort ends what was prepared under another list',
    package: 'participant',
    code: `return row.digest === answer.digest ? { kind: 'finish', branch: row, ending: 'aborted' } : { kind: 'ignore' }`,
    replacement: `return { kind: 'finish', branch: row, ending: 'aborted' }`,
    caughtBy: [test('participant/outcomes', 'of another list does not touch the prepared branch')],
  },
  {
    rule: 'R8',
    fault: 'an abort of what is not there leaves no tombstone',
    package: 'participant',
    code: `return { kind: 'tombstone' }`,
    replacement: `return { kind: 'acknowledge', applied: 'aborted' }`,
    caughtBy: [
      attack('branches', 'R8: a prepare that arrives after the abort finds a tombstone, and prepares nothing'),
    ],
  },
  {
    rule: 'R8',
    fault: 'a committed branch acknowledges an abort',
    package: 'participant',
    code: `return { kind: 'hazard', hazard: 'aborted-met-committed' }`,
    replacement: `return { kind: 'acknowledge', applied: 'aborted' }`,
    caughtBy: [attack('databases', 'R16: committing a branch of an aborted transaction by hand is a hazard')],
  },
  {
    rule: 'R8',
    fault: 'an outcome is dropped while a word that is none is dealt with',
    package: 'participant',
    code: 'if (isOutcome(answer) && !isOutcome(before.answer)) this.#pending.set(id, pending)',
    replacement: 'if (isOutcome(answer) && isOutcome(before.answer)) this.#pending.set(id, pending)',
    caughtBy: [test('participant/outcomes', 'replaces an answer without an outcome')],
  },
  {
    rule: 'R8',
    fault: 'a message that is not an outcome replaces an outcome',
    package: 'participant',
    code: 'if (isOutcome(answer) && !isOutcome(before.answer)) this.#pending.set(id, pending)',
    replacement: 'if (before.answer.digest === answer.digest) this.#pending.set(id, pending)',
    caughtBy: [test('participant/outcomes', 'is not replaced by a later answer without an outcome')],
  },
  {
    rule: 'R8',
    fault: 'an outcome that the resource does not take is given up',
    package: 'participant',
    code: `if (finished === 'busy') return again(busy)`,
    replacement: `if (finished === 'busy') return finish`,
    caughtBy: [
      test('participant/outcomes', 'is retried without limit, with growing pauses, and acknowledged in the end'),
    ],
  },
  {
    rule: 'R8',
    fault: 'a read-only branch is sent the commit',
    package: 'coordinator',
    code: `return branch?.vote === 'prepared' ?`,
    replacement: 'return branch !== undefined ?',
    caughtBy: [test('coordinator/inquiry', 'a commit that counted it as read-only')],
  },
  {
    rule: 'R8',
    fault: 'a participant that has acknowledged is not sent the commit again',
    package: 'coordinator',
    code: `return branch?.vote === 'prepared' ?`,
    replacement: `return branch?.vote === 'prepared' && !record.settled ?`,
    caughtBy: [
      attack(
        'databases',
        'R8: a participant whose failover loses COMMIT PREPARED receives the commit again, although it had acknowledged it',
      ),
    ],
  },
  {
    rule: 'R8',
    fault: 'a holder of another list is sent the outcome of this list',
    package: 'coordinator',
    code: `if (!isRecordOf(record, digest)) return withoutOutcome('discard')`,
    replacement: '',
    caughtBy: [test('coordinator/inquiry', 'a commit under another list')],
  },
  {
    rule: 'R8',
    fault: 'branches that have not voted are not sent the abort',
    package: 'coordinator',
    code: `return vote === 'prepared' || (outcome === 'aborted' && vote === 'unknown')`,
    replacement: `return vote === 'prepared' && (outcome === 'aborted' || outcome === 'committed')`,
    caughtBy: [test('coordinator/delivery', `aborted with the votes [ 'prepared', 'refused', 'unknown' ]`)],
  },
  {
    rule: 'R8',
    fault: 'outcomes are resent only to the instance that voted',
    package: 'coordinator',
    code: 'const instance = recipient.sent % 2 === 0 ? recipient.instance : undefined',
    replacement: 'const instance = recipient.instance',
    caughtBy: [
      test(
        'coordinator/delivery',
        'the instance that voted comes first, then any instance and that one alternate, with growing pauses',
      ),
    ],
  },
  {
    rule: 'R8',
    fault: 'an acknowledgement of the other outcome counts',
    package: 'coordinator',
    code: '|| event.applied !== record.outcome) return []',
    replacement: ') return []',
    caughtBy: [test('coordinator/delivery', 'of the other outcome are ignored')],
  },
  {
    rule: 'R10',
    fault: 'a one-shot that only read is taken for one that can never write',
    package: 'coordinator',
    code: `(branch.listed.kind === 'called' || vote.declared === true)`,
    replacement: `(branch.listed.kind === 'called' || vote.kind === 'read-only')`,
    caughtBy: [test('coordinator/commit', 'a one-shot is recorded, because it may write when it is executed again')],
  },
  {
    rule: 'R10',
    fault: 'what only read is written to the log',
    package: 'coordinator',
    code: 'if (!onlyRead || commit.hasKeptId) return',
    replacement: 'if (!onlyRead || commit.hasKeptId || commit.branches.length > 1) return',
    caughtBy: [test('coordinator/commit', 'nothing is proposed when every called branch only read')],
  },
  {
    rule: 'R10',
    fault: 'a client that waits with another list gets `read-only`',
    package: 'coordinator',
    code: 'const isOwn = waiter.digest === commit.sealed?.digest',
    replacement: 'const isOwn = commit.sealed !== undefined',
    caughtBy: [
      test(
        'coordinator/commits',
        'only the list that read gets the reply read-only, and another list is processed separately',
      ),
    ],
  },
  {
    rule: 'R10',
    fault: 'each transaction is settled by a separate entry',
    package: 'coordinator',
    code: 'if (this.#settling.length === maxSettledIds) this.#flushSettled()',
    replacement: 'if (this.#settling.length > 0) this.#flushSettled()',
    caughtBy: [test('coordinator/deliveries', 'one entry settles many transactions (R10)')],
  },
  {
    rule: 'R10',
    fault: 'a one-shot that is declared read-only keeps a row',
    package: 'participant',
    code: 'const rowAlways = branch.nonce === undefined && !branch.readOnly',
    replacement: 'const rowAlways = branch.nonce === undefined',
    caughtBy: [
      attack('lone', 'R10: one-shots that are declared read-only are recorded nowhere, at one participant or at more'),
    ],
  },
  {
    rule: 'R10',
    fault: 'an operation that is declared read-only may write',
    package: 'participant',
    code: 'resource.open({ lockTimeoutMs, readOnly, id: this.id,',
    replacement: 'resource.open({ lockTimeoutMs, readOnly: false, id: this.id,',
    caughtBy: [
      attack('lone', 'R10: an operation that writes though it is declared read-only writes nothing in such a one-shot'),
    ],
  },
  {
    rule: 'R8',
    fault: 'an old abort is tried to be buried for ever, though the floor has passed it',
    package: 'participant',
    code: `if (written !== 'done' && written !== 'expired') return again(busy)`,
    replacement: `if (written !== 'done') return again(busy)`,
    caughtBy: [
      test('participant/floors', 'an old abort is acknowledged without a tombstone: the floor protects as well'),
    ],
  },
]
