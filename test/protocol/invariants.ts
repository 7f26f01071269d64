import {
  type DecisionRecord,
  isOnePhase,
  type LoneDecided,
  type ParticipantName,
  type ReadOnlyEnded,
} from '@verdict/protocol'
import { reachedInChain, violationOfChain } from './chain-invariants.ts'
import type { DeferredCall } from './deferred-call.ts'
import type { ModelMessage, ParticipantMail } from './message.ts'
import type { Participant } from './participant-state.ts'
import type { Run } from './run.ts'
import type { State } from './state.ts'
import type { StateSpace } from './state-space.ts'

/** What is wrong with a state, if anything is. */
export function violationOf(world: StateSpace, state: State): string | undefined {
  const record = world.record(state)
  const participants = world.participants(state)
  const runs = world.runs(state)
  for (const participant of participants) {
    const what = violationOfCall(participant)
    if (what !== undefined) return what
  }
  const failed = world.scenario.mustCommit && runs.find(({ finalResult = 'committed' }) => finalResult !== 'committed')
  if (failed) return `run ${failed.number} returned "${failed.finalResult}" without a reason`
  const chained = world.isChain ? violationOfChain(participants, record, runs) : undefined
  if (chained !== undefined) return chained
  if (world.isLone) return violationOfOnePhaseRow(participants, record, runs)
  const read = violationOfReads(participants, record, runs)
  if (read !== undefined) return read
  const decider = oneWriter(world, runs)
  if (decider !== undefined) {
    const others = participants.filter(({ name }) => name !== decider)
    const wrote = others.find(({ resource: { row, effects } }) => row.state !== 'nothing' || effects.length > 0)
    if (wrote !== undefined) return `${decider} decides, and ${wrote.name} has a row`
    return violationOfOnePhaseRow(
      participants.filter(({ name }) => name === decider),
      record,
      runs,
    )
  }
  for (const participant of participants) {
    const what = violationAt(participant, record, runs)
    if (what !== undefined) return what
  }
  for (const run of runs) {
    const what = violationFor(run, world.scenario.mark === 'kept', record, participants)
    if (what !== undefined) return what
  }
  const unbound = boundTwice(runs)
  if (unbound !== undefined) return unbound
  if (record === undefined) return undefined
  const unsettled = record.settled ? settledTooSoon(record, participants) : undefined
  if (unsettled !== undefined || record.outcome === 'aborted') return unsettled
  return violationOfCommit(record, world.hasLost(state) ? undefined : participants, runs)
}

/** A deferred call has a row from the commit on, until it takes effect or is undone, once (rules R29, R30). */
function violationOfCall({ name, resource: { row, call } }: Participant): string | undefined {
  if (call === undefined) return undefined
  if (call.passing !== undefined) return violationOfPassing(name, row.state === 'committed', call, call.passing)
  if (call.undone > 0 && call.hasActed) return `the deferred call of ${name} had its effect elsewhere, and was undone`
  const there = call.done + call.undone + (call.row === undefined ? 0 : 1)
  if (there === (row.state === 'committed' ? 1 : 0)) return undefined
  return `the branch of ${name} is ${row.state}, and its deferred call took effect ${call.done} times, was undone ${call.undone} times and ${call.row === undefined ? 'is gone' : 'waits'}`
}

/**
 * A job for another participant stays here until one transaction has forwarded it (rule R31). It never runs here, and
 * is not forwarded once stopped.
 */
function violationOfPassing(
  name: ParticipantName,
  isPassed: boolean,
  { row, done, undone }: DeferredCall,
  { others, isStopped }: NonNullable<DeferredCall['passing']>,
): string | undefined {
  if (done + undone > 0) return `${name} has run a job that is for another participant`
  if (isStopped && row === undefined) return `${name} has forwarded a job that an operator had stopped`
  const there = (row === undefined ? 0 : 1) + (isPassed ? 1 : 0) + others
  return there === 1 ? undefined : `${name} has ${there} copies of a job that it forwards`
}

/** The participant that decides, since all others had only read and have ended (rule R9). */
function oneWriter(world: StateSpace, runs: readonly Run[]): ParticipantName | undefined {
  for (const { sealed } of runs)
    if (sealed !== undefined && isOnePhase(world.id, sealed.list)) return sealed.list[0]?.participant
  return undefined
}

/**
 * What a transaction has read was valid at one moment. So a branch that is in no list had only read, and kept its locks
 * until its client had all results (rule R9).
 */
