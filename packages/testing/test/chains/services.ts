import { type ConnectOptions, type Contract, connect, isTransactionAborted, type Verdict } from '@verdict/client'
import {
  type CallContext,
  type DeferredCallContext,
  defineParticipant,
  type ParticipantDefinition,
  type ParticipantEvent,
  type ParticipantSettings,
} from '@verdict/participant'
import type { CallReport, Reason } from '@verdict/protocol'
import type { Clock } from '@verdict/runtime'
import { onTestFinished } from 'vitest'
import { memoryDatabase, memoryResource, type SimulatedSession, startInProcess } from '../../src/index.ts'
import type { AmbientStore } from '../ambient-store.ts'
import { requestCalls } from '../operator.ts'

// Services whose only operation, `run`, executes a function of the test. So a test shows a whole chain of calls in one
// place.

export type Context = SimulatedSession & DeferredCallContext & CallContext

export type Service = Contract<{ run(step: number): unknown }>

type Step = (context: Context) => unknown

const steps: Step[] = []

/** Returns the input with which `run` executes a function. */
export const step = (work: Step): number => steps.push(work) - 1

/** Calls a service from a transaction or an operation, and runs a function as its operation. */
export function call(from: Pick<CallContext, 'on'>, service: string, work: Step): Promise<unknown> {
  return from.on<Service>(service).run(step(work))
}

/** Adds 1 to the row `n`, and returns the sum. */
export const write: Step = ({ table }) => table.add('n', 1)

type Definition = ParticipantDefinition<SimulatedSession, Record<never, never>, Record<never, never>>

export interface ServiceOptions extends Pick<Definition, 'callers' | 'around' | 'refusals'> {
  /** A database that the transaction callback can use directly. */
  readonly store?: AmbientStore
  readonly settings?: Partial<ParticipantSettings>
  /** Makes its database one that has no prepared transactions. */
  readonly cannotPrepare?: boolean
}

/** A service that accepts calls from all others. */
export const open: ServiceOptions = { callers: ['shop', 'orders', 'stock', 'ledger'] }

/** Starts services and a client of the owner `shop`, and stops them when the test ends. */
export async function start<Name extends string>(
  options: Readonly<Record<Name, ServiceOptions>>,
  clientOptions: Partial<ConnectOptions> = {},
  clock?: Clock,
) {
  const verdict = await startInProcess()
  const world = clock === undefined ? verdict.world : { ...verdict.world, clock }
  const running = new Set<AsyncDisposable>([verdict])
  onTestFinished(async () => {
    for (const one of [...running].toReversed()) await one[Symbol.asyncDispose]()
  })
  /** The errors that the services have reported. */
  const errors: string[] = []
  const onEvent = (event: ParticipantEvent): void => {
    if (event.kind === 'failed') errors.push(String(event.error))
  }
  const serve = async (name: string, { settings = {}, store, cannotPrepare, ...more }: ServiceOptions) => {
    const memory = memoryResource(memoryDatabase())
    if (cannotPrepare) {
      const startResource = memory.start.bind(memory)
      memory.start = async (context) => ({
        ...(await startResource(context)),
        cannotPrepare: 'it has no room for them',
      })
    }
    const operations = { run: (n: number, context: Context) => steps[n]?.(context) }
    const participant = defineParticipant({ ...more, name, resource: store?.resource ?? memory, operations })
    running.add(await participant.serve({ world, onEvent, settings }))
    return Object.assign(participant, { value: () => (store ?? memory).value('n') ?? 0 })
  }
  const services = {} as Record<Name, Awaited<ReturnType<typeof serve>>>
  const names = Object.keys(options) as Name[]
  for (const name of names) services[name] = await serve(name, options[name])
  const connectAs = async (owner: string): Promise<Verdict> => {
    const client = await connect({ world, owner, ...clientOptions })
    running.add(client)
    return client
  }
  const client = await connectAs('shop')
  return {
    world,
    coordinator: verdict.coordinator,
    services,
    client,
    connectAs,
    errors,
    idle: () => verdict.idle(),
    /** The committed row `n` of each service, once all work has ended. */
    rows: async () => {
      await verdict.idle()
      return Object.fromEntries(names.map((name) => [name, services[name].value()]))
    },
    /** The deferred calls that a service stores, as an operator sees them. */
    jobs: (service: Name): Promise<CallReport> => requestCalls({ world: verdict.world, client }, service),
  }
}

/** Returns the reason with which a transaction aborts. */
export async function reasonOf(transaction: Promise<unknown>): Promise<Reason> {
  try {
    await transaction
  } catch (error) {
    if (isTransactionAborted(error)) return error.reason
    throw error
  }
  throw new Error('The transaction has committed.')
}

/** Collects the unhandled rejections that would end a process without the listeners of the test runner. */
export function watchFatalErrors(): () => Promise<readonly unknown[]> {
  const fatal: unknown[] = []
  const listeners = process.listeners('unhandledRejection')
  process.removeAllListeners('unhandledRejection')
  process.setUncaughtExceptionCaptureCallback((error) => fatal.push(error))
  onTestFinished(() => {
    process.setUncaughtExceptionCaptureCallback(null)
    process.removeAllListeners('unhandledRejection')
    for (const listener of listeners) process.on('unhandledRejection', listener)
  })
  return async () => {
    await new Promise((resolve) => setImmediate(resolve)) // Node reports them when the promise reactions have run
    return fatal
  }
}
