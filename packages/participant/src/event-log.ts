import { inspect } from 'node:util'
import { describeError, LogThrottle, reasonCodes, type TransactionId } from '@verdict/protocol'
import { emitWarning, loggableError } from '@verdict/protocol/internal'
import { timers } from '@verdict/runtime'
import { BoundedMap } from '@verdict/runtime/internal'
import type { Observer, ParticipantEvent } from './core/observer-event.ts'

/** A logger whose methods take the fields first, such as pino or bunyan. */
export interface EventLogger {
  info(fields: object, message: string): void
  warn(fields: object, message: string): void
  error(fields: object, message: string): void
}

/**
 * A logger whose methods take the message first, such as `console`, winston, log4js, loglevel, consola or the NestJS
 * logger.
 */
export interface MessageLogger {
  info?: ((message: string, fields: object) => unknown) | undefined
  log?: ((message: string, fields: object) => unknown) | undefined
  warn(message: string, fields: object): unknown
  error(message: string, fields: object): unknown
}

/**
 * Properties that only loggers have which take the message first: `console`, and those of winston, log4js, loglevel and
 * consola.
 */
const messageFirst = ['table', 'transports', 'isInfoEnabled', 'methodFactory', 'wrapConsole'] as const

function takesMessageFirst(log: EventLogger | MessageLogger): log is MessageLogger {
  return log.info === undefined || messageFirst.some((name) => name in log)
}

/** Adapts any logger to take fields first. */
function fieldsFirst(log: EventLogger | MessageLogger): EventLogger {
  if (!takesMessageFirst(log)) {
    // A logger function of the service may take the message first, and write the fields as text.
    const legible = (fields: object, message: string): object =>
      Object.defineProperty(fields, 'toString', { value: () => message, enumerable: false })
    return {
      info: (fields, message) => log.info(legible(fields, message), message),
      warn: (fields, message) => log.warn(legible(fields, message), message),
      error: (fields, message) => log.error(legible(fields, message), message),
    }
  }
  if (log.info === undefined) return withFieldsInText(log as unknown as NestLogger)
  return {
    info: (fields, message) => void log.info?.(message, fields),
    warn: (fields, message) => void log.warn(message, fields),
    error: (fields, message) => void log.error(message, fields),
  }
}

/** A logger of NestJS has `log` instead of `info`, and takes no fields. */
interface NestLogger {
  log?(message: string): unknown
  warn(message: string): unknown
  error(message: string, stack?: string): unknown
}

function withFieldsInText(log: NestLogger): EventLogger {
  const textOf = ({ err, ...fields }: { readonly err?: Error }, message: string): string =>
    `${message}${err ? `: ${describeError(err)}` : ''} ${inspect(fields, { breakLength: Infinity, depth: 4 })}`
  return {
    info: (fields, message) => void log.log?.(textOf(fields, message)),
    warn: (fields, message) => void log.warn(textOf(fields, message)),
    error(fields: { readonly err?: Error }, message) {
      const stack = fields.err?.stack
      // Nest takes a text without frames for the name of the context.
      if (stack?.includes('\n    at ')) log.error(textOf(fields, message), stack)
      else log.error(textOf(fields, message))
    },
  }
}

/** Limit on the branches that are counted one by one. Beyond it the oldest are forgotten, and logged as new. */
const maxCounted = 10_000

/** Limit on the ids in one log line. The rest is a number. */
const maxNamed = 10

/**
 * Creates an `onEvent` callback that logs the events that matter to an operator: hazards, quarantined branches,
 * failures, branches that stay in doubt, deferred calls that an operator has resolved, and senders of invalid messages.
 * It does not log each call or transaction. A repeated event is logged the 1st, 2nd, 4th, 8th … time. It works with all
 * common loggers.
 */
export function logEvents(log: EventLogger | MessageLogger): Observer {
  const eventLog = new EventLog(fieldsFirst(log))
  return (event) => eventLog.write(event)
}

/** The default `onEvent`: writes errors to stderr, those of operations with their stack. */
export function logErrors(participant: string): Observer {
  const silent = (): void => {}
  const error = (fields: object, message: string): void =>
    void process.stderr.write(`${participant}: ${message} ${inspect(fields)}\n`)
  return logEvents({ info: silent, warn: silent, error })
}

class EventLog {
  readonly #log: EventLogger
  /** How often each kind of event occurred. Failures are counted by what failed. */
  readonly #seen = new Map<string, number>()
  /** How often each branch in doubt occurred. */
  readonly #waiting = new BoundedMap<TransactionId, number>(maxCounted)
  readonly #complaints = new LogThrottle()

  constructor(log: EventLogger) {
    this.#log = log
  }

