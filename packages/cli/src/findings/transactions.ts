import { defaultSettings } from '@verdict/coordinator'
import {
  type AwaitedParticipant,
  type HazardKind,
  type InDoubt,
  isOpen,
  parseId,
  type StatusReport,
  type TroubleCode,
  type TroubleKind,
} from '@verdict/protocol'
import { count, type Finding, lateMs, list, neverByHand } from './finding.ts'
import type { Observation } from './observation.ts'

const { maxUnacknowledged, deliveryWindow } = defaultSettings

const contradictions: Readonly<Record<HazardKind, { readonly verb: string; readonly repair: string }>> = {
  'effects-lost': { verb: 'has lost', repair: 'do its part by hand' },
  'committed-met-aborted': { verb: 'has rolled back', repair: 'do its part by hand' },
  'aborted-met-committed': { verb: 'has committed', repair: 'undo its part by hand' },
  'other-branch-prepared': {
    verb: 'has prepared another attempt of',
    repair: 'roll back what is prepared there, and do its part by hand',
  },
  'never-acknowledged': { verb: 'has never confirmed', repair: 'look into its data' },
}

/** Services whose data contradict an outcome: one finding for each and its kind of hazard, since a restored database causes hundreds at once. */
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
      level: 'act',
      sentence: `The ${participant} service ${verb} its part of ${number === 1 && !isCut ? `${outcome === 'aborted' ? 'an' : 'a'} ${outcome} transaction` : `${isCut ? 'at least ' : ''}${count(number, `${outcome} transaction`)}`}.`,
      sinceMs: Math.max(0, atMs - Math.min(...[first, ...others].map(({ decidedAtMs }) => decidedAtMs))),
      ...labelOf(first),
      data: `Wrong in ${participant}, until you correct it. The other services ${outcome === 'committed' ? 'commit' : 'roll back'}, as was decided.`,
      blocked: 'Nothing.',
      itself: `Nothing. Clients that ask for ${number === 1 ? 'this transaction' : 'one of these'} get an error, never success.`,
      you: `${mayBeElsewhere ? `If ${participant} runs on a wrong database, correct its address: what is prepared there still commits. Otherwise ${repair}` : capitalized(repair)}${number === 1 ? '' : ', one transaction after another'}. ${mayBeElsewhere ? 'In either case record' : 'Then record'} what you did:`,
      command: {
        text: resolveCommand(id, participant),
        effect:
          'Ends the alarm, and keeps your name and reason. It changes no data and no outcome. Without `--yes` it only shows the transaction.',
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
      level: 'act',
      sentence: `The group was restored, and lacks the outcome of ${count(branches.length, 'transaction')}.`,
      sinceMs: Math.max(...branches.map(({ ageMs }) => ageMs)),
      data: 'At risk until you decide: clients may have been told an outcome.',
      blocked: `Rows that these have changed in ${list(holders, 'and')}.`,
      itself: 'Services that run report what they have committed, within two minutes.',
      you: 'Start all services. Then see what is left, and decide it by what its clients know:',
      command: {
        text: 'verdict group reconcile',
        effect: 'Changes nothing. Lists these transactions, and says for each what speaks for which outcome.',
      },
      manual: 'docs/operate/backup-and-restore.md',
      never: neverByHand,
    },
  ]
}

type Answers = Pick<Finding, 'level' | 'data' | 'itself' | 'you' | 'command' | 'manual'>

/** What is known of stuck transactions of each kind. `id` is one of them. */
const cures: Readonly<Record<TroubleKind, (participant: string, id: string) => Answers>> = {
  failing: () => ({
    level: 'act',
    data: 'Safe. The outcome is decided, and waits in the database.',
    itself: 'It is tried again once a minute.',
    you: 'Correct what the database complains about. Nothing else is needed.',
    manual: 'docs/operate/runbooks/failing.md',
  }),
  quarantined: (participant, id) => ({
    level: 'act',
    data: `Not known: the database of ${participant} was restored or replaced, and may have lost a commit.`,
    itself: 'Nothing.',
    you: `See whether the other services have done their part. If so, commit it in ${participant}, too (COMMIT PREPARED, in MySQL XA COMMIT). If not, let it roll back:`,
    command: {
      text: resolveCommand(id, participant),
      effect: `Lets ${participant} roll back its part, and keeps your name and reason. Without \`--yes\` it only shows the transaction.`,
      about: { kind: 'transaction', name: id },
    },
    manual: 'docs/operate/runbooks/quarantined.md',
  }),
  overdue: () => ({
    level: 'wait',
    data: 'Safe. Nothing is ended without its outcome.',
    itself: 'The service asks for the outcome again every few seconds.',
    you: 'If this stays, see whether the group was restored:',
    command: {
      text: 'verdict group reconcile',
      effect: 'Changes nothing. Lists transactions that a restored group has no outcome of.',
    },
    manual: 'docs/operate/runbooks/in-doubt.md',
  }),
  poisoned: (_, id) => ({
    level: 'act',
    data: 'Safe. It is left as it is.',
    itself: 'It is tried again every 30 s.',
    you: 'Please report the error in the log: this is a fault of Verdict or of an operation. After an upgrade:',
    command: {
      text: `verdict txn retry ${id}`,
      effect: 'Tries it at once. Decides nothing.',
      about: { kind: 'transaction', name: id },
    },
    manual: 'docs/operate/runbooks/poisoned.md',
  }),
}

