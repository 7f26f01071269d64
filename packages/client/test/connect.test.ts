import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import { connect, isInDoubt, isTransactionAborted } from '@verdict/client'
import { Simulation } from '@verdict/runtime/simulated'
import { expect, test, vi } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { type Inventory, type Payments, recorded, ScriptedPeers } from './scripted-peers.ts'

test('a client sends hello until the leader of its group replies', async () => {
  const peers = new ScriptedPeers()
  peers.onHello = (nth) => nth > 2
  await peers.run((verdict) => verdict.newId())
  expect(peers.requests.map(({ type }) => type)).toEqual(['hello', 'hello', 'hello', 'hello'])
})

const silence =
  /^No leader of the group main replied within 5 s in the namespace verdict\..* check the NATS address, the group name/

test.each([
  [
    'a custom reason',
    () => new Error('enough'),
    { message: 'enough', cause: { message: expect.stringMatching(silence) } },
  ],
  [
    'a time-out',
    () => new DOMException('late', 'TimeoutError'),
    { name: 'TimeoutError', message: expect.stringMatching(silence) },
  ],
  ['no error at all', () => 'enough', 'enough'],
])('a client stops waiting for its group when the signal of its caller is aborted: %s', async (_, reason, expected) => {
  const peers = new ScriptedPeers()
  peers.groupProcess.crash()
  let failed: unknown
  const client = peers.simulation.process('impatient', async (world) => {
    const controller = new AbortController()
    world.clock.after(5_000, () => controller.abort(reason()))
    failed = await connect({ world, owner: 'checkout', signal: controller.signal }).catch((error: unknown) => error)
  })
  client.start()
  await peers.simulation.runUntil(() => failed !== undefined, { withinMs: 10_000 })
  if (typeof expected === 'string') expect(failed).toBe(expected)
  else expect(failed).toMatchObject(expected)
})

test('a port with another, silent server is named when the signal is aborted', async () => {
  await using silent = createServer().listen(0, '127.0.0.1')
  await once(silent, 'listening')
  const sockets: Socket[] = []
  silent.on('connection', (socket) => sockets.push(socket))
  const { port } = silent.address() as AddressInfo
  const connecting = connect({
    servers: `shop:hunter2@127.0.0.1:${port}`,
    owner: 'test',
    signal: AbortSignal.timeout(100),
  })
  await expect(connecting).rejects.toMatchObject({
    name: 'TimeoutError',
    message: expect.stringMatching(`^NATS at 127.0.0.1:${port} did not answer yet.`),
  })
  for (const socket of sockets) socket.destroy()
})

test('a group without a reply for 3 s causes a warning, and one that elects its leader does not', async () => {
  const warn = collectWarnings()
  try {
    const peers = new ScriptedPeers()
    peers.onHello = (nth) => nth > 0
    await peers.run((verdict) => verdict.newId())
    expect(warn).not.toHaveBeenCalled()

    peers.groupProcess.crash()
    const client = peers.simulation.process('patient', async (world) => {
      await connect({ world, owner: 'checkout' })
    })
    client.start()
    await peers.simulation.runUntil(() => warn.mock.calls.length > 0, { withinMs: 3_100 })
    const seen = expect.stringContaining('No leader of the group main replied within 3 s')
    expect(warn.mock.calls).toEqual([[seen, { code: 'VERDICT_NO_LEADER' }]])
    client.crash()
  } finally {
    warn.mockRestore()
  }
})

test('an error for a missing reply names the problem of the connection', async () => {
  const peers = new ScriptedPeers()
  peers.onLook = () => 'silence'
  const trouble = 'The connection to NATS at nats://there is lost.'
  const error = await peers.runToError((verdict, { bus }) => {
    Object.assign(bus, { trouble: () => trouble })
    return verdict.look(verdict.newId(), { budgetMs: 500 })
  })
  expect(error).toMatchObject({ code: 'in-doubt', message: expect.stringContaining(trouble) })
  expect(error).toMatchObject({ stack: expect.stringContaining(trouble) })
})

