import { attack, histories, test } from '../mutant.ts'
import type { ProtocolMutant } from './rule.ts'

/** Which sender may send which message, and the commands of operators (rules R15, R16). */
export const authorityMutants: readonly ProtocolMutant[] = [
  {
    rule: 'R15',
    fault: 'any client that knows an id decides its transaction',
    package: 'coordinator',
    code: 'if (parseId(message.id).owner !== owner || groupOf',
    replacement: 'if (groupOf',
    caughtBy: [test('coordinator/commits', `no owner commits or aborts the transaction of another: commit`)],
  },
  {
    rule: 'R15',
    fault: 'a follower answers clients, which take it for the leader',
    package: 'coordinator',
    code: `if (packet?.message.type !== 'hello' || packet.message.leaderless !== true) return`,
    replacement: `if (packet?.message.type !== 'hello') return`,
    caughtBy: [
      test(
        'coordinator/coordinator',
        'is answered only if it allows that, because other clients assume that every reply is from a leader',
      ),
    ],
  },
  {
    rule: 'R15',
    fault: 'any client that knows a token calls in its branch',
    package: 'participant',
    code: 'if (parseId(message.id).owner !== owner) return',
    replacement: 'if (owner === undefined) return',
    caughtBy: [attack('answers', 'R15: another owner neither calls in a branch whose token it knows nor releases it')],
  },
  {
    rule: 'R15',
    fault: `a request is answered in another owner's inbox`,
    package: 'protocol',
    code: 'subject.startsWith(prefix) && isToken(subject.slice(prefix.length))',
    replacement: "isToken(subject.split('.')[4] ?? '')",
    caughtBy: [attack('answers', 'R15: a request whose reply subject belongs to another client gets no reply')],
  },
  {
    rule: 'R15',
    fault: 'the words of any group end a branch',
    package: 'participant',
    code: `return groupOf(message.id) === group ? readOutcome(`,
    replacement: `return group !== undefined ? readOutcome(`,
    caughtBy: [
      test('participant/outcomes', 'an outcome of another group, or of an earlier group of that name, is ignored'),
    ],
  },
  {
    rule: 'R15',
    fault: 'an operation is run that the list does not bind',
    package: 'participant',
    code: `listed.kind !== 'oneShot' || operationsHash(message.operations) !== listed.operations`,
    replacement: `listed.kind !== 'oneShot'`,
    caughtBy: [test('participant/inbound', "a prepare with another participant's operations")],
  },
  {
    rule: 'R15',
    fault: 'a replica that leads no more goes on listening',
    package: 'coordinator',
    code: 'for (const subscription of this.#subscriptions) subscription.unsubscribe()',
    replacement: '',
    caughtBy: [attack('answers', 'R15: a deposed leader sends no reply, not even "not leader"')],
  },
  {
    rule: 'R15',
    fault: 'a client believes a group that was set up anew under the old name',
    package: 'client',
    code: `by.kind === 'replica' && by.group === this.#id`,
    replacement: `by.kind === 'replica' && parseGroupId(by.group).name === this.name`,
    caughtBy: [attack('answers', 'R15: a reply counts only if it comes from the recipient of the request')],
  },
  {
    rule: 'R15',
    fault: 'a client accepts a reply to a one-phase commit from any sender',
    package: 'client',
    code: `from: (by) => by.kind === 'participant' && by.participant === participant,
    read: (answer) => {
      const meaning = readAnswer(`,
    replacement: `from: (by) => by.kind === 'participant' || by.kind === 'replica',
    read: (answer) => {
      const meaning = readAnswer(`,
    caughtBy: [
      attack('lone', 'R15: a client accepts a one-phase outcome only from the participant of that transaction'),
    ],
  },
  {
    rule: 'R15',
    fault: 'a change of the members is reported as done before it is committed',
    package: 'coordinator',
    code: "= ['alreadyMember', 'alreadyVoter', 'notMember']",
    replacement: "= ['alreadyMember', 'alreadyVoter', 'notMember', 'changeUnderWay']",
    caughtBy: [
      test('coordinator/members', 'is not reported as done before remove of r9 is committed'),
      histories('operators who change the members of the group'),
    ],
  },
  {
    rule: 'R16',
    fault: 'an operator command is accepted on the subject for clients',
    package: 'coordinator',
    code: `      case 'look':
        instrumentation.arrived(replyTo, message)
        this.#inquiries.look(subject, message, replyTo)
        break
`,
    replacement: `      case 'look':
        instrumentation.arrived(replyTo, message)
        this.#inquiries.look(subject, message, replyTo)
        break
      case 'operate':
        this.#operatorCommands.take(message, owner, replyTo)
        break
`,
    caughtBy: [
      test(
        'coordinator/operator-commands',
        'is accepted only on the subject for operators, not from a client that may commit',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'a record with a hazard is settled once all have acknowledged',
    package: 'coordinator',
    code: '|| record.hazards.some(isOpen)) return',
    replacement: ') return',
    caughtBy: [
      test('coordinator/decisions', 'a hazard keeps a committed record unsettled, whatever is acknowledged later'),
    ],
  },
  {
    rule: 'R16',
    fault: 'a commit with an open hazard is reported as success',
    package: 'client',
    code: `if (answer.hazards.some(isOpen)) return final({ kind: 'hazards', hazards: answer.hazards })`,
    replacement: '',
    caughtBy: [test('client/commit', 'with hazards is never reported as success')],
  },
  {
    rule: 'R16',
    fault: 'a resolution makes a committed transaction aborted',
    package: 'coordinator',
    code: 'hazards === undefined ? record : { ...record, hazards }',
    replacement: `hazards === undefined ? record : { ...record, outcome: 'aborted' as const, hazards }`,
    caughtBy: [
      test(
        'coordinator/resolving',
        'a resolution ends the alarm and lets the record settle, and leaves the outcome as it is',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'an order that is received again resolves what was reported since',
    package: 'coordinator',
    code: 'open.filter(({ kind }) => kinds?.includes(kind) ?? true)',
    replacement: 'open.filter(({ kind }) => kind !== undefined || kinds === undefined)',
    caughtBy: [test('coordinator/acknowledgements', 'leaves later hazards open, however often it is received')],
  },
  {
    rule: 'R16',
    fault: 'what a database has lost is no hazard once all had acknowledged',
    package: 'coordinator',
    code: 'return isListed && (!record.settled || format >= lateHazardsFormat)',
    replacement: 'return isListed && !record.settled',
    caughtBy: [
      test(
        'coordinator/decisions',
        'effects that are lost after all have acknowledged are a hazard, because no row of a recorded commit is deleted',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'a commit by hand of an aborted branch is reported only if the record names its participant',
    package: 'coordinator',
    code: '(isListed || format >= lateHazardsFormat)',
    replacement: 'isListed',
    caughtBy: [
      test(
        'coordinator/decisions',
        'a participant that has committed an aborted transaction has a hazard, listed or not: a list may be lost',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'an acknowledgement of the opposite outcome is dropped',
    package: 'coordinator',
    code: 'if (applied !== record.outcome) this.#contradicted(',
    replacement: 'if (applied === undefined) this.#contradicted(',
    caughtBy: [
      test('coordinator/acknowledgements', 'an outcome that is committed and acknowledged as aborted is a hazard'),
    ],
  },
  {
    rule: 'R8',
    fault: 'a late copy stays prepared though an operator has done its work',
    package: 'coordinator',
    code: "if (copy !== undefined && isResolved(record, requester)) return { ...withoutOutcome('discard'), token: copy }",
    replacement: '',
    caughtBy: [
      test(
        'coordinator/acknowledgements',
        'is rolled back if a late copy has opened it again, because an operator has done its work',
      ),
    ],
  },
  {
    rule: 'R8',
    fault: 'letting go of a late copy rolls the committed branch back that it is a copy of',
    package: 'participant',
    code: `if (answer.token !== undefined && row.token !== answer.token) return { kind: 'ignore' }`,
    replacement: '',
    caughtBy: [
      attack(
        'operators',
        'R8, R16: discarding a late copy does not discard the original branch, which has returned by then',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'an operator aborts what its participant may decide by itself',
    package: 'coordinator',
    code: `if (mark !== 'kept' || epoch > epochOf(space)) {`,
    replacement: `if (mark === undefined || epoch > epochOf(space)) {`,
    caughtBy: [
      test(
        'coordinator/operator-commands',
        'of any other id whose commit was not requested records nothing: its participant alone may have decided it',
      ),
    ],
  },
  {
    rule: 'R15',
    fault: 'a vote that came and could not be read is reported as silence',
    package: 'coordinator',
    code: 'undecodable ?? timeoutReason(commit, nowMs)',
    replacement: 'timeoutReason(commit, nowMs)',
    caughtBy: [test('coordinator/misbehaving', 'names the participant: of a later version')],
  },
  {
    rule: 'R16',
    fault: 'a participant that has acknowledged is still shown as awaited',
    package: 'coordinator',
    code: 'if (pending !== undefined) return awaitedBy(pending.delivery)',
    replacement: '',
    caughtBy: [test('coordinator/waiting-for', 'participants that have not acknowledged, once it is decided')],
  },
  {
    rule: 'R16',
    fault: 'an operator receives the requested outcome instead of the recorded one',
    package: 'coordinator',
    code: `pending.operator = onApplied
`,
    replacement: `onApplied({ kind: 'recorded', record: { outcome: 'aborted' } as never })
`,
    caughtBy: [test('coordinator/operator-commands', 'returns the decision that is already being logged')],
  },
  {
    rule: 'R16',
    fault: 'a branch that an operator has dealt with is waited for',
    package: 'coordinator',
    code: 'if (recipient.acknowledged || !isResolved(record, recipient.participant)) continue',
    replacement: 'continue',
    caughtBy: [test('coordinator/delivery', 'a resolved branch is waited for no longer')],
  },
  {
    rule: 'R16',
    fault: 'a transaction whose handling throws stops the leader',
    package: 'coordinator',
    code: `const pausedUntilMs = stuck.isolate(id, () => this.#wakeOne(id))
      if (pausedUntilMs !== undefined) this.#timers.set(id, pausedUntilMs)`,
    replacement: 'this.#wakeOne(id)',
    caughtBy: [test('coordinator/stuck-transactions', 'in a timer is tried again after the pause')],
  },
  {
    rule: 'R16',
    fault: 'a hazard whose report was lost is never reported again',
    package: 'participant',
    code: `      again()
`,
    replacement: '',
    caughtBy: [
      test(
        'participant/hazard-reports',
        'is reported again, with growing pauses up to a maximum, until its group confirms it',
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'the reports of a hazard are used up within seconds',
    package: 'participant',
    code: 'times, settings.maxHazardPauseMs)',
    replacement: 'times, settings.maxStuckRetryMs)',
    caughtBy: [test('participant/hazard-reports', 'is reported for five minutes with the default settings')],
  },
  {
    rule: 'R16',
    fault: 'a hazard is reported again without a look',
    package: 'participant',
    code: '() => this.apply(id, answer, origin)',
    replacement: `() => this.#context.publisher.hazard(id, answer.digest, hazard, 'as before')`,
    caughtBy: [test('participant/hazard-reports', 'is checked before each report: restored data are acknowledged')],
  },
  {
    rule: 'R16',
    fault: 'a hazard is noted that is not on record',
    package: 'coordinator',
    code: 'if (isNoted ?? (parseId(id).epoch <= horizon && !isUnaccounted(space, id))) {',
    replacement: 'if (isNoted !== null) {',
    caughtBy: [test('coordinator/deliveries', 'each report is confirmed to its sender once it is recorded')],
  },
  {
    rule: 'R10',
    fault: 'a late copy of a commit that only read begins anew',
    package: 'coordinator',
    code: 'if (read !== undefined) {',
    replacement: 'if (read === null) {',
    caughtBy: [
      test(
        'coordinator/commits',
        'R10: a late copy of a read-only commit gets the same reply as the first, without prepares or a record',
      ),
    ],
  },
  {
    rule: 'R15',
    fault: 'a vote counts for any participant that is awaited',
    package: 'coordinator',
    code: `if (commit.sealed?.digest !== digest) return []
  const branch = commit.branches.find(({ listed }) => listed.participant === participant)`,
    replacement: `if (commit.sealed?.digest !== digest) return []
  const branch = commit.branches.findLast(({ vote }) => vote === 'awaited')`,
    caughtBy: [attack('answers', 'R15: a vote counts only for the participant whose subject it came on')],
  },
  {
    rule: 'R15',
    fault: 'an acknowledgement counts for any participant that is awaited',
    package: 'coordinator',
    code: `const recipient = recipients.find(({ participant }) => participant === event.participant)
  if (recipient`,
    replacement: `const recipient = recipients.find(({ acknowledged }) => !acknowledged)
  if (recipient`,
    caughtBy: [attack('answers', 'R15: an acknowledgement counts only for the participant whose subject it came on')],
  },
  {
    rule: 'R15',
    fault: 'an id that another group has made is taken for one of this group',
    package: 'client',
    code: `throw foreignIdError(id, \`it belongs to group \${group}_\${incarnation}, not to \${this.id}\`)`,
    replacement: 'return id',
    caughtBy: [
      test('client/kept-id', 'of another group, another owner or for one run only is refused before anything is sent'),
    ],
  },
  {
    rule: 'R16',
    fault: 'the reply to a commit omits hazards',
    package: 'coordinator',
    code: "return { kind: 'committed', applied, hazards, ...details }",
    replacement: "return { kind: 'committed', applied, hazards: [], ...details }",
    caughtBy: [test('coordinator/waiter', 'has the hazards of a commit, which is then not a success (R16)')],
  },
  {
    rule: 'R16',
    fault: 'a repaired hazard stays open forever',
    package: 'client',
    code: 'if (answer.hazards.some(isOpen)) return final',
    replacement: 'if (answer.hazards.length > 0) return final',
    caughtBy: [test('client/answer', 'with an open hazard is no success; with resolved ones it is, and names them')],
  },
  {
    rule: 'R16',
    fault: 'the operator of a manual abort is not recorded',
    package: 'coordinator',
    code: `case 'forced':
      commit.actor = event.actor
`,
    replacement: `case 'forced':
`,
    caughtBy: [
      attack(
        'operators',
        "R16: an operator aborts a transaction that waits for a silent participant, and its client gets the operator's name and reason",
      ),
    ],
  },
  {
    rule: 'R16',
    fault: 'an abort that names no branch is one of no list',
    package: 'coordinator',
    code: `return digest === list || (branches.length === 0 && outcome === 'aborted')`,
    replacement: 'return digest === list',
    caughtBy: [test('coordinator/inquiry', 'is aborted for every holder if the abort covers every list')],
  },
  {
    rule: 'R16',
    fault: 'a participant that is gone for good is waited for for ever',
    package: 'coordinator',
    code: `return [...record.hazards, { participant, kind: 'never-acknowledged', note, resolved }]`,
    replacement: 'return undefined',
    caughtBy: [test('coordinator/resolving', 'a branch that never acknowledged becomes a resolved hazard')],
  },
  {
    rule: 'R16',
    fault: 'an outcome that a resource refuses for long is not shown',
    package: 'participant',
    code: `stuckBranches.begin(id, 'failing', note, ageMs, error === undefined ? undefined : resource.troubleCode?.(error))`,
    replacement: '',
    caughtBy: [
      test(
        'participant/stuck-branches',
        'is retried without limit, more and more rarely, and is reported to its group for that time',
      ),
    ],
  },
]
