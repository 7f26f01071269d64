import { Session } from 'node:inspector'
import { connect as connectSocket, createServer, Socket } from 'node:net'
import { connect, defineParticipant, startService } from 'verdict'
import { memoryResource, type RehearsalReport, rehearse, startInProcess } from 'verdict/testing'
import { afterAll, afterEach, expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { AmbientStore } from '../../../packages/testing/test/ambient-store.ts'
import { listen } from './reports.ts'

const write: unknown = Reflect.get(Socket.prototype, 'write')
const isHooked = (): boolean => Reflect.get(Socket.prototype, 'write') !== write

const running = new AsyncDisposableStack()
afterAll(() => running.disposeAsync())
afterEach(() => void vi.unstubAllEnvs())
const warnings = running.use(collectWarnings())
running.use(await startInProcess({ participants: {} }))
const store = new AmbientStore()
const verdict = running.use(await startService({ name: 'orders', database: store.resource }))
const printer = connectSocket(await listen(createServer((socket) => socket.resume())), '127.0.0.1').unref()

const order = (): Promise<unknown> =>
  verdict.transaction(async () => {
    await store.add('order')
    printer.write('label')
  })
const rehearseOrders = (options: { timeoutMs?: number; reset?: () => unknown }): Promise<RehearsalReport> =>
  rehearse({ reset() {}, run: order, check() {}, ...options })

function loadedFiles(): string[] {
  const [session, urls] = [new Session(), new Set<string>()]
  session.connect()
  session.on('Debugger.scriptParsed', ({ params }) => urls.add(params.url)).post('Debugger.enable')
  session.disconnect()
  return [...urls].flatMap((url) => url.split('/src/escapes/')[1] ?? [])
}

test('by default, and in a rehearsal with VERDICT_ESCAPES=off, no check is loaded', async () => {
  await order()
  vi.stubEnv('VERDICT_ESCAPES', 'off')
  expect((await rehearseOrders({})).escapes).toEqual([])
  expect(loadedFiles()).toEqual(['switch.ts'])
  expect(isHooked()).toBe(false)
})

test('a rehearsal lists an escape, passes, and removes the hooks', async () => {
  const report = await rehearseOrders({ timeoutMs: 60_000 })
  report.assert()
  expect(report).toMatchObject({ warnings: [], escapes: [expect.stringContaining('switch.test.ts:')] })
  expect(String(report)).toContain('escape: A transaction sent data')
  expect(isHooked()).toBe(false)
})

test('a rehearsal stops the checks before they use up the time of a test', async () => {
  const reset = async (): Promise<void> => {
    for (const endMs = Date.now() + 6_000; isHooked(); await Promise.resolve())
      if (Date.now() > endMs) throw new Error('The checks are still on.')
  }
  expect(String((await rehearseOrders({ reset })).escapes)).toContain('The checks for escapes stopped early')
})

test('VERDICT_ESCAPES=warn keeps the hooks until the last client or participant stops', async () => {
  vi.stubEnv('VERDICT_ESCAPES', 'warn')
  const client = await connect({ owner: 'shop' })
  expect(isHooked()).toBe(true)
  const serving = await defineParticipant({ name: 'stock', resource: memoryResource() }).serve()
  await client.close()
  expect(isHooked()).toBe(true)
  await serving.stop()
  expect(isHooked()).toBe(false)
})

test('another value of VERDICT_ESCAPES causes a warning', async () => {
  vi.stubEnv('VERDICT_ESCAPES', '1')
  await (await connect({ owner: 'shop' })).close()
  expect(warnings.messages).toContainEqual(expect.stringContaining('neither warn nor off'))
})
