import {
  connect,
  isLeaseLost,
  LeaseLost,
  LeaseUnavailable,
  outside,
  SettingChanged,
  type Verdict,
} from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { namespace, ownerName } from '@verdict/protocol'
import { systemRandom } from '@verdict/runtime'
import { type InProcess, memoryResource, type SimulatedSession, startInProcess } from '@verdict/testing'
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest'
import { z } from 'zod'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { GroupClient } from '../../admin/src/requests/group-client.ts'
import { runProgram } from '../../cli/src/program.ts'

const money = memoryResource({ balance: 0 })
const bank = defineParticipant({
  name: 'bank',
  resource: money,
  operations: { add: (cents: number, { table }: SimulatedSession) => table.add('balance', cents) },
})
type Bank = typeof bank

let running: InProcess
let verdict: Verdict
let other: Verdict

beforeAll(async () => {
  running = await startInProcess()
  const { world } = running
  await bank.serve({ world })
  verdict = await connect({ world, owner: 'shop' })
  other = await connect({ world, owner: 'shop' })
})

/** Runs an operator command. */
async function operate(...args: string[]): Promise<void> {
  const terminal = { out: () => {}, err: () => {}, paint: (_: string, text: string) => text }
  const groupClient = new GroupClient(running.world, namespace('verdict'), ownerName('operator'))
  const withGroupClient = async <T>(_: object, use: (by: GroupClient) => Promise<T>): Promise<T> =>
    await use(groupClient)
  const context = { terminal, wallMs: Date.now, random: systemRandom, withGroupClient }
  expect(await runProgram([...args, '--by', 'alice', '--because', 'a test', '--yes'], '1.2.3', context)).toBe(0)
}

/** Warnings of the process meanwhile. */
async function warned(of: RegExp, work: () => Promise<unknown>): Promise<void> {
  const warning = collectWarnings()
  try {
    await work()
    await vi.waitFor(() => expect(warning.messages).toContainEqual(expect.stringMatching(of)))
  } finally {
    warning.mockRestore()
  }
}

afterAll(async () => {
  await verdict.close()
  await other.close()
  await running.stop()
})

describe('a lock', () => {
  test('is granted to one holder at a time, in the order of the requests, with increasing tokens', async () => {
    const first = await verdict.lock('order')
    const waiting = [other.lock('order'), other.lock('order')] as const
    await first.release()
    const second = await waiting[0]
    await second.release()
    const third = await waiting[1]
    await third.release()
    const tokens = [first, second, third].map(({ token }) => token)
    expect(tokens).toEqual(tokens.toSorted((a, b) => a - b))
  })

  test('that is held reports its holder', async () => {
    await using _lease = await verdict.lock('busy')
    const refused = other.lock('busy', { waitMs: 0 })
    await expect(refused).rejects.toBeInstanceOf(LeaseUnavailable)
    await expect(refused).rejects.toThrow('The lock busy is not free: shop holds it.')
    await expect(verdict.lock('busy', { waitMs: 0 })).rejects.toThrow('this client itself holds it')
    await expect(other.lock('busy', { waitMs: 20 })).rejects.toThrow('was not free within 20 ms (waitMs)')
  })

  test('stops waiting when its signal is aborted', async () => {
    await using lease = await verdict.lock('given-up')
    const ending = new AbortController()
    const waiting = other.lock('given-up', { signal: ending.signal })
    ending.abort(new Error('enough'))
    await expect(waiting).rejects.toThrow('enough')
    await lease.release()
    await using _next = await verdict.lock('given-up', { waitMs: 5_000 })
  })

  test('has as many holders as permits, and refuses a request with a different number of permits', async () => {
    await using _one = await verdict.lock('four', { permits: 2 })
    await using _two = await other.lock('four', { permits: 2 })
    await expect(verdict.lock('four', { permits: 2, waitMs: 0 })).rejects.toBeInstanceOf(LeaseUnavailable)
    await expect(verdict.lock('four')).rejects.toThrow('has 2 permits')
  })

  test('that an operator has ended is reported as lost, even to a client that keeps acquiring other locks', async () => {
    await using busy = await connect({ world: running.world, owner: 'busy', leaseTtlMs: 2_000 })
    await using lease = await busy.lock('ended')
    await operate('lock', 'end', 'ended')
    for (const endsAtMs = Date.now() + 2_000; !lease.signal.aborted && Date.now() < endsAtMs;)
      await (await busy.lock('another')).release()
    expect(lease.signal.reason).toBeInstanceOf(LeaseLost)
  })

  test('that was released cannot guard a transaction', async () => {
    const lease = await verdict.lock('gone')
    await lease.release()
    expect(lease.signal.reason).toBeInstanceOf(LeaseLost)
    expect(() => lease.throwIfLost()).toThrow('it was released')
    const pay = () => lease.transaction((tx) => tx.on<Bank>('bank').add(1))
    await expect(pay()).rejects.toBeInstanceOf(LeaseLost)
    const late = await verdict
      .transaction((tx) => tx.on<Bank>('bank').add(1), { under: { name: 'gone', token: lease.token } })
      .catch((error: unknown) => error)
    expect([isLeaseLost(late), money.value('balance')]).toEqual([true, 0])
  })

  test.each([
    ['a b', {}, 'cannot be the name of a lock'],
    ['x'.repeat(129), {}, 'cannot be the name of a lock'],
    ['café', {}, 'cannot be the name of a lock'],
    ['', {}, 'cannot be the name of a lock'],
    ['a', { permits: 0 }, 'permits is 0: expected a whole number from 1 to 1024'],
    ['a', { waitMs: -1 }, 'waitMs is -1: expected milliseconds from 0 on'],
    ['a', { releaseWhen: 'never' }, "expected 'expired' or 'disconnected'"],
    ['a', { startWhen: 'soon' }, "expected 'settled' or 'granted'"],
  ])('named %j with %j is refused before any request is sent', async (name, options, message) => {
    await expect(verdict.lock(name, options as object)).rejects.toThrow(message)
  })
})

