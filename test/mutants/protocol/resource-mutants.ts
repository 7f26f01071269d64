import { attack, conformance, histories, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** Durability, and resources with a native prepared state (rules R13, R14). */
export const resourceMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R13',
    fault: 'a vote is cast while its branch is still being prepared',
    package: 'participant',
    code: `return await this.#end('preparing a branch', () => this.#opened().prepare(note))`,
    replacement: `void this.#end('preparing a branch', () => this.#opened().prepare(note))
    return { kind: 'prepared' }`,
    caughtBy: [
      test('participant/votes', 'votes prepared, with instance, token and durability, only once the row is durable'),
    ],
  },
  {
    rule: 'R13',
    fault: 'a vote is repeated from memory',
    package: 'participant',
    code: `    case 'prepared':
    // A failover`,
    replacement: `    case 'prepared':
      return branch.vote === undefined ? [] : reply(branch.vote)
    // A failover`,
    caughtBy: [
      attack(
        'databases',
        'R6, R13: the next leader aborts a transaction that was rolled back by hand everywhere, although its holders inquire',
      ),
      test('participant/votes', 'whose prepared branch is lost runs again, and votes with the values of that run'),
    ],
  },
  {
    rule: 'R13',
    fault: 'a branch that was committed by hand does not vote, and the others are aborted',
    package: 'participant',
    code: `    case 'committed':
      // A \`committed\` row`,
    replacement: `    case 'committed':
      if (row.state === 'committed') return busyUnderway
      // A \`committed\` row`,
    caughtBy: [
      attack(
        'databases',
        'R13, R16: a transaction with a branch that was committed by hand while no replica ran is committed everywhere afterwards',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a promise is never taken back',
    package: 'participant',
    code: 'youngUntilMs <= listedAtMs && !found.has(doubt.id)',
    replacement: 'youngUntilMs < 0 && !found.has(doubt.id)',
    caughtBy: [
      attack(
        'databases',
        'R13: a vote is taken back when ROLLBACK PREPARED removes its branch while another vote is awaited',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a promise that is taken back counts all the same',
    package: 'coordinator',
    code: `if (counted !== 'prepared') return undefined`,
    replacement: `if (counted !== 'refused') return undefined`,
    caughtBy: [
      test('coordinator/commit', 'aborts the transaction while other votes are awaited, and names its participant'),
    ],
  },
  {
    rule: 'R13',
    fault: 'an outcome is acknowledged before it is durable',
    package: 'participant',
    code: 'const finished = await this.#context.resource.finish({ id, digest, token }, resourceEnding, (error) => {',
    replacement: `if (resourceEnding !== 'discarded') this.#context.publisher.acknowledge(id, digest, resourceEnding, undefined)
    const finished = await this.#context.resource.finish({ id, digest, token }, resourceEnding, (error) => {`,
    caughtBy: [
      test('participant/outcomes', 'makes the effects final, and is acknowledged once that is durable'),
      test('participant/outcomes', 'rolls the effects back, and is acknowledged once that is durable'),
    ],
  },
  {
    rule: 'R13',
    fault: 'a weak vote is not marked as weak',
    package: 'participant',
    code: "return { kind: 'prepared', instance, token, durability, ...this.#resultsIfTheyFit(results), ...optional }",
    replacement:
      "return { kind: 'prepared', instance, token, durability: 'full', ...this.#resultsIfTheyFit(results), ...optional }",
    caughtBy: [test('participant/votes', 'reports weak durability when the resource does')],
  },
  {
    rule: 'R13',
    fault: 'a server that loses votes in a crash is taken for a sound one',
    package: 'postgres',
    code: `if (fsync !== 'on')`,
    replacement: `if (fsync === undefined)`,
    caughtBy: [test('postgres/durability', '{"fsync":"off"} makes votes weak')],
  },
  {
    rule: 'R13',
    fault: 'a server that loses votes in a failover is taken for a sound one',
    package: 'postgres',
    code: `synchronousStandbyNames === '' ? ['local', 'remote_write', 'on', 'remote_apply'] : ['on', 'remote_apply']`,
    replacement: `['local', 'remote_write', 'on', 'remote_apply']`,
    caughtBy: [
      test(
        'postgres/durability',
        '{"synchronousStandbyNames":"one","synchronousCommit":"remote_write"} makes votes weak',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: `trusted storage also waives synchronous_commit`,
    package: 'sql',
    code: `if (allowed === 'weak') return 'weak'`,
    replacement: `if (allowed !== 'full') return 'weak'`,
    caughtBy: [test('postgres/durability', `durability 'trust-storage' waives only fsync and full_page_writes`)],
  },
  {
    rule: 'R13',
    fault: `a copy of a Neon database has the history of the original`,
    package: 'postgres',
    code: `if (neonTimeline) hash`,
    replacement: `if (false) hash`,
    caughtBy: [
      test(
        'postgres/session-proxy',
        `a branch that was prepared on another of Neon's timelines has a changed history (R13)`,
      ),
    ],
  },
  {
    rule: 'R13',
    fault: `a reply from a replaced session proves that a commit failed`,
    package: 'postgres',
    code: `this.#client.query(this.#inOwnProcess(''))`,
    replacement: `this.#client.query('')`,
    caughtBy: [
      test('postgres/session-proxy', `a reply from another server process does not prove that the session survived`),
    ],
  },
  {
    rule: 'R14',
    fault: `statements are pipelined through a proxy`,
    package: 'postgres',
    code: `isProxied && { pipeline: false }`,
    replacement: `false`,
    caughtBy: [
      test(
        'postgres/session-proxy',
        `the next client of the pool gets no replies of a connection that was lost between two statements`,
      ),
    ],
  },
  {
    rule: 'R14',
    fault: `a pooler in transaction mode is not probed`,
    package: 'postgres',
    code: `if (declared.isProxied) await`,
    replacement: `if (false) await`,
    caughtBy: [
      test(
        'postgres/session-proxy',
        `transaction mode is refused with the option too, and other clients can still write`,
      ),
    ],
  },
  {
    rule: 'R14',
    fault: `a branch runs in any server process`,
    package: 'postgres',
    code: `[...claimSession(proxied), ...commands]`,
    replacement: `commands`,
    caughtBy: [test('postgres/session-proxy', `a branch fails without writing if it begins in another server process`)],
  },
  {
    rule: 'R14',
    fault: `a process that serves another client of the proxy is terminated`,
    package: 'postgres',
    code: `victim.proxied?.tag ?? null`,
    replacement: `null`,
    caughtBy: [test('postgres/session-proxy', `a server process that now serves another client is not terminated`)],
  },
  {
    rule: 'R13',
    fault: 'the word that there is no outcome ends a branch of another history',
    package: 'participant',
    code: `if (row.history === 'changed' && answer.kind !== 'released') return { kind: 'quarantine', why: 'another history' }`,
    replacement: '',
    caughtBy: [
      test('participant/outcome-action', 'a row that is prepared, history changed > and a group that answers discard'),
      attack(
        'databases',
        'R13: after a failover only an outcome ends a prepared branch, and a reply that there is no outcome does not',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'a forced rollback is sent as `discard`, which a store refuses for a branch of another timeline',
    package: 'participant',
    code: "const resourceEnding = ending === 'released' ? 'aborted' : ending",
    replacement: "const resourceEnding = ending === 'released' ? 'discarded' : ending",
    caughtBy: [
      attack(
        'operators',
        'R13, R16: a quarantined branch is shown by status, and is rolled back once an operator resolves it',
      ),
    ],
  },
  {
    rule: 'R13',
    fault: 'a branch that its group may have forgotten to be committed is rolled back',
    package: 'participant',
    code: `if (answer.mayHaveCommitted) return { kind: 'quarantine', why: 'forgotten commits' }`,
    replacement: '',
    caughtBy: [
      test(
        'participant/outcome-action',
        'R13: an expired branch is kept while its group may have deleted the record of its commit',
      ),
      attack(
        'databases',
        'R13: a prepared branch from a volume restored to before a deleted commit is not trusted, although that looks like a restart',
      ),
      histories('databases that come back as a copy of their disk'),
    ],
  },
  {
    rule: 'R13',
    fault: 'a store that is reopened after a crash releases locks',
    package: 'lmdb',
    code: 'for (const [key, mode] of row.locks) this.#locks.restore(transaction, key, mode)',
    replacement: '',
    caughtBy: [conformance('lmdb', 'prepared: locks are kept until finish, also over a crash of the store')],
  },
  {
    rule: 'R14',
    fault: 'a PREPARE whose answer is lost is refused',
    package: 'participant',
    code: "return [{ kind: 'vote-from-journal', sealed, otherwise: busyUnderway }]",
    replacement: "return [{ kind: 'vote-from-journal', sealed, otherwise: refusedVote(unknownBranch) }]",
    caughtBy: [
      attack('recovery', 'R14: a PREPARE whose answer is lost is neither refused nor rolled back: it may happen later'),
    ],
  },
  {
    rule: 'R14',
    fault: 'an instance that was restarted does not see what it had prepared',
    package: 'participant',
    code: `return { kind: 'prepared', token: row.token, ...(row.results === undefined ? {} : { results: row.results }) }`,
    replacement: 'return otherwise',
    caughtBy: [
      attack(
        'recovery',
        'R14: an instance that was restarted after it prepared votes by the name of the prepared transaction',
      ),
    ],
  },
  {
    rule: 'R14',
    fault: 'what is prepared by another opening counts as this one',
    package: 'participant',
    code: 'row.digest !== sealed.digest || row.token !== branch.token',
    replacement: 'row.digest !== sealed.digest',
    caughtBy: [test('participant/branch', 'a row of another opening does not make this branch prepared')],
  },
  {
    rule: 'R14',
    fault: 'a name is read as that of a participant whose name it begins with',
    package: 'postgres',
    code: '{participant}_`',
    replacement: '{participant}`',
    caughtBy: [test('postgres/gid', 'names of other programs are not read')],
  },
  {
    rule: 'R14',
    fault: 'what lies prepared since an earlier life is not looked for',
    package: 'participant',
    code: 'for (const row of rows) this.found(row, true)',
    replacement: '',
    caughtBy: [test('participant/inquiries', 'is found at the start, inquired about and ended')],
  },
  {
    rule: 'R14',
    fault: 'a branch is ended under another key than the one that was prepared',
    package: 'lmdb',
    code: `if (row.digest !== digest || row.token !== token) return 'absent'`,
    replacement: '',
    caughtBy: [conformance('lmdb', 'finish committed under another digest or token is absent and changes nothing')],
  },
  {
    rule: 'R14',
    fault: 'an aborted branch leaves no row',
    package: 'postgres',
    code: `if (final !== 'done' || ending !== 'aborted') return final`,
    replacement: 'if (final) return final',
    caughtBy: [test('postgres/end-prepared', 'an aborted branch leaves a row, a discarded one leaves none')],
  },
  {
    rule: 'R14',
    fault: 'an instance keeps the sessions that it needs no more, and others find none for their branches',
    package: 'sql',
    code: 'isNeeded ? 1 : this.#idleMs / longestSweepMs',
    replacement: 'isNeeded ? 1 : Number.POSITIVE_INFINITY',
    caughtBy: [test('postgres/shared-database', 'idle sessions of branches are closed, and those of phase two stay')],
  },
  {
    rule: 'R13',
    fault: 'what a late copy has prepared replaces a promise that was counted',
    package: 'coordinator',
    code: `return listed.kind === 'oneShot' && vote.kind === 'prepared' && vote.token !== token ? replacedReason : undefined`,
    replacement: 'return undefined',
    caughtBy: [
      test('coordinator/commit', 'is detected when a late copy of the one-shot has replaced the prepared branch'),
    ],
  },
]
