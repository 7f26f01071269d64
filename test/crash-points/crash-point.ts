import type { Outcome } from '@verdict/protocol'
import {
  atOnce,
  type CrashPoint,
  failingPointsOf,
  maxStatements,
  trial as plainTrial,
  refusingPointsOf,
} from '../../packages/testing/src/crash-kit/crash-point.ts'
import type { OperationRun } from '../../packages/testing/src/crash-kit/operation-run.ts'
import type { CrashMoment } from './probe.ts'

/** How the operation is sent: as a call before the commit request, or with the prepare. */
export type Path = 'called' | 'one-shot'

/** A transaction with two branches. The group commits or aborts it as `ending` says, unless a vote forces an abort. */
export interface TransactionPoint {
  readonly kind: 'transaction'
  readonly path: Path
  readonly ending: Outcome
  /** The instance crashes at this moment, and another one continues. */
  readonly hold?: CrashMoment
  /** The instance crashes, or is stopped, after it has sent this message, and another one continues. */
  readonly replaced?: { readonly after: 'answer' | 'vote' | 'acknowledgement'; readonly how: 'crash' | 'stop' }
  /** The new instance is not sent the outcome, and has to inquire. */
  readonly inquires?: true
  /** Every message is sent twice. */
  readonly doubled?: true
}

/** A transaction without another participant, which is committed in one phase. */
export interface LonePoint {
  readonly kind: 'lone'
  readonly path: Path
  /** Before the commit, the client sends a request to end the branch if it has only read. */
  readonly endsReadOnly?: true
  readonly hold?: CrashMoment
  /** The instance crashes after it has sent this message, and another one continues. */
  readonly replaced?: 'answer' | 'decision'
  readonly doubled?: true
}

/** A deferred call. Its transaction has committed, so it takes effect in any case. */
export interface DeferredPoint {
  readonly kind: 'deferred'
  /** Another service has stored the call, and forwards it. */
  readonly isPassed?: true
  /** The instance crashes at this moment, and another one runs the call. */
  readonly hold?: CrashMoment
}

/** A crash point with the script that runs it. */
export type ScriptedPoint = Omit<CrashPoint, 'kind'> &
  (
    | TransactionPoint
    | LonePoint
    | DeferredPoint
    /** The client gives up, then runs the transaction again. */
    | { readonly kind: 'released' }
    /** Call and prepare arrive again after the abort. */
    | { readonly kind: 'late' }
    /** The abort overtakes the call. */
    | { readonly kind: 'overtaken' }
    /** The time of the call runs out while a statement waits. */
    | { readonly kind: 'out-of-time' }
    /** Another transaction with the same call begins before this one ends. */
    | { readonly kind: 'at-once' }
  )

export const trial: ScriptedPoint & TransactionPoint = { ...plainTrial, path: 'called', ending: 'committed' }

const beforeVote = 'After a crash before the vote'
const inPrepare = 'After a crash during prepare'
const afterVote = 'After a crash between vote and outcome'
const atOutcome = 'After a crash while the outcome was applied'

/** Returns every crash point of a call that runs these statements. */
export function pointsOf(statements: readonly string[]): readonly ScriptedPoint[] {
  return [
    ...calledPoints(statements),
    ...outcomePoints(),
    ...oneShotPoints(statements),
    ...lonePoints(statements),
    ...otherPoints(statements),
  ]
}

/**
 * Returns the crash points around the calls that an operation makes to other services. Like statements, only the first
 * ones get their own.
 */
export function delegationPointsOf(calls: OperationRun['calls']): readonly ScriptedPoint[] {
  const crashes = calls.slice(0, maxStatements).flatMap(({ called, operation }, index) =>
    (['before', 'after'] as const).map((side) => ({
      ...trial,
      title: `crash in the operation, ${side} call ${index + 1} (${called}.${operation})`,
      when: `After a crash ${side} its call of ${called}.${operation}`,
      hold: `${side} call ${index + 1}` as const,
    })),
  )
  return [...crashes, ...refusingPointsOf(calls).map((point) => ({ ...trial, ...point }))]
}

