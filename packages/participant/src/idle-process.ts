import { createHook, executionAsyncResource } from 'node:async_hooks'
import { timers } from '@verdict/runtime'

/** Resources that need no further turn of the event loop. The first use of `console` creates one of the last two. */
const passiveTypes: ReadonlySet<string> = new Set(['PROMISE', 'Microtask', 'TickObject', 'PIPEWRAP', 'TTYWRAP'])

/**
 * Calls back when the application has nothing left to do. Returns a function that cancels this.
 *
 * Node reports that moment with `beforeExit`, and emits the event again if a listener starts further work. The rest of
 * Verdict's shutdown is such work, so the application's listeners would run twice. They are therefore removed, unless
 * they have started work themselves, in which case Node would also have called them again without Verdict.
 */
export function whenIdle(callback: () => void): () => void {
  const observeListeners = (): void => {
    const started: { hasRef?(): boolean }[] = []
    const hook = createHook({
      init(_id, type, _trigger, resource) {
        if (!passiveTypes.has(type)) started.push(resource)
      },
      before() {
        // A timer or a socket calls back only after the listeners have run. What it starts is background work, such as
        // Verdict's heartbeats.
        if ('hasRef' in executionAsyncResource()) hook.disable()
      },
    })
    timers.setImmediate(() => {
      hook.disable()
      if (started.every((resource) => resource.hasRef?.() === false)) process.removeAllListeners('beforeExit')
      callback()
    })
    hook.enable()
  }
  process.prependOnceListener('beforeExit', observeListeners)
  return () => void process.off('beforeExit', observeListeners)
}
