import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ConnectOptions, connect, type TransactionAborted, type Verdict } from '@verdict/client'
import { type LmdbResource, lmdb } from '@verdict/lmdb'
import { defineParticipant, refuse } from '@verdict/participant'
import { decodePayload, type TransactionId } from '@verdict/protocol'
import { connectNats, systemClock, systemRandom } from '@verdict/runtime'
import { startInProcess } from '@verdict/testing'
import * as fc from 'fast-check'
import { afterAll, beforeAll, describe, expect, expectTypeOf, test } from 'vitest'
import { z } from 'zod'
import { startNats } from '../../../infra/servers/nats.ts'
import { anyValue, promised, Stuck, scramble } from '../../protocol/test/any-value.ts'
import { startMemoryReplica } from './memory-replica.ts'

/** Input of the last operation. */
let given: unknown

/** Result of the next operation. */
let toGive: unknown

function defineShelf(resource: LmdbResource) {
  return defineParticipant({
    name: 'shelf',
    resource,
    operations: {
      keep: {
        input: z.object({ value: z.unknown() }),
        async run({ value }, { store }) {
          given = value
          await store.put('value', { value })
          return { value }
        },
      },
      give: { input: z.undefined(), run: () => ({ value: toGive }) },
      refuse: {
        input: z.undefined(),
        run() {
          throw refuse('sold-out', { value: toGive })
        },
      },
      read: { input: z.undefined(), run: (_, { store }) => store.get('value') },
      typed: {
        input: z.object({ file: z.instanceof(Uint8Array), tags: z.set(z.string()), at: z.date() }),
        run: ({ file, tags, at }) => ({
          hash: Buffer.from(file),
          prices: new Map([...tags].map((tag) => [tag, 1n])),
          at,
          home: new URL('http://a.test'),
          others: new Map([['b', new URL('http://b.test')]]),
          format: () => 'text',
        }),
      },
    },
  })
}
type Shelf = ReturnType<typeof defineShelf>

/** The message buses over which services and clients exchange values. */
const buses: Record<string, (end: AsyncDisposableStack) => Promise<Pick<ConnectOptions, 'world' | 'servers'>>> = {
  async 'a bus in memory'(end) {
    const { world } = end.use(await startInProcess())
    return { world }
  },
  async NATS(end) {
    const { url: servers } = end.use(await startNats())
    const bus = end.use(await connectNats({ servers, name: 'coordinator' }))
    const coordinator = await startMemoryReplica({ clock: systemClock, random: systemRandom, bus })
    end.defer(() => coordinator.stop())
    return { servers }
  },
}