describe('an election', () => {
  test('has one leader, which all clients see with its value', async () => {
    const election = verdict.election('run', z.object({ host: z.string() }))
    using seen = await other.election('run', z.object({ host: z.string() })).watch()
    expect(seen.current).toBeUndefined()
    const leading = election.lead(async (leadership) => [await election.leader(), leadership.token] as const, {
      value: { host: 'a' },
    })
    const [leader, token] = await leading
    expect(leader).toEqual({ value: { host: 'a' }, token })
    expect(await election.leader()).toBeUndefined()
  })

  test('that is lost while the work runs drops the result, and the process campaigns again', async () => {
    await using quick = await connect({ world: running.world, owner: 'shop', leaseTtlMs: 2_000 })
    const tokens: number[] = []
    const result = await quick.election('twice').lead(async (leadership) => {
      tokens.push(leadership.token)
      if (tokens.length === 1) {
        await operate('election', 'end', 'twice')
        await vi.waitFor(() => expect(leadership.signal.aborted).toBe(true))
      }
      return `run ${tokens.length}`
    })
    expect([result, tokens.length]).toEqual(['run 2', 2])
  })

  test('that a transaction finds to be lost is also lost for the work, and the process campaigns again', async () => {
    let runs = 0
    const result = await verdict.election('found-lost').lead(async (leadership) => {
      runs += 1
      if (runs === 1) await operate('election', 'end', 'found-lost')
      await leadership.transaction((tx) => tx.on<Bank>('bank').add(0))
      return runs
    })
    expect(result).toBe(2)
  })

  test('does not campaign again after the work has released leadership', async () => {
    let runs = 0
    const leading = verdict.election('given-up').lead(async (leadership) => {
      runs += 1
      await leadership.release()
      return 'done'
    })
    expect([await leading, runs]).toEqual(['done', 1])
  })

  test('rejects with the error that the work throws as leader', async () => {
    await expect(verdict.election('fails').lead(() => Promise.reject(new Error('no paper')))).rejects.toThrow(
      'no paper',
    )
    await using _next = await verdict.lock('fails')
  })
})

