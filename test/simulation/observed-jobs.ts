import type { AnyOperation, CallTry, DeferredCallStore, OpenCall, Resource } from '@verdict/participant'
import type { CallKey } from '@verdict/protocol'

/** One step of a job at an instance, as its store or its handler sees it. */
export type JobStep =
  /** The instance has claimed a job whose previous attempt never ended. */
  | { readonly kind: 'reclaimed'; readonly of: CallTry }
  /** The instance requests the job's transaction from the store. */
  | { readonly kind: 'opening'; readonly of: CallTry }
  | { readonly kind: 'opened'; readonly of: CallTry; readonly operation: string }
  /** The transaction has ended. `unknown` means that the COMMIT got no reply. */
  | { readonly kind: 'closed'; readonly of: CallTry; readonly result: 'committed' | 'unknown' | 'rolled-back' }
  /** The handler was called, with this attempt number in its context. */
  | { readonly kind: 'called'; readonly key: CallKey; readonly attempt: number | undefined }
  | { readonly kind: 'returned'; readonly key: CallKey }

type Observer = (step: JobStep) => void

/** Wraps a resource so that it reports the attempts that its instance claims, opens and closes. */
export function observeStore<Session extends object>(
  resource: Resource<Session>,
  observe: Observer,
): Resource<Session> {
  return withCallStore(resource, (calls) => observeCalls(calls, observe))
}

/** Returns the same resource, whose store of jobs is wrapped. */
export function withCallStore<Session extends object>(
  resource: Resource<Session>,
  wrap: (calls: DeferredCallStore) => DeferredCallStore,
): Resource<Session> {
  const start: Resource<Session>['start'] = async (context) => {
    const facts = await resource.start(context)
    return facts.calls === undefined ? facts : { ...facts, calls: wrap(facts.calls) }
  }
  return new Proxy(resource, { get: (target, name) => (name === 'start' ? start : Reflect.get(target, name)) })
}

function observeCalls(calls: DeferredCallStore, observe: Observer): DeferredCallStore {
  return {
    ...calls,
    async claim(options) {
      const of = await calls.claim(options)
      if (of !== undefined && options.isInterrupted) observe({ kind: 'reclaimed', of })
      return of
    },
    async open(of, options) {
      observe({ kind: 'opening', of })
      const open = await calls.open(of, options)
      if (open === undefined) return undefined
      observe({ kind: 'opened', of, operation: open.operation })
      return observeEnd(open, (result) => observe({ kind: 'closed', of, result }))
    },
  }
}

function observeEnd(open: OpenCall, onEnd: (result: 'committed' | 'unknown' | 'rolled-back') => void): OpenCall {
  let isClosed = false
  const close: typeof onEnd = (result) => {
    if (!isClosed) onEnd(result)
    isClosed = true
  }
  return {
    ...open,
    async commit(deferred) {
      const result = await open.commit(deferred)
      close(({ committed: 'committed', busy: 'unknown', refused: 'rolled-back' } as const)[result.kind])
      return result
    },
    rollback() {
      close('rolled-back')
      return open.rollback()
    },
  }
}

/** Wraps operations so that they report when a job calls them, and when they return to it. */
export function observeHandlers<Operations extends Readonly<Record<string, AnyOperation>>>(
  operations: Operations,
  observe: Observer,
): Operations {
  const wrap = (definition: AnyOperation): AnyOperation => ({
    ...definition,
    async run(input: never, context: never) {
      // A call inside a transaction has no job key.
      if (!Object.hasOwn(context, 'key')) return await definition.run(input, context)
      const { key, attempt } = context as { readonly key: CallKey; readonly attempt?: number }
      observe({ kind: 'called', key, attempt })
      const value = await definition.run(input, context)
      observe({ kind: 'returned', key })
      return value
    },
  })
  return Object.fromEntries(Object.entries(operations).map(([name, one]) => [name, wrap(one)])) as Operations
}