function violationOfReads(
  participants: readonly Participant[],
  record: DecisionRecord | undefined,
  runs: readonly Run[],
): string | undefined {
  for (const { name, resource } of participants)
    if (resource.ended.some((token) => resource.written.includes(token)))
      return `${name} has ended a branch that had written as if it had only read`
  for (const { sealed, branches, finalResult } of runs) {
    const isCommitted =
      finalResult === 'read-only' ||
      record?.outcome === 'committed' ||
      participants.some(({ resource: { row } }) => row.state === 'committed' && row.digest === sealed?.digest)
    if (!isCommitted || (sealed === undefined && finalResult !== 'read-only')) continue
    for (const { participant: name, opening } of branches.byParticipant.values()) {
      if (opening === undefined || sealed?.list.some(({ participant }) => participant === name)) continue
      const ended = participants.find((participant) => participant.name === name)?.resource.ended
      if (!ended?.includes(opening.token))
        return `it was committed, and what it read at ${name} was not locked any more`
    }
  }
  return undefined
}

function violationAt(
  { name, resource }: Participant,
  record: DecisionRecord | undefined,
  runs: readonly Run[],
): string | undefined {
  const { row, effects } = resource
  if (effects.length > 1) return `effects of ${name} are there twice`
  if (row.state === 'aborted' && record?.outcome !== 'aborted') return `${name} is aborted without a matching record`
  if (row.state !== 'committed') return effects.length === 0 ? undefined : `the row of effects of ${name} is gone`
  if (record?.outcome !== 'committed' || record.digest !== row.digest)
    return `${name} has committed without a matching record of its list`
  const listed = runs
    .find(({ sealed }) => sealed?.digest === row.digest)
    ?.sealed?.list.find(({ participant }) => participant === name)
  if (listed === undefined) return `${name} has committed for a list that does not name it`
  if (listed.kind === 'called' && (listed.token !== row.token || listed.calls !== row.calls))
    return `${name} has committed another opening, or other calls, than the client saw`
  return undefined
}

/** A one-phase commit is decided by its participant's row, and never by the group (rule R9). */
function violationOfOnePhaseRow(
  participants: readonly Participant[],
  record: DecisionRecord | undefined,
  runs: readonly Run[],
): string | undefined {
  const [participant, ...others] = participants
  if (participant === undefined || others.length > 0) return 'a one-phase commit has other branches'
  if (record !== undefined) return 'the group has decided a one-phase commit'
  const { row, effects } = participant.resource
  if (effects.length !== (row.state === 'committed' ? 1 : 0))
    return `effects are there ${effects.length} times, the row is ${row.state}`
  for (const { sealed, finalResult } of runs) {
    if (finalResult === 'committed' && row.state !== 'committed')
      return `committed was returned, and the row is ${row.state}`
    if (
      (finalResult === 'aborted' && row.state !== 'aborted') ||
      (finalResult === 'gave up' && row.state === 'committed')
    )
      return `${finalResult} was returned, and the row is ${row.state}`
    if (row.state !== 'committed') continue
    const listed = sealed?.digest === row.digest ? sealed.list[0] : undefined
    if (listed === undefined) return 'a list was committed that no client sealed'
    if (listed.kind === 'called' && (listed.token !== row.token || listed.calls !== row.calls))
      return 'another opening was committed, or other calls, than the client saw'
  }
  return undefined
}

/**
 * A commit requires a valid vote of every branch, and each prepared branch stays prepared until it commits (rules R1,
 * R2).
 */
function violationOfCommit(
  record: DecisionRecord,
  participants: readonly Participant[] | undefined,
  runs: readonly Run[],
): string | undefined {
  const list = runs.find(({ sealed }) => sealed?.digest === record.digest)?.sealed?.list
  if (list === undefined) return 'a list was committed that no client sealed'
  for (const { participant: name } of list) {
    const branch = record.branches.find(({ participant }) => participant === name)
    if (branch === undefined) return `it was committed without ${name}, which is in its list`
    if (branch.vote === 'read-only') continue
    if (branch.vote !== 'prepared') return `it was committed although ${name} voted ${branch.vote}`
    if (participants === undefined) continue
    const row = participants.find((participant) => participant.name === name)?.resource.row
    if (row?.state !== 'prepared' && row?.state !== 'committed')
      return `it was committed, and ${name} has ${row?.state}`
    if (row.digest !== record.digest || row.token !== branch.token)
      return `it was committed, and ${name} has another branch`
  }
  return undefined
}

