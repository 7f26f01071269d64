import { attack, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** What is decided, by whom, and who is told (rules R1 to R3, R6). */
export const decisionMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R1',
    fault: 'a later decision takes the place of the first',
    package: 'coordinator',
    code: `if (standing !== undefined) return { kind: 'recorded', record: standing }`,
    replacement: '',
    caughtBy: [test('coordinator/decisions', 'a record that is there stands, even behind the horizon')],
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
    fault: 'the owner is told what is proposed, before it is committed',
    package: 'coordinator',
    code: 'pending.collectedAtMs = this.#context.clock.nowMs()',
    replacement: `pending.collectedAtMs = this.#context.clock.nowMs()
    const early = { ...decision, settled: false, hazards: [] }
    for (const waiter of pending.waiters) this.#deliveries.reply(early, waiter)`,
    caughtBy: [
      attack(
        'decisions',
        'R1: what a leader proposes is not told before it is committed: a deposed leader with all votes tells nothing, and loses',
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
    fault: 'the proposer tells what it proposed, not what the log made of it',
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
        'however two leaders of one log overlap, all outcomes that they tell are those of the records',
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
    fault: 'participants are told to abort before the record is there',
    package: 'coordinator',
    code: 'pending.collectedAtMs = this.#context.clock.nowMs()',
    replacement: `pending.collectedAtMs = this.#context.clock.nowMs()
    if (decision.outcome === 'aborted') this.#deliveries.begin({ ...decision, settled: false, hazards: [] })`,
    caughtBy: [test('coordinator/commits', 'no participant hears of an abort before its record is there (R2)')],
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
    fault: 'what the log did not take is told aborted',
    package: 'coordinator',
    code: `for (const waiter of waiters) this.#reply(id, waiter, { kind: 'pending' })`,
    replacement: `const reason = { code: reasonCodes.overloaded, message: 'The log did not take it.', retryable: true }
    for (const waiter of waiters) this.#reply(id, waiter, { kind: 'aborted', reason })`,
    caughtBy: [
      test('coordinator/commits', 'leaves nothing behind: waiting clients are asked to retry, and a retry works'),
    ],
  },
  {
    rule: 'R3',
    fault: 'a look decides: what it meets under way is aborted',
    package: 'coordinator',
    code: 'this.#inquiries.look(subject, message, asker)',
    replacement: `for (const id of message.ids) {
          const reason = { code: 'given-up', message: 'Somebody has looked.', retryable: true }
          this.commits.force(id, { kind: 'owner' }, reason, () => {})
        }
        this.#inquiries.look(subject, message, asker)`,
    caughtBy: [
      attack('decisions', 'R3: a look never decides: a transaction that it meets under way commits all the same'),
    ],
  },
  {
    rule: 'R3',
    fault: 'a leader that may be deposed tells that nothing is recorded',
    package: 'coordinator',
    code: 'else afterLeadershipCheck(() => this.#tellFound(asker, find(), notes), asker)',
    replacement: 'else this.#tellFound(asker, found, notes)',
    caughtBy: [
      test(
        'coordinator/leader',
        'that nothing is recorded is told only once leadership is confirmed, as it stands then',
      ),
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
    fault: 'a confirmed look tells what it found before it was confirmed',
    package: 'coordinator',
    code: 'afterLeadershipCheck(() => this.#tellFound(asker, find(), notes), asker)',
    replacement: 'afterLeadershipCheck(() => this.#tellFound(asker, found, notes), asker)',
    caughtBy: [
      test(
        'coordinator/leader',
        'that nothing is recorded is told only once leadership is confirmed, as it stands then',
      ),
    ],
  },
  {
    rule: 'R3',
    fault: 'a leader that may be deposed tells a holder that its time is forgotten',
    package: 'coordinator',
    code: 'else afterLeadershipCheck(tell)',
    replacement: 'else tell()',
    caughtBy: [test('coordinator/leader', 'expired and pending are told only once leadership is confirmed')],
  },
  {
    rule: 'R3',
    fault: 'a client that gives up leaves its branches open',
    package: 'client',
    code: 'for (const { participant, opening } of openings(this.branches)) {',
    replacement: 'for (const { participant, opening } of openings(this.branches).slice(1)) {',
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
    replacement: `if (event.list === undefined) return [propose(commit, 'aborted', spentReason(commit))]\n`,
    caughtBy: [
      test(
        'coordinator/commit',
        'without a list: no prepare is sent and nothing is proposed until the budget is spent',
      ),
    ],
  },
  {
    rule: 'R6',
    fault: 'a holder that asks again puts the end off',
    package: 'coordinator',
    code: `commit.actor = { kind: 'holder', participant: event.holder.participant }
    commit.endsAtMs = event.endsAtMs
  }`,
    replacement: `commit.actor = { kind: 'holder', participant: event.holder.participant }
  }
  commit.endsAtMs = event.endsAtMs`,
    caughtBy: [test('coordinator/commit', 'a holder that asks again does not put the end off')],
  },
  {
    rule: 'R6',
    fault: 'the owner that comes back brings no operations',
    package: 'coordinator',
    code: 'if (!bringsOperations && !bringsSteps) return []',
    replacement: 'return []',
    caughtBy: [test('coordinator/commit', 'the owner that comes back brings its own budget, and the operations')],
  },
  {
    rule: 'R6',
    fault: 'an invented list is believed',
    package: 'coordinator',
    code: '|| digestOf(held.id, held.list) !== held.digest) return undefined',
    replacement: ') return undefined',
    caughtBy: [test('coordinator/inquiry', 'not when its digest binds another list')],
  },
  {
    rule: 'R6',
    fault: 'a new leader leaves untold what the one before it decided',
    package: 'coordinator',
    code: 'stuck.isolate(record.id, () => this.#deliverStored(record, { waitingFor: recipientsOf(record), patient: false }))',
    replacement: '',
    caughtBy: [test('coordinator/deliveries', 'of earlier leaders are told by a new one, in waves (R6)')],
  },
  {
    rule: 'R6',
    fault: 'participants ask about what their leader is at work on',
    package: 'participant',
    code: 'nowMs, nowMs + limits.inquireAfterMs, nowMs + limits.inquireAfterMs)',
    replacement: 'nowMs, nowMs, nowMs)',
    caughtBy: [test('participant/recovery', 'is left to its leader until the minimum age, then inquired about')],
  },
  {
    rule: 'R6',
    fault: 'participants ask again without a longer pause',
    package: 'participant',
    code: 'backoffMs(limits.inquiryPauseMs, entry.asked, limits.maxInquiryPauseMs)',
    replacement: 'limits.inquiryPauseMs',
    caughtBy: [
      test('participant/recovery', 'without an answer inquiries are repeated, with pauses that double up to a maximum'),
    ],
  },
  {
    rule: 'R6',
    fault: 'what a holder says of its list is not believed',
    package: 'coordinator',
    code: `return branch.kind === 'called' && branch.token !== held.token ? undefined : held.list`,
    replacement: 'return undefined',
    caughtBy: [
      test('coordinator/inquiry', 'when its digest binds the list and the list names the branch that it holds'),
    ],
  },
  {
    rule: 'R6',
    fault: 'each branch in doubt is asked about in a message of its own',
    package: 'participant',
    code: 'return [...asked].map(([group, branches]) => ({ group, branches }))',
    replacement:
      'return [...asked].flatMap(([group, branches]) => branches.map((branch) => ({ group, branches: [branch] })))',
    caughtBy: [attack('load', 'R6: participants ask a new leader about many branches in few messages')],
  },
]
