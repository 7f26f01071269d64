// An object that was loaded before the transaction keeps the changes of a lost attempt, so a retry would pay twice:
//   user.balance -= 30
// Undoing the change is no remedy, because the callback may remember that it has made it, and not make it again.
import { types } from 'node:util'
import { type Attempt, currentAttempt, withLine } from '@verdict/context'
import { timers } from '@verdict/runtime'

export type Fields = Readonly<Record<string, unknown>>

/** A field that an attempt has changed. */
interface Change {
  readonly attempt: Attempt
  readonly before: number
  after: number
}

/** A number that is this close to the present time is taken for a timestamp. */
const maxClockDistanceMs = 3_600_000

/** For each object, the first change of each field in the latest series of attempts. */
const changes = new WeakMap<object, Map<string, Change>>()

/** Records that an attempt has changed a field of an object whose row exists already. */
export function noteChange(attempt: Attempt, object: object, field: string, before: unknown, after: unknown): void {
  const change = { attempt, before: amountOf(before), after: amountOf(after) }
  const known = changes.get(object)?.get(field)
  if (known?.attempt === attempt) known.after = change.after
  const isChange = Number.isFinite(change.after - change.before) && change.after !== change.before
  if (isChange && known?.attempt.series !== attempt.series)
    changes.set(object, (changes.get(object) ?? new Map()).set(field, change))
}

/** Like `noteChange`, for all fields that differ from those of the row. */
export function noteChanges(attempt: Attempt, object: object, fields: Fields, stored: Fields): void {
  for (const field of Object.keys(stored))
    noteChange(attempt, object, field, readField(stored, field), readField(fields, field))
}

/** Called when an object has been read from the database again. */
export function forgetChanges(object: object): void {
  changes.delete(object)
}

/**
 * Reports a retry that saves an amount which a lost attempt had changed, and which it has changed again.
 * @param stored the fields of the row, if the library knows them. If they have changed, the object may be reloaded.
 */
export function checkChanges(object: object, name: string, fields: Fields, stored?: Fields): void {
  const attempt = changes.has(object) ? currentAttempt() : undefined
  if (attempt === undefined) return
  for (const [field, { attempt: lost, before, after }] of changes.get(object) ?? []) {
    if (lost === attempt || lost.series !== attempt.series) continue
    if (stored && amountOf(readField(stored, field)) !== before) continue
    const amount = amountOf(readField(fields, field))
    if (!Number.isFinite(amount) || amount === before || amount === after || isTimestamp(amount)) continue
    const cause = withLine(
      `It has saved ${name}.${field}, which both it and the lost attempt had changed in memory, so the change may count twice. Load a new object inside the callback, or reload this one there.`,
    )
    attempt.refuse(cause)
  }
}

/** Returns undefined for a getter or a proxy, whose code may fail or have effects. */
function readField(object: object, field: string): unknown {
  return types.isProxy(object) ? undefined : Object.getOwnPropertyDescriptor(object, field)?.value
}

/** Returns NaN for dates and texts, which may differ in each attempt. Drivers return decimal columns as strings. */
function amountOf(value: unknown): number {
  if (Array.isArray(value)) return Number(readField(value, 'length'))
  if (typeof value === 'string') return /^-?\d+(?:\.\d+)?$/.test(value) ? Number(value) : Number.NaN
  return typeof value === 'number' || typeof value === 'bigint' ? Number(value) : Number.NaN
}

function isTimestamp(amount: number): boolean {
  return [amount, amount * 1_000].some((ms) => Math.abs(ms - timers.wallMs()) < maxClockDistanceMs)
}
