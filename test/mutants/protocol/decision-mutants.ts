import { attack, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** How outcomes are decided and reported (rules R1 to R3, R6). */
export const decisionMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R1',
    fault: 'a later decision replaces the first',
    package: 'coordinator',
    code: "if (existing !== undefined) return { kind: 'recorded', record: existing }",
    replacement: '',
    caughtBy: [test('coordinator/decisions', 'an existing record stands, even behind the horizon')],
  },
  {
    rule: 'R1',
    fault: 'an epoch that the group has not reached is decided',
    package: 'coordinator',
    code: 'if (epoch > epochOf(space))\n',
    replacement: 'if (epoch > epochOf(space) + 1)\n',
    caughtBy: [test('coordinator/decisions', 'aborted of an epoch that the group has not reached is malformed')],
  },
  {
    rule: 'R1',
    fault: 'a commit is recorded though a branch has not voted for it',
    package: 'coordinator',
    code: `(vote !== 'prepared' && vote !== 'read-only') || token === undefined`,
    replacement: `vote === 'refused' || token === undefined`,
    caughtBy: [test('coordinator/decisions', 'committed with a branch that voted unknown is malformed')],
  },
  {
    rule: 'R1',
    fault: 'a commit is recorded without the opening that voted',
    package: 'coordinator',
    code: `(vote !== 'prepared' && vote !== 'read-only') || token === undefined`,
    replacement: `vote !== 'prepared' && vote !== 'read-only'`,
    caughtBy: [
      test('coordinator/decisions', 'committed with a prepared branch whose opening is not known is malformed'),
    ],
  },
  {
    rule: 'R1',
    fault: 'the owner receives the proposed outcome before it is committed',
    package: 'coordinator',
    code: 'pending.collectedAtMs = this.#context.clock.nowMs()',
    replacement: `pending.collectedAtMs = this.#context.clock.nowMs()
    const early = { ...decision, settled: false, hazards: [] }
    for (const waiter of pending.waiters) this.#deliveries.reply(early, waiter)`,
    caughtBy: [
      attack(
        'decisions',
        'R1: a proposal is not sent as an outcome before it is committed, so a deposed leader with all votes sends nothing and loses',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'a transaction that is paused misses the result of its decision',
    package: 'coordinator',
    code: 'this.#context.stuck.isolateResult(id, () => this.#applied(id, pending, applied))',
    replacement: 'this.#context.stuck.isolate(id, () => this.#applied(id, pending, applied))',
    caughtBy: [test('coordinator/stuck-transactions', 'while its decision is in the log gets the result all the same')],
  },
  {
    rule: 'R1',
    fault: 'the proposer reports its proposal instead of the applied outcome',
    package: 'coordinator',
    code: '(applied) => this.#context.stuck.isolateResult(id, () => this.#applied(id, pending, applied)),',
    replacement: `(applied) => {
          const { outcome } = decision
          const own = applied.kind === 'recorded' ? { ...applied, record: { ...applied.record, outcome } } : applied
          this.#context.stuck.isolateResult(id, () => this.#applied(id, pending, own))
        },`,
    caughtBy: [
      test(
        'coordinator/agreement.property',
        'all outcomes that two overlapping leaders of one log send match the records',
      ),
    ],
  },
  {
    rule: 'R1',
    fault: 'what is decided is collected votes for again',
    package: 'coordinator',
    code: 'const record = recordOf(space, id)\n    if (record !== undefined) {',
    replacement: 'const record = recordOf(space, id)\n    if (record?.settled) {',
    caughtBy: [test('coordinator/commits', 'a commit that finds a record is answered from it')],
  },
  {
    rule: 'R2',
    fault: 'an abort is sent to participants before it is recorded',
    package: 'coordinator',
    code: 'pending.collectedAtMs = this.#context.clock.nowMs()',
    replacement: `pending.collectedAtMs = this.#context.clock.nowMs()
    if (decision.outcome === 'aborted') this.#deliveries.begin({ ...decision, settled: false, hazards: [] })`,
    caughtBy: [test('coordinator/commits', 'sends an abort to no participant before its record exists (R2)')],
  },
  {
    rule: 'R2',
    fault: 'votes count only in their own term: participants take them back when another leader leads',
    package: 'participant',
    code: `this.#apply({ kind: 'announced', `,
    replacement: `if (term > (this.#recovery.terms.get(group) ?? term))
      for (const { doubt } of this.#recovery.watched.values()) void this.#context.resource.finish(doubt, 'discarded')
    this.#apply({ kind: 'announced', `,
    caughtBy: [attack('decisions', 'R2: a vote stays good over terms: those of term 1 decide in term 3')],
  },
  {
    rule: 'R2',
    fault: 'a decision that the log did not accept is reported as aborted',
    package: 'coordinator',
    code: `for (const waiter of waiters) this.#reply(id, waiter, { kind: 'pending' })`,
    replacement: `const reason = { code: reasonCodes.overloaded, message: 'The log did not take it.', retryable: true }
    for (const waiter of waiters) this.#reply(id, waiter, { kind: 'aborted', reason })`,
    caughtBy: [
      test('coordinator/commits', 'leaves nothing behind: waiting clients get the reply pending, and a retry works'),
    ],
  },
  {
    rule: 'R3',
    fault: 'a look aborts a transaction in progress',
    package: 'coordinator',
    code: 'this.#inquiries.look(subject, message, replyTo)',
    replacement: `for (const id of message.ids) {
          const reason = { code: 'given-up', message: 'A look has ended it.', retryable: true }
          this.commits.force(id, { kind: 'owner' }, reason, () => {})
        }
        this.#inquiries.look(subject, message, replyTo)`,
    caughtBy: [
      attack('decisions', 'R3: a lookup never decides, so a transaction that it finds in progress still commits'),
    ],
  },
  {
    rule: 'R3',
    fault: 'a leader that may be deposed reports that nothing is recorded',
    package: 'coordinator',
    code: 'else afterLeadershipCheck(() => this.#replyFound(replyTo, find(), notes), replyTo)',
    replacement: 'else this.#replyFound(replyTo, found, notes)',
    caughtBy: [
      test('coordinator/leader', 'reports a missing record only after a leadership check, from the state at that time'),
    ],
  },
  {
    rule: 'R9',
    fault: "a look prefers the report of a participant to the group's record",
    package: 'coordinator',
    code: 'committed !== undefined && this.#mayBeOnePhase(each)',
    replacement: 'committed !== undefined',
    caughtBy: [test('coordinator/journal-searches', 'R9: a record that is written during a search takes precedence')],
  },
  {
    rule: 'R9',
    fault: 'a look takes one branch of a logged transaction for a one-phase commit',
    package: 'participant',
    code: "row.state === 'committed' && row.mode === 'lone') publisher.commitFound",
    replacement: "'digest' in row) publisher.commitFound",
    caughtBy: [test('participant/journal-search', 'R9: an instance reports no row but that of a one-phase commit')],
  },
  {
    rule: 'R3',
    fault: 'a confirmed look reports what it found before it was confirmed',
    package: 'coordinator',
    code: 'afterLeadershipCheck(() => this.#replyFound(replyTo, find(), notes), replyTo)',
    replacement: 'afterLeadershipCheck(() => this.#replyFound(replyTo, found, notes), replyTo)',
    caughtBy: [
      test('coordinator/leader', 'reports a missing record only after a leadership check, from the state at that time'),
    ],
  },
  {
    rule: 'R3',
    fault: 'a leader that may be deposed reports an expired epoch to a holder',
    package: 'coordinator',
    code: 'else afterLeadershipCheck(reply)',
    replacement: 'else reply()',
    caughtBy: [test('coordinator/leader', 'gets the answers expired and pending only after a leadership check')],
  },
  {
    rule: 'R3',
    fault: 'a client that gives up leaves its branches open',
    package: 'client',
    code: 'for (const { participant, opening } of openings(branches)) {',
    replacement: 'for (const { participant, opening } of openings(branches).slice(1)) {',
    caughtBy: [
      test(
        'client/transaction',
        'because a call was refused names the participant and its reason, releases its branches, and logs nothing',
      ),
    ],
  },
  {
    rule: 'R6',
    fault: 'a new leader aborts what it does not know',
    package: 'coordinator',
    code: 'if (event.list === undefined) return []\n',
    replacement: `if (event.list === undefined) return [propose(commit, 'aborted', timeoutReason(commit))]
`,
    caughtBy: [
      test(
        'coordinator/commit',
        'no prepare is sent without a list, and nothing is proposed until the budget is spent',
      ),
    ],
  },
  {
    rule: 'R6',
    fault: 'a repeated inquiry postpones the deadline',
    package: 'coordinator',
    code: `commit.actor = { kind: 'holder', participant: event.holder.participant }
    commit.endsAtMs = event.endsAtMs
  }`,
    replacement: `commit.actor = { kind: 'holder', participant: event.holder.participant }
  }
  commit.endsAtMs = event.endsAtMs`,
    caughtBy: [test('coordinator/commit', 'a repeated inquiry does not extend the budget')],
  },
  {
    rule: 'R6',
    fault: 'the owner that comes back brings no operations',
    package: 'coordinator',
    code: 'if (!bringsOperations && !bringsLogOperations) return',
    replacement: 'return',
    caughtBy: [test('coordinator/commit', 'an owner that returns supplies its budget and the operations')],
  },
  {
    rule: 'R6',
    fault: 'an invented list is believed',
    package: 'coordinator',
    code: '|| digestOf(held.id, held.list) !== held.digest) return undefined',
    replacement: ') return undefined',
    caughtBy: [test('coordinator/inquiry', 'is not trusted when its digest binds another list')],
  },
  {
    rule: 'R6',
    fault: 'a new leader leaves untold what the one before it decided',
    package: 'coordinator',
    code: 'stuck.isolate(record.id, () => this.#deliverStored(record, { waitingFor: recipientsOf(record), patient: false }))',
    replacement: '',
    caughtBy: [test('coordinator/deliveries', 'of earlier leaders are sent by a new leader, in waves (R6)')],
  },
  {
    rule: 'R6',
    fault: 'participants inquire about a transaction that their leader is deciding',
    package: 'participant',
    code: 'nowMs, nowMs + limits.inquireAfterMs, nowMs + limits.inquireAfterMs)',
    replacement: 'nowMs, nowMs, nowMs)',
    caughtBy: [test('participant/recovery', 'is left to its leader until the minimum age, then inquired about')],
  },
  {
    rule: 'R6',
    fault: 'participants inquire again without a longer pause',
    package: 'participant',
    code: 'backoffMs(limits.inquiryPauseMs, entry.inquiryCount, limits.maxInquiryPauseMs)',
    replacement: 'limits.inquiryPauseMs',
    caughtBy: [
      test('participant/recovery', 'without an answer inquiries are repeated, with pauses that double up to a maximum'),
    ],
  },
  {
    rule: 'R6',
    fault: 'the list that a holder reports is ignored',
    package: 'coordinator',
    code: `return branch.kind === 'called' && branch.token !== held.token ? undefined : held.list`,
    replacement: 'return undefined',
    caughtBy: [
      test(
        'coordinator/inquiry',
        'is trusted if its digest matches and it names the branch that the participant holds',
      ),
    ],
  },
  {
    rule: 'R6',
    fault: 'each branch in doubt gets a separate inquiry',
    package: 'participant',
    code: 'return [...byGroup].map(([group, branches]) => ({ group, branches }))',
    replacement:
      'return [...byGroup].flatMap(([group, branches]) => branches.map((branch) => ({ group, branches: [branch] })))',
    caughtBy: [attack('load', 'R6: participants inquire at a new leader about many branches in few messages')],
  },
]