describe('a setting', () => {
  test('changes only if it has the expected revision, if one is given', async () => {
    const setting = verdict.setting<string>('expected')
    const revision = await setting.set('a', { expect: 'absent' })
    await expect(setting.set('b', { expect: 'absent' })).rejects.toBeInstanceOf(SettingChanged)
    await setting.set('b', { expect: revision })
    await expect(setting.delete({ expect: revision })).rejects.toBeInstanceOf(SettingChanged)
    await setting.delete()
    expect(await setting.get()).toBeUndefined()
  })

  test('changes with the transaction, or not at all', async () => {
    const setting = verdict.setting<string>('together')
    await expect(
      verdict.transaction(async (tx) => {
        await tx.set(setting, 'new')
        expect(await tx.get(setting)).toBe('new')
        tx.abort()
      }),
    ).rejects.toMatchObject({ reason: { code: 'client-aborted' } })
    expect(await setting.get()).toBeUndefined()
    const { receipt } = await verdict.transaction(async (tx) => {
      await tx.on<Bank>('bank').add(5)
      await tx.set(setting, 'new')
    })
    expect(receipt.participants).toEqual(['bank'])
    expect(await setting.get()).toEqual({ value: 'new', revision: receipt.revision })
    await verdict.transaction((tx) => tx.delete(setting))
    expect(await setting.get()).toBeUndefined()
  })

  test('that was changed after it was read aborts the transaction, which can be run again', async () => {
    const setting = verdict.setting<number>('raced')
    let runs = 0
    const { value } = await verdict.transaction(
      async (tx) => {
        const now = (await tx.get(setting)) ?? 0
        runs += 1
        if (runs === 1) await outside(() => other.setting<number>('raced').set(10))
        await tx.set(setting, now + 1)
        return now
      },
      { retry: 'contention' },
    )
    expect([runs, value, (await setting.get())?.value]).toEqual([2, 10, 11])
  })

  test('refuses a value that fails its schema, and keeps the previous value if the stored one fails it', async () => {
    const strict = verdict.setting('strict', z.object({ shard: z.string() }))
    await expect(strict.set({ shard: 1 } as never)).rejects.toThrow(
      'The setting strict was given a value that does not match its schema (at shard)',
    )
    await strict.set({ shard: 'a' })
    using seen = await strict.watch()
    const warning = collectWarnings()
    await verdict.setting('strict').set('something else')
    await vi.waitFor(() => expect(warning).toHaveBeenCalled())
    expect(warning.mock.calls[0]?.[0]).toMatch(
      /has a value that does not match its schema.*The watch keeps the previous value/,
    )
    warning.mockRestore()
    expect(seen.current?.value).toEqual({ shard: 'a' })
    await expect(strict.get()).rejects.toMatchObject({ code: 'bad-value' })
  })

  test('refuses invalid values and options, and stays unchanged', async () => {
    const setting = verdict.setting<{ n: number }>('careful')
    await setting.set({ n: 1 })
    const forgetful = (now: { n: number } | undefined) => {
      if (now !== undefined) now.n += 1
    }
    await expect(setting.update(forgetful as never)).rejects.toThrow('returned nothing: return the new value')
    await expect(setting.update(5 as never)).rejects.toMatchObject({ code: 'bad-option' })
    await expect(setting.set(undefined as never)).rejects.toThrow('To remove its value, call delete()')
    for (const options of [5, null, { expect: -1 }])
      await expect(verdict.transaction((tx) => tx.set(setting, { n: 2 }, options as never))).rejects.toMatchObject({
        cause: { code: 'bad-option' },
      })
    const measured = verdict.setting('measured', z.string().transform((text) => text.length) as never)
    await expect(measured.set('hello' as never)).rejects.toThrow('after the transformations of its schema')
    await expect(setting.get({ signal: 5 } as never)).rejects.toThrow('signal is 5: expected an AbortSignal')
    expect((await setting.get())?.value).toEqual({ n: 1 })
  })

  test('that is set after the transaction callback has returned causes a warning', async () => {
    const setting = verdict.setting<string>('late')
    const late = async () => {
      await verdict.transaction((tx) => void setTimeout(() => void tx.set(setting, 'late').catch(() => {}), 20))
    }
    await warned(/A setting was used after the transaction callback had returned/, late)
    expect(await setting.get()).toBeUndefined()
  })

  test('of more than 60 KiB is refused, and so are several that are too large together', async () => {
    await expect(verdict.setting('large').set('x'.repeat(61 * 1024))).rejects.toMatchObject({
      code: 'payload-too-large',
      limit: 'maxSettingBytes',
    })
    const whole = verdict.transaction(async (tx) => {
      for (const name of ['a', 'b', 'c']) await tx.set(verdict.setting<string>(name), 'x'.repeat(50 * 1024))
    })
    await expect(whole).rejects.toThrow('have at most 131072 bytes in total')
  })

  test('yields its values to a for-await loop until the watch ends', async () => {
    const setting = verdict.setting<number>('watched')
    const ending = new AbortController()
    const seen = await other.setting<number>('watched').watch({ signal: ending.signal })
    const values: (number | undefined)[] = []
    for await (const now of seen) {
      values.push(now?.value)
      if (now?.value === 3) ending.abort()
      else await setting.set((now?.value ?? 0) + 1)
    }
    expect(values).toEqual([undefined, 1, 2, 3])
  })
})

