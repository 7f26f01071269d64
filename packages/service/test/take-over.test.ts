import { memoryResource, startInProcess } from '@verdict/testing'
import { expect, test, vi } from 'vitest'
import { startService } from '../src/index.ts'

test.for([
  ['with a database', () => ({ database: memoryResource() })],
  ['without a database', () => ({})],
] as const)('takeOver ends the election, locks and watches of a service %s', async ([, more]) => {
  await using _verdict = await startInProcess()
  const start = () => startService({ name: 'orders', takeOver: true, ...more() })
  await using old = await start()
  const lock = await old.lock('report')
  const values = (await old.setting('limit').watch())[Symbol.asyncIterator]()
  await values.next()
  const nextValue = values.next()
  const leading = Promise.withResolvers<AbortSignal>()
  const onSettled = vi.fn()
  const lead = ({ signal }: { signal: AbortSignal }) => {
    leading.resolve(signal)
    return new Promise((resolve) => signal.addEventListener('abort', resolve))
  }
  old.election('restock').lead(lead).then(onSettled, onSettled)
  const leadership = await leading.promise

  await using latest = await start()
  expect([lock.signal.aborted, leadership.aborted]).toEqual([true, true])
  expect(await nextValue).toMatchObject({ done: true })
  await using _lock = await latest.lock('report')
  expect(await latest.election('restock').lead(() => 'new')).toBe('new')
  await expect(lock.transaction(() => 1)).rejects.toMatchObject({ code: 'lease-lost' })
  expect(onSettled).not.toHaveBeenCalled()
})

const startStock = (version: number, more: { migrate?: () => Promise<void>; name?: string } = {}) =>
  startService({
    name: 'stock',
    database: memoryResource(),
    callers: ['stock'],
    operations: { version: (_input: undefined) => version },
    takeOver: true,
    ...more,
  })

type Stock = Awaited<ReturnType<typeof startStock>>

const versionSeenBy = async (client: Stock): Promise<number> =>
  (await client.transaction((tx) => tx.on<Stock>('stock').version(undefined))).value

test('a replaced client uses the latest service, also after a start that failed, and cannot stop it', async () => {
  await using _verdict = await startInProcess()
  const first = await startStock(1)
  await expect(startStock(2, { migrate: () => Promise.reject(new Error('A typo.')) })).rejects.toThrow('A typo.')
  await using third = await startStock(3)
  expect([await versionSeenBy(first), first.isReady]).toEqual([3, true])
  await first.stop()
  expect(await versionSeenBy(third)).toBe(3)
})

test('takeOver stops a version that is still starting, and a transaction meanwhile waits for the new version', async () => {
  await using _verdict = await startInProcess()
  const first = await startStock(1)
  const [migrating, migrated] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const migrate = (): Promise<void> => {
    migrating.resolve()
    return migrated.promise
  }
  const second = startStock(2, { migrate })
  await migrating.promise
  const seen = versionSeenBy(first)
  const third = startStock(3)
  migrated.resolve()
  await using latest = await third
  expect(await seen).toBeGreaterThan(1)
  expect(await versionSeenBy(latest)).toBe(3)
  const replaced = await second
  expect(() => replaced.accept(() => Promise.resolve())).toThrow('does not serve it')
})

test('takeOver leaves other services running, and their lead rejects when they stop', async () => {
  await using _verdict = await startInProcess()
  await using other = await startStock(1, { name: 'ledger' })
  const lock = await other.lock('report')
  await using _stock = await startStock(2)
  expect(lock.signal.aborted).toBe(false)
  await other.stop()
  await expect(other.election('restock').lead(() => 1)).rejects.toMatchObject({ code: 'closed' })
})
