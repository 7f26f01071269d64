import { GroupClient } from '@verdict/admin'
import { defineParticipant, type OpenCall, refuse } from '@verdict/participant'
import { namespace, ownerName } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { memoryResource, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { runProgram } from '../src/program.ts'

const resource = memoryResource()
/** Whether the COMMIT of a deferred call, or of its undo, has no reply. */
let isSilent = false
const startResource = resource.start.bind(resource)
resource.start = async (...given) => {
  const { calls, ...facts } = await startResource(...given)
  if (calls === undefined) return facts
  const open: typeof calls.open = async (...options) => {
    const opened = await calls.open(...options)
    const commit: OpenCall['commit'] = async (deferred) => {
      const committed = await opened?.commit(deferred)
      return isSilent || committed === undefined ? { kind: 'busy' } : committed
    }
    return opened && { ...opened, commit }
  }
  return { ...facts, calls: { ...calls, open } }
}

let isClosed = true
const orders = defineParticipant({
  name: 'orders',
  resource,
  operations: {
    async publish(event: string, { table }) {
      if (isClosed) throw refuse('closed')
      await table.put(event, 'published')
    },
    retract: (event: string, { table, refusal }) => table.put(event, `retracted: ${refusal?.message}`),
    call(): void {
      throw new Error('no answer')
    },
  },
})

const start = () => startInProcess({ participants: { orders } })
let verdict: Awaited<ReturnType<typeof start>>
beforeAll(async () => {
  verdict = await start()
})
afterAll(() => verdict.stop())

async function run(...args: readonly string[]) {
  let out = ''
  let err = ''
  const terminal = {
    out: (text: string) => {
      out += text
    },
    err: (text: string) => {
      err += text
    },
    paint: (_: string, text: string) => text,
  }
  const code = await runProgram(args, '1.2.3', {
    terminal,
    wallMs: () => Date.now(),
    random: systemRandom,
    withGroupClient: async (_, use) => use(new GroupClient(verdict.world, namespace(), ownerName('cli'))),
  })
  return { code, out, err }
}

test('an operator lists a failed call and retries it', async () => {
  expect(await run('call', 'list', 'orders')).toEqual({
    code: 0,
    out: 'orders: 0 waiting, 0 failed, 0 of other groups\n',
    err: '',
  })
  const { receipt } = await verdict.client.transaction((tx) => tx.after('orders').publish('placed 7'))
  const key = `${receipt.id}.1`
  const listed = await vi.waitUntil(
    async () => {
      const found = await run('call', 'list', 'orders')
      return found.out.includes('1 failed') ? found : undefined
    },
    { interval: 100 },
  )
  expect(listed.out).toMatch(new RegExp(`${key} +publish +failed +1 +- +closed`))
  expect(listed.err).toContain('call retry orders --failed')
  const { out } = await run('call', 'list', 'orders', '--json')
  expect(JSON.parse(out)).toMatchObject({
    participant: 'orders',
    failed: 1,
    calls: [{ key, state: 'failed', tries: 1 }],
  })

  isClosed = false
  expect(await run('call', 'retry', 'orders', ` "${key.toUpperCase()}",`)).toMatchObject({
    code: 0,
    out: 'orders: 1 to be retried\n',
  })
  await vi.waitFor(() => expect(resource.value('placed 7')).toBe('published'))
  expect(await run('call', 'retry', 'orders', '--failed')).toMatchObject({
    code: 3,
    err: expect.stringContaining('no failed call'),
  })
})

test('an operator shows a call, starts its compensation, and discards another call', async () => {
  const { client } = verdict
  const otherwise = client.call('orders').retract('placed 8')
  const { receipt } = await client.transaction((tx) => {
    tx.after('orders', { otherwise, delayMs: 3_600_000 }).publish('placed 8')
    tx.after('orders', { delayMs: 3_600_000 }).call()
  })
  const key = `${receipt.id}.1`
  const other = `${receipt.id}.2`
  const shown = await run('call', 'show', 'orders', key)
  expect(shown).toMatchObject({ code: 0, err: '' })
  expect(shown.out).toMatch(new RegExp(`^${key}: publish, waiting at orders\ntries: 0\ndue: .+\nundo: retract\n`))
  expect(shown.out).toContain(`transaction: ${receipt.id}\n`)

  const because = ['--by', 'alice', '--because', 'never sent']
  expect(await run('call', 'undo', 'orders', key)).toMatchObject({ code: 2, err: expect.stringContaining('--by NAME') })
  for (const yes of [[], ['--yes']])
    expect(await run('call', 'undo', 'orders', key, ...because, ...yes)).toMatchObject({
      code: 1,
      err: expect.stringContaining(`call stop orders ${key}`),
    })
  expect(await run('call', 'stop', 'orders', key, ...because)).toMatchObject({ code: 5 })
  expect(await run('call', 'stop', 'orders', key, ...because, '--yes')).toMatchObject({ code: 0 })
  expect((await run('call', 'stop', 'orders', key, ...because, '--yes')).err).toContain(
    'already failed or been stopped',
  )
  const stopped = await run('call', 'show', 'orders', key)
  expect(stopped.out).toContain('publish, stopped at orders\ntries: 0\noperator: alice (cli): never sent\n')
  const unsaid = await run('call', 'undo', 'orders', key, ...because)
  expect([unsaid.out, unsaid.err]).toEqual([
    stopped.out,
    expect.stringContaining(`Search that system for the key ${key} first`),
  ])
  expect(resource.value('placed 8')).toBeUndefined()
  expect(await run('call', 'undo', 'orders', key, ...because, '--yes')).toMatchObject({ code: 0 })
  await vi.waitFor(() => expect(resource.value('placed 8')).toBe('retracted: alice (cli): never sent'))
  expect(await run('call', 'undo', 'orders', key, ...because, '--yes')).toMatchObject({ code: 3 })

  const without = await run('call', 'undo', 'orders', other, ...because, '--yes')
  expect(without.err).toContain('no compensation (otherwise), so it can only be discarded')
  expect(await run('call', 'stop', 'orders', other, ...because, '--yes')).toMatchObject({ code: 0 })
  expect(await run('call', 'discard', 'orders', other, ...because, '--yes')).toMatchObject({ code: 0 })
  const { out } = await run('call', 'show', 'orders', other, '--json')
  expect(JSON.parse(out)).toMatchObject({ state: 'discarded', reason: 'alice (cli): never sent', undo: [] })
  expect(await run('call', 'discard', 'orders', other, ...because, '--yes')).toMatchObject({
    err: expect.stringContaining('already been discarded'),
  })
  expect(await run('call', 'retry', '--all', 'orders')).toMatchObject({ code: 3 })
})

test('verdict call undo reports that it is unknown whether the compensation will run', async () => {
  const { client } = verdict
  const otherwise = client.call('orders').retract('placed 9')
  const { receipt } = await client.transaction((tx) =>
    tx.after('orders', { otherwise, delayMs: 3_600_000 }).publish('placed 9'),
  )
  const because = ['--by', 'alice', '--because', 'never sent', '--yes']
  expect(await run('call', 'stop', 'orders', `${receipt.id}.1`, ...because)).toMatchObject({ code: 0 })
  isSilent = true
  const { code, err } = await run('call', 'undo', 'orders', `${receipt.id}.1`, ...because)
  isSilent = false
  expect([code, err]).toEqual([1, expect.stringContaining('It is not known whether the call was given up')])
  expect(err).not.toContain('Nothing was done')
  await vi.waitFor(() => expect(resource.value('placed 9')).toContain('retracted'))
})

test.each([
  [[], 'their keys or one of --all, --failed and --foreign'],
  [['--failed', '--foreign'], 'their keys or one of --all, --failed and --foreign'],
])('verdict call retry orders %j is a usage error', async (args, message) => {
  expect(await run('call', 'retry', 'orders', ...args)).toMatchObject({
    code: 2,
    err: expect.stringContaining(message),
  })
})

test('before it ends a call for another service, the command warns that the service may have received it', async () => {
  const { receipt } = await verdict.client.transaction(async (tx) => {
    await tx.local(orders, ({ table }) => table.put('placed 9', 'placed'))
    tx.after<typeof orders>('mailer' as 'orders').publish('placed 9')
  })
  const key = `${receipt.id}.1`
  const order = ['orders', key, '--by', 'alice', '--because', 'the mailer is down']
  const warned = { code: 0, err: expect.stringContaining('it may already have received the call') }
  expect(await run('call', 'stop', ...order, '--yes')).toMatchObject(warned)
  const { err } = await run('call', 'discard', ...order)
  expect(err).toContain('If mailer has the option preparedTransactions: false')
  expect(err).toContain(`begins with "${key}."`)
  expect(await run('call', 'discard', ...order, '--yes')).toMatchObject(warned)
})

test('verdict call undo refuses a call for a service that does not reply, unless the operator declares it gone', async () => {
  const otherwise = verdict.client.call('orders').retract('placed 10')
  const { receipt } = await verdict.client.transaction(async (tx) => {
    await tx.local(orders, ({ table }) => table.put('placed 10', 'placed'))
    tx.after<typeof orders>('mailer' as 'orders', { otherwise }).publish('placed 10')
  })
  const order = ['orders', `${receipt.id}.1`, '--by', 'alice', '--because', 'the mailer is down', '--yes']
  expect(await run('call', 'stop', ...order)).toMatchObject({ code: 0 })
  expect(await run('call', 'undo', ...order)).toMatchObject({
    code: 4,
    err: expect.stringContaining('it may have reached mailer'),
  })
  expect(await run('call', 'undo', ...order, '--receiver-is-gone')).toMatchObject({ code: 0 })
  await vi.waitFor(() => expect(resource.value('placed 10')).toContain('retracted'))
})
