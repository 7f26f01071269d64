import { describeValue, kindOf } from '../model/describe-value.ts'
import { maxDelayMs, maxLabelLength } from '../model/limits.ts'
import type { InputOf, ParticipantContract } from '../model/participant-contract.ts'
import { ProtocolError } from '../model/protocol-error.ts'
import { label } from '../model/schema.ts'
import { faultInOptions, type OptionNames } from '../options.ts'
import type { DeferredCall, DeferredTo } from './deferred-call.ts'
import { encodeUndo, faultInUndo, type PlannedOperation } from './undo.ts'

// `after`, as transaction callbacks and operations have it.

/** Options that control when a deferred call is made. */
export interface AfterOptions {
  /**
   * The earliest time, at most a year ahead. It excludes `delayMs`.
   * @default as soon as the transaction is committed
   */
  readonly at?: Date
  /**
   * How long the call waits: whole milliseconds, up to a year.
   * @default 0
   */
  readonly delayMs?: number
  /**
   * The undo of the call: `verdict.call('orders').cancel({ id })`, or a list of up to 16. It is called instead if the
   * operation refuses permanently, and gets the reason as `refusal` in its context. A call that fails in another way
   * waits for an operator to start the undo.
   * @default none
   */
  readonly otherwise?: PlannedOperation | readonly PlannedOperation[]
  /**
   * A label by which operators find the call, such as `payout 4711`: 1 to 64 characters. The calls that it defers and
   * its compensation inherit the label. Do not put secrets in it.
   * @default that of the transaction or deferred call that defers it
   */
  readonly about?: string
}

/**
 * The operations of a participant, as functions that defer a call. They return nothing, since the call is made after
 * the commit.
 */
export type DeferredCalls<P extends ParticipantContract> = {
  readonly [O in keyof P['operations']]: (...input: Arguments<InputOf<P['operations'][O]>>) => void
}

/** An operation whose input may be undefined is called without it. */
export type Arguments<Input> = undefined extends Input ? [input?: Input] : [input: Input]

/** `after` of an operation or of local code. */
export type After = <P extends ParticipantContract>(participant: P['name'], options?: AfterOptions) => DeferredCalls<P>

const afterOptions: OptionNames<AfterOptions> = { at: true, delayMs: true, otherwise: true, about: true }

/** What is wrong with the options of `after`. Undefined if nothing is. */
export function faultInAfter(options: AfterOptions, wallMs: number): string | undefined {
  const fault = faultInOptions('after', options, afterOptions) ?? faultInTime(options, wallMs) ?? faultInLabel(options)
  // A call that is made or deferred there by mistake returns undefined: without this check the undo would run beside
  // its call.
  return fault ?? ('otherwise' in options ? faultInUndo(options.otherwise) : undefined)
}

function faultInLabel({ about }: AfterOptions): string | undefined {
  if (about === undefined || label().safeParse(about).success) return undefined
  return `about is ${describeValue(about)}: expected a string of 1 to ${maxLabelLength} characters.`
}

function faultInTime({ at, delayMs }: AfterOptions, wallMs: number): string | undefined {
  if (at !== undefined && delayMs !== undefined)
    return 'The options at and delayMs cannot be used together. Remove one of them.'
  if (delayMs !== undefined && !(Number.isInteger(delayMs) && delayMs >= 0 && delayMs <= maxDelayMs))
    return `delayMs is ${String(delayMs)}: expected whole milliseconds from 0 to ${maxDelayMs}, a year.`
  if (at === undefined) return undefined
  if (!(at instanceof Date) || Number.isNaN(at.getTime())) return `at is ${kindOf(at)}: expected a valid Date.`
  return at.getTime() > wallMs + maxDelayMs
    ? `at is ${at.toISOString()}: expected a time within a year. A Date counts milliseconds.`
    : undefined
}

/**
 * Returns the time, the undo and the label of a call from these options, which must be valid.
 * @throws ProtocolError `payload-too-large`
 */
export function termsOf({
  at,
  delayMs,
  otherwise,
  about,
}: AfterOptions): Pick<DeferredCall, 'at' | 'delayMs' | 'undo' | 'about'> {
  return {
    ...(at !== undefined && { at: new Date(at) }),
    ...(delayMs !== undefined && delayMs > 0 && { delayMs }),
    ...(otherwise !== undefined && { undo: encodeUndo(otherwise) }),
    ...(about !== undefined && { about }),
  }
}

/** Why a transaction aborts in which a savepoint was rolled back after this call was deferred. */
export function deferredInSavepoint({ participant, call }: DeferredTo): string {
  return `${participant}.${call.operation} was deferred while a nested transaction (a savepoint) was open, and that savepoint was rolled back. The call may belong to the work that was undone. Defer it before the nested transaction begins or after it ends.`
}

/**
 * Refuses arguments of a deferred call that its operation would not get. A call that an array makes, as in
 * `orders.forEach(tx.after('mailer').send)`, loses nothing.
 * @param others those after the first
 * @throws ProtocolError `bad-payload`
 */
export function checkOneArgument(operation: string, input: unknown, others: readonly unknown[]): void {
  const [index, list] = others
  if (others.length === 0 || (others.length === 2 && Array.isArray(list) && list[Number(index)] === input)) return
  throw new ProtocolError(
    'bad-payload',
    `${operation} was given ${others.length + 1} arguments, but takes only one. Put them into one object or array.`,
  )
}
