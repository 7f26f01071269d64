import { defaultSettings } from '@verdict/coordinator'
import {
  type AwaitedParticipant,
  type HazardKind,
  type InDoubt,
  isOpen,
  type ParticipantName,
  parseId,
  type StatusReport,
  type TroubleCode,
  type TroubleKind,
} from '@verdict/protocol'
import {
  awaitedAdvice,
  count,
  type Finding,
  lateMs,
  list,
  manualFinishWarning,
  resolveCommand,
  urgentBranchMs,
  urgentCallMs,
} from './finding.ts'
import { callsOf, type Observation } from './observation.ts'

const { maxUnacknowledged, deliveryWindow } = defaultSettings

const contradictions: Readonly<Record<HazardKind, { readonly verb: string; readonly repair: string }>> = {
  'effects-lost': { verb: 'has lost', repair: 'apply its changes manually' },
  'committed-met-aborted': { verb: 'has rolled back', repair: 'apply its changes manually' },
  'aborted-met-committed': { verb: 'has committed', repair: 'undo its changes manually' },
  'other-branch-prepared': {
    verb: 'has prepared another attempt of',
    repair: 'roll back the prepared attempt and apply its changes manually',
  },
  'never-acknowledged': { verb: 'has never confirmed', repair: 'check its data' },
}

/**
 * Services whose data contradict an outcome: one finding for each and its kind of hazard, since a restored database
 * causes hundreds at once.
 */
export function hazards({ withHazards, hazardous }: StatusReport, atMs: number): readonly Finding[] {
  const open = withHazards.flatMap((record) =>
    record.hazards.filter(isOpen).map(({ participant, kind }) => ({ ...record, participant, kind })),
  )
  const isCut = hazardous > withHazards.length
  return groups(open, ({ participant, kind }) => `hazard ${kind} ${participant}`).map(([key, [first, ...others]]) => {
    const { id, participant, outcome, kind } = first
    const number = others.length + 1
    const { verb, repair } = contradictions[kind]
    const mayBeElsewhere = kind === 'effects-lost' || kind === 'committed-met-aborted'
    return {
      key,
      services: [participant],
      level: 'act',
      summary: `The ${participant} service ${verb} its part of ${number === 1 && !isCut ? `${outcome === 'aborted' ? 'an' : 'a'} ${outcome} transaction` : `${isCut ? 'at least ' : ''}${count(number, `${outcome} transaction`)}`}.`,
      sinceMs: Math.max(0, atMs - Math.min(...[first, ...others].map(({ decidedAtMs }) => decidedAtMs))),
      ...labelOf(first),
      data: `The data in ${participant} is wrong until you correct it. The other services ${outcome === 'committed' ? 'commit' : 'roll back'}, as decided.`,
      blocked: 'None.',
      recovery: `None. Clients that ask for the outcome of ${number === 1 ? 'this transaction' : 'these transactions'} get an error, never success.`,
      action: `${mayBeElsewhere ? `If ${participant} is connected to the wrong database, correct its address, and the prepared branch will commit. Otherwise ${repair}` : capitalized(repair)}${number === 1 ? '' : ', one transaction at a time'}. ${mayBeElsewhere ? 'In either case, record' : 'Then record'} what you did:`,
      command: {
        text: resolveCommand(id, participant),
        effect:
          'Clears the alert and records your name and reason. It changes neither data nor the outcome. Without `--yes` it only shows the transaction.',
        about: { kind: 'transaction', name: id },
      },
      manual: 'docs/operate/runbooks/hazard.md',
    }
  })
}

/** Prepared branches of a restored group that it has no outcome of. */
export function unaccounted({ unaccounted: branches = [] }: StatusReport): readonly Finding[] {
  if (branches.length === 0) return []
  const holders = [...new Set(branches.flatMap(({ heldBy }) => heldBy))]
  return [
    {
      key: 'unaccounted',
      services: holders,
      level: 'act',
      summary: `The group was restored and has no outcome for ${count(branches.length, 'transaction')}.`,
      sinceMs: Math.max(...branches.map(({ ageMs }) => ageMs)),
      data: 'At risk until you decide, because clients may already have received an outcome.',
      blocked: `The rows that these transactions changed in ${list(holders, 'and')} stay locked, and other transactions there abort.`,
      recovery: 'Running services report what they have committed within two minutes.',
      action: 'Start all services and their databases. Then decide the remaining transactions:',
      command: {
        text: 'verdict group reconcile --apply',
        effect: 'Asks every service, and shows what the answers prove. Changes nothing without `--yes`.',
      },
      manual: 'docs/operate/backup-and-restore.md',
      warning: manualFinishWarning,
    },
  ]
}

