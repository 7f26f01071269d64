import { attack, type Catcher, type Mutant, test } from './mutant.ts'

function mutant(home: string, fault: string, code: string, replacement: string, catcher: Catcher): Mutant {
  return { fault, package: home, code, replacement, caughtBy: [catcher] }
}

const rule = (name: string): Catcher => attack('snapshots', name)
const otherRead = (name: string): Catcher => ({
  kind: 'test',
  file: 'test/processes/snapshots/other-reads.test.ts',
  name,
})
const pinAll = "await runStep(attempt, 'pin', endsAtMs)"

/** The twelve rules of docs/internals/snapshots.md, and what keeps snapshots fair and honest. */
export const snapshotMutants: readonly Mutant[] = [
  mutant(
    'coordinator',
    'S1: a commit is decided behind the barrier of a snapshot',
    'if (held !== undefined && commitsAt(decision, held).length > 0) {',
    'if (false) {',
    rule('a commit that is requested between two pins is not decided until the snapshot is open'),
  ),
  mutant(
    'coordinator',
    'S2: a barrier that has ended is confirmed',
    'return { heldMs: undefined, effects: [] }',
    'return { heldMs: 0, effects: [] }',
    rule('a barrier that has timed out between two pins spoils the attempt'),
  ),
  mutant(
    'coordinator',
    'S3: any barrier of a snapshot is confirmed, whatever its token',
    'barrier.token === token ?',
    'token !== undefined ?',
    rule('a second barrier, which a late copy of hold has raised, is not confirmed in place of the first'),
  ),
  mutant(
    'coordinator',
    'S4: a barrier is confirmed without a leadership check',
    "afterLeadershipCheck(() => reply({ kind: 'confirmed', heldMs }, { position }), replyTo)",
    "reply({ kind: 'confirmed', heldMs })",
    rule('a deposed leader does not confirm its barrier while its successor commits'),
  ),
  mutant(
    'coordinator',
    'S5: a barrier is confirmed although a listed branch is committed',
    "if (record !== undefined) return record.outcome === 'committed'\n    return parseId(id)",
    'if (record !== undefined) return false\n    return parseId(id)',
    rule('a prepared branch of a committed transaction spoils the attempt, also if an operator has resolved it'),
  ),
  mutant(
    'participant',
    'S6: the prepared branches are listed after the pin',
    "return step === 'close' ? await this.#close(this.#snapshot) : await this.#snapshot[step]()",
    `if (step !== 'close') return step === 'pin' ? undefined : await this.#snapshot.reopen()
    await this.#snapshot.close(this.#maxPauseMs)
    await this.#snapshot.pin()
    return (await this.#resource.inDoubt(0, maxPreparedPerParticipant + 1)).map(({ id }) => id)`,
    rule('a branch that commits just before the list is read is in the snapshot'),
  ),
  mutant(
    'coordinator',
    'S7: a barrier is confirmed although the record of a listed branch may be lost',
    'return parseId(id).epoch <= horizonOf(space) || isUnaccounted(space, id)',
    'return false',
    rule('a prepared branch whose record a restored group has lost spoils the attempt'),
  ),
  mutant(
    'client',
    'S8: a snapshot may have rows of another group',
    '...(reopened[at]?.groups ?? [])',
    '',
    rule('a commit of another group between two pins refuses the snapshot, unless that group is ignored'),
  ),
  mutant(
    'client',
    'S8: a snapshot may have prepared branches of another group',
    '...(lists[at] ?? []).map(groupOf), ',
    '',
    rule('a prepared branch of another group refuses the snapshot'),
  ),
  mutant(
    'testing',
    'S9: a one-phase commit passes the closed gate of a simulated database',
    'const granted = isFree ? undefined',
    'const granted = isFree || isShared ? undefined',
    rule('one-phase commits between two pins wait until the snapshot is open'),
  ),
  mutant(
    'testing',
    'S10: the gate of a simulated database times out unnoticed',
    '#keepClosed(): void {',
    '#keepClosed(): void {\n    if (this.#timer === undefined) return',
    rule('a gate that has timed out between two pins spoils the attempt'),
  ),
  mutant(
    'client',
    'S11: a participant pins before all gates are closed',
    `await runStep<readonly TransactionId[]>(attempt, 'close', endsAtMs)\n    ${pinAll}`,
    `await Promise.all(plan.participants.map(async (participant) => {
      const list = await attempt.call(participant, 'close')
      await attempt.call(participant, 'pin')
      return list
    }))`,
    rule('a one-phase commit before the last gate closes is seen with the write that came before it'),
  ),
  mutant(
    'client',
    'S12: a gate reopens before all participants have pinned',
    pinAll,
    `const early = new Map(await Promise.all(plan.participants.map(async (participant) => {
      await attempt.call(participant, 'pin')
      return [participant, await attempt.call(participant, 'reopen')]
    })))
    attempt = { ...attempt, call: async (participant) => early.get(participant) }`,
    rule('a one-phase commit waits for the last pin, so a write that follows it is not seen without it'),
  ),
  mutant(
    'client',
    'a snapshot reads a participant that it has not pinned',
    'plan.only?.includes(participant) === false',
    'false',
    attack('snapshot-client', 'by a call of an unlisted participant'),
  ),
  mutant(
    'client',
    'a snapshot drops a deferred call silently',
    'if (state.plan.only !== undefined) throw neverCommitted()',
    '',
    attack('snapshot-client', 'by after in local'),
  ),
  mutant(
    'participant',
    'an operation bypasses its snapshot through another pool',
    'scope.isInSnapshot = run.branch.isSnapshot === true && run.instead === undefined',
    '',
    otherRead("in production, a read of a participant's database through another pool ends the snapshot"),
  ),
  mutant(
    'participant',
    "another client's tenant bypasses the checks of a snapshot",
    'this.#snapshot && instead === undefined ? await this.#snapshot.findRefusal() : undefined',
    'undefined',
    otherRead("a read that has used another client's tenant ends the snapshot, as it aborts a transaction"),
  ),
  mutant(
    'sql',
    "a replica's pool bypasses a snapshot",
    '({ resource }) => work.transaction || resource === work.resource',
    '() => false',
    otherRead('a read of another database ends the snapshot, unless it is made in outside'),
  ),
  mutant(
    'context',
    'a GET bypasses a snapshot',
    'runsInSnapshot() ? mayUseData(method) : mayWrite(method)',
    'mayWrite(method)',
    test('http/snapshots', 'a GET to an undeclared origin ends a snapshot'),
  ),
  mutant(
    'cli',
    'a backup saves a changed table as empty',
    'await refuseChange(client, participant, changeOfDumpedTables)',
    '',
    {
      kind: 'test',
      file: 'test/processes/snapshots/backup.slow.test.ts',
      name: 'fails if a migration precedes the dump: truncate mailed',
    },
  ),
  mutant('mysql', 'a snapshot misses a changed table on MySQL', 'this.#partitions.noteStatement(text)', '', {
    kind: 'test',
    file: 'test/processes/snapshots/mysql.slow.test.ts',
    name: 'a snapshot notices a table that was reduced, but only if it reads that table',
  }),
  mutant(
    'postgres',
    'the identity map of MikroORM bypasses a snapshot',
    'if (!work?.isInSnapshot) {',
    'if (true) {',
    otherRead('an EntityManager of MikroORM cannot bring objects of another moment into a snapshot'),
  ),
  mutant(
    'client',
    'backup: the gates reopen before the leader has read its position',
    'if (plan.onPosition !== undefined) await lifting',
    '',
    attack('snapshot-client', 'for a backup keeps its gates closed until the leader has read its position in the log'),
  ),
  mutant(
    'coordinator',
    'backup: a replica that is behind is saved',
    'appliedIndex < index || hardState.term < term',
    'hardState.term < term',
    test('coordinator/replay-log', 'a replica that has not applied the position is behind'),
  ),
  mutant(
    'coordinator',
    'backup: a store from before a restore is saved',
    'appliedIndex < index || hardState.term < term',
    'appliedIndex < index',
    test('coordinator/replay-log', 'a store from before a restore is behind, however long its log is'),
  ),
  mutant(
    'coordinator',
    'backup: the saved group keeps entries that follow the snapshot',
    "earlier.lastIndex === index ? 'replayed' : 'diverged'",
    "'replayed'",
    test('coordinator/replay-log', 'a saved store with entries that follow the position is refused'),
  ),
  mutant(
    'participant',
    'backup: a snapshot lets an owner that callers does not list run operations',
    'checkCaller(context.participant, callers, run)',
    'if (!run.branch.isSnapshot) checkCaller(context.participant, callers, run)',
    attack('snapshot-client', 'of an owner that callers does not list runs, but cannot call an operation'),
  ),
  mutant(
    'coordinator',
    'one owner keeps the snapshots of others waiting',
    'this.#servedAtMs.set(ownerOf(request.id), nowMs)',
    '',
    test(
      'coordinator/barrier-queue',
      "an owner with many requests cannot delay another by more than one turn, and each owner's requests stay in order",
    ),
  ),
]
