import {
  ClientError,
  CommittedWithHazards,
  InDoubt,
  LeaseLost,
  LeaseUnavailable,
  TransactionAborted,
  type Verdict,
} from '@verdict/client'
import type { TransactionId } from '@verdict/protocol'
import type { SimulatedProcess, Simulation } from '@verdict/runtime/simulated'
import { connectOwner } from '../short-path.ts'
import type { ServiceContract } from './service.ts'

/** A connected client that a script may kill. */
export class Client {
  readonly process: SimulatedProcess
  readonly owner: string
  #verdict: Verdict | undefined

  constructor(simulation: Simulation, name: string, owner: string) {
    this.owner = owner
    this.process = simulation.process(name, async (world) => {
      this.#verdict = undefined
      this.#verdict = await connectOwner(simulation, { world, owner, group: 'main' })
    })
  }

  get connected(): boolean {
    return this.#verdict !== undefined
  }

  get verdict(): Verdict {
    if (this.#verdict === undefined) throw new Error(`${this.process.name} is not connected yet.`)
    return this.#verdict
  }

  /** Starts work in the client, without waiting for it. */
  begin<T>(work: (verdict: Verdict) => Promise<T>): Run<T> {
    return new Run(work(this.verdict))
  }

  /** Begins to move an amount from one service to another, by calls. */
  transfer(from: string, to: string, options: TransferOptions = {}): Run<unknown> {
    const { key = 'a', amount = 10, ...rest } = options
    return this.begin((verdict) =>
      verdict.transaction(async (tx) => {
        await tx.on<ServiceContract>(from).add({ key, amount: -amount })
        await tx.on<ServiceContract>(to).add({ key, amount })
      }, withId(rest)),
    )
  }

  /** Begins to change what one service has, by a call: the service decides it alone. */
  add(to: string, amount: number, options: TransferOptions = {}): Run<unknown> {
    const { key = 'a', ...rest } = options
    return this.begin((verdict) =>
      verdict.transaction((tx) => tx.on<ServiceContract>(to).add({ key, amount }), withId(rest)),
    )
  }

  /** Begins to change what one service has, in one shot. */
  addInOneShot(to: string, amount: number, options: TransferOptions = {}) {
    const { key = 'a', ...rest } = options
    return this.begin((verdict) => verdict.submit([verdict.call<ServiceContract>(to).add({ key, amount })], rest))
  }

  /** Begins to move an amount from one service to another, in one round trip. */
  submit(from: string, to: string, options: TransferOptions = {}) {
    const { key = 'a', amount = 10, ...rest } = options
    return this.begin((verdict) =>
      verdict.submit(
        [
          verdict.call<ServiceContract>(from).add({ key, amount: -amount }),
          verdict.call<ServiceContract>(to).add({ key, amount }),
        ],
        rest,
      ),
    )
  }
}

export interface TransferOptions {
  readonly key?: string
  readonly amount?: number
  readonly budgetMs?: number
  readonly wait?: 'decided' | 'applied'
  readonly id?: string
  readonly waitForCommits?: 'never'
}

/** The overloads of `transaction` use the type of the options to distinguish a kept id from none. */
function withId(options: Omit<TransferOptions, 'key' | 'amount'>): { readonly id: string } {
  return options as { readonly id: string }
}

/**
 * The result that a client gets. `given up` is an abort without a record, and `refused` means that the request was
 * invalid.
 */
export type RunResult =
  'nothing yet' | 'refused' | 'committed' | 'aborted' | 'given up' | 'in doubt' | 'committed with hazards'

/** Work that a client has started, and its result. */
export class Run<T> {
  result: RunResult = 'nothing yet'
  value: T | undefined
  error: unknown
  /** Resolves once there is a result. */
  readonly ended: Promise<void>

  constructor(promise: Promise<T>) {
    this.ended = promise.then(
      (value) => {
        this.value = value
        this.result = 'committed'
      },
      (error: unknown) => {
        this.error = error
        this.result = resultOfError(error)
      },
    )
  }

  get done(): boolean {
    return this.result !== 'nothing yet'
  }

  /** Why it was aborted; undefined when it was not. */
  get reason(): string | undefined {
    return this.error instanceof TransactionAborted ? this.error.reason.code : undefined
  }

  /** The transaction's id, once the client has a result that names it. */
  get id(): TransactionId {
    const { value, error } = this
    if (error instanceof TransactionAborted || error instanceof InDoubt || error instanceof CommittedWithHazards)
      return error.id
    return (value as { readonly receipt: { readonly id: TransactionId } }).receipt.id
  }
}

function resultOfError(error: unknown): RunResult {
  if (error instanceof InDoubt) return 'in doubt'
  if (error instanceof CommittedWithHazards) return 'committed with hazards'
  if (error instanceof TransactionAborted) return error.recorded ? 'aborted' : 'given up'
  if (error instanceof ClientError || error instanceof LeaseLost || error instanceof LeaseUnavailable) return 'refused'
  throw error
}