const madeAgain = 'When it is retried after a crash'

/** Returns every crash point of a deferred call that runs these statements. */
export function deferredPointsOf(statements: readonly string[]): readonly ScriptedPoint[] {
  const point = (title: string, hold: CrashMoment): ScriptedPoint => ({
    kind: 'deferred',
    title,
    when: madeAgain,
    hold,
  })
  return [
    point('crash before the operation', 'called'),
    ...statements.map((text, index) =>
      point(`crash in the operation, after statement ${index + 1} (${text})`, `statement ${index + 1}`),
    ),
    point('crash after the operation, before its commit', 'returned'),
    point('crash in the commit, before it is durable', 'committing-job'),
    point('crash in the commit, once it is durable', 'committed-job'),
    ...failingPointsOf('deferred', statements),
  ]
}

/**
 * Returns the crash points of a deferred call that another service forwards: in the transaction that delivers it, and
 * in the call itself.
 */
export function passedPoints(): readonly ScriptedPoint[] {
  const point = (title: string, hold: CrashMoment): ScriptedPoint => ({
    kind: 'deferred',
    isPassed: true,
    when: madeAgain,
    hold,
    title: `forwarded by another service, ${title}`,
  })
  return [
    point('crash before the outcome', 'durable'),
    point('crash on the outcome, once it is applied', 'ended'),
    point('crash after the operation, before its commit', 'returned'),
    point('crash in the commit, once it is durable', 'committed-job'),
  ]
}

function calledPoints(statements: readonly string[]): readonly ScriptedPoint[] {
  const called = { kind: 'transaction', path: 'called', ending: 'committed' } as const
  return [
    { ...called, title: 'crash before the operation', when: beforeVote, hold: 'called' },
    ...statements.map((text, index) => ({
      ...called,
      title: `crash in the operation, after statement ${index + 1} (${text})`,
      when: `After a crash in the middle of it (after statement ${index + 1})`,
      hold: `statement ${index + 1}` as const,
    })),
    { ...called, title: 'crash after the operation, before its answer', when: beforeVote, hold: 'returned' },
    {
      ...called,
      title: 'crash after the answer, before prepare',
      when: beforeVote,
      replaced: { after: 'answer', how: 'crash' },
    },
    { ...called, title: 'crash in prepare, before it is durable', when: inPrepare, hold: 'preparing' },
  ]
}

function outcomePoints(): readonly ScriptedPoint[] {
  return (['committed', 'aborted'] as const).flatMap((ending): ScriptedPoint[] => {
    const called = { kind: 'transaction', path: 'called', ending } as const
    const title = (what: string): string => `${what}; ${ending}`
    return [
      { ...called, title: title('crash in prepare, once it is durable'), when: inPrepare, hold: 'durable' },
      {
        ...called,
        title: title('crash after the vote'),
        when: afterVote,
        replaced: { after: 'vote', how: 'crash' },
      },
      {
        ...called,
        title: title('crash after the vote, and the next instance has to ask'),
        when: afterVote,
        replaced: { after: 'vote', how: 'crash' },
        inquires: true,
      },
      {
        ...called,
        title: title('replaced by another instance after the vote'),
        when: 'After a replacement between vote and outcome',
        replaced: { after: 'vote', how: 'stop' },
      },
      { ...called, title: title('crash on the outcome, before it is applied'), when: atOutcome, hold: 'ending' },
      { ...called, title: title('crash on the outcome, once it is applied'), when: atOutcome, hold: 'ended' },
      {
        ...called,
        title: title('crash after the acknowledgement'),
        when: 'After a crash at the end',
        replaced: { after: 'acknowledgement', how: 'crash' },
      },
      { ...called, title: title('every message twice'), when: 'When every message arrives twice', doubled: true },
    ]
  })
}

