import { AsyncLocalStorage } from 'node:async_hooks'
import { type InjectionToken, Scope } from '@nestjs/common'
import { ContextIdFactory, type ModuleRef } from '@nestjs/core'
import type { OperationCall } from '@verdict/participant/internal'
import { OperationRequest } from './operation-request.ts'

const anyModule = { strict: false }

/**
 * The providers that the factory of a participant gets. The factory runs at startup, when a request-scoped provider has
 * no instance. So it gets a proxy, which forwards to the instance that Nest has created for the running call.
 */
export class InjectedProviders {
  readonly #moduleRef: ModuleRef
  readonly #tokens: readonly InjectionToken[]
  readonly #ofCall = new AsyncLocalStorage<ReadonlyMap<InjectionToken, PromiseSettledResult<unknown>>>()

  constructor(moduleRef: ModuleRef, tokens: readonly InjectionToken[]) {
    this.#moduleRef = moduleRef
    this.#tokens = tokens
  }

  /** Whether a singleton among the providers has `onModuleInit`. */
  hasInitHooks(): boolean {
    return this.#inScope(Scope.DEFAULT).some((token) => 'onModuleInit' in Object(this.#moduleRef.get(token, anyModule)))
  }

  /** Returns the arguments of the factory. Nest must have constructed all providers. */
  async resolve(): Promise<unknown[]> {
    const scoped = this.#inScope(Scope.REQUEST)
    const transient = this.#inScope(Scope.TRANSIENT)
    const injected: unknown[] = []
    for (const token of this.#tokens) {
      if (scoped.includes(token)) injected.push(this.#proxyOf(token))
      else if (transient.includes(token)) injected.push(await this.#moduleRef.resolve(token, undefined, anyModule))
      else injected.push(this.#moduleRef.get(token, anyModule))
    }
    return injected
  }

  /** Returns a function that runs a call of an operation with its own instances of the request-scoped providers. */
  operationScope(): (call: OperationCall, run: () => unknown) => unknown {
    const scoped = this.#inScope(Scope.REQUEST)
    if (scoped.length === 0) return (_, run) => run()
    return async (call, run) => this.#ofCall.run(await this.#instantiate(scoped, call), run)
  }

  #inScope(scope: Scope): readonly InjectionToken[] {
    return this.#tokens.filter((token) => this.#moduleRef.introspect(token as string).scope === scope)
  }

  /**
   * The error of a constructor is thrown only when the operation uses that provider, so that the `refusals` of the
   * participant apply to it.
   */
  async #instantiate(
    tokens: readonly InjectionToken[],
    call: OperationCall,
  ): Promise<ReadonlyMap<InjectionToken, PromiseSettledResult<unknown>>> {
    const contextId = ContextIdFactory.create()
    this.#moduleRef.registerRequestByContextId(new OperationRequest(call), contextId)
    const results = await Promise.allSettled(
      tokens.map((token) => this.#moduleRef.resolve(token, contextId, anyModule)),
    )
    return new Map(
      results.map((result, index) => {
        const token = tokens[index] as InjectionToken
        // This check cannot wait for the first use, because a comparison with the proxy is not noticed.
        if (result.status === 'fulfilled' && (typeof result.value !== 'object' || result.value === null)) {
          throw new TypeError(
            `The request-scoped provider ${nameOf(token)} is not an object, so VerdictModule cannot pass it to operations. Inject a service that depends on it instead.`,
          )
        }
        return [token, result]
      }),
    )
  }

  #instanceOf(token: InjectionToken): object {
    const result = this.#ofCall.getStore()?.get(token)
    if (result === undefined) {
      throw new Error(
        `The request-scoped provider ${nameOf(token)} was used outside an operation, where it has no instance. Use it inside the function of the operation, as in { reserve: (input) => items.reserve(input) }.`,
      )
    }
    if (result.status === 'rejected') throw result.reason
    return result.value as object
  }

  #proxyOf(token: InjectionToken): object {
    const instance = (): object => this.#instanceOf(token)
    const prototype: object = (typeof token === 'function' && token.prototype) || Object.prototype
    const isInCall = (): boolean => this.#ofCall.getStore() !== undefined
    // Methods get the instance as `this`, since private fields are not found through a proxy.
    const unwrapping: ProxyHandler<(...args: unknown[]) => unknown> = {
      apply: (method, self, args) => Reflect.apply(method, self === proxy ? instance() : self, args),
    }
    const proxy: object = new Proxy(
      {},
      {
        get(_, key) {
          // The factory may bind a method of the class, as in `items.reserve.bind(items)`.
          const method: unknown = isInCall() ? undefined : methodOf(prototype, key)
          const value: unknown = method ?? Reflect.get(instance(), key)
          return typeof value === 'function' && key !== 'constructor' ? new Proxy(value, unwrapping) : value
        },
        set: (_, key, value) => Reflect.set(instance(), key, value),
        deleteProperty: (_, key) => Reflect.deleteProperty(instance(), key),
        has: (_, key) => key in instance(),
        ownKeys: () => Reflect.ownKeys(instance()),
        getOwnPropertyDescriptor(_, key) {
          const descriptor = Reflect.getOwnPropertyDescriptor(instance(), key)
          return descriptor && { ...descriptor, configurable: true }
        },
        getPrototypeOf: () => (isInCall() ? Reflect.getPrototypeOf(instance()) : prototype),
      },
    )
    return proxy
  }
}

/** Finds a method in a prototype chain without running getters. */
function methodOf(prototype: object | null, key: PropertyKey): unknown {
  if (prototype === null) return undefined
  const descriptor = Reflect.getOwnPropertyDescriptor(prototype, key)
  return descriptor === undefined ? methodOf(Reflect.getPrototypeOf(prototype), key) : descriptor.value
}

function nameOf(token: InjectionToken): string {
  return typeof token === 'function' ? token.name : String(token)
}