type Advice = Pick<Finding, 'level' | 'data' | 'recovery' | 'action' | 'command' | 'warning' | 'manual'>

/** The advice for each kind of stuck transaction. `id` and `ageMs` are those of the oldest. */
const adviceByKind: Readonly<Record<TroubleKind, (participant: string, id: string, ageMs: number) => Advice>> = {
  failing: () => ({
    level: 'act',
    data: 'Safe. The outcome is decided, and the changes wait in the database.',
    recovery: 'The service retries every 2 seconds by default.',
    action: 'Fix the error that the database reports. Nothing else is needed.',
    warning: manualFinishWarning,
    manual: 'docs/operate/runbooks/failing.md',
  }),
  quarantined: (participant, id) => ({
    level: 'act',
    data: `Unknown. The database of ${participant} was restored or replaced, and may have lost a commit.`,
    recovery: 'None.',
    action:
      `Run \`verdict group reconcile --apply\`. If that finds no proof, check whether the other services have committed their part. If they have, also commit it in ${participant} (COMMIT PREPARED, ` +
      'or XA COMMIT in MySQL). If they have not, allow the rollback:',
    command: {
      text: resolveCommand(id, participant),
      effect: `Lets ${participant} roll back its part, and records your name and reason. Without \`--yes\` it only shows the transaction.`,
      about: { kind: 'transaction', name: id },
    },
    manual: 'docs/operate/runbooks/quarantined.md',
  }),
  overdue: (_, id, ageMs) => ({
    level: ageMs > urgentBranchMs ? 'act' : 'wait',
    data: 'Safe. A branch is never finished until its outcome is known.',
    recovery: 'The service asks for the outcome again every few seconds.',
    action:
      ageMs > urgentBranchMs
        ? `Run \`verdict txn show ${id}\`. If a vote is missing, start that service or abort the transaction. Otherwise check whether the group was restored:`
        : 'If this persists, check whether the group was restored:',
    command: {
      text: 'verdict group reconcile',
      effect: 'Changes nothing. Lists the transactions for which a restored group has no outcome.',
    },
    ...(ageMs > urgentBranchMs && { warning: manualFinishWarning }),
    manual: 'docs/operate/runbooks/in-doubt.md',
  }),
  poisoned: (_, id) => ({
    level: 'act',
    data: 'Safe. The transaction is left unchanged.',
    recovery: 'It is retried every 30 s.',
    action:
      'This is a bug in Verdict or in an operation. Please report the error from the log. After you upgrade, run:',
    command: {
      text: `verdict txn retry ${id}`,
      effect: 'Retries the transaction immediately. Decides nothing.',
      about: { kind: 'transaction', name: id },
    },
    manual: 'docs/operate/runbooks/poisoned.md',
  }),
}

const verbs: Readonly<Record<TroubleKind, string>> = {
  failing: 'cannot finish',
  quarantined: 'has quarantined',
  overdue: 'waits for the outcome of',
  poisoned: 'cannot process',
}

/**
 * Transactions that do not end by themselves: one finding for each service and kind, with what its database reports.
 */
export function stuck({ troubles }: StatusReport): readonly Finding[] {
  return groups(troubles, ({ participant, kind }) => `${kind} ${participant ?? ''}`).map(
    ([key, [first, ...others]]) => {
      const { id, participant, kind, note, ageMs } = first
      const cause = first.code && causes[first.code]
      const description = `${verbs[kind]} ${count(others.length + 1, 'transaction')}`
      return {
        key,
        ...(participant && { services: [participant] }),
        summary: `${participant === undefined ? 'The group' : `The ${participant} service`} ${description}${cause ? `: ${cause.reason}` : ''}.`,
        sinceMs: ageMs,
        quote: { by: participant ?? 'coordinator', text: note },
        blocked:
          `The rows that ${others.length === 0 ? 'it has' : 'they have'} changed${participant === undefined ? '' : ` in ${participant}`} stay locked. ` +
          (participant === undefined
            ? 'Other transactions continue.'
            : 'Its other transactions abort while a commit is unfinished.'),
        ...adviceByKind[kind](participant ?? '', id, ageMs),
        ...(cause && { action: cause.action }),
        ...((first.code === 'held' || first.code === 'unreachable') && { isSymptom: true }),
      }
    },
  )
}