/** A transaction is settled only if every branch has applied the outcome (rules R8, R10). */
function settledTooSoon(record: DecisionRecord, participants: readonly Participant[]): string | undefined {
  for (const { participant: name, vote, token } of record.branches) {
    const resource = participants.find((participant) => participant.name === name)?.resource
    const isDone =
      record.outcome === 'committed'
        ? vote === 'read-only' || resource?.effects.some((effect) => effect === token)
        : vote === 'read-only' || vote === 'refused' || resource?.row.state === 'aborted'
    if (isDone !== true) return `${record.outcome} is settled, and ${name} has ${resource?.row.state}`
  }
  return undefined
}

/** Runs that overlap share no branch (rules R5, R17). */
function boundTwice(runs: readonly Run[]): string | undefined {
  const owners = new Map<string, number>()
  for (const { number, branches } of runs) {
    for (const { opening } of branches.byParticipant.values()) {
      if (opening === undefined) continue
      const other = owners.get(opening.token) ?? number
      if (other !== number) return `runs ${other} and ${number} were given the same branch`
      owners.set(opening.token, number)
    }
  }
  return undefined
}

/** The final result that a caller received is true. */
function violationFor(
  { number, finalResult, sealed }: Run,
  hasKeptId: boolean,
  record: DecisionRecord | undefined,
  participants: readonly Participant[],
): string | undefined {
  const isOwn = record !== undefined && record.digest === sealed?.digest
  const wrong = (): string =>
    `run ${number} returned "${finalResult}", and ${record === undefined ? 'nothing' : record.outcome} is recorded`
  switch (finalResult) {
    case 'committed':
      return isOwn && record.outcome === 'committed' ? undefined : wrong()
    case 'committed with hazards':
    case 'replayed':
      return record?.outcome === 'committed' ? undefined : wrong()
    case 'aborted':
      if (record === undefined) return wrong()
      return record.outcome === 'committed' && (hasKeptId || isOwn) ? wrong() : undefined
    case 'gave up':
      return !hasKeptId && record?.outcome === 'committed' ? wrong() : undefined
    case 'read-only': {
      const wrote = participants.find(({ resource: { row } }) => 'digest' in row && row.digest === sealed?.digest)
      return wrote === undefined ? undefined : `run ${number} returned "read-only", and ${wrote.name} has written`
    }
    case 'in doubt':
    case undefined:
      return undefined
  }
}

/**
 * What is wrong with a step, if anything is: an outcome stands once it is recorded (rule R1), and nothing is committed
 * under a lease that has passed on (rule R20).
 */
export function violationOfStep(world: StateSpace, before: State, after: State): string | undefined {
  const [first, then] = [world.record(before), world.record(after)]
  if (first === undefined && then?.outcome === 'committed' && world.isUnderLease && !world.holdsLease(before))
    return 'it was committed under a lease that had passed on'
  if (first === undefined || (then?.outcome === first.outcome && then.digest === first.digest)) return undefined
  return `${first.outcome} was recorded, and ${then === undefined ? 'nothing' : `${then.outcome} of another decision`} is now`
}

/** The labels of what has happened in a state. A scenario in which nothing happens would prove nothing. */
export function reachedIn(world: StateSpace, state: State): readonly string[] {
  const record = world.record(state)
  const recorded = record === undefined ? [] : [`${record.outcome}${record.settled ? ', settled' : ''}`]
  const calls = world.participants(state).flatMap(({ resource: { call } }) => {
    if (call?.passing !== undefined && call.passing.others > 0) return ['another transaction has passed the call on']
    if (call === undefined || (call.done + call.undone === 0 && call.row?.state !== 'failed')) return []
    if (call.undone > 0) return ['the call was compensated']
    return [call.done > 0 ? 'the call has run' : 'the call has failed']
  })
  return [
    ...recorded,
    ...calls,
    ...(world.isChain ? reachedInChain(world.participants(state), record, world.runs(state)) : []),
    ...world.runs(state).flatMap(({ finalResult }) => (finalResult === undefined ? [] : [`returned ${finalResult}`])),
  ]
}

