import { AsyncLocalStorage } from 'node:async_hooks'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { context, createContextKey } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { connect, type Verdict } from '@verdict/client'
import { defineParticipant, type ParticipantEvent, type Serving } from '@verdict/participant'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { type InProcess, memoryResource, type SimulatedSession, startInProcess } from '../src/index.ts'

// A service whose middleware stores the customer of each request in the asynchronous context, with Node's storage and
// with that of OpenTelemetry. The first request is Anna's, which connects and serves.
const customer = new AsyncLocalStorage<string>()
const traced = createContextKey('customer')
context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
afterAll(() => context.disable())

const seen: string[] = []
function note(what: string): void {
  const found = new Set([customer.getStore(), context.active().getValue(traced) as string | undefined])
  seen.push(`${what}: ${[...found].map((name) => name ?? 'none').join(' and ')}`)
}

function requestOf<T>(name: string, handle: () => Promise<T>): Promise<T> {
  return customer.run(name, () => context.with(context.active().setValue(traced, name), handle))
}

/** A schema that records the context in which it validates. */
const noting = (what: string) =>
  z.string().refine(() => {
    note(what)
    return true
  })

const notes = defineParticipant({
  name: 'notes',
  resource: memoryResource({}),
  operations: {
    add: {
      input: noting('input'),
      async run(text: string, { table, signal }: SimulatedSession & { readonly signal: AbortSignal }) {
        note('operation')
        await table.put(text, 'stored')
        note('operation, later')
        if (text !== 'too long') return
        signal.addEventListener('abort', () => note('signal of an operation'))
        await new Promise((resolve) => signal.addEventListener('abort', resolve))
      },
    },
  },
})

let running: InProcess
let serving: Serving
let verdict: Verdict<{ notes: typeof notes }>

beforeAll(async () => {
  running = await startInProcess()
  await requestOf('anna', async () => {
    serving = await notes.serve({
      migrate: () => note('migrate'),
      onEvent: ({ kind }: ParticipantEvent) => note(`event ${kind}`),
    })
    verdict = await connect({ owner: 'web', leaseTtlMs: 2_000 })
    await (await verdict.lock('first')).release()
  })
})

afterAll(async () => {
  await verdict.close()
  await serving.stop()
})

/** The contexts of everything that one customer's request caused. */
async function seenFor(name: string, request: () => Promise<unknown>): Promise<readonly string[]> {
  seen.length = 0
  await requestOf(name, request)
  return [...new Set(seen)]
}

test('a migration runs in the context of the caller of serve', () => {
  expect(seen).toContain('migrate: anna')
})

test('an operation, its schema and events run outside the context of any request', async () => {
  const add = () => verdict.transaction((tx) => tx.on('notes').add('a note'))
  const found = await seenFor('ben', add)
  expect(found).toEqual(
    expect.arrayContaining(['input: none', 'operation: none', 'operation, later: none', 'event opened: none']),
  )
  expect(found.filter((one) => !one.endsWith('none'))).toEqual([])
})

test('the abort listener of an operation that times out runs outside the context of any request', async () => {
  const add = () => verdict.transaction((tx) => tx.on('notes').add('too long'), { budgetMs: 2_000 })
  const found = await seenFor('ben', () => add().catch(() => undefined))
  await expect.poll(() => seen).toContain('signal of an operation: none')
  expect(found.filter((one) => !one.endsWith('none'))).toEqual([])
})

test('the transaction callback, tx.local and a change of a setting run in the context of the caller', async () => {
  const found = await seenFor('ben', async () => {
    await verdict.transaction(async (tx) => {
      note('function')
      await tx.local(notes, async ({ table }) => {
        await table.put('another', 'stored')
        note('local')
      })
    })
    await verdict.setting('colour').update(() => {
      note('change')
      return 'green'
    })
  })
  expect(found).toEqual(expect.arrayContaining(['function: ben', 'local: ben', 'change: ben']))
})

test('a watch validates values in the context of the code that watches, not of the code that changes them', async () => {
  const colour = verdict.setting('door', noting('value'))
  const watch = await requestOf('ben', () => colour.watch())
  const found = await seenFor('eve', async () => {
    await verdict.setting('door').set('red')
    await expect.poll(() => watch.current).toMatchObject({ value: 'red' })
  })
  expect(found).toEqual(['value: ben'])
  watch[Symbol.dispose]()
})

test('the loss of a lock or of leadership is reported in the context of its holder', async () => {
  const hold = (name: string) =>
    requestOf(name, async () => {
      const lease = await verdict.lock(`lock/${name}`)
      lease.signal.addEventListener('abort', () => note(`lock of ${name}`))
      const lead = verdict.election(`leader/${name}`).lead(async (leadership) => {
        note(`work of ${name}`)
        await new Promise((resolve) => leadership.signal.addEventListener('abort', resolve))
        note(`leadership of ${name}`)
      })
      lead.catch(() => undefined)
    })
  seen.length = 0
  await Promise.all(['ben', 'eve'].map(hold))
  await expect.poll(() => seen).toContain('work of eve: eve')
  await running.stop() // leases are not renewed from now on
  const lost = ['ben', 'eve'].flatMap((name) => [`lock of ${name}: ${name}`, `leadership of ${name}: ${name}`])
  await expect.poll(() => seen).toEqual(expect.arrayContaining(lost))
})

test('the first request that connects and locks is not retained in memory', async () => {
  setFlagsFromString('--expose-gc')
  const collectGarbage = runInNewContext('gc') as () => void
  await using other = await startInProcess()
  const request = new AsyncLocalStorage<object>()
  const begin = async (): Promise<{ readonly client: Verdict; readonly body: WeakRef<object> }> => {
    const body = { size: 'large' }
    const client = await request.run(body, () => connect({ world: other.world, owner: 'web' }))
    await request.run(body, async () => await (await client.lock('first')).release())
    return { client, body: new WeakRef(body) }
  }
  const { client, body } = await begin()
  await expect
    .poll(
      () => {
        collectGarbage()
        return body.deref() === undefined
      },
      { timeout: 5_000 },
    )
    .toBe(true)
  await client.close()
})
