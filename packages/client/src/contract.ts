import type { InputOf, OperationContract, OutputOf, ParticipantContract } from '@verdict/protocol'

/** The fields that the context of every operation has. */
type ContextField =
  ('id' | 'signal' | 'after' | 'key' | 'attempt' | 'dueAt' | 'refusal') | ('on' | 'caller' | 'owner' | 'metadata')

/** Fits a parameter that is a part of the context, or a whole context with the fields of a session. */
type ContextFor<Operation> = Operation extends (input: never, context: infer Context) => unknown
  ? Context extends { readonly id: string; readonly signal: AbortSignal }
    ? Context
    : Record<ContextField, never>
  : never

/** Constrains an interface to functions that need only an input, and the context that their service passes. */
type Operations<Api> = object & {
  readonly [Name in keyof Api]-?:
    | ((input: never) => unknown)
    | ((input: never, context: ContextFor<Api[Name]>) => unknown)
}

type ContractOf<Operation> = Operation extends (...args: infer Args) => infer Result
  ? OperationContract<Args[0], Awaited<Result>>
  : never

/**
 * Turns a plain interface of operations into the type of a participant, so that a caller does not have to import the
 * other service's code. Use it as in `connect<{ stock: Contract<Stock> }>()` or `tx.on<Contract<Stock>>('stock')`. Each
 * method of the interface is one operation. It takes at most one argument, which may be followed by the context.
 */
export type Contract<Api extends Operations<Api>> = {
  readonly name: string
  readonly operations: { readonly [Name in keyof Api]: ContractOf<Api[Name]> }
}

/**
 * Compiles only if a participant implements an interface: `export type Checked = Implements<typeof stock, Stock>`. Each
 * operation of the interface must exist, accept every input that the interface allows, and return what the interface
 * promises. The participant may have more operations.
 */
export type Implements<P extends Expected<P, Api>, Api extends Operations<Api>> = P

type OperationsOf<P> = P extends ParticipantContract ? P['operations'] : never

type Expected<P, Api, Served = OperationsOf<P>> = {
  readonly operations: {
    readonly [Name in keyof Api]: Name extends keyof Served
      ? Mismatch<Extract<Served[Name], OperationContract>, ContractOf<Api[Name]>>
      : OperationContract
  }
}

/**
 * `unknown` if the served operation fits the promised one. Otherwise a message, which the compiler shows in its error.
 */
type Mismatch<Served extends OperationContract, Promised extends OperationContract> = [InputOf<Promised>] extends [
  InputOf<Served>,
]
  ? [OutputOf<Served>] extends [AllowedResult<OutputOf<Promised>>]
    ? unknown
    : 'an operation that returns what the interface promises'
  : 'an operation that accepts every input that the interface allows'

/** A caller ignores a `void` result, so the operation may return anything. */
type AllowedResult<Promised> = [Promised, Nothing] extends [Nothing, Promised] ? unknown : Promised

type Nothing = ReturnType<() => void>