describe.each(Object.entries(buses))('over %s, a value that arrives', (_, start) => {
  const folder = mkdtempSync(join(tmpdir(), 'verdict-values-'))
  const end = new AsyncDisposableStack()
  const resource = lmdb({ path: join(folder, 'store'), durability: 'weak' })
  const participant = defineShelf(resource)
  let client: Verdict

  beforeAll(async () => {
    end.defer(() => rmSync(folder, { recursive: true, force: true }))
    const connection = await start(end)
    end.use(await participant.serve(connection))
    client = end.use(await connect({ ...connection, owner: 'test' }))
  })
  afterAll(() => end.disposeAsync())

  const shelf = () => client.call<Shelf>('shelf')
  const contentOf = (found: unknown): unknown => (found as { value: unknown }).value

  /** Passes a value on, and changes it afterwards. */
  function handing<T>(value: unknown, hand: (value: { value: unknown }) => T): T {
    const handed = hand({ value })
    scramble(value)
    return handed
  }

  /** Reads a value, changes it, and reads it again. */
  async function readingTwice(read: () => unknown): Promise<unknown> {
    scramble(contentOf(await read()))
    return contentOf(await read())
  }

  async function resultOf(id: TransactionId): Promise<unknown> {
    const row = await resource.look(id)
    const [result] = ('results' in row && row.results) || []
    return result && contentOf(decodePayload(result, 'the result'))
  }

  /** The ways in which a value travels between two programs, or to the same one later. */
  const directions: Record<string, (value: unknown) => Promise<unknown>> = {
    'as an input': async (value) => {
      await client.transaction((tx) => handing(value, (input) => tx.on<Shelf>('shelf').keep(input)))
      return given
    },
    'as an input of one shot': async (value) => {
      await client.submit([handing(value, (input) => shelf().keep(input))])
      return given
    },
    'as a result': async (value) => {
      toGive = value
      return (await client.transaction((tx) => tx.on<Shelf>('shelf').give())).value?.value
    },
    'as a result of one shot': async (value) => {
      toGive = value
      return (await client.submit([shelf().give()])).values?.[0].value
    },
    'from what the branch itself has put into the store': async (value) => {
      const { value: read } = await client.transaction((tx) =>
        tx.local(participant, async ({ store }) => {
          await handing(value, (data) => store.put('own', data))
          return await readingTwice(() => store.get('own'))
        }),
      )
      expect(contentOf(resource.read('own'))).toStrictEqual(read)
      return read
    },
    'from the store': async (value) => {
      await client.transaction((tx) => tx.on<Shelf>('shelf').keep({ value }))
      return await readingTwice(() => resource.read('value'))
    },
    'with a vote that is repeated from the journal': async (value) => {
      const { receipt } = await client.submit([shelf().keep({ value })], { id: client.newId(), wait: 'applied' })
      return resultOf(receipt.id)
    },
    'as a setting': async (value) => {
      const setting = client.setting('alone')
      await handing(value, (data) => setting.set(data))
      return contentOf((await setting.get())?.value)
    },
    'as a setting with a schema': async (value) => {
      const setting = client.setting('checked', z.object({ value: z.unknown() }))
      await handing(value, (data) => setting.set(data))
      return contentOf((await setting.get())?.value)
    },
    'as a setting of a transaction': async (value) => {
      const setting = client.setting('together')
      const { value: read } = await client.transaction(async (tx) => {
        await handing(value, (data) => tx.set(setting, data))
        return await readingTwice(() => tx.get(setting))
      })
      expect(contentOf((await setting.get())?.value)).toStrictEqual(read)
      return read
    },
    'from an instance of a service': async (value) => {
      const service = client.service('shelves')
      await using _registered = await handing(value, (data) => service.register(data))
      const [found] = (await service.instances()).values()
      return contentOf(found)
    },
  }

  const values: Record<string, () => unknown> = {
    'a Buffer': () => Buffer.from('hello'),
    'a Uint8Array': () => new Uint8Array([1, 2, 3]),
    'a Date': () => new Date(1_700_000_000_123),
    'a bigint': () => 2n ** 62n,
    nothing: () => undefined,
    'a field that is undefined': () => ({ a: undefined }),
    'a Map': () => new Map([['a', new Date(0)]]),
    'a Set': () => new Set(['a', 1n]),
    'data as JSON knows it': () => ({ text: 'ü', list: [1.5, null, true, { deep: [] }] }),
  }

  describe.each(Object.entries(directions))('%s', (__, carry) => {
    test.each(Object.entries(values))('is still %s', async (___, make) => {
      expect(await carry(make())).toStrictEqual(make())
    })

    test('matches its type, or is refused with its path', async () => {
      const arrives = fc.property(anyValue, async (sample) => {
        const expected = promised(sample)
        if (expected instanceof Stuck) {
          const error: unknown = await carry(sample.make()).catch((thrown: unknown) => thrown)
          expect(String(error)).toMatch(/ cannot be (sent|stored): value/)
          expect(String(error)).toContain(`: value${expected.path} is `)
        } else expect(await carry(sample.make())).toStrictEqual(expected)
      })
      await fc.assert(arrives, { numRuns: 25 })
    })
  })

  test('as a setting with a slow schema equals the value that was set', async () => {
    // The first schema makes a copy of the list at once, the second passes it on.
    for (const list of [z.array(z.string()), z.custom<string[]>()]) {
      const setting = client.setting(
        'slow',
        z.object({ value: list }).refine(async () => true),
      )
      const value = ['a']
      const set = setting.set({ value })
      value.push('b')
      await set
      expect((await setting.get())?.value).toEqual({ value: ['a'] })
    }
  })

  test('in a one-shot transaction equals the value in the list of calls', async () => {
    const calls = [shelf().keep({ value: 1 })]
    const submitted = client.submit(calls)
    calls.length = 0
    expect((await submitted).values).toEqual([{ value: 1 }])
  })

  test('as a reason is the same for every recipient', async () => {
    const aborted = async () => {
      const error: unknown = await client
        .transaction(() => undefined, { signal: AbortSignal.abort() })
        .catch((thrown: unknown) => thrown)
      return (error as TransactionAborted).reason
    }
    const reason = await aborted()
    const original = { ...reason }
    Object.assign(reason, { message: 'hidden in a log' })
    expect(await aborted()).toEqual(original)
  })

  test('as the details of a refusal never hides the refusal', async () => {
    const refuses = fc.property(anyValue, async (sample) => {
      toGive = sample.make()
      await expect(client.submit([shelf().refuse()])).rejects.toMatchObject({ reason: { code: 'sold-out' } })
    })
    await fc.assert(refuses, { numRuns: 25 })
  })

  test('has the type that it has after decoding, and unsupported types do not compile', async () => {
    const call = () =>
      client.transaction((tx) =>
        tx.on<Shelf>('shelf').typed({ file: Buffer.from('a'), tags: new Set(['b']), at: new Date(0) }),
      )
    type Typed = Awaited<ReturnType<typeof call>>['value'] & {}
    expectTypeOf<Typed['hash']>().toExtend<Buffer>()
    expectTypeOf<Typed['prices']>().toEqualTypeOf<Map<string, bigint>>()
    expectTypeOf<Typed['home']>().toEqualTypeOf<string>()
    expectTypeOf<Typed['others']>().toEqualTypeOf<Map<string, string>>()
    expectTypeOf<Typed['format']>().toEqualTypeOf<never>()
    await expect(call()).rejects.toThrow('The value of shelf.typed cannot be sent: format is a function')
  })
})