/** What the cause of a stuck transaction is called, and how an operator removes it. */
const causes: Readonly<Record<TroubleCode, { readonly reason: string; readonly action: string }>> = {
  'disk-full': {
    reason: 'its disk is full',
    action: 'Free up space on the disk of its database. Nothing else is needed.',
  },
  'no-right': {
    reason: 'its login lacks a privilege',
    action: 'Grant its login the privilege named in the database error. Nothing else is needed.',
  },
  held: {
    reason: 'another session holds what it needs',
    action: 'Find that session in the database, and check what it waits for. If it was forgotten, end it.',
  },
  unreachable: {
    reason: 'its database does not answer',
    action: 'Start its database if it is down. Once it answers, the service continues within seconds.',
  },
}

/** A service counts as running if the leader has received a message from it within this time. */
const recentContactMs = 10_000

/** Services that have not acknowledged outcomes for long. Those that report why are in `stuck`. */
export function lateOutcomes(leader: StatusReport, { atMs, survey }: Observation): readonly Finding[] {
  const awaited = leader.awaited ?? countAwaited(leader, atMs)
  return awaited.flatMap(({ participant, count: number, oldestMs, heardMs: silentMs }) => {
    const wrong = leader.withHazards.filter(({ hazards: found }) =>
      found.some((hazard) => hazard.participant === participant && isOpen(hazard)),
    )
    const waits = number - wrong.length // a hazard is a separate finding
    const oldest = oldestAwaited(leader, participant)
    const isUrgent = (wrong.length === 0 ? oldestMs : atMs - (oldest?.decidedAtMs ?? atMs)) > urgentBranchMs
    // `overdue` names no cause and may still be at the level `wait`, so it does not replace an urgent finding.
    const isExplained = leader.troubles.some(
      (trouble) => trouble.participant === participant && !(isUrgent && trouble.kind === 'overdue'),
    )
    if (waits <= 0 || oldestMs < lateMs || isExplained) return []
    const isOne = waits === 1
    const isRunning = silentMs !== undefined && silentMs < recentContactMs
    const isRetired = survey?.services.some((each) => each.participant === participant && each.isRetired) === true
    const isCut = leader.awaited === undefined && leader.unsettled > leader.inDoubt.length
    const description = `${isCut ? 'At least ' : ''}${count(waits, 'transaction')} ${isOne ? 'waits' : 'wait'} for it.`
    return {
      key: `waiting ${participant}`,
      isSymptom: true,
      services: [participant],
      level: isUrgent ? 'act' : 'wait',
      summary: `The ${participant} service ${isRunning ? 'is behind' : 'does not answer'}. ${description}`,
      sinceMs: isRunning ? oldestMs : (silentMs ?? oldestMs),
      data: `Safe. ${isOne ? 'It is' : 'All are'} decided, and ${participant} commits or rolls back when it is back.`,
      blocked: `The rows that ${isOne ? 'it has' : 'they have'} changed in ${participant} stay locked${isRunning ? '' : ', unless you have recovered the service'}. Its other transactions abort while a commit is unfinished. ${waits > maxUnacknowledged / 3 ? `Once ${maxUnacknowledged.toLocaleString('en')} are waiting, new transactions with this service are refused.` : 'The deferred calls of that commit wait.'}`,
      recovery: `The group resends the outcomes every 5 s. Once ${participant} is back, ${waits > 10_000 ? `it catches up, ${deliveryWindow} at a time.` : `${isOne ? 'the transaction finishes' : 'the transactions finish'} within seconds.`}`,
      ...(isRunning ? behindAdvice(participant, isUrgent) : awaitedAdvice(participant, oldest?.id, isRetired)),
      warning: manualFinishWarning,
      manual: 'docs/operate/runbooks/not-settled.md',
    }
  })
}

/** The oldest listed outcome that a participant has not acknowledged, and for which it has no open hazard. */
export function oldestAwaited({ inDoubt }: StatusReport, participant: ParticipantName): InDoubt | undefined {
  const waiting = inDoubt.filter(
    ({ waitingFor, hazards: found }) =>
      waitingFor.includes(participant) && !found.some((hazard) => hazard.participant === participant && isOpen(hazard)),
  )
  return waiting.toSorted((one, other) => one.decidedAtMs - other.decidedAtMs)[0]
}

