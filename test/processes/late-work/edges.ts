// The limits of the rule for late work (H10), and the programs for which it has an exception.
import { AsyncLocalStorage } from 'node:async_hooks'
import { request } from 'node:http'
import { setImmediate } from 'node:timers/promises'
import { currentCalls, currentUnit, maxHeldWork } from '@verdict/context'
import { systemClock } from '@verdict/runtime'
import { rehearse } from '@verdict/testing'
import { outside } from 'verdict'
import { describe, expect, test, vi } from 'vitest'
import { insert, type Pool } from './drivers.ts'
import { controlFollowing, type FollowLimit } from './following.ts'
import { type Kind, type KindName, kinds, pause, type Scene, write } from './kinds.ts'
import { budgetMs, outcomeOf, type PlaceName, placeNames, post, type System } from './system.ts'

const ignore = (): undefined => undefined
const decline = (): Promise<boolean> => Promise.resolve(false)

/** Starts work in the context of an operation that has returned, and resolves when that much more work is held. */
type Leave = <T>(work: () => Promise<T>, held?: number) => Promise<{ readonly result: Promise<T> }>

export function testEdges(system: System): void {
  const { places, origins, history } = system
  const sceneIn = (name: PlaceName): Scene => ({ ...places[name], ...system, id: system.nextId(), afterwards: [] })
  const poolIn = (name: PlaceName): Pool => places[name].pool as Pool

  const senders = {
    'the pool': (pool: Pool, id: number) => insert(pool, id),
    Knex: async (pool: Pool, id: number) => await pool.knex('work').insert({ id }),
    'inner transactions': (pool: Pool, id: number) => pool.knex.transaction((inner) => inner('work').insert({ id })),
  }

  describe.for(Object.entries(senders))('with queries through %s', ([, send]) => {
    test.for(['route', 'operation'] as const)(
      'the next call can wait for a cache whose refill a %s began',
      async (place) => {
        using _ = controlFollowing()
        const id = system.nextId()
        let refill: Promise<void> | undefined
        let wasInTime = false
        async function fill(): Promise<void> {
          const unit = currentUnit()
          for (let page = 0; page < 3; page += 1) await send(poolIn(place), id)
          wasInTime = unit?.outcome === undefined
        }
        await system.run(place, {
          async code() {
            if (refill === undefined) refill = fill()
            else await refill
          },
          afterCall: (tx) => tx.on('stock').run(),
        })
        expect([wasInTime, (await system.countEffects())(id)]).toEqual([true, 3])
      },
    )

    /** Starts a worker that sends queries without a pause. Its result is the number of those that have succeeded. */
    function startWorker(place: PlaceName, id: number, afterQuery: (count: number) => void) {
      let isStopped = false
      let count = 0
      async function work(): Promise<void> {
        while (!isStopped) {
          await send(poolIn(place), id)
          count += 1
          afterQuery(count)
        }
      }
      const ended = work().then(ignore, (error: unknown) => error)
      return async () => {
        isStopped = true
        return { error: await ended, count }
      }
    }

    /** Places an order whose worker reaches the limit after its third query. */
    async function wakeWorker(place: PlaceName, commits: boolean) {
      let limit: FollowLimit | undefined
      using _ = controlFollowing((given) => (limit = given))
      const id = system.nextId()
      let stop: ReturnType<typeof startWorker> | undefined
      const code = (): void => {
        stop ??= startWorker(place, id, (count) => count >= 3 && limit?.expire())
      }
      const outcome = await outcomeOf(system.run(place, { code, vote: () => Promise.resolve(commits) }))
      return { outcome, ...(await stop?.()), stored: (await system.countEffects())(id), delayMs: limit?.delayMs }
    }

    test.for(['callback', 'route', 'local job'] as const)(
      'a %s commits after one second of its worker',
      async (place) => {
        const { count, stored, ...rest } = await wakeWorker(place, true)
        expect(rest).toEqual({ outcome: 'committed', error: undefined, delayMs: 1_000 })
        expect(count).toBeGreaterThan(3)
        expect(stored).toBe(count)
      },
    )

    test.for(['callback', 'route'] as const)('the abort of a %s undoes and stops its worker', async (place) => {
      expect(await wakeWorker(place, false)).toMatchObject({ outcome: 'aborted', error: expect.any(Error), stored: 0 })
    })

    test('two workers leave the transaction without an error, whatever they are doing at the limit', async () => {
      for (const afterMs of [0, 1, 2, 3, 5, 8]) {
        using _ = controlFollowing(({ expire }) => setTimeout(expire, afterMs))
        const id = system.nextId()
        let stops: ReturnType<typeof startWorker>[] = []
        const code = (): void => {
          stops = [1, 2].map(() => startWorker('callback', id, ignore))
        }
        const outcome = await system.run('callback', { code }).then(() => 'committed', String)
        const results = await Promise.all(stops.map((stop) => stop()))
        expect([outcome, ...results.map(({ error }) => error)]).toEqual(['committed', undefined, undefined])
        expect((await system.countEffects())(id)).toBe(results.reduce((sum, { count }) => sum + count, 0))
      }
    })
  })

  describe.for(['callback', 'route', 'operation'] as const)('a subscriber of a %s that holds a client', (place) => {
    /** Places an order whose subscriber reads, checks out a client, and keeps it until `work` has ended. */
    async function order(work: (expire: () => void) => Promise<unknown>): Promise<string> {
      const limits: FollowLimit[] = []
      using _ = controlFollowing((limit) => limits.push(limit))
      let subscriber: Promise<unknown> | undefined
      async function subscribe(): Promise<void> {
        await poolIn(place).query('select 1')
        while (limits.length === 0) await poolIn(place).query('select 1')
        const client = await poolIn(place).checkOut()
        await work(() => limits[0]?.expire()).finally(() => client.release())
      }
      const code = (): void => {
        subscriber = subscribe().then(ignore, String)
      }
      const outcome = await system.run(place, { code }).then(() => 'committed', String)
      expect(await subscriber).toBeUndefined()
      return outcome
    }

    test('is not waited for beyond the limit', async () => {
      const outcome = await order(async (expire) => {
        expire()
        await currentUnit()?.ended()
      })
      expect(outcome).toBe('committed')
    })

    test('can wait for a request to an undeclared origin', async () => {
      const id = system.nextId()
      let activity: string | undefined
      const outcome = await order((expire) => {
        activity = currentCalls()?.activity // the request of idle code would be refused before the limit
        expire()
        return post(`${origins.outsider}/${id}`)
      })
      expect(activity).not.toMatch(/idle|busy/)
      expect([outcome, (await system.countEffects())(id)]).toEqual(['committed', 1])
    })
  })

  test('a worker that never pauses leaves the transaction by the real clock', async () => {
    let isStopped = false
    let worker: Promise<void> | undefined
    async function work(): Promise<void> {
      while (!isStopped) await poolIn('callback').query('select 1')
    }
    const code = (): void => {
      worker = work()
    }
    const outcome = await outcomeOf(system.run('callback', { code }))
    isStopped = true
    await worker
    expect(outcome).toBe('committed')
  })

  test.for(['callback', 'operation'] as const)(
    'a %s follows queries for half of its remaining budget',
    async (place) => {
      const delays: number[] = []
      using _ = controlFollowing(({ delayMs }) => delays.push(delayMs))
      const code = (): void => {
        void poolIn(place).query('select 1')
        // Only the return sees the later time, so that nothing else runs out of budget.
        const clock = vi.spyOn(systemClock, 'nowMs').mockReturnValue(systemClock.nowMs() + budgetMs - 600)
        process.nextTick(() => clock.mockRestore())
      }
      await system.run(place, { code })
      expect(delays).toHaveLength(1)
      expect(delays[0]).toBeLessThanOrEqual(300)
    },
  )

  describe.for(placeNames.filter((name) => !name.endsWith('job')))('a %s aborts', (place) => {
    const failing: Readonly<Record<string, (scene: Scene) => Promise<unknown>>> = {
      join: ({ service }) => service.join(() => pause().then(() => Promise.reject(new Error('No tea is left.')))),
      request: () => post(`${origins.ledger}/nothing`),
      ...(places[place].pool && { statement: () => poolIn(place).query('select nothing') }),
    }
    test.for(Object.entries(failing))('if a %s fails that was running at the return', async ([, fail]) => {
      const scene = sceneIn(place)
      const code = (): Promise<void> => write(scene).then(() => void fail(scene).catch(ignore))
      expect([await outcomeOf(system.run(place, { code })), (await system.countEffects())(scene.id)]).toEqual([
        'aborted',
        0,
      ])
    })
  })

  test('a join that is running at the return can make a call after a pause', async () => {
    const scene = sceneIn('route')
    await system.run('route', { code: () => void kinds.join.prepare(scene)().catch(ignore) })
    expect((await system.countEffects())(scene.id)).toBe(2)
  })

  test('an operation waits for a running statement of a session that no database object joins', async () => {
    const key = `${system.nextId()}`
    let value: unknown
    await system.run('plain operation', { code: (session) => void session?.table.add(key, 1) })
    await system.run('plain operation', { code: async (session) => (value = await session?.table.get(key)) })
    expect(value).toBe(1)
  })

  /** Calls an operation, and then runs `rest` in the caller. */
  function afterOperation(rest: (leave: Leave) => Promise<unknown>, vote?: () => Promise<boolean>): Promise<unknown> {
    let leave: Leave
    const code = (): void => {
      const [inOperation, unit] = [AsyncLocalStorage.snapshot(), currentUnit()]
      leave = async (work, held = 1) => {
        const expected = (unit?.heldWork ?? 0) + held
        let hasEnded = false
        const result = inOperation(work).finally(() => (hasEnded = true))
        result.catch(ignore)
        while (!hasEnded && (unit?.heldWork ?? 0) < expected) await setImmediate()
        return { result }
      }
    }
    return system.run('operation', { code, afterCall: () => rest(leave), ...(vote && { vote }) })
  }

  describe.for<[string, (url: string, method: string, signal: AbortSignal) => Promise<unknown>]>([
    ['fetch', (url, method, signal) => fetch(url, { method, signal })],
    [
      'node:http',
      (url, method, signal) =>
        new Promise((resolve, reject) => request(url, { method, signal }, resolve).on('error', reject).end()),
    ],
  ])('if %s gives up a held request', ([, send]) => {
    async function giveUp(method: string): Promise<unknown[]> {
      const id = system.nextId()
      const order = afterOperation(async (leave) => {
        const timeout = new AbortController()
        const { result } = await leave(() => send(`${origins.ledger}/${id}`, method, timeout.signal))
        timeout.abort()
        await result.catch(ignore)
      })
      return [await order.then(() => 'committed', String), (await system.countEffects())(id)]
    }

    test('that writes, the transaction aborts', async () => {
      expect(await giveUp('POST')).toEqual([expect.stringContaining('was given up'), 0])
    })

    test('that reads, the transaction commits', async () => {
      expect(await giveUp('GET')).toEqual(['committed', 0])
    })
  })

  test('a held request that only reads is rejected after an abort', async () => {
    let response: Promise<unknown> | undefined
    const order = afterOperation(async (leave) => {
      response = (await leave(() => fetch(`${origins.ledger}/0`))).result
    }, decline)
    expect(await outcomeOf(order)).toBe('aborted')
    await expect(response).rejects.toMatchObject({ cause: { message: expect.stringContaining('left running') } })
  })

  const heldKinds = Object.entries<Kind>(kinds).filter(([, { nature }]) => /part|separate|independent/.test(nature))

  test.for(heldKinds)('the limit of held work counts and rejects the kind %s', async ([, kind]) => {
    const works = [await kind.prepare(sceneIn('operation')), await kind.prepare(sceneIn('operation'))] as const
    const results: Promise<unknown>[] = []
    const query = (): Promise<unknown> => poolIn('operation').query('select 1')
    const fill = (): Promise<unknown> => Promise.allSettled(Array.from({ length: maxHeldWork - 1 }, query))
    const order = afterOperation(async (leave) => {
      await leave(fill, maxHeldWork - 1)
      for (const work of works)
        results.push((await leave(work)).result.then(ignore, (error) => `${error} ${error.cause}`))
    })
    const tooMuch = `more than ${maxHeldWork} queries or calls`
    await expect(order).rejects.toThrow(tooMuch)
    expect((await Promise.all(results))[1]).toContain(tooMuch)
  })

  describe('held statements on a second connection', () => {
    const { connection } = history
    const idsFrom = (first: number): Promise<number[]> =>
      history.pool.knex('work').where('id', '>=', first).orderBy('position').pluck('id')

    /** Sends statements without waiting for any of them, and returns which have succeeded. */
    async function sendLate(texts: readonly string[], vote?: () => Promise<boolean>): Promise<boolean[]> {
      let sent: Promise<PromiseSettledResult<unknown>[]> | undefined
      const order = afterOperation(async (leave) => {
        sent = (await leave(() => Promise.allSettled(texts.map((text) => connection.query(text))))).result
        await outside(() => connection.query('select 1')) // other code on the connection does not wait
      }, vote)
      await outcomeOf(order)
      return ((await sent) ?? []).map(({ status }) => status === 'fulfilled')
    }

    const add = (id: number): string => `insert into work (id) values (${id})`

    test('keep their order, also with those that need not wait', async () => {
      const [first, undone, last] = [system.nextId(), system.nextId(), system.nextId()]
      const texts = [add(first), 'begin', add(undone), 'rollback', add(last)]
      expect(await sendLate(texts)).toEqual(texts.map(() => true))
      expect(await idsFrom(first)).toEqual([first, last])
    })

    test('do not delay the next call of the transaction, which reads through that connection', async () => {
      const id = system.nextId()
      let inFirstCall: ReturnType<typeof AsyncLocalStorage.snapshot> | undefined
      let late: Promise<unknown> | undefined
      await system.run('operation', {
        async code() {
          inFirstCall ??= AsyncLocalStorage.snapshot()
          await connection.query('select 1')
        },
        async afterCall(tx) {
          late = inFirstCall?.(() => connection.query(add(id)))
          await tx.on('stock').run()
        },
      })
      await late
      expect(await idsFrom(id)).toEqual([id])
    })

    test('are rejected after an abort if they write, and the library can roll back', async () => {
      const id = system.nextId()
      expect(await sendLate(['begin', add(id), 'rollback'], decline)).toEqual([true, false, true])
      expect(await idsFrom(id)).toEqual([])
    })
  })

  test('rehearse reports each kind of work that a callback has left running, and passes', async () => {
    const reported = {
      'pool query': 'a query',
      join: 'verdict.join',
      fetch: 'a POST request to ledger',
      'second database': '«insert into work',
      transaction: 'a transaction',
      lock: 'a lock',
      lead: 'lead',
      setting: 'a change of a setting',
    } satisfies Partial<Record<KindName, string>>
    const left: Promise<unknown>[] = []
    async function place(): Promise<void> {
      await write(sceneIn('callback'))
      void post(`${origins.ledger}/0`).catch(ignore)
      const ended = Promise.resolve(currentUnit()?.ended())
      for (const name of Object.keys(reported) as KindName[])
        left.push(ended.then(await kinds[name].prepare(sceneIn('callback'))))
    }
    const { escapes } = await rehearse({
      reset() {},
      run: () => places.callback.service.transaction(place, { budgetMs }),
      check: async () => void (await Promise.allSettled(left)),
      timeoutMs: budgetMs,
    })
    const texts = [...Object.values(reported).map((what) => `started ${what}`), 'to ledger was still running']
    expect(texts.filter((text) => !escapes.some((report) => report.includes(text)))).toEqual([])
  })
}
