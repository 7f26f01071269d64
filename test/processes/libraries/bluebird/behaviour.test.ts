// Runs each program on a copy of Bluebird that Verdict has bound, and on one that it cannot reach.
import { AsyncLocalStorage } from 'node:async_hooks'
import { mkdtempDisposableSync } from 'node:fs'
import { createRequire } from 'node:module'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { memoryResource, startInProcess } from '@verdict/testing'
import Bluebird from 'bluebird'
import { defineParticipant, startService } from 'verdict'
import { afterAll, expect, test } from 'vitest'
import { exportedCopy } from './copies.ts'

type Copy = typeof Bluebird
type Log = (entry: unknown) => void

const end = new AsyncDisposableStack()
afterAll(() => end.disposeAsync())
const { path: folder } = end.use(mkdtempDisposableSync(join(tmpdir(), 'verdict-bluebird-')))
const { world } = end.use(await startInProcess())
end.use(await startService({ name: 'shop', signals: [] }))

/** An object that logs each read and each call of its `then`. */
function thenable(log: Log, then: unknown): object {
  const get = (): unknown => {
    log('read then')
    return then
  }
  return Object.defineProperty({}, 'then', { get })
}

const programs: Readonly<Record<string, (copy: Copy, log: Log) => unknown>> = {
  'the order of callbacks': (copy, log) => {
    const chains = [undefined, { plain: true }, copy.resolve(1), Promise.resolve(2), thenable(log, (ok: Log) => ok(3))]
    return copy.all(chains.map((result, at) => copy.resolve().return(result).tap(log).return(at).then(log)))
  },
  'the receiver of a callback': (copy, log) =>
    copy.each([undefined, 5, null, { bound: true }], (receiver) =>
      copy.bind(receiver).then(function (this: unknown) {
        log([typeof this, this])
      }),
    ),
  'the reads of a then that is no function': (copy, log) =>
    copy
      .resolve()
      .then(() => thenable(log, 5))
      .reflect()
      .then((result) => log(result.isFulfilled())),
  'a filter of catch that does not match': (copy, log) =>
    copy
      .reject(new RangeError('sold out'))
      .catch(TypeError, () => log('wrong'))
      .finally(() => log('finally'))
      .catch(log),
  'a result that Bluebird ignores': async (copy, log) => {
    const ignoring = copy.resolve() as unknown as { _then(...args: unknown[]): void }
    ignoring._then(() => thenable(log, log), undefined, undefined, undefined, null)
    await copy.resolve().then(log)
  },
  'reflect after a cancellation': (copy, log) => {
    const waiting = new copy(() => {})
    const reflected = waiting.reflect().then((result) => log(result.isCancelled()))
    void waiting.finally(() => log('finally'))
    waiting.cancel()
    return reflected.finally(() => log('reflected')).reflect()
  },
  'a callback that cancels its own promise': (copy, log) => {
    const promise: Bluebird<unknown> = copy.resolve().then(() => {
      promise.cancel()
      return thenable(log, log)
    })
    return promise.reflect().then((result) => log(result.isCancelled()))
  },
  'a scheduler that does not wait': (copy, log) => {
    copy.setScheduler((drain) => drain())
    return copy
      .resolve()
      .then(() => Promise.resolve(1))
      .then(log)
  },
  'a long chain that skips the queue': (copy, log) =>
    Array.from({ length: 500 })
      .reduce((chain: Bluebird<number>) => chain.then((n) => n + 1), copy.delay(0).return(0))
      .then(log),
}

async function logOf(copy: Copy, program: (copy: Copy, log: Log) => unknown): Promise<unknown[]> {
  const entries: unknown[] = []
  copy.config({ cancellation: true })
  // A promise that is cancelled by mistake never settles, but still runs `finally`.
  await new Promise<void>((resolve) => {
    void copy.resolve(program(copy, (entry) => void entries.push(entry))).finally(resolve)
  })
  await setImmediate()
  return entries
}

test.each(Object.entries(programs))('binding a copy does not change %s', async (name, program) => {
  const expected = await logOf(Bluebird.getNewLibraryCopy(), program)
  expect(expected).not.toEqual([])
  expect(await logOf(exportedCopy(folder, name), program)).toEqual(expected)
})

function contextsOfTwoRequests(copy: Copy): Promise<unknown[]> {
  const request = new AsyncLocalStorage<string>()
  return Promise.all(['a', 'b'].map((name) => request.run(name, () => copy.resolve().then(() => request.getStore()))))
}

test('a service without a database binds a copy, and a second start does not bind it again', async () => {
  const copy = exportedCopy(folder, 'bound once')
  expect(await contextsOfTwoRequests(copy)).toEqual(['a', 'b'])
  const bound: unknown = Reflect.get(copy.prototype, '_then')
  await using _second = await startService({ name: 'stock', signals: [] })
  expect(Reflect.get(copy.prototype, '_then')).toBe(bound)
})

test('a participant without a client binds the copies in the module cache', async () => {
  // No channel announces this copy, as under Jest.
  const copy = Bluebird.getNewLibraryCopy()
  Reflect.set(createRequire(import.meta.url).cache, join(folder, 'unannounced.cjs'), { exports: copy })
  expect(await contextsOfTwoRequests(copy)).toEqual(['a', 'a'])
  await using _serving = await defineParticipant({ name: 'stock', resource: memoryResource() }).serve({ world })
  expect(await contextsOfTwoRequests(copy)).toEqual(['a', 'b'])
})