test('options that cannot be used are refused before anything is sent', async () => {
  const { world } = startedProcess()
  await expect(connect({ owner: 'checkout' })).rejects.toMatchObject({
    code: 'bad-option',
    message: expect.stringContaining('set VERDICT_NATS_URL, or servers, to'),
  })
  await expect(connect({ owner: 'checkout', world, servers: 'nats://nowhere' })).rejects.toMatchObject({
    code: 'bad-option',
    message: expect.stringContaining('Remove one of them'),
  })
  await expect(connect({ owner: 'Check out', world })).rejects.toMatchObject({ code: 'bad-name' })
  await expect(connect({ owner: 'checkout', world, group: 'a.b' })).rejects.toMatchObject({ code: 'bad-name' })
  await expect(connect({ owner: 'checkout', world, namespace: '*' })).rejects.toMatchObject({ code: 'bad-name' })

  const peers = new ScriptedPeers()
  await peers.run(async (verdict) => {
    const run = (options: object) => verdict.transaction(() => 1, options)
    for (const budgetMs of [0, -1, 1.5, Number.NaN, 20 * 60_000 + 1]) {
      await expect(run({ budgetMs })).rejects.toMatchObject({ code: 'bad-option' })
    }
    await expect(run({ wait: 'forever' })).rejects.toMatchObject({ code: 'bad-option' })
    await expect(run({ signal: {} })).rejects.toMatchObject({ code: 'bad-option' })
  })
})

test('an empty variable, as a settings file or a build may leave it, names no server', async () => {
  vi.stubEnv('VERDICT_NATS_URL', ' ')
  await expect(connect({ owner: 'checkout' })).rejects.toThrow('No NATS server is configured: set VERDICT_NATS_URL')
  vi.unstubAllEnvs()
})

test('a look returns what is recorded, and changes nothing', async () => {
  const peers = new ScriptedPeers()
  peers.onLook = (_, nth) => (nth === 0 ? recorded('aborted') : { kind: 'none' })
  await peers.run(async (verdict) => {
    const id = verdict.newId()
    expect(await verdict.look(id)).toMatchObject({ kind: 'recorded', id, outcome: 'aborted' })
    expect(await verdict.look(id)).toEqual({ kind: 'none', id })
    await expect(verdict.look('order-7')).rejects.toMatchObject({ code: 'bad-id' })
  })
  expect(peers.requests.map(({ type }) => type)).toEqual(['hello', 'look', 'look'])
})

test('a look without a reply is in doubt', async () => {
  const peers = new ScriptedPeers()
  peers.onLook = () => 'silence'
  const error = await peers.runToError((verdict) => verdict.look(verdict.newId(), { budgetMs: 500 }))
  expect(isInDoubt(error)).toBe(true)
  expect(isTransactionAborted(error)).toBe(false)
})

test('closing waits for transactions that run, and takes no new ones', async () => {
  const peers = new ScriptedPeers()
  peers.participant('payments')
  peers.participant('inventory')
  peers.onCommit = (_, nth) => (nth === 0 ? 'silence' : { kind: 'committed', applied: false, hazards: [] })
  await peers.run(async (verdict) => {
    const running = verdict.transaction(async (tx) => {
      await tx.on<Payments>('payments').audit()
      await tx.on<Inventory>('inventory').reserve({ sku: 'tea' })
    })
    let closed = false
    const closing = verdict.close().then(() => {
      closed = true
    })
    await expect(verdict.transaction(() => 1)).rejects.toMatchObject({ code: 'closed' })
    expect(closed).toBe(false)
    expect((await running).outcome).toBe('committed')
    await closing
    await verdict.close()
  })
})

function startedProcess() {
  const process = new Simulation({ seed: 1 }).process('client')
  process.start()
  return process
}
