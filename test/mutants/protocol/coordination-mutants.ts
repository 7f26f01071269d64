import { attack, histories, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

const once = test(
  'coordinator/coordination',
  'the last request is answered again from memory, and an earlier one not at all',
)
const frozen = attack(
  'coordination',
  'R20: a paused holder with all branches prepared commits nothing once another client has its lock',
)

/** Locks, elections, settings and instance lists (rules R18 to R22). */
export const coordinationMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R18',
    fault: 'a request that comes again is done again',
    package: 'coordinator',
    code: "if (n === session.last) return { kind: 'done', done: session.done, changed: [] }",
    replacement: 'if (n === session.last) n += 1',
    caughtBy: [once],
  },
  {
    rule: 'R18',
    fault: 'a late copy of an earlier request is applied',
    package: 'coordinator',
    code: "if (n < session.last) return { kind: 'late' }",
    replacement: '',
    caughtBy: [once],
  },
  {
    rule: 'R18',
    fault: 'a client counts a request without a reply',
    package: 'client',
    code: `if (response.kind !== 'answered') return undefined
    this.#lastAnsweredRequest = n`,
    replacement: `if (response.kind !== 'answered') return undefined
    this.#lastAnsweredRequest = n + 1`,
    caughtBy: [test('testing/coordination', 'instances are found as long as they are registered')],
  },
  {
    rule: 'R19',
    fault: 'tokens follow a clock that goes back',
    package: 'coordinator',
    code: 'Math.max(lastRevision(space) + 1, Math.min(clockUs, latestUs))',
    replacement: 'Math.min(clockUs, latestUs)',
    caughtBy: [
      test(
        'coordinator/coordination',
        'tokens grow even if the clock of the proposer goes back or the group is recreated',
      ),
    ],
  },
  {
    rule: 'R19',
    fault: 'any client that knows a token releases the claim',
    package: 'coordinator',
    code: 'if (existing?.session !== session.id) return { result: {} }',
    replacement: 'if (existing === undefined) return { result: {} }',
    caughtBy: [
      test(
        'coordinator/coordination',
        'no session releases the claim of another, and a late release does not affect a newer claim',
      ),
    ],
  },
  {
    rule: 'R19',
    fault: 'any client that knows a token releases the claim in its own session',
    package: 'coordinator',
    code: 'claimOf(space, key, token)?.session === session',
    replacement: 'claimOf(space, key, token) !== undefined',
    caughtBy: [test('coordinator/sessions', 'ends once, and by its own session alone')],
  },
  {
    rule: 'R19',
    fault: 'a claim overtakes an earlier release',
    package: 'coordinator',
    code: `    this.#releases.record()
    propose(`,
    replacement: '    propose(',
    caughtBy: [
      test('coordinator/sessions', 'is gone for later claims and views, though the log has it a moment later'),
    ],
  },
  {
    rule: 'R19',
    fault: 'a leader that was paused expires all sessions',
    package: 'coordinator',
    code: 'Math.min(clock.nowMs() - this.#tickedAtMs, 2 * tickMs)',
    replacement: 'clock.nowMs() - this.#tickedAtMs',
    caughtBy: [
      test('coordinator/sessions', 'a leader that was paused has received nothing, and ends no session for that'),
    ],
  },
  {
    rule: 'R19',
    fault: 'a client whose messages could not arrive counts as silent',
    package: 'coordinator',
    code: 'for (const timeout of this.#timeouts.values()) timeout.silentMs = 0',
    replacement: '',
    caughtBy: [test('coordinator/sessions', 'R19: silence is measured anew when NATS is back')],
  },
  {
    rule: 'R19',
    fault: 'a session is reported as alive while it is being ended',
    package: 'coordinator',
    code: 'if (this.#ending.has(session)) return',
    replacement: '',
    caughtBy: [
      test(
        'coordinator/sessions',
        'R19: no client gets the reply that a session is alive while its end is being logged',
      ),
    ],
  },
  {
    rule: 'R19',
    fault: 'one probe without responders ends a claim',
    package: 'coordinator',
    code: 'reachability.missedProbes < goneAfterTicks',
    replacement: 'reachability.missedProbes < 1',
    caughtBy: [test('coordinator/sessions', 'R19: a client that is disconnected for a moment loses nothing')],
  },
  {
    rule: 'R19',
    fault: 'a group that was restored goes on with the locks of its backup',
    package: 'coordinator',
    code: '  endAllSessions(space)\n',
    replacement: '',
    caughtBy: [test('coordinator/sessions', 'a lock that was released after the backup is free after the restore')],
  },
  {
    rule: 'R20',
    fault: 'a transaction commits under a lock that was released a moment before',
    package: 'coordinator',
    code: 'if (under !== undefined) this.#coordination.recordReleases()',
    replacement: '',
    caughtBy: [test('coordinator/sessions', 'no longer satisfies a later transaction that requires it')],
  },
  {
    rule: 'R20',
    fault: 'no check whether the lease is valid',
    package: 'coordinator',
    code: "if (operation.kind !== 'hold') continue",
    replacement: 'continue',
    caughtBy: [frozen],
  },
  {
    rule: 'R20',
    fault: "another owner's lease counts",
    package: 'coordinator',
    code: 'if (holder !== owner) return leaseOfAnother(operation.place, holder)',
    replacement: '',
    caughtBy: [test('coordinator/coordination', 'a lease of another owner does not count')],
  },
  {
    rule: 'R20',
    fault: 'no check whether a setting is as it was read',
    package: 'coordinator',
    code: "if (operation.kind === 'expect' && (settingAt",
    replacement: "if (operation.kind === 'expect' && space === undefined && (settingAt",
    caughtBy: [
      histories('clients that add to a setting that they have read'),
      attack(
        'coordination',
        'a transaction that has read a setting is aborted when that was changed, and all changes with it',
      ),
    ],
  },
  {
    rule: 'R20',
    fault: 'a leader that knows the list alone commits',
    package: 'coordinator',
    code: 'return sealed?.logOperations === undefined && branches.some(({ listed }) => isLogBranch(listed))',
    replacement: 'return sealed === undefined && branches.some(({ listed }) => isLogBranch(listed))',
    caughtBy: [
      test(
        'coordinator/commit',
        'is known only to the owner, so a leader that has the list from an inquiry waits for it and finally aborts',
      ),
    ],
  },
  {
    rule: 'R20',
    fault: 'the log commits without the log operations that the list binds',
    package: 'coordinator',
    code: 'branches.some(isLogBranch) !== hasLogOperations',
    replacement: 'branches.some(isLogBranch) && hasLogOperations && branches.length === 0',
    caughtBy: [test('coordinator/coordination', 'a commit of such a list without its log operations commits nothing')],
  },
  {
    rule: 'R20',
    fault: 'log operations that the list does not bind are accepted',
    package: 'protocol',
    code: "if (!bindsLogOperations(list, logOperations)) refuse(context, 'steps', 'expected those that the list binds')",
    replacement: '',
    caughtBy: [test('coordinator/sessions', 'R20: a commit with other log operations than its list binds is refused')],
  },
  {
    rule: 'R21',
    fault: 'the next holder starts before all can be read',
    package: 'coordinator',
    code: 'claim.permits === 1 && !isEarly ? unsettledUnder(space, key) : undefined',
    replacement: 'claim.permits === 0 && !isEarly ? unsettledUnder(space, key) : undefined',
    caughtBy: [attack('coordination', 'the next holder starts when all have applied what the last one committed')],
  },
  {
    rule: 'R21',
    fault: 'a client that finds the queue empty starts before all committed data can be read',
    package: 'coordinator',
    code: 'claims < permits && (permits > 1 || unsettledUnder(space, key) === undefined)',
    replacement: 'claims < permits',
    caughtBy: [attack('coordination', 'the next holder starts when all have applied what the last one committed')],
  },
  {
    rule: 'R21',
    fault: 'the next holder waits for a delayed acknowledgement',
    package: 'coordinator',
    code: 'first && !isLeased',
    replacement: 'first',
    caughtBy: [attack('coordination', 'even if the holder does not wait for it')],
  },
  {
    rule: 'R21',
    fault: 'the next holder waits for a separate flush',
    package: 'coordinator',
    code: 'this.#waiters.beforeRelease(claims)',
    replacement: '',
    caughtBy: [attack('coordination', 'is granted again by the reply to the claim')],
  },
  {
    rule: 'R21',
    fault: 'the next holder waits for the delay of the settled entry',
    package: 'coordinator',
    code: 'this.#commits.settleFor((under) => under === key)',
    replacement: '',
    caughtBy: [attack('coordination', 'arrive between the release and the next claim')],
  },
  {
    rule: 'R21',
    fault: 'any release is taken for a change to the next holder',
    package: 'coordinator',
    code: 'place === key && holdersOf(space, key)[0]?.token === token',
    replacement: 'place === key',
    caughtBy: [attack('coordination', 'while it keeps its holder')],
  },
  {
    rule: 'R22',
    fault: 'a machine that was suspended believes in its leases',
    package: 'client',
    code: 'Math.max(now.nowMs - then.nowMs, now.wallMs - then.wallMs)',
    replacement: 'now.nowMs - then.nowMs',
    caughtBy: [attack('coordination', 'a machine that was suspended knows at once that its lease may be gone')],
  },
  {
    rule: 'R22',
    fault: 'a client believes in a lease for longer than its group',
    package: 'client',
    code: 'this.#ageMs >= trustedTtlFraction * this.#ttlMs',
    replacement: 'this.#ageMs >= 2 * this.#ttlMs',
    caughtBy: [attack('coordination', 'R22: a client no longer considers a lease valid once another client has it')],
  },
]
