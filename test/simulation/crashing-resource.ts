import type { Resource } from '@verdict/participant'

/** Steps of a store at which the instance may crash. */
type StoreStep = 'prepare' | 'commit' | 'finish' | 'tombstone'

/** Called just before and after each step. If the instance crashes, the call never returns. */
export type CrashPoint = (what: StoreStep, when: 'before' | 'after') => Promise<void>

const storeSteps: readonly StoreStep[] = ['prepare', 'commit', 'finish', 'tombstone']

/** Wraps a resource so that an instance may crash at each step of it. */
export function crashingResource<Session extends object>(
  resource: Resource<Session>,
  moment: CrashPoint,
): Resource<Session> {
  return wrapSteps(resource, moment, {
    open: async (options) => wrapSteps(await resource.open(options), moment),
  })
}

/** The same object with the properties of `instead`, and with `moment` called around each step. */
export function wrapSteps<Target extends object>(
  target: Target,
  moment: CrashPoint,
  instead: Partial<Target> = {},
): Target {
  return new Proxy(target, {
    get(_, key) {
      const replaced: unknown = Reflect.get(instead, key)
      if (replaced !== undefined) return replaced
      const member: unknown = Reflect.get(target, key, target)
      if (typeof member !== 'function') return member
      const step = storeSteps.find((name) => name === key)
      if (step === undefined) return member.bind(target)
      return async (...args: unknown[]) => {
        await moment(step, 'before')
        const result: unknown = await Reflect.apply(member, target, args)
        await moment(step, 'after')
        return result
      }
    },
  })
}
