import type { StandardSchemaV1 } from '@standard-schema/spec'
import { decodePayload, type Operation, type Payload, ProtocolError, reasonCodes } from '@verdict/protocol'
import { nearName } from '@verdict/protocol/internal'
import { localName } from '../context/local-code.ts'
import type { AnyOperation } from '../contract/operation.ts'
import { Refusal } from '../contract/refusal.ts'
import type { InstanceContext } from './instance-context.ts'

/**
 * Finds the definition of a called operation, and validates the input against its schema.
 * @throws Refusal if the instance does not have the operation, or if the input is invalid
 */
export async function findOperation(
  { operations, local }: Pick<InstanceContext, 'operations' | 'local'>,
  what: string,
  operation: Operation,
): Promise<{ readonly definition: AnyOperation; readonly input: unknown }> {
  const defined = Object.hasOwn(operations, operation.name) ? operations[operation.name] : undefined
  const definition = operation.name === localName ? local : defined
  if (definition === undefined) {
    const message = unknownOperation(what, operation.name, Object.keys(operations))
    // Also with a hint: the new one may be called much like an old one.
    throw new Refusal(reasonCodes.unknownOperation, message, true)
  }
  const checked = await definition.input['~standard'].validate(readInput(what, operation.args))
  if (checked.issues !== undefined) {
    const found = checked.issues.map(describe).join('; ')
    throw new Refusal(reasonCodes.invalidInput, `The input of ${what} is invalid: ${found}.`, false, 400)
  }
  return { definition, input: checked.value }
}

/** The error for an operation that the instance does not have. */
export function unknownOperation(what: string, name: string, known: readonly string[]): string {
  const near = nearName(name, known)
  const hint = near === undefined ? '' : ` Did you mean ${near}?`
  return `There is no operation ${what} at this instance. Its operations are: ${known.join(', ')}.${hint} If the operation is new, an instance of a newer version may have it.`
}

function readInput(what: string, args: Payload): unknown {
  try {
    return decodePayload(args, `The input of ${what}`)
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error
    throw new Refusal(reasonCodes.invalidInput, error.message, false)
  }
}

function describe({ message, path = [] }: StandardSchemaV1.Issue): string {
  const location = path.map((part) => String(typeof part === 'object' ? part.key : part)).join('.')
  return location === '' ? message : `${location}: ${message}`
}
