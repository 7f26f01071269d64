import { createRequire } from 'node:module'
import { inspect } from 'node:util'
import { currentCalls, currentContext, runsInSnapshot, surviveRejectionsOf } from '@verdict/context'
import { sharedValue } from '@verdict/protocol/internal'
import { throwError } from 'rxjs'

/** The exports of `@nestjs/microservices` that are used here. A test may have mocked them away. */
type Clients = Partial<Record<'ClientProxy' | 'ClientKafka', { readonly prototype: object }>>

const watched = sharedValue('watched NestJS methods', () => new WeakSet<object>())

/**
 * Makes every `ClientProxy` of this process refuse to send messages in a transaction. This wraps the methods
 * of the class, because clients need not be providers, and Nest's `setOnDispatchHook` holds one hook for one client.
 */
export function guardMessages(): void {
  const { ClientProxy, ClientKafka } = loadClients()
  watch(ClientProxy?.prototype, 'send')
  watch(ClientProxy?.prototype, 'emit')
  watch(ClientKafka?.prototype, 'emitBatch')
}

/** Loads the copy that Nest itself uses. A bundler cannot follow this, so a service builds without the package. */
function loadClients(): Clients {
  try {
    const core = createRequire(import.meta.url).resolve('@nestjs/core')
    return createRequire(core)('@nestjs/microservices')
  } catch {
    return {} // most applications do not install it
  }
}

function watch(prototype: object | undefined, name: string): void {
  const method: unknown = prototype && Reflect.get(prototype, name)
  if (prototype === undefined || typeof method !== 'function' || watched.has(method)) return
  const wrapper = new Proxy(method, {
    apply(target, client: unknown, args: unknown[]): unknown {
      const refusal = refuseInTransaction(name, args[0])
      // Callers expect the errors of a client in its Observable.
      return refusal === undefined ? Reflect.apply(target, client, args) : throwError(() => refusal)
    },
  })
  watched.add(wrapper)
  Reflect.set(prototype, name, wrapper)
}

/** Keeps the transaction from committing, even if the returned error is caught. A snapshot has nothing to undo. */
function refuseInTransaction(method: string, pattern: unknown): Error | undefined {
  const calls = currentCalls()
  const isRunning = calls?.activity === 'busy' || calls?.activity === 'idle'
  if (!isRunning || runsInSnapshot()) return undefined
  const about = inspect(pattern, { sorted: true, compact: true, breakLength: Number.POSITIVE_INFINITY })
  const remedy =
    method === 'send'
      ? 'Call an operation or an HTTP route of that service instead.'
      : 'Emit the event in afterCommit(() => …) instead.'
  const message = `${method}(${about}) of a ClientProxy was called in a transaction, but an abort could not undo the work of its handler. ${remedy} If the message is independent, send it in outside(() => …).`
  const { kind, transaction } = currentContext()
  // A route turns its error into a response, so only `fail` keeps the cause. In a callback, `fail` is for requests.
  if (kind === 'operation' || transaction === undefined) return calls.fail(message)
  calls.forbidCommit(message)
  const error = new Error(message)
  surviveRejectionsOf(transaction, error)
  return error
}
