import { kindOf, maxLabelLength, refusingStatus, reservedOperations } from '@verdict/protocol'
import type { AnyOperation, UncheckedInput } from './contract/operation.ts'
import { isRefusal, refuse } from './contract/refusal.ts'
import { ParticipantError } from './core/errors.ts'
import { checkRefusalClass, refusalCode } from './refusal-code.ts'

/** Any class of errors. */
export type ErrorClass = abstract new (...args: never) => Error

/**
 * Errors of the service by which operations refuse: one class, several classes whose errors have a `code`, or classes
 * by code.
 */
export type Refusals = ErrorClass | readonly ErrorClass[] | Readonly<Record<string, ErrorClass>>

/** A class of errors that refuse, and its code. Without one each error has its own. */
interface Refusing {
  readonly errors: ErrorClass
  readonly code: string | undefined
}

const unchecked: UncheckedInput<unknown> = {
  '~standard': { version: 1, vendor: 'verdict', validate: (value) => ({ value }) },
}

/**
 * Converts the given operations, definitions or plain functions, into what an instance runs.
 * @throws ParticipantError `bad-definition`
 */
export function runnable(
  participant: string,
  option: unknown,
  refusals?: unknown,
): Readonly<Record<string, AnyOperation>> {
  if (typeof option !== 'object' || option === null) {
    throw new ParticipantError(
      'bad-definition',
      `The operations of ${participant} are ${kindOf(option)}: expected an object of functions, such as { charge }.`,
    )
  }
  if (Object.keys(option).length === 0 && !isPlain(option)) {
    throw new ParticipantError(
      'bad-definition',
      `The operations of ${participant} are ${kindOf(option)}, but Verdict does not use the methods of a class. List each operation, as in { charge: (input, context) => accounts.charge(input, context) }.`,
    )
  }
  const operations = Object.entries(option).map(([name, operation]: [string, unknown]) => {
    const fault = faultInName(name) ?? faultIn(operation)
    if (fault !== undefined) {
      const message = `The operation ${participant}.${name} cannot be used: ${fault}.`
      throw new ParticipantError('bad-definition', message)
    }
    return [name, operation as AnyOperation | AnyOperation['run']] as const
  })
  const known = readRefusals(participant, refusals)
  // A definition stays the same object, since its author may change it until it is called.
  if (known.length === 0 && operations.every(([, operation]) => typeof operation === 'object'))
    return option as Readonly<Record<string, AnyOperation>>
  return Object.fromEntries(
    operations.map(([name, operation]) => {
      const definition = typeof operation === 'object' ? operation : fromFunction(operation)
      return [name, known.length === 0 ? definition : refusing(participant, definition, known)]
    }),
  )
}

function isPlain(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value)
  return prototype === null || Object(prototype).constructor?.name === 'Object'
}

function fromFunction(run: AnyOperation['run']): AnyOperation {
  return { input: unchecked, run: (input, context) => run(input, context) }
}

/** The operation that runs code given to `tx.local`. The same errors refuse as in other operations. */
export function localOperation(participant: string, refusals: unknown, run: AnyOperation['run']): AnyOperation {
  return refusing(participant, fromFunction(run), readRefusals(participant, refusals))
}

/** Wraps an operation, so that errors of these classes refuse. */
function refusing(participant: string, operation: AnyOperation, refusals: readonly Refusing[]): AnyOperation {
  const run = async (input: unknown, context: object): Promise<unknown> => {
    try {
      return await operation.run(input, context)
    } catch (error) {
      const mayRefuse = !isRefusal(error) && !isFailure(error)
      const known = mayRefuse ? refusals.find(({ errors }) => error instanceof errors) : undefined
      if (known === undefined) throw error
      const { message } = error as Error
      const status = refusingStatus(error)
      const code = known.code ?? refusalCode(participant, error as Error)
      throw refuse(code, message || undefined, status === undefined ? {} : { status })
    }
  }
  const { input, readOnly = false } = operation
  return { input, readOnly, run }
}

/** Whether an error has an HTTP status of 500 or more. Its message is not for the client. */
function isFailure(error: unknown): boolean {
  const { status, statusCode }: { readonly status?: unknown; readonly statusCode?: unknown } = Object(error)
  return Number(status ?? statusCode) >= 500
}

/** @throws ParticipantError `bad-definition` */
function readRefusals(participant: string, option: unknown): readonly Refusing[] {
  if (option === undefined) return []
  const bad = (what: string): ParticipantError =>
    new ParticipantError(
      'bad-definition',
      `The refusals of ${participant} cannot be used: ${what}. Expected one of your error classes, an array of them, or an object of classes by codes of 1 to ${maxLabelLength} characters, such as { declined: PaymentDeclined }.`,
    )
  const hasCodes = typeof option === 'object' && option !== null && !Array.isArray(option)
  const classes: readonly (readonly [string | undefined, unknown])[] = hasCodes
    ? Object.entries(option)
    : [option].flat().map((errors) => [undefined, errors])
  return classes.map(([code, errors]) => {
    if (!isClass(errors)) throw bad(`${code ?? 'they are'}${code === undefined ? '' : ' is'} ${kindOf(errors)}`)
    if (code === undefined && errors === Error) throw bad('the class Error would turn every failure into a refusal')
    if (code === '' || (code ?? '').length > maxLabelLength) throw bad(`a code has ${code?.length} characters`)
    if (code === undefined) checkRefusalClass(participant, errors)
    return { errors, code }
  })
}

function isClass(value: unknown): value is ErrorClass {
  return typeof value === 'function' && typeof value.prototype === 'object'
}

function faultInName(name: string): string | undefined {
  if (reservedOperations.has(name))
    return 'JavaScript gives this property name a special meaning, so choose another name'
  if (name.length === 0 || name.length > maxLabelLength) return `its name must have 1 to ${maxLabelLength} characters`
  return undefined
}

function faultIn(operation: unknown): string | undefined {
  const isObject = typeof operation === 'object' && operation !== null
  const unlike = `it is ${kindOf(operation)}, expected a function of the input, or { input, run }`
  if (!isObject && typeof operation !== 'function') return unlike
  if ('~standard' in operation) return 'it is only a schema, expected { input, run } with the schema as input'
  if (typeof operation === 'function') return faultInFunction(operation as (...args: never) => unknown)
  const { input, readOnly, run }: Partial<Record<keyof AnyOperation, unknown>> = operation
  if (input === undefined && run === undefined) return unlike
  if (!isSchema(input)) return 'its input is not a Standard Schema, such as a zod schema'
  if (readOnly !== undefined && typeof readOnly !== 'boolean') return 'its readOnly is neither true nor false'
  return typeof run === 'function' ? undefined : 'it has no function run(input, context)'
}

function faultInFunction(operation: (...args: never) => unknown): string | undefined {
  if (/^class\b/.test(Function.prototype.toString.call(operation)))
    return 'it is a class, expected a function of the input'
  // Parameters with a default do not count.
  return operation.length > 2
    ? `it takes ${operation.length} arguments, expected (input, context), as in ({ account, cents }, { db }) => charge(account, cents, db)`
    : undefined
}

function isSchema(value: unknown): value is AnyOperation['input'] {
  const { '~standard': standard }: { readonly '~standard'?: { readonly validate?: unknown } } = Object(value)
  return typeof standard?.validate === 'function'
}
