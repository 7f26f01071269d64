import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { namespace, participantName, permissionsOf } from '@verdict/protocol'
import { connect, startService } from 'verdict'
import { memoryResource } from 'verdict/testing'
import { expect, test, vi } from 'vitest'
import { startConfiguredNats } from '../../../infra/servers/configured-nats.ts'
import { startBroker, whyNoNatsServer } from '../../../infra/servers/nats.ts'
import { freePort } from '../../../infra/servers/port.ts'
import { cleanEnvironment, startOptions } from '../../../infra/servers/process.ts'
import { createReplica } from './group.ts'

const quiet = { signals: [], onEvent: () => undefined } as const
const unusedAddress = async (): Promise<string> => `nats://127.0.0.1:${await freePort()}`

test('a service that starts in an outage migrates, fails its transactions quickly, and works afterwards', async () => {
  await using stack = new AsyncDisposableStack()
  const nats = stack.use(await startBroker(whyNoNatsServer() === undefined ? 'nats-server' : 'own'))
  const replica = await createReplica(nats.url, stack)
  await nats.kill()
  const [migrate, onEvent] = [vi.fn(), vi.fn()]
  const oldDatabase = memoryResource()
  const recoverOld = vi.spyOn(oldDatabase, 'inDoubt')
  const startVersion = (version: string) =>
    startService({
      ...quiet,
      name: 'stock',
      servers: nats.url,
      database: version === 'old' ? oldDatabase : memoryResource(),
      callers: [],
      operations: { version: (_input: undefined) => version },
      takeOver: true,
      ...(version === 'new' && { migrate, onEvent }),
    })
  await using _replaced = await startVersion('old')
  await using stock = await startVersion('new')
  expect(migrate).toHaveBeenCalledOnce()
  const [setting, election] = [stock.setting<number>('limit'), stock.election('cleaner')]
  const waiting = [
    stock.lock('report', { waitMs: 60_000 }).then((lease) => lease.release()),
    election.lead(() => 'led'),
  ]
  const work = vi.fn()
  await expect(stock.transaction(work)).rejects.toMatchObject({ code: 'unavailable', retryable: true, status: 503 })
  const beganAtMs = performance.now()
  await expect(stock.transaction(work)).rejects.toThrow('No connection to NATS')
  expect(performance.now() - beganAtMs).toBeLessThan(1_000)
  expect(work).not.toHaveBeenCalled()
  expect(onEvent).toHaveBeenCalledOnce()

  recoverOld.mockClear()
  await nats.restart()
  await replica.start()
  expect((await Promise.all(waiting))[1]).toBe('led')
  await setting.set(3)
  expect(await setting.get()).toMatchObject({ value: 3 })
  const version = () => stock.transaction((tx) => tx.on<typeof stock>('stock').version(undefined))
  await expect.poll(version, { timeout: 60_000 }).toMatchObject({ value: 'new' })
  expect(migrate).toHaveBeenCalledOnce()
  // The code before the hot reload has never started.
  expect(recoverOld).not.toHaveBeenCalled()
})

test('a service that is connected after an outage runs no callback until its instance has started', async () => {
  await using stack = new AsyncDisposableStack()
  const nats = stack.use(await startBroker(whyNoNatsServer() === undefined ? 'nats-server' : 'own'))
  const replica = await createReplica(nats.url, stack)
  await nats.kill()
  const database = memoryResource()
  await using stock = await startService({ ...quiet, name: 'stock', servers: nats.url, database })
  vi.spyOn(database, 'start').mockRejectedValue(new Error('The database is down.'))
  await nats.restart()
  await replica.start()
  await stock.election('cleaner').lead(() => 'connected')
  const work = vi.fn()
  await expect(stock.transaction(work)).rejects.toMatchObject({ code: 'unavailable' })
  expect(work).not.toHaveBeenCalled()
})

test('an unfit database or a failing migration fails the start during an outage', async () => {
  const options = { ...quiet, name: 'stock', servers: await unusedAddress() }
  const fail = () => Promise.reject(new Error('It does not fit.'))
  const unfit = Object.assign(memoryResource(), { start: fail })
  await expect(startService({ ...options, database: unfit })).rejects.toThrow('It does not fit.')
  await expect(startService({ ...options, database: memoryResource(), migrate: fail })).rejects.toThrow('not fit.')
})

test('a process ends after stop() during an outage, and has logged one warning', async () => {
  const env = cleanEnvironment({ VERDICT_NATS_URL: await unusedAddress() })
  const args = [...startOptions, join(import.meta.dirname, 'stopping.ts')]
  const { stderr } = await promisify(execFile)(process.execPath, args, { env, timeout: 60_000 })
  expect(stderr.match(/VERDICT_\w+/g)).toEqual(['VERDICT_UNAVAILABLE'])
})

test('a called service needs no permissions of a client, and a wrong login or a missing permission fails the start', async () => {
  const { publish, subscribe } = permissionsOf(
    { kind: 'participant', participant: participantName('stock') },
    namespace(),
  )
  const users = [
    { user: 'stock', password: 'secret', permissions: { publish, subscribe } },
    { user: 'other', password: 'secret' },
  ]
  await using stack = new AsyncDisposableStack()
  const nats = stack.use(await startConfiguredNats(JSON.stringify({ authorization: { users } })))
  const as = (login: string): string => `nats://${login}@127.0.0.1:${nats.port}`
  await (await createReplica(as('other:secret'), stack)).start()
  const options = { ...quiet, name: 'stock', servers: as('stock:secret') }
  await expect(startService({ ...options, servers: as('stock:wrong') })).rejects.toThrow('the server rejected')
  await expect(startService({ ...options, calls: {} })).rejects.toThrow('NATS does not let the user stock')

  const called = { ...options, database: memoryResource(), callers: ['orders'] }
  await expect(startService({ ...called, connectAtStart: true })).rejects.toThrow('NATS does not let the user stock')

  const failures: unknown[] = []
  // A service in the middle of a chain declares the next one, and begins no transaction either.
  await using stock = await startService({
    ...options,
    callers: ['orders'],
    calls: { ledger: 'http://127.0.0.1:1' },
    database: memoryResource({ pens: 1 }),
    operations: { take: (_: undefined, { table }) => table.add('pens', -1) },
    onEvent: (event) => void (event.kind === 'failed' && failures.push(event)),
  })
  await using client = await connect({ owner: 'orders', servers: as('other:secret') })
  const { value } = await client.transaction((tx) => tx.on<typeof stock>('stock').take(undefined))
  expect([value, failures]).toEqual([0, []])
})