/** The advice for a service that runs, but is behind. */
function behindAdvice(participant: string, isUrgent: boolean): Pick<Finding, 'action' | 'command'> {
  if (!isUrgent) return { action: `Check why ${participant} or its database is slow.` }
  return {
    action: `Check that the number of waiting transactions is falling. If it is not, look for the cause in the logs of ${participant} and its database. To list them:`,
    command: {
      text: 'verdict txn list --in-doubt',
      effect: 'Changes nothing. Lists the decided transactions, and the services that each one waits for.',
    },
  }
}

/**
 * Counts the listed outcomes by service. A leader reports no counts while it delivers no outcome, for example after
 * its election. If there are more outcomes than it lists, the numbers are too low.
 */
function countAwaited({ inDoubt }: StatusReport, atMs: number): readonly AwaitedParticipant[] {
  const waits = inDoubt.flatMap((record) => record.waitingFor.map((participant) => ({ ...record, participant })))
  return groups(waits, ({ participant }) => participant).map(([, found]) => ({
    participant: found[0].participant,
    count: found.length,
    oldestMs: atMs - Math.min(...found.map(({ decidedAtMs }) => decidedAtMs)),
    nextTryMs: 0,
  }))
}

/** Services whose votes have been missing for long. */
export function lateVotes({ collecting = [] }: StatusReport): readonly Finding[] {
  const late = collecting
    .filter(({ ageMs }) => ageMs >= lateMs)
    .flatMap((record) => record.waitingFor.map((participant) => ({ ...record, participant })))
  return groups(late, ({ participant }) => `vote ${participant}`).map(([key, [first, ...others]]) => {
    const { id, participant } = first
    const isOne = others.length === 0
    const sinceMs = Math.max(...[first, ...others].map(({ ageMs }) => ageMs))
    const isUrgent = sinceMs > urgentBranchMs
    return {
      key,
      services: [participant],
      level: isUrgent ? 'act' : 'wait',
      isSymptom: true,
      summary: `The ${participant} service has not voted. ${count(others.length + 1, 'transaction')} ${isOne ? 'waits' : 'wait'} for it.`,
      sinceMs,
      ...labelOf(first),
      data: `Safe. ${isOne ? 'The transaction is' : 'The transactions are'} undecided, and no client has received a commit confirmation.`,
      blocked: `The rows that ${isOne ? 'it has' : 'they have'} changed stay locked in all participating services.`,
      recovery: 'Each transaction is aborted when its time limit expires, after at most 20 minutes.',
      action: `Start ${participant} or its database. ${isUrgent ? 'If you cannot do that now, abort each transaction to release its locks' : 'To abort a transaction now'}:`,
      command: {
        text: `verdict txn abort ${id} --by NAME --because TEXT`,
        effect:
          'Rolls the transaction back in every service, unless it has been decided in the meantime. Without `--yes` it only shows the transaction.',
        about: { kind: 'transaction', name: id },
      },
      manual: 'docs/operate/runbooks/not-decided.md',
    }
  })
}

/** Deferred calls that wait until every service has applied the commit of their transaction (rule R39). */
export function heldCalls({ inDoubt }: StatusReport, { instances = [] }: Observation): readonly Finding[] {
  const held = instances.flatMap(({ participant, calls }) => (calls?.held ? [{ participant, ...calls.held }] : []))
  const oldestFirst = held.toSorted((one, other) => other.heldMs - one.heldMs)
  return groups(oldestFirst, ({ participant }) => `held calls ${participant}`).map(([key, [first]]) => {
    const { participant, id, heldMs } = first
    const awaited = inDoubt.find((record) => record.id === id)?.waitingFor ?? []
    return {
      key,
      services: [participant],
      level: heldMs > urgentCallMs ? 'act' : 'wait',
      summary: `A deferred call of ${participant} waits until ${awaited.length === 0 ? 'every service' : list(awaited, 'and')} ${awaited.length > 1 ? 'have' : 'has'} applied the commit of its transaction.`,
      sinceMs: heldMs,
      data: 'Safe. The call waits in the database, and uses up no attempts.',
      blocked: 'The work of this call is not done. Calls of other transactions continue.',
      recovery: 'The call starts within seconds after the commit is applied.',
      action:
        'Start the service that it waits for, or its database. If that service is gone for good, run `verdict service retire`. To see the transaction:',
      command: {
        text: `verdict txn show ${id}`,
        effect: 'Changes nothing. Shows the transaction, and the services that it waits for.',
        about: { kind: 'transaction', name: id },
      },
      manual: 'docs/operate/runbooks/calls-waiting.md',
    }
  })
}

