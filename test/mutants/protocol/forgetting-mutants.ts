import { attack, conformance, histories, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** Epochs, and the deletion of old records (rules R11, R12). */
export const forgettingMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R11',
    fault: 'what lies at the horizon is decided once more',
    package: 'coordinator',
    code: `if (epoch <= horizonOf(space)) return { kind: 'expired' }`,
    replacement: `if (epoch < horizonOf(space)) return { kind: 'expired' }`,
    caughtBy: [
      test(
        'coordinator/decisions',
        'nothing is recorded at or behind the horizon: the answer is expired, whatever was proposed',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a commit is forgotten before all have applied it',
    package: 'coordinator',
    code: 'return settled && hazards.every(',
    replacement: 'return hazards.every(',
    caughtBy: [
      test('coordinator/retention', 'only an unsettled commit remains, and is deleted once it is settled'),
      attack(
        'forgetting',
        'R11: a commit that a participant has not applied outlives the horizon, and is applied when it comes back',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a hazard is forgotten',
    package: 'coordinator',
    code: '  if (hazards.some(isOpen)) return false\n',
    replacement: '',
    caughtBy: [test('coordinator/retention', 'a hazard also retains an abort that waits for no other participant')],
  },
  {
    rule: 'R11',
    fault: 'a commit is forgotten whose branch may be back, since an operator has resolved its hazard',
    package: 'coordinator',
    code: 'return settled && hazards.every(({ participant }) => ended.includes(participant))',
    replacement: 'return settled && ended.length >= 0',
    caughtBy: [
      test(
        'coordinator/retention',
        'as long as a branch whose hazard was resolved has not ended: the database that holds it may be back',
      ),
      histories('databases that another one replaces until their group has forgotten what it resolved'),
    ],
  },
  {
    rule: 'R11',
    fault: 'an abort is forgotten before the participants that voted have received it',
    package: 'coordinator',
    code: 'return settled || heard || !record.branches.some(',
    replacement: 'return record.branches.length > 0 || !record.branches.some(',
    caughtBy: [
      test(
        'coordinator/retention',
        'as long as a participant that opened a branch has not received the abort: a person may commit it by hand',
      ),
      attack(
        'forgetting',
        'R11, R16: an abort is retained for every participant that has voted, so that a branch committed by hand meanwhile is detected',
      ),
      histories('participants that are away while their prepared branches are ended by hand'),
    ],
  },
  {
    rule: 'R11',
    fault: 'an abort is forgotten before a participant with earlier commits and no vote has received it',
    package: 'coordinator',
    code: 'token === undefined && forgottenUpTo(space, participant) > 0',
    replacement: 'token === undefined && forgottenUpTo(space, participant) < 0',
    caughtBy: [
      attack(
        'forgetting',
        'R11, R13: a participant that was down for longer than the retention rolls back by itself a branch for which it never voted',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'what is under way expires undecided',
    package: 'coordinator',
    code: 'if (parseId(id).epoch > epoch) continue',
    replacement: 'if (parseId(id).epoch > 0) continue',
    caughtBy: [
      attack(
        'forgetting',
        'R11, R17: a running transaction is aborted before its kept id expires, so its client is not left in doubt',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'aborts wait for participants that never were',
    package: 'coordinator',
    code: 'return token !== undefined && receivesOutcome(decision, vote)',
    replacement: 'return receivesOutcome(decision, vote) || token !== undefined',
    caughtBy: [test('coordinator/retention', 'a late decision creates no second record of a deleted transaction')],
  },
  {
    rule: 'R11',
    fault: 'a commit is retained from the epoch of its id on',
    package: 'coordinator',
    code: 'const late = epoch + epochsOfFreshIds >= now ||',
    replacement: 'const late = epoch <= now ||',
    caughtBy: [
      test('coordinator/retention', 'however old its id is'),
      attack(
        'forgetting',
        'R11, R17: a kept id that is run just before the horizon passes it is decided, and its outcome is available for the whole retention',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a run that is committed and forgotten is reported as aborted',
    package: 'client',
    code: '&& keptSince <= before.inEpoch',
    replacement: '',
    caughtBy: [
      attack(
        'forgetting',
        'R11, R17: a committed run whose record a racing clock deletes before the reply arrives never gets aborted',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a group of the first format promises to keep what it decides',
    package: 'coordinator',
    code: 'return formatOf(space) < retainingFormat ? {} :',
    replacement: 'return',
    caughtBy: [
      test('coordinator/retention', 'so that all decisions since an epoch exist, and the group reports that epoch'),
      attack(
        'forgetting',
        'R11, R17: a group of the first format keeps no record for its decision: a run whose id expires is in doubt for good',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a group reports that it retains what it has just forgotten',
    package: 'coordinator',
    code: 'horizonOf(space) + epochsOfFreshIds + 1',
    replacement: 'horizonOf(space) + 1',
    caughtBy: [
      test('coordinator/retention', 'so that all decisions since an epoch exist, and the group reports that epoch'),
    ],
  },
  {
    rule: 'R11',
    fault: 'what participants have not applied keeps all else from being forgotten',
    package: 'coordinator',
    code: 'const end = byEpoch(prefix, upTo + 1)',
    replacement: 'const end = byEpoch(prefix, unsettledCount(space, 1) > 0 ? 0 : upTo + 1)',
    caughtBy: [test('coordinator/retention', 'only an unsettled commit remains, and is deleted once it is settled')],
  },
  {
    rule: 'R11',
    fault: 'a leader that keeps more epochs moves the horizon back',
    package: 'coordinator',
    code: 'if (horizon > horizonOf(space)) storedHorizon.put',
    replacement: 'storedHorizon.put',
    caughtBy: [
      test(
        'coordinator/retention',
        'the horizon never goes back, even when a leader keeps more epochs than the one before',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'one entry forgets any number of records',
    package: 'coordinator',
    code: 'forgettable(space, horizon, maxForgottenPerEntry)',
    replacement: 'forgettable(space, horizon, 1_000_000)',
    caughtBy: [
      test(
        'coordinator/retention',
        'one entry deletes a bounded number of records, the oldest epochs first, and later entries delete the rest',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a client goes on with an epoch that was refused as old',
    package: 'client',
    code: 'this.#epochUpdatedAtMs = Number.NEGATIVE_INFINITY',
    replacement: '',
    caughtBy: [
      test(
        'client/epochs',
        'before the commit request makes the client request the epoch, and the next attempt has a new one',
      ),
    ],
  },
  {
    rule: 'R11',
    fault: 'a transaction may take as long as its group keeps it',
    package: 'client',
    code: 'Math.floor(this.#retentionMs / budgetsPerRetention)',
    replacement: 'Math.floor(this.#retentionMs)',
    caughtBy: [test('client/epochs', 'is at most a third of the retention of the group')],
  },
  {
    rule: 'R12',
    fault: 'an id of before the floor takes part again',
    package: 'participant',
    code: 'if (this.#cleanup.isExpired(id)) return expired',
    replacement: '',
    caughtBy: [test('participant/floors', 'a first call under an old id is refused, and opens nothing')],
  },
  {
    rule: 'R12',
    fault: 'a store prepares what it may have forgotten',
    package: 'lmdb',
    code: `return this.floors.isExpired(id) ? 'expired' : undefined`,
    replacement: 'return undefined',
    caughtBy: [conformance('lmdb', 'expired: a branch at or below the floor is not prepared, and leaves nothing')],
  },
  {
    rule: 'R12',
    fault: 'the floor lets its own epoch in',
    package: 'lmdb',
    code: 'return floor !== undefined && parseId(id).epoch <= floor',
    replacement: 'return floor !== undefined && parseId(id).epoch < floor',
    caughtBy: [conformance('lmdb', 'expired: a branch at or below the floor is not prepared, and leaves nothing')],
  },
  {
    rule: 'R12',
    fault: 'a floor falls',
    package: 'lmdb',
    code: `if ((this.#floors.get(group) ?? 0) >= floor) return 'stood'`,
    replacement: `if (this.#floors.get(group) === floor) return 'stood'`,
    caughtBy: [conformance('lmdb', 'raiseFloor: the floor is durable and never falls')],
  },
  {
    rule: 'R12',
    fault: 'committed rows go by the floor alone',
    package: 'lmdb',
    code: `return row.state === 'committed' && row.mode !== 'lone'`,
    replacement: `return row.state === 'committed' && row.mode === undefined`,
    caughtBy: [
      conformance(
        'lmdb',
        'collect: shows each committed row of a logged transaction at or below the floor once, and deletes none',
      ),
    ],
  },
  {
    rule: 'R12',
    fault: 'a group replies forgotten for an id that it may still record',
    package: 'coordinator',
    code: 'isDone && parseId(id).epoch <= horizon ?',
    replacement: 'isDone ?',
    caughtBy: [test('coordinator/sweeps', 'retains rows that have a record, and rows that the horizon has not passed')],
  },
  {
    rule: 'R12',
    fault: 'a group replies forgotten for an id that has a record',
    package: 'coordinator',
    code: 'isDone && parseId(id).epoch <= horizon ?',
    replacement: 'parseId(id).epoch <= horizon ?',
    caughtBy: [test('coordinator/sweeps', 'retains rows that have a record, and rows that the horizon has not passed')],
  },
  {
    rule: 'R12',
    fault: 'a sweep acknowledges nothing',
    package: 'coordinator',
    code: 'stuck.isolate(row.id, () => this.#acknowledgements.swept(participant, instance, row))',
    replacement: 'void row',
    caughtBy: [
      test('coordinator/sweeps', 'acknowledges a recorded commit, so that it is settled and deleted'),
      attack(
        'forgetting',
        'R12: a sweep counts as an acknowledgement, so a transaction whose acknowledgements were all lost is settled and deleted',
      ),
    ],
  },
  {
    rule: 'R12',
    fault: 'rows are deleted without a sweep request',
    package: 'participant',
    code: 'event.answers.filter(({ id }) => cleanup.unanswered.delete(id))',
    replacement: 'event.answers.filter(({ id }) => cleanup.unanswered.delete(id) || cleanup.floor > 0)',
    caughtBy: [
      test('participant/journal-cleanup', 'are never deleted by an answer about rows that were not in the request'),
    ],
  },
  {
    rule: 'R12',
    fault: 'what a group keeps is deleted',
    package: 'participant',
    code: `answers.filter(({ answer }) => answer === 'forgotten').map(({ id }) => id)`,
    replacement: `answers.filter(({ answer }) => answer !== undefined).map(({ id }) => id)`,
    caughtBy: [
      test(
        'participant/journal-cleanup',
        'that are committed are deleted only when the group has deleted its records; then the next page follows',
      ),
    ],
  },
  {
    rule: 'R12',
    fault: 'the answer of another group forgets rows',
    package: 'participant',
    code: "return hasOnlyOwnTransactions(group, message) ? { kind: 'sweep-answer',",
    replacement: `return group !== undefined ? { kind: 'sweep-answer',`,
    caughtBy: [test('participant/floors', 'the answer of another group deletes nothing')],
  },
  {
    rule: 'R12',
    fault: 'old rows are looked for as if epochs were texts',
    package: 'protocol',
    code: 'if (value > letters) ranges.push(',
    replacement: 'if (value < 0) ranges.push(',
    caughtBy: [
      test('protocol/id-range', 'the ids up to an epoch are those with this epoch or a lower one, each in one range'),
    ],
  },
  {
    rule: 'R11',
    fault: 'the log of an unused group grows',
    package: 'coordinator',
    code: '|| isAnyForgettable(space) || hasMoreToDelete(space))',
    replacement: '|| space !== undefined)',
    caughtBy: [
      test(
        'coordinator/epochs',
        'advances until the horizon has passed every epoch that an earlier leader may have sent, and is announced each time',
      ),
    ],
  },
  {
    rule: 'R12',
    fault: 'aborts go before participants have looked at their old rows',
    package: 'coordinator',
    code: 'export const epochsForSweeps = 2',
    replacement: 'export const epochsForSweeps = 0',
    caughtBy: [
      test(
        'coordinator/retention',
        'a little longer if it is an abort, because services sweep their old rows once the horizon has moved',
      ),
    ],
  },
  {
    rule: 'R12',
    fault: 'each old row gets a separate sweep request',
    package: 'participant',
    code: "return [{ kind: 'sweep', group, rows: [...cleanup.unanswered.values()] }]",
    replacement: "return [...cleanup.unanswered.values()].map((row) => ({ kind: 'sweep', group, rows: [row] }))",
    caughtBy: [
      attack('forgetting', 'R12: many rows are swept in few messages, and sweeping writes nothing to the log'),
    ],
  },
  {
    rule: 'R12',
    fault: 'rows below a floor stay',
    package: 'participant',
    code: "if (event.result === 'raised') return startStep('collect')",
    replacement: '',
    caughtBy: [test('participant/journal-cleanup', 'are read page by page, until there are no more')],
  },
  {
    rule: 'R12',
    fault: 'every instance goes through the rows below a floor',
    package: 'participant',
    code: "if (event.result === 'raised') return startStep('collect')",
    replacement: "return startStep('collect')",
    caughtBy: [
      test('participant/journal-cleanup', 'that another instance has raised leaves the deletion to that instance'),
    ],
  },
  {
    rule: 'R12',
    fault: 'rows that their group still needed are never gone through again',
    package: 'participant',
    code: 'cleanup.retainsRows ||= cleanup.forgotten.length < answers.length',
    replacement: '',
    caughtBy: [
      test(
        'participant/journal-cleanup',
        'that the group still needs do not stop the round, and are checked again more and more rarely',
      ),
    ],
  },
  {
    rule: 'R12',
    fault: 'a row is written beside the floor as it was before',
    package: 'postgres',
    code: 'returns trigger language plpgsql volatile as',
    replacement: 'returns trigger language plpgsql stable as',
    caughtBy: [
      test('postgres/floors', 'finds the floor that is raised while its row waits for the one that is deleted'),
    ],
  },
  {
    rule: 'R12',
    fault: 'a session that replicates passes the floor',
    package: 'postgres',
    code: `  alter table verdict.branch enable always trigger check_floor;
`,
    replacement: '',
    caughtBy: [test('postgres/floors', 'a version without floors cannot write a row below one')],
  },
  {
    rule: 'R12',
    fault: `another participant's rows go with one's own`,
    package: 'postgres',
    code: 'where participant = $1 and id > $2 and id < $3 order by id limit $4',
    replacement: `where $1 <> '' and id > $2 and id < $3 order by id limit $4`,
    caughtBy: [test('postgres/floors', `another participant's floor and rows in the same database are separate`)],
  },
]
