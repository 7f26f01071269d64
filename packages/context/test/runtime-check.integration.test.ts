import { AsyncLocalStorage, AsyncResource } from 'node:async_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { inRootContext } from '@verdict/runtime/internal'
import { afterEach, expect, test, vi } from 'vitest'

afterEach(() => {
  vi.useRealTimers()
  vi.restoreAllMocks()
  vi.unstubAllGlobals()
})

/** Loads the check again, because a process runs it only once. Returns its result after all probes have ended. */
async function faultWith(timers: Partial<typeof globalThis>, during = (): unknown => undefined) {
  vi.resetModules()
  const { faultInRuntime } = await import('../src/runtime-check.ts')
  const all = { setTimeout, setImmediate, ...timers }
  during()
  faultInRuntime(all)
  vi.restoreAllMocks()
  if (vi.isFakeTimers()) vi.runAllTimers()
  vi.useRealTimers()
  await delay(1) // timers run in the order in which they were set
  await new Promise(setImmediate)
  return faultInRuntime(all)
}

/** Returns a timer function whose callbacks have no context. */
function losing<Name extends 'setTimeout' | 'setImmediate'>(name: Name): Pick<typeof globalThis, Name> {
  const real = globalThis[name]
  return { [name]: (...given: unknown[]) => inRootContext(() => Reflect.apply(real, undefined, given)) } as never
}

const breakSnapshot = () => vi.spyOn(AsyncLocalStorage, 'snapshot').mockReturnValue((work, ...given) => work(...given))

test('this runtime passes the check', async () => {
  expect(await faultWith({})).toBeUndefined()
})

test('fake timers that were installed before Verdict was loaded pass the check', async () => {
  vi.useFakeTimers()
  expect(await faultWith({})).toBeUndefined()
})

test('the check names the pattern in which the context is lost', async () => {
  expect(await faultWith(losing('setTimeout'))).toContain('in a timer')
  expect(await faultWith(losing('setImmediate'))).toContain('in an immediate callback')
  expect(await faultWith({}, breakSnapshot)).toContain('AsyncLocalStorage.snapshot()')
  const breakBind = () => vi.spyOn(AsyncResource, 'bind').mockImplementation((work) => work)
  expect(await faultWith({}, breakBind)).toMatch(/snapshot\(\)|bind\(\)/) // Node builds one on the other
})

const withVersion = (entry: string) => () =>
  vi.stubGlobal('process', Object.create(process, { versions: { value: { ...process.versions, [entry]: '9.1.0' } } }))

test('Bun is refused even if it passes every probe', async () => {
  expect(await faultWith({}, withVersion('bun'))).toContain('does not run on Bun (version 9.1.0)')
})

test('Deno is refused even if it passes every probe', async () => {
  expect(await faultWith({}, withVersion('deno'))).toContain('does not run on Deno (version 9.1.0)')
})

test('Electron passes the check, because it contains Node.js', async () => {
  expect(await faultWith({}, withVersion('electron'))).toBeUndefined()
})

test('the check finds a runtime that loses the context only in a query builder that is returned after await', async () => {
  const getStore: () => unknown = Reflect.get(AsyncLocalStorage.prototype, 'getStore')
  vi.resetModules()
  const { faultInRuntime } = await import('../src/runtime-check.ts')
  vi.spyOn(AsyncLocalStorage.prototype, 'getStore').mockImplementation(function (this: AsyncLocalStorage<unknown>) {
    const store: unknown = getStore.call(this)
    return typeof store === 'string' && store.endsWith('returned after await') ? undefined : store
  })
  faultInRuntime(globalThis)
  await new Promise(setImmediate)
  expect(faultInRuntime(globalThis)).toContain('returned after await')
})
