import type { ParticipantContract } from '@verdict/protocol'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { type InProcess, startInProcess } from '../src/in-process.ts'

const resources = new AsyncDisposableStack()
let verdict: InProcess
let first: Copy

/** Loads Verdict again, as another bundle of the process would, with a separate client and participant. */
async function load(name: string) {
  vi.resetModules()
  const sdk = await import('@verdict/client')
  const { defineParticipant } = await import('@verdict/participant')
  const { AmbientStore } = await import('./ambient-store.ts')
  const store = new AmbientStore()
  const { world } = verdict
  const participant = defineParticipant({ name, resource: store.resource, operations: { run: () => operation() } })
  resources.use(await participant.serve({ world, onEvent: () => undefined }))
  const client = resources.use(await sdk.connect({ world, owner: name }))
  return { ...sdk, client, store }
}
type Copy = Awaited<ReturnType<typeof load>>

let operation: () => unknown

function runOperation(name: string, work: () => unknown): Promise<unknown> {
  operation = work
  return first.client.transaction((tx) => tx.on<ParticipantContract>(name)['run']?.(undefined))
}

beforeAll(async () => {
  verdict = resources.use(await startInProcess())
  first = await load('first')
})
afterAll(() => resources.disposeAsync())

test('the globals have the names that released versions use and that the manual lists', () => {
  const names = Reflect.ownKeys(globalThis).map(String)
  expect(names.filter((name) => name.includes('verdict')).toSorted()).toEqual([
    'Symbol(@verdict/runtime: what surrounds the roles of this process)',
    'Symbol(verdict: the versions that this process has loaded)',
  ])
})

describe('a second copy of the same version', () => {
  let second: Copy
  beforeAll(async () => {
    second = await load('second')
  })

  test('has a database that takes part in transactions of the first copy', async () => {
    await first.client.transaction(() => second.store.add('committed'))
    const aborted = first.client.transaction((tx) => second.store.add('aborted').then(() => tx.abort()))
    await expect(aborted).rejects.toThrow('requested the abort')
    expect([second.store.value('committed'), second.store.value('aborted'), second.store.alone]).toEqual([1, 0, []])
  })

  test('recognizes the errors of the first copy, but a subclass does not', async () => {
    const error: unknown = await first.client.transaction((tx) => tx.abort()).catch((thrown: unknown) => thrown)
    expect(second.TransactionAborted).not.toBe(first.TransactionAborted)
    expect(error).toBeInstanceOf(second.TransactionAborted)
    expect(error).not.toBeInstanceOf(second.InDoubt)
    expect(error).not.toBeInstanceOf(class extends second.TransactionAborted {})
  })

  test('defers afterCommit until a transaction of the first copy commits', async () => {
    const callback = vi.fn()
    await first.client.transaction(() => {
      second.afterCommit(callback)
      expect(callback).not.toHaveBeenCalled()
    })
    expect(callback).toHaveBeenCalledOnce()
  })

  test('refuses its database in an operation of the first copy on another database', async () => {
    const ignoring = () => second.store.add('stray').catch(() => undefined)
    await expect(runOperation('first', ignoring)).rejects.toThrow('used a database other than')
    expect(second.store.alone).toEqual([])
  })
})

describe('a copy of another version', () => {
  let other: Copy
  beforeAll(async () => {
    vi.doMock('../../protocol/src/version.ts', () => ({ version: '99.0.0' }))
    other = await load('other')
  })

  test('refuses its database in a transaction of the first copy, which aborts even if it ignores the error', async () => {
    const ignoring = () => other.store.add('order').catch(() => undefined)
    const message = /A database of Verdict 99.0.0 was used in a transaction of Verdict .* npm ls verdict/
    await expect(first.client.transaction(ignoring)).rejects.toThrow(message)
    await expect(runOperation('first', ignoring)).rejects.toThrow(message)
    expect(other.store.alone).toEqual([])
  })

  test('refuses afterCommit in a transaction of the first copy', async () => {
    const callback = vi.fn()
    await expect(first.client.transaction(() => other.afterCommit(callback))).rejects.toThrow('99.0.0')
    expect(callback).not.toHaveBeenCalled()
  })

  test('leaves a transaction of the first copy by outside()', async () => {
    await first.client.transaction(() => other.outside(() => Promise.all([first.store.add('a'), other.store.add('b')])))
    expect([first.store.alone, other.store.alone]).toEqual([['a'], ['b']])
  })

  test('serves operations for the first copy, as another process would', async () => {
    await runOperation('other', () => other.store.add('called'))
    expect(other.store.value('called')).toBe(1)
  })
})