/** Services that did not reply to the request for their deferred calls, some of which may have failed. */
export function unknownCalls({ calls = [] }: Observation): readonly Finding[] {
  return calls.flatMap(({ participant, unknown }) =>
    unknown === undefined
      ? []
      : {
          key: `unknown calls ${participant}`,
          services: [participant],
          level: 'wait',
          summary: `The ${participant} service does not report the state of its deferred calls.`,
          quote: { by: 'verdict', text: unknown },
          data: 'Safe. The calls wait in its database.',
          blocked: `The calls are delayed if ${participant} is not running.`,
          recovery: 'The console asks again every 30 s.',
          action: `Start ${participant}. If it is running, the login of this console lacks the permissions of an operator.`,
          manual: 'docs/operate/runbooks/call-failed.md',
        },
  )
}

/** Services with deferred calls that have failed for good, or that an operator has stopped. */
export function failedCalls(observed: Observation): readonly Finding[] {
  return callsOf(observed).flatMap(({ participant, failed, calls: listed }) => {
    if (failed === 0) return []
    const isOne = failed === 1
    const ended = listed.filter(({ state }) => state === 'failed')
    const stopped = ended.filter(({ operatorNote }) => operatorNote).length
    const first = ended.find(({ operatorNote }) => !operatorNote) ?? ended[0]
    const [have, were] = isOne ? ['has', 'was'] : ['have', 'were']
    // A service counts its stopped calls as failed, so only a list tells them apart.
    const hasOnlyFailed = stopped === 0 && ended.length === failed
    const fate =
      stopped === failed
        ? `${were} stopped by an operator`
        : `${have} failed permanently${hasOnlyFailed ? '' : ` or ${were} stopped`}`
    const only = isOne && first ? { key: first.key } : ({ state: 'failed' } as const)
    const about = { kind: 'calls', name: participant, only } as const
    return {
      key: `calls ${participant}`,
      services: [participant],
      replaces: `failed calls ${participant}`,
      level: 'act',
      summary: isOne
        ? `A deferred call from ${participant} ${fate}${first === undefined ? '' : `: ${first.operation}`}.`
        : `${count(failed, 'deferred call')} from ${participant} ${fate}.`,
      ...(first?.reason && { quote: { by: first.operatorNote ? 'operator' : first.operation, text: first.reason } }),
      data:
        `The databases are safe: ${isOne ? 'its transaction stays' : 'their transactions stay'} committed. ` +
        'An attempt may have taken effect in an external system, for example by charging a card.',
      blocked: `The work of ${isOne ? 'this call' : 'these calls'} is not done.`,
      recovery: `None. ${isOne ? 'The call is' : 'The calls are'} not retried automatically.`,
      ...(first === undefined || first.operatorNote
        ? {
            action:
              stopped === failed
                ? "Read the operator's note, and check whether the call took effect in the external system. Then discard it, undo it, or retry it by its key:"
                : "Read the errors and the operators' notes before you retry:",
            command: {
              text: `verdict call list ${participant}`,
              effect: "Changes nothing. Lists the calls with their errors and the operators' notes.",
              about,
            },
          }
        : {
            action: 'Fix the cause, and check whether the call took effect in the external system. Then retry:',
            command: {
              text: `verdict call retry ${participant} ${isOne ? first.key : '--failed'}`,
              effect: `Retries now with the same key, which external systems can use to detect a duplicate.${isOne ? '' : ' Stopped calls stay stopped.'}`,
              about,
            },
          }),
      manual: 'docs/operate/runbooks/call-failed.md',
    }
  })
}

/** Quotes the label that the client gave the transaction. */
function labelOf({ id, about }: Pick<InDoubt, 'id' | 'about'>): Pick<Finding, 'quote'> {
  return about === undefined ? {} : { quote: { by: parseId(id).owner, text: about } }
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

/** Groups items by a key, in the order in which the keys first occur. */
function groups<T>(items: readonly T[], keyOf: (item: T) => string): readonly [string, [T, ...T[]]][] {
  const found = new Map<string, [T, ...T[]]>()
  for (const item of items) {
    const known = found.get(keyOf(item))
    if (known === undefined) found.set(keyOf(item), [item])
    else known.push(item)
  }
  return [...found]
}