const verbs: Readonly<Record<TroubleKind, string>> = {
  failing: 'cannot finish',
  quarantined: 'holds back',
  overdue: 'waits for the outcome of',
  poisoned: 'cannot process',
}

/** Transactions that do not end by themselves: one finding for each service and kind, with what its database reports. */
export function stuck({ troubles }: StatusReport): readonly Finding[] {
  return groups(troubles, ({ participant, kind }) => `${kind} ${participant ?? ''}`).map(
    ([key, [first, ...others]]) => {
      const { id, participant, kind, note, ageMs } = first
      const cause = first.code && causes[first.code]
      const what = `${verbs[kind]} ${count(others.length + 1, 'transaction')}`
      return {
        key,
        sentence: `${participant === undefined ? 'The group' : `The ${participant} service`} ${what}${cause ? `: ${cause.what}` : ''}.`,
        sinceMs: ageMs,
        said: { by: participant ?? 'coordinator', text: note },
        blocked: `Rows that ${others.length === 0 ? 'it has' : 'they have'} changed${participant === undefined ? '' : ` in ${participant}`}. Other transactions go on.`,
        ...cures[kind](participant ?? '', id),
        ...(cause && { you: cause.you }),
      }
    },
  )
}

/** What the cause of a stuck transaction is called, and how an operator removes it. */
const causes: Readonly<Record<TroubleCode, { readonly what: string; readonly you: string }>> = {
  'disk-full': { what: 'its disk is full', you: 'Make room on the disk of its database. Nothing else is needed.' },
  'no-right': {
    what: 'its login lacks a right',
    you: 'Grant its login what the database asks for. Nothing else is needed.',
  },
  held: {
    what: 'another session holds what it needs',
    you: 'End the session that the database names. Nothing else is needed.',
  },
  unreachable: { what: 'its database does not answer', you: 'Start its database. Nothing else is needed.' },
}

/** A service from which the leader has received something lately runs. */
const heardLatelyMs = 10_000

/** Services that have not acknowledged outcomes for long. Those that report why are in `stuck`. */
export function lateOutcomes(leader: StatusReport, atMs: number): readonly Finding[] {
  const known = new Set(leader.troubles.map(({ participant }) => participant))
  return (leader.awaited ?? countAwaited(leader, atMs)).flatMap(({ participant, count: number, oldestMs, heardMs }) => {
    const wrong = leader.withHazards.filter(({ hazards: found }) =>
      found.some((hazard) => hazard.participant === participant && isOpen(hazard)),
    )
    const waits = number - wrong.length // a hazard is a finding of its own
    if (waits <= 0 || oldestMs < lateMs || known.has(participant)) return []
    const isOne = waits === 1
    const runs = heardMs !== undefined && heardMs < heardLatelyMs
    const isCut = leader.awaited === undefined && leader.unsettled > leader.inDoubt.length
    const what = `${isCut ? 'At least ' : ''}${count(waits, 'transaction')} ${isOne ? 'waits' : 'wait'} for it.`
    return {
      key: `waiting ${participant}`,
      level: 'wait',
      sentence: `The ${participant} service ${runs ? 'is behind' : 'does not answer'}. ${what}`,
      sinceMs: runs ? oldestMs : (heardMs ?? oldestMs),
      data: `Safe. ${isOne ? 'It is' : 'All are'} decided, and ${participant} commits or rolls back when it is back.`,
      blocked: `Rows that ${isOne ? 'it has' : 'they have'} changed in ${participant}. ${waits > maxUnacknowledged / 3 ? `From ${maxUnacknowledged.toLocaleString('en')} on, new transactions with it are refused.` : 'Other services go on.'}`,
      itself: `The group repeats the outcomes every 5 s. Once ${participant} is back, ${waits > 10_000 ? `it catches up, ${deliveryWindow} at a time.` : `${isOne ? 'it ends' : 'they end'} within seconds.`}`,
      you: runs
        ? `See what keeps ${participant} or its database busy.`
        : `Start ${participant}, or its database. If both run, its log says why, as a missing permission of NATS.`,
      never: neverByHand,
      manual: 'docs/operate/runbooks/not-settled.md',
    }
  })
}