function oneShotPoints(statements: readonly string[]): readonly ScriptedPoint[] {
  const oneShot = { kind: 'transaction', path: 'one-shot', ending: 'committed' } as const
  const again = 'When it runs again after a crash'
  const last = statements.length
  return [
    { ...oneShot, title: 'one-shot, no crash', when: 'As a one-shot' },
    ...(last === 0
      ? []
      : [
          {
            ...oneShot,
            title: `one-shot, crash in the operation, after statement ${last}; run again`,
            when: again,
            hold: `statement ${last}` as const,
          },
        ]),
    { ...oneShot, title: 'one-shot, crash after the operation; run again', when: again, hold: 'returned' },
    { ...oneShot, title: 'one-shot, crash before it is durable; run again', when: again, hold: 'preparing' },
    { ...oneShot, title: 'one-shot, crash once it is durable', when: inPrepare, hold: 'durable' },
    { ...oneShot, title: 'one-shot, every message twice', when: 'When every message arrives twice', doubled: true },
    {
      ...oneShot,
      title: 'one-shot, refused by another participant',
      when: 'When another participant refuses',
      ending: 'aborted',
    },
  ]
}

function lonePoints(statements: readonly string[]): readonly ScriptedPoint[] {
  const called = { kind: 'lone', path: 'called' } as const
  const endingReadOnly = { ...called, endsReadOnly: true } as const
  const oneShot = { kind: 'lone', path: 'one-shot' } as const
  const beforeCommit = 'After a crash before the commit'
  const inCommit = 'After a crash during the commit'
  const again = 'When it runs again after a crash'
  const last = statements.length
  return [
    { ...called, title: 'alone, no crash', when: 'As the only participant' },
    {
      ...called,
      title: 'alone, crash after the answer, before the commit',
      when: beforeCommit,
      replaced: 'answer',
    },
    { ...called, title: 'alone, crash in the commit, before it is durable', when: inCommit, hold: 'committing' },
    { ...called, title: 'alone, crash in the commit, once it is durable', when: inCommit, hold: 'committed' },
    { ...called, title: 'alone, crash after the commit', when: 'After a crash at the end', replaced: 'decision' },
    { ...called, title: 'alone, every message twice', when: 'When every message arrives twice', doubled: true },
    { ...endingReadOnly, title: 'asked to end if it has only read, no crash', when: 'As the only writer' },
    {
      ...endingReadOnly,
      title: 'asked to end if it has only read, crash before it looks',
      when: beforeCommit,
      hold: 'ending-read-only',
    },
    {
      ...endingReadOnly,
      title: 'asked to end if it has only read, crash before its answer',
      when: beforeCommit,
      hold: 'ended-read-only',
    },
    { ...oneShot, title: 'alone as a one-shot, no crash', when: 'As a one-shot' },
    ...(last === 0
      ? []
      : [
          {
            ...oneShot,
            title: `alone as a one-shot, crash in the operation, after statement ${last}; run again`,
            when: again,
            hold: `statement ${last}` as const,
          },
        ]),
    {
      ...oneShot,
      title: 'alone as a one-shot, crash before it is durable; run again',
      when: again,
      hold: 'committing',
    },
    { ...oneShot, title: 'alone as a one-shot, crash once it is durable', when: inCommit, hold: 'committed' },
    {
      ...oneShot,
      title: 'alone as a one-shot, every message twice',
      when: 'When every message arrives twice',
      doubled: true,
    },
  ]
}

function otherPoints(statements: readonly string[]): readonly ScriptedPoint[] {
  return [
    {
      kind: 'transaction',
      path: 'called',
      ending: 'aborted',
      title: 'refused by another participant',
      when: 'When another participant refuses',
    },
    { kind: 'released', title: 'abandoned by the client, then run again', when: 'When the client gives up' },
    { kind: 'late', title: 'call and prepare again after the abort', when: 'When messages arrive late' },
    { kind: 'overtaken', title: 'the abort overtakes the call', when: 'When the abort overtakes the call' },
    ...(statements.length === 0
      ? []
      : [{ kind: 'out-of-time', title: 'timeout in the operation', when: 'When it times out' } as const]),
    ...failingPointsOf('transaction', statements).map((point) => ({ ...trial, ...point })),
    atOnce,
  ]
}
