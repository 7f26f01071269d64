// Delays a hook of Prisma 8's middleware until the outcome. Otherwise this cache would be cleared before the commit,
// and another request could fill it with the old rows again:
//   activityFinalized: async (activity, { outcome }) => outcome === 'committed' && cache.clear()

import { AsyncResource } from 'node:async_hooks'
import { currentContext, currentUnit, outside, runsInSnapshot, type UnitOfWork, warnOfFailure } from '@verdict/context'

interface ActivityContext {
  state: (key: unknown) => object
  readonly parent: object | undefined
}

export interface Middleware {
  readonly name: string
  activityStarted?(activity: object, context: ActivityContext): Promise<void>
  activityFinalized?(activity: object, result: { readonly outcome: string }, context: ActivityContext): Promise<void>
}

/**
 * Returns the middleware with delayed hooks. The user's objects are not changed.
 * @param hasJoined whether the client has queried in a branch of the unit
 */
export function delayFinalizedHooks(
  list: readonly Middleware[],
  hasJoined: (unit: UnitOfWork) => boolean,
): Middleware[] {
  if (list.includes(contextAdapter) || !list.some((one) => one.activityFinalized !== undefined)) return [...list]
  const adapted = list.map((one): Middleware => {
    const hook = one.activityFinalized?.bind(one)
    if (hook === undefined) return one
    const delayed: typeof hook = async (activity, result, context) => {
      const unit = currentContext().kind === 'none' || runsInSnapshot() ? undefined : currentUnit()
      if (!unit || !hasJoined(unit) || result.outcome === 'rolled-back') return hook(activity, result, context)
      const lost = (): typeof result => ({ outcome: unit.outcome === 'aborted' ? 'rolled-back' : 'unknown' })
      afterOutcome(unit, () => hook(activity, unit.isLost ? lost() : result, context))
    }
    const get = (_: object, key: PropertyKey): unknown => {
      const member = key === 'activityFinalized' ? delayed : Reflect.get(one, key)
      return typeof member === 'function' ? (...args: unknown[]) => member.apply(one, args.map(viewOf)) : member
    }
    return new Proxy(Object.create(one), { get })
  })
  return [contextAdapter, ...adapted]
}

/** The copies of contexts that hooks get. Prisma itself reads `inTransaction` to choose between BEGIN and SAVEPOINT. */
const views = new WeakMap<object, object>()
const viewOf = (value: unknown): unknown => views.get(value as object) ?? value

/** Keeps the state of an activity for its delayed hook, and tells a cache that it must not serve a transaction. */
const contextAdapter: Middleware = {
  name: 'verdict',
  async activityStarted(_, context) {
    if (currentContext().kind === 'none') return
    const states = new Map<unknown, object>()
    context.state = (key) => states.get(key) ?? (states.set(key, {}).get(key) as object)
    views.set(context, { ...context, parent: viewOf(context.parent), inTransaction: () => true })
  },
}

const lastHooks = new WeakMap<UnitOfWork, Promise<void>>()

/** Runs hooks in order. `afterCommit` would turn a reading branch into a writer, and would not report an abort. */
function afterOutcome(unit: UnitOfWork, hook: () => Promise<void>): void {
  const enqueue = AsyncResource.bind(async (): Promise<void> => {
    const run = (): Promise<void> => outside(async () => hook()).catch(warnOfFailure)
    await lastHooks.set(unit, lastHooks.get(unit)?.then(run) ?? run()).get(unit)
  })
  // A client knows of its commit before its database shows it. Its callbacks wait for the database.
  const callbacks = unit.outcome ? undefined : currentContext().transaction?.callbacks
  callbacks?.keepBeyondSavepoints(enqueue)
  void unit.ended().then(() => (callbacks && !unit.isLost ? undefined : enqueue()))
}
