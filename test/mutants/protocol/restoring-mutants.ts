import { attack, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const restoreTest = (name: string) => test('coordinator/restore', name)

/** A group that was restored from a backup (rule R13). */
export const restoringMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R13',
    fault: 'a restored group presumes an abort of what it does not know',
    package: 'coordinator',
    code: 'record === undefined && isUnaccounted(space, held.id)',
    replacement: 'false',
    caughtBy: [restoreTest('answers an inquiry from the backup, but gives no outcome that the backup may lack')],
  },
  {
    rule: 'R13',
    fault: 'the rows that prove a commit are deleted before the group has recorded it',
    package: 'coordinator',
    code: 'if (newRows.length === 0) afterLeadershipCheck(answer)',
    replacement: 'if (newRows.length >= 0) afterLeadershipCheck(answer)',
    caughtBy: [restoreTest('lets no participant delete a row that proves a commit before that is recorded')],
  },
  {
    rule: 'R16',
    fault: 'an operator decides against the old log without confirming it',
    package: 'coordinator',
    code: 'this.#unaccounted.isRisky(id, outcome, order.confirmed)',
    replacement: 'false',
    caughtBy: [restoreTest('lets an operator decide against the old log only if the command confirms that risk')],
  },
  {
    rule: 'R16',
    fault: 'an operator decides a transaction whose record may have expired without confirming it',
    package: 'protocol',
    code: "if (mayBeForgotten) risks.push('expired-record')",
    replacement: '',
    caughtBy: [
      attack(
        'restore',
        'txn abort refuses a transaction whose record may have expired, until the operator confirms that risk',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'the status omits an outcome in the old log that a client may have got',
    package: 'coordinator',
    code: '...(inLog && { inLog }),',
    replacement: '',
    caughtBy: [restoreTest('shows the outcome in its old log, until the transaction has an outcome')],
  },
  {
    rule: 'R13',
    fault: 'a group that goes on from the store of a killed replica lacks what its log had decided',
    package: 'coordinator',
    code: 'later: later.slice(0, maxSettledIds) })',
    replacement: 'later: [] })',
    caughtBy: [
      restoreTest(
        'R13: a group that is restored from the store of a killed replica shows its unapplied entries, and has its settings',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a group that goes on from the store of a killed replica lacks settings that it had acknowledged',
    package: 'coordinator',
    code: 'from < ofSessions.length',
    replacement: 'from < 0',
    caughtBy: [
      restoreTest(
        'R13: a group that is restored from the store of a killed replica shows its unapplied entries, and has its settings',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a change of a setting that was refused is made after the group was restored',
    package: 'coordinator',
    code: 'done[position]?.revision === undefined ? [] : [change]',
    replacement: '[change]',
    caughtBy: [
      restoreTest(
        'R13: a group that is restored from the store of a killed replica shows its unapplied entries, and has its settings',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'settings are done again with other revisions than clients received',
    package: 'coordinator',
    code: 'Math.max(command.clockUs, nextRevision)',
    replacement: 'command.clockUs',
    caughtBy: [
      restoreTest(
        'R13: a group that is restored from the store of a killed replica shows its unapplied entries, and has its settings',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'an operator decides before a participant that has committed could report it',
    package: 'coordinator',
    code: 'this.#quietMs(held) < this.#context.settings.evidenceMs',
    replacement: 'false',
    caughtBy: [
      restoreTest(
        'lets an operator commit a remaining transaction, once the participants have had time to report a commit',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'an operator decides while participants still report what they have committed',
    package: 'coordinator',
    code: 'Math.max(sinceMs, ...reportTimes)',
    replacement: 'sinceMs',
    caughtBy: [
      restoreTest(
        'lets no operator decide while participants still report commits, because this one may be among the next',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a group that is restored again from the same backup begins where its first new life did',
    package: 'coordinator',
    code: 'epochAt(wallMs) - epoch',
    replacement: '2 ** 20',
    caughtBy: [
      test(
        'coordinator/restore',
        'R13: a group that is restored twice from one backup continues after every epoch that the first restore could use',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a restored group deletes an outcome that a participant may not have got',
    package: 'coordinator',
    code: '  if (record.restored) return false\n',
    replacement: '',
    caughtBy: [
      restoreTest(
        'does not resend a transaction that was aborted before the backup, and retains it for a participant that returns after any time',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a restored group resends outcomes to participants whose rows may be gone',
    package: 'coordinator',
    code: 'record.settled || record.restored || this.#context.isStopped',
    replacement: 'record.settled || this.#context.isStopped',
    caughtBy: [
      restoreTest(
        'records a hazard of a restored record, but does not resend it to other participants, whose rows may be gone',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a restored group does not query a branch that was lost with it',
    package: 'coordinator',
    code: 'record.decidedAtMs < rowsSinceMs ?',
    replacement: 'record.decidedAtMs > 0 ?',
    caughtBy: [
      restoreTest('resends recent outcomes, because a database may have lost its branch in the same accident'),
    ],
  },
  {
    rule: 'R13',
    fault: `a restored group takes it for a loss that a participant has deleted a row with the group's permission`,
    package: 'coordinator',
    code: "hazard === 'effects-lost' && mayLackRow(space, record, participant)",
    replacement: 'false as boolean',
    caughtBy: [restoreTest('records no hazard for a row that it allowed the participant to delete')],
  },
  {
    rule: 'R13',
    fault: 'a restored group records a deleted row as a loss once another participant has reported a hazard',
    package: 'coordinator',
    code: "else if (kind === 'effects-lost' && hadAcknowledgedBeforeRestore(space, record, participant)) {",
    replacement: 'else if (false as boolean) {',
    caughtBy: [
      restoreTest(
        'records no hazard for the deleted row of another participant, and settles once the hazard is resolved',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a restored group ignores lost effects of a commit that was unsettled in the backup',
    package: 'coordinator',
    code: 'isUnaccounted(space, id) && !restored && !retold',
    replacement: 'isUnaccounted(space, id) && !restored',
    caughtBy: [restoreTest('differs from a commit that was unsettled in the backup, whose missing row is a hazard')],
  },
  {
    rule: 'R13',
    fault: 'a restored group deletes an abort although a branch was committed by hand, and takes that row for a commit',
    package: 'coordinator',
    code: "record.outcome === 'aborted' && record.hazards.length > 0 && isUnaccounted(space, record.id)",
    replacement: 'false as boolean',
    caughtBy: [restoreTest('never treats an abort as a commit because a participant committed it by hand')],
  },
  {
    rule: 'R12',
    fault: 'a row is deleted although its commit may be resent',
    package: 'coordinator',
    code: '(settled && !retold)',
    replacement: 'settled',
    caughtBy: [
      restoreTest('resends recent outcomes, because a database may have lost its branch in the same accident'),
    ],
  },
  {
    rule: 'R16',
    fault: 'a hazard of what a restored group has not recorded yet counts as noted',
    package: 'coordinator',
    code: 'parseId(id).epoch <= horizon && !isUnaccounted(space, id)',
    replacement: 'parseId(id).epoch <= horizon',
    caughtBy: [restoreTest('confirms a hazard only once it has a record of the transaction')],
  },
  {
    rule: 'R13',
    fault: 'a branch is released whose transaction a participant may have committed after the backup',
    package: 'coordinator',
    code: 'parseId(id).epoch > horizonOf(space) || isUnaccounted(space, id)',
    replacement: 'parseId(id).epoch > horizonOf(space)',
    caughtBy: [restoreTest('releases a branch that an operator had released before, but none that may be committed')],
  },
  {
    rule: 'R15',
    fault: 'an empty store gets the id of a replica that may have voted',
    package: 'coordinator',
    code: "change === 'add' && manifest.replicas.includes(id)",
    replacement: 'false as boolean',
    caughtBy: [test('coordinator/members', 'if it would give an empty store the id of a replica that may have voted')],
  },
  {
    rule: 'R13',
    fault: 'reconcile does not warn that another run of a kept id may have committed',
    package: 'coordinator',
    code: ' || mayHaveForgottenOtherRun(space, id)',
    replacement: '',
    caughtBy: [attack('restore', 'reconcile warns, and the losing run stays prepared until an operator aborts it')],
  },
]