  write(event: ParticipantEvent): void {
    switch (event.kind) {
      case 'hazard':
        this.#waiting.delete(event.id)
        this.#log.error(
          { transaction: event.id, hazard: event.hazard },
          'hazard: a branch contradicts the outcome of its transaction',
        )
        return
      case 'quarantined':
        if (!isPowerOfTwo(this.#wait(event.id))) return
        this.#log.error(
          { transaction: event.id },
          'quarantined: this branch was prepared in another history of the store, and is waiting for an operator',
        )
        return
      case 'trouble':
        this.#log.error(
          { transaction: event.id, trouble: event.trouble, note: event.note },
          'trouble: a branch is stuck',
        )
        return
      case 'failed':
        this.#failed(event)
        return
      case 'retrying':
        if (!isPowerOfTwo(event.attempt)) return
        this.#log.warn(
          { transaction: event.id, attempt: event.attempt, err: loggableError(event.error) },
          'an outcome could not be applied yet; trying again',
        )
        return
      case 'in-doubt':
        this.#inDoubt(event)
        return
      case 'call-ended': {
        const { id, key, how, by, owner, because } = event
        this.#log.info({ transaction: id, call: key, by, owner, because }, `a deferred call was ${how} by an operator`)
        return
      }
      case 'discarded':
        this.#waiting.delete(event.id)
        this.#sometimes('discarded', (count) =>
          this.#log.info(
            { transaction: event.id, count },
            'rolled back a prepared branch that its group does not know',
          ),
        )
        return
      case 'ignored':
        this.#sometimes('ignored', (count) =>
          this.#log.warn(
            { transaction: event.id, told: event.told, count },
            'ignored a message that does not match the prepared branch',
          ),
        )
        return
      case 'rejected':
        this.#rejected(event)
        return
      case 'finished':
        this.#waiting.delete(event.id)
        return
      case 'refused':
        this.#refused(event)
        return
      case 'opened':
      case 'prepared':
      case 'read-only':
      case 'forgot':
        return
    }
  }

  #rejected({ sender, subject, why }: Extract<ParticipantEvent, { kind: 'rejected' }>): void {
    const count = this.#complaints.count(sender, timers.nowMs())
    if (count === undefined) return
    const from = sender === undefined ? '' : ` from ${sender}`
    this.#log.warn({ sender, subject, why, count }, `dropped an unusable message${from}: ${why}`)
  }

  /** Logs a refusal only if the store may be down or full. Others are normal. */
  #refused({ id, reason: { code, message, retryable } }: Extract<ParticipantEvent, { kind: 'refused' }>): void {
    if (code !== reasonCodes.resourceRefused || !retryable) return
    this.#sometimes('refused', (count) =>
      this.#log.error({ transaction: id, why: message, count }, 'the store refused a branch'),
    )
  }

  /**
   * Logs a failure. `what` is an operation's name or one of a few words, and each is counted separately. The first and
   * the last failure of a deferred call are always logged, and so is an interruption, because each call is separate
   * work that a user may be waiting for.
   */
  #failed({ what, id, error, call, attempt, retryInMs }: Extract<ParticipantEvent, { kind: 'failed' }>): void {
    const again = retryInMs === undefined ? '' : `; retrying in ${Math.ceil(retryInMs / 1_000)} s`
    const of = {
      ...(id !== undefined && { transaction: id }),
      ...(call !== undefined && { call }),
      ...(attempt !== undefined && { attempt }),
    }
    const count = this.#count(`failed ${what}`)
    if (isPowerOfTwo(count) || attempt === 1 || (attempt !== undefined && retryInMs === undefined))
      this.#log.error({ ...of, err: loggableError(error), count }, `failed: ${what}${again}`)
  }

  #inDoubt({ group, ids }: Extract<ParticipantEvent, { kind: 'in-doubt' }>): void {
    const logged = ids.filter((id) => isPowerOfTwo(this.#wait(id)))
    if (logged.length === 0) return
    this.#log.warn(
      { group, transactions: logged.slice(0, maxNamed), count: logged.length },
      'in doubt: transactions keep their rows locked until the coordinators send the outcome; no action is needed unless this repeats, in which case run `verdict status`',
    )
  }

  #wait(id: TransactionId): number {
    const count = (this.#waiting.get(id) ?? 0) + 1
    this.#waiting.set(id, count)
    return count
  }

  #count(key: string): number {
    const count = (this.#seen.get(key) ?? 0) + 1
    this.#seen.set(key, count)
    return count
  }

  #sometimes(key: string, write: (count: number) => void): void {
    const count = this.#count(key)
    if (isPowerOfTwo(count)) write(count)
  }
}

function isPowerOfTwo(count: number): boolean {
  return Number.isInteger(Math.log2(count))
}

/**
 * Wraps a program's own `onEvent`, and warns once if it fails. An error on the event `opened` aborts the transaction.
 * After any other event the work has to go on, so the error is not thrown.
 */
export function guardHandler(participant: string, onEvent: Observer): Observer {
  let hasWarned = false
  const warn = (error: unknown): void => {
    if (hasWarned) return
    hasWarned = true
    const message = `The onEvent callback of ${participant} failed: ${describeError(error)}. Fix the callback, because an error on the event 'opened' aborts the transaction.`
    emitWarning(message, { code: 'VERDICT_EVENT_HANDLER' })
  }
  return (event) => {
    try {
      const pending: unknown = onEvent(event)
      if (pending instanceof Promise) pending.catch(warn)
    } catch (error) {
      warn(error)
      if (event.kind === 'opened') throw error
    }
  }
}