/** Counts the oldest outcomes by service, if the leader runs 0.2. Of more than it lists the numbers are too low. */
function countAwaited({ inDoubt }: StatusReport, atMs: number): readonly AwaitedParticipant[] {
  const waits = inDoubt.flatMap((one) => one.waitingFor.map((participant) => ({ ...one, participant })))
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
    .flatMap((one) => one.waitingFor.map((participant) => ({ ...one, participant })))
  return groups(late, ({ participant }) => `vote ${participant}`).map(([key, [first, ...others]]) => {
    const { id, participant } = first
    const isOne = others.length === 0
    return {
      key,
      level: 'wait',
      sentence: `The ${participant} service does not vote. ${count(others.length + 1, 'transaction')} ${isOne ? 'waits' : 'wait'} for it.`,
      sinceMs: Math.max(...[first, ...others].map(({ ageMs }) => ageMs)),
      ...labelOf(first),
      data: `Safe. Nothing is decided of ${isOne ? 'it' : 'them'}, and no client was told that ${isOne ? 'it is' : 'they are'} committed.`,
      blocked: `Rows that ${isOne ? 'it has' : 'they have'} changed in all services that take part.`,
      itself: 'Each is aborted when its time is over, after 20 minutes at most.',
      you: `Start ${participant}, or its database. To abort one now:`,
      command: {
        text: `verdict txn abort ${id} --by NAME --because TEXT`,
        effect:
          'Rolls it back everywhere, unless it is decided meanwhile: then that stands. Without `--yes` it only shows the transaction.',
        about: { kind: 'transaction', name: id },
      },
      manual: 'docs/operate/runbooks/not-decided.md',
    }
  })
}

/** Services whose instances do not start, because they use another store than the group remembers. */
export function refusedStores({ refusedStores: stores = [] }: StatusReport): readonly Finding[] {
  return stores.map(({ participant, known, found, ageMs }) => ({
    key: `store ${participant}`,
    level: 'act',
    sentence: `The ${participant} service does not start: it found another database than before.`,
    sinceMs: ageMs,
    said: { by: participant, text: `before: ${known}. Now: ${found}.` },
    data: 'Safe, as long as it does not run there.',
    blocked: `Every transaction with ${participant}, unless other instances of it run.`,
    itself: 'Nothing. One of two addresses is wrong, and only you know which.',
    you: 'Correct the address, or mount the missing volume. If it has moved for good, record that:',
    command: {
      text: `verdict store moved ${participant} --by NAME --because TEXT`,
      effect: `Lets ${participant} start on another database once. What is prepared in the old one stays there. Without \`--yes\` it only shows what the group remembers.`,
      about: { kind: 'store', name: participant },
    },
    manual: 'docs/operate/runbooks/other-store.md',
  }))
}

/** Services that were asked for their deferred calls, and did not reply: some may have failed. */
export function unknownCalls({ calls = [] }: Observation): readonly Finding[] {
  return calls.flatMap(({ participant, unknown }) =>
    unknown === undefined
      ? []
      : {
          key: `unknown calls ${participant}`,
          level: 'wait',
          sentence: `The ${participant} service does not tell whether its calls after a commit have failed.`,
          said: { by: 'verdict', text: unknown },
          data: 'Safe. The calls wait in its database.',
          blocked: `The calls, if ${participant} does not run.`,
          itself: 'It is asked again every 30 s.',
          you: `Start ${participant}. If it runs, the login of this console lacks the permissions of a client.`,
          manual: 'docs/operate/runbooks/call-failed.md',
        },
  )
}

/** Services with deferred calls that have failed for good. */
export function failedCalls({ calls = [] }: Observation): readonly Finding[] {
  return calls.flatMap(({ participant, failed, calls: listed }) => {
    if (failed === 0) return []
    const isOne = failed === 1
    const first = listed.find(({ state }) => state === 'failed')
    const about = { kind: 'calls', name: participant } as const
    return {
      key: `calls ${participant}`,
      level: 'act',
      sentence: isOne
        ? `A call from ${participant} has failed for good${first === undefined ? '' : `: ${first.operation}`}.`
        : `${count(failed, 'call')} from ${participant} have failed for good.`,
      ...(first?.reason && { said: { by: first.operation, text: first.reason } }),
      data: `Safe in the databases: ${isOne ? 'its transaction stays' : 'their transactions stay'} committed. A try may have had its effect elsewhere, as a card that is charged.`,
      blocked: 'Nothing.',
      itself: `Nothing more: ${isOne ? 'it is' : 'they are'} not tried again.`,
      ...(first === undefined
        ? {
            you: 'See why, before you try again:',
            command: {
              text: `verdict call list ${participant}`,
              effect: 'Changes nothing. Lists the calls with their reasons.',
              about,
            },
          }
        : {
            you: 'Correct the cause, and look elsewhere whether the call had its effect. Then try again:',
            command: {
              text: `verdict call retry ${participant} ${isOne ? first.key : '--failed'}`,
              effect: 'Tries now, under the same key, by which others can tell whether it was done.',
              about,
            },
          }),
      manual: 'docs/operate/runbooks/call-failed.md',
    }
  })
}

/** What its client calls a transaction. */
function labelOf({ id, about }: Pick<InDoubt, 'id' | 'about'>): Pick<Finding, 'said'> {
  return about === undefined ? {} : { said: { by: parseId(id).owner, text: about } }
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1)
}

function resolveCommand(id: string, participant: string): string {
  return `verdict txn resolve ${id} --participant ${participant} --by NAME --because TEXT`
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
