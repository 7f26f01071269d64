import type { InstanceId } from './names.ts'

/** The types of one operation, for clients. It has no value at run time. */
export interface OperationContract<Input = unknown, Output = unknown> {
  readonly '~types'?: { readonly input: Input; readonly output: Output } | undefined
}

/**
 * Describes a participant's name and operations, so that TypeScript can check a client's calls. The type of a defined
 * participant satisfies this interface, so a client imports only that type, and none of the participant's code.
 */
export interface ParticipantContract {
  readonly name: string
  readonly operations: { readonly [operation: string]: OperationContract }
}

/** A function of this process that a participant in the same process runs in its branch, as one of its operations. */
export interface LocalWork {
  readonly instance: InstanceId
  readonly operation: string
  /** The input of that operation, by which the instance finds the function. No other process knows it. */
  readonly key: string
  /** The caller no longer waits: the function is not started, and its effects are rolled back. */
  giveUp(): void
}

/** A participant in the same process, for the client: `Context` is what its operations receive. */
export interface LocalParticipant<Context extends object> {
  readonly name: string
  accept(work: (context: Context) => Promise<void>): LocalWork
}

/** The input that a client passes to an operation. */
export type InputOf<O extends OperationContract> =
  O extends OperationContract<infer Input, unknown> ? Serialized<Input> : never

/** The value that an operation returns to the client. */
export type OutputOf<O extends OperationContract> =
  O extends OperationContract<unknown, infer Output> ? Serialized<Output> : never

/**
 * A type as it arrives at the other side (see `encodeValue`): unchanged, except for objects with `toJSON`. What cannot
 * be sent becomes `never`, so that the compiler refuses it.
 */
export type Serialized<T> = unknown extends T
  ? T
  : T extends SentUnchanged
    ? T
    : T extends ReadonlyMap<infer Key extends string, infer Value>
      ? Writable<T, Map<Key, Serialized<Value>>, ReadonlyMap<Key, Serialized<Value>>>
      : T extends ReadonlySet<infer Member>
        ? Writable<T, Set<Serialized<Member>>, ReadonlySet<Serialized<Member>>>
        : T extends Unserializable
          ? never
          : T extends { toJSON(): infer Json }
            ? Serialized<Json>
            : { [Field in keyof T]: Serialized<T[Field]> }

/** The first type if T is a mutable collection, else the second. */
type Writable<T, Changing, Fixed> = T extends { clear(): void } ? Changing : Fixed

type SentUnchanged = string | number | bigint | boolean | null | undefined | Nothing | Date | Uint8Array

/** The result of an operation that returns nothing. */
type Nothing = ReturnType<() => void>

type Unserializable =
  | (symbol | ((...args: never) => unknown) | PromiseLike<unknown>)
  | (ArrayBufferView | ArrayBufferLike | RegExp | Error | ReadonlyMap<never, unknown>)