/** What is wrong with a message at the moment when it is sent, if anything is. */
export function violationOfMail(
  world: StateSpace,
  before: State,
  after: State,
  mail: ModelMessage,
): string | undefined {
  const record = world.record(after)
  switch (mail.to) {
    case 'log':
      return undefined
    case 'group':
      return mail.from === 'participant' ? violationOfReport(world, after, mail) : undefined
    case 'participant': {
      const { message } = mail
      if (message.type === 'outcome') return violationOfOutcome(record, message.outcome, message.digest)
      if (message.type !== 'inquiryAnswer') return undefined
      const [answer] = message.answers
      if (answer?.answer === 'committed' || answer?.answer === 'aborted')
        return violationOfOutcome(record, answer.answer, answer.digest)
      return undefined
    }
    case 'run': {
      const { message } = mail
      if (message.type === 'result') return undefined
      if (message.type === 'applied')
        return violationOfApplied(mail.participant, message.digest, record, world.participants(after))
      if (message.type === 'finished') return violationOfEndReadOnly(message, world.participants(after))
      if (message.type === 'loneDecided') return violationOfOnePhase(message, world.participants(after))
      if (message.type === 'looked') return violationOfLookup(message.found[0], record, world.record(before))
      const { answer, digest } = message
      if (answer.kind === 'committed' || answer.kind === 'aborted')
        return violationOfOutcome(record, answer.kind, digest)
      return answer.kind === 'refused'
        ? `a decision is proposed that breaks a rule: ${answer.reason.message}`
        : undefined
    }
  }
}

function violationOfOutcome(record: DecisionRecord | undefined, outcome: string, digest: string): string | undefined {
  if (record?.outcome === outcome && record.digest === digest) return undefined
  return `${outcome} is reported, and ${record === undefined ? 'nothing' : `${record.outcome} of another list`} is recorded`
}

/** A branch reports to the owner only a commit that is recorded, and that it has applied (rule R36). */
function violationOfApplied(
  name: ParticipantName | undefined,
  digest: string,
  record: DecisionRecord | undefined,
  participants: readonly Participant[],
): string | undefined {
  const row = participants.find((participant) => participant.name === name)?.resource.row
  if (row?.state !== 'committed') return `${name} reports a commit to the owner, and has ${row?.state}`
  return violationOfOutcome(record, 'committed', digest)
}

/** Only a branch that has ended with its locks until then replies that it had only read. */
function violationOfEndReadOnly(
  { answer, token }: ReadOnlyEnded,
  participants: readonly Participant[],
): string | undefined {
  const hasEnded = participants.some(({ resource }) => resource.ended.includes(token))
  return answer.kind !== 'read-only' || hasEnded ? undefined : 'a branch is reported as read-only, but it was lost'
}

/** The outcome of a one-phase commit is in the journal row before it is reported. */
function violationOfOnePhase({ answer }: LoneDecided, participants: readonly Participant[]): string | undefined {
  if (answer.kind !== 'committed' && answer.kind !== 'aborted') return undefined
  const isThere = participants.some(({ resource: { row } }) => row.state === answer.kind)
  return isThere ? undefined : `${answer.kind} is reported for a one-phase commit, but there is no matching row`
}

function violationOfLookup(
  found: { readonly kind: string; readonly outcome?: string } | undefined,
  record: DecisionRecord | undefined,
  before: DecisionRecord | undefined,
): string | undefined {
  if (found?.kind === 'recorded' && found.outcome !== record?.outcome)
    return `${found.outcome} is reported, and is not recorded`
  if (found?.kind === 'none' && before !== undefined)
    return 'it is reported that nothing is recorded, and a record is there'
  return undefined
}

/** A participant's messages report only what is durable (rule R13). */
function violationOfReport(
  world: StateSpace,
  after: State,
  { participant: name, message }: ParticipantMail,
): string | undefined {
  const row = world.participants(after).find((participant) => participant.name === name)?.resource.row
  switch (message.type) {
    case 'vote': {
      const { vote, digest } = message
      if (vote.kind !== 'prepared') return undefined
      const isDurable = row?.state === 'prepared' || row?.state === 'committed'
      const isThere = isDurable && row.digest === digest && row.token === vote.token
      return isThere ? undefined : `${name} votes prepared, and has ${row?.state}`
    }
    case 'ack':
      return row?.state === message.applied
        ? undefined
        : `${name} acknowledges ${message.applied}, and has ${row?.state}`
    case 'hazard':
      return world.hasLost(after)
        ? undefined
        : `${name} reports a hazard (${message.kind}), and nothing of the kind can have happened`
    case 'inquiry':
      return undefined
  }
}

/** Nothing is open or in doubt, nothing unsettled, and no client waits (where clients count). */
export function endsWell(world: StateSpace, state: State): boolean {
  const record = world.record(state)
  if (record !== undefined && !record.settled) return false
  const waits = world.scenario.mustEnd === 'with its clients'
  if (waits && !world.runs(state).every(({ stage }) => stage === 'over')) return false
  return world
    .participants(state)
    .every(
      ({ resource, instances }) =>
        resource.row.state !== 'prepared' &&
        resource.call?.row?.state !== 'waiting' &&
        instances.every(
          ({ branch }) => branch === undefined || ['rolled-back', 'read-only', 'prepared'].includes(branch.stage),
        ),
    )
}