test('instances are found as long as they are registered', async () => {
  const service = verdict.service('render', z.string())
  await using one = await service.register('a')
  {
    await using _two = await other.service('render', z.string()).register('b')
    expect([...(await service.instances()).values()]).toEqual(['a', 'b'])
  }
  await one.update('c')
  expect([...(await service.instances()).values()]).toEqual(['c'])
})

test('a closed client releases all its leases, and notifies the work that runs under them', async () => {
  const leaving = await connect({ world: running.world, owner: 'shop' })
  const lease = await leaving.lock('left')
  const waiting = other.lock('left')
  await leaving.close()
  expect(() => lease.throwIfLost()).toThrow('this client was closed')
  await (await waiting).release()
  await expect(leaving.lock('left')).rejects.toMatchObject({ code: 'closed' })
})

test('a lease of another owner is distinguished from a lost lease', async () => {
  await using stranger = await connect({ world: running.world, owner: 'stranger' })
  await using lease = await verdict.lock('own')
  const lent = stranger.transaction((tx) => tx.on<Bank>('bank').add(1), { under: lease })
  await expect(lent).rejects.toThrow('The lock own is held by shop, and only transactions of shop can stand under it')
})

test('the name of the log is refused as the name of a service', () => {
  expect(() => defineParticipant({ name: 'verdict--log', resource: money, operations: {} })).toThrow(
    'verdict--log is reserved for the log of a coordinator group',
  )
})

test('a transaction whose settings exceed one log entry is refused, and is not in doubt', async () => {
  const text = 'x'.repeat(50_000)
  const setting = verdict.transaction(async (tx) => {
    await tx.on<Bank>('bank').add(1)
    for (const name of ['a', 'b', 'c']) await tx.set(verdict.setting<string>(name), text)
  })
  const error = (await setting.catch((thrown: unknown) => thrown)) as Error
  expect([error.name, error.message]).toEqual(['TransactionAborted', expect.any(String)])
  // The lock of the former holder is free.
  const next = await verdict.transaction((tx) => tx.on<Bank>('bank').add(1), { budgetMs: 5_000 })
  expect(next.outcome).toBe('committed')
})

test('a transaction with the maximum number of participants either commits under a lease or leaves no lock behind', async () => {
  const names = Array.from({ length: 128 }, (_, index) => `many-${index}`)
  const table = new Map<string, ReturnType<typeof memoryResource>>()
  for (const name of names) {
    const resource = memoryResource({ balance: 0 })
    table.set(name, resource)
    const { operations } = bank
    await defineParticipant({ name, resource, operations: operations as never }).serve({ world: running.world })
  }
  const payAll = (under: object): Promise<unknown> =>
    verdict.transaction(async (tx) => {
      for (const name of names) await tx.on<Bank>(name as never).add(1)
    }, under)
  const lease = await verdict.lock('all')
  const first = await payAll({ under: lease }).then(
    () => 'committed',
    (error: unknown) => String(error),
  )
  const next = await verdict
    .transaction((tx) => tx.on<Bank>('many-0' as never).add(1), { budgetMs: 2_000 })
    .then(
      () => 'committed',
      (error: unknown) => String(error),
    )
  await lease.release()
  expect([first, next]).toEqual([expect.any(String), 'committed'])
})
