// An emitter calls its listeners in the context of the code that emits, and not of the code that added them.
import { sharedValue } from '@verdict/protocol/internal'

type Listener = ((this: unknown, ...args: unknown[]) => unknown) & { listener?: unknown }

/** Runs one call of a listener. */
export type AroundListener = (call: () => unknown) => unknown

const addingMethods = ['on', 'addListener', 'prependListener'] // `once` calls these

const wrappers = sharedValue('wrapped listeners', () => new WeakSet<object>())

/**
 * Wraps the listeners that are added to the emitters of a class, until the returned function is called.
 * @param choose is called where a listener is added, and returns undefined to leave it alone
 */
export function wrapListeners(
  prototype: object,
  choose: (emitter: object, event: unknown) => AroundListener | undefined,
): () => void {
  let isOn = true
  const restorers = addingMethods.map((method) => {
    const original: Listener = Reflect.get(prototype, method)
    function add(this: object, event: unknown, listener: Listener, ...rest: unknown[]): unknown {
      const around = isOn && typeof listener === 'function' && !wrappers.has(listener) ? choose(this, event) : undefined
      return original.call(this, event, around ? wrap(listener, around) : listener, ...rest)
    }
    Reflect.set(prototype, method, add)
    // A later wrapper must stay.
    return () => Object.is(Reflect.get(prototype, method), add) && Reflect.set(prototype, method, original)
  })
  return () => {
    isOn = false
    for (const restore of restorers) restore()
  }
}

/** `removeListener` finds a wrapper by its property `listener`. */
function wrap(listener: Listener, around: AroundListener): Listener {
  const original = listener.listener ?? listener
  const wrapper: Listener = function (...args) {
    wrapper.listener = listener // Node's wrapper for `once` removes itself, and not the original
    try {
      return around(() => listener.apply(this, args))
    } finally {
      wrapper.listener = original
    }
  }
  wrapper.listener = original
  wrappers.add(wrapper)
  return wrapper
}
