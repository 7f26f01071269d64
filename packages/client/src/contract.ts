import type { InputOf, OperationContract, OutputOf, ParticipantContract } from '@verdict/protocol'

/** Constrains an interface to functions with at most one required parameter. */
type Operations<Api> = object & { readonly [Name in keyof Api]-?: (input: never) => unknown }

type ContractOf<Operation> = Operation extends (...args: infer Args) => infer Result
  ? OperationContract<Args[0], Awaited<Result>>
  : never

/**
 * Turns a plain interface of operations into the type of a participant, so that a caller does not have to import the
 * other service's code. Use it as in `connect<{ stock: Contract<Stock> }>()` or `tx.on<Contract<Stock>>('stock')`. Each
 * method of the interface is one operation, and takes at most one argument.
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
