// What a deferred call does when it calls other services (rules R43 and H13), on any resource.
import { request } from 'node:http'
import { text } from 'node:stream/consumers'
import type { CallKey } from '@verdict/protocol'
import { afterCommit, allowRefusal, outside, refuse } from 'verdict'
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../../infra/servers/until.ts'
import { type Context, type Ending, type Service, Stage, type StageOptions, tenant, type Work } from './stage.ts'
import type { CreateStore, StartStores } from './stores.ts'

interface Reply {
  readonly status: number | undefined
  readonly body: string
}

interface RequestOptions {
  readonly method?: string
  readonly headers?: Record<string, string>
  readonly signal?: AbortSignal
}

const httpClients: Record<string, (url: string, options?: RequestOptions) => Promise<Reply>> = {
  async fetch(url, options) {
    const response = await fetch(url, { method: 'POST', ...options })
    return { status: response.status, body: await response.text() }
  },
  'node:http': (url, options) =>
    new Promise((resolve, reject) => {
      request(url, { method: 'POST', ...options }, (response) =>
        resolve(text(response).then((body) => ({ status: response.statusCode, body }))),
      )
        .on('error', reject)
        .end()
    }),
}

const done = (runs: number, market = 1, ledger = 1): Ending => ({ state: 'done', runs, market, ledger })
/** With a short budget, the number of runs depends on the speed of the machine. */
const doneOnce: Partial<Ending> = { state: 'done', market: 1, ledger: 1 }
const compensated = (code: string): Ending => ({ state: 'compensated', code, runs: 1, market: 0, ledger: 0 })
const failed = (code: string, runs = 2): Partial<Ending> => ({ state: 'failed', code, runs, market: 0, ledger: 0 })

function failFirst({ attempt }: Context): void {
  if (attempt === 1) throw new Error('The first attempt fails.')
}

function throwing(error: Error): () => never {
  return () => {
    throw error
  }
}

const ignore = (): void => undefined

export function describeAttempts(start: StartStores): void {
  const end = new AsyncDisposableStack()
  let create: CreateStore
  let stage: Stage
  beforeAll(async () => {
    create = await start(end)
  })
  afterAll(() => end.disposeAsync())

  /** Runs code in `ledger` by a typed call. */
  const inLedger = (name: string, { on }: Pick<Context, 'on'>, work: Work): Promise<unknown> =>
    on<Service>('ledger').run(stage.step(name, work))
  const addInLedger = (name: string): Promise<unknown> => stage.ledger.add(name)
  const book: Work = (name, context) => inLedger(name, context, addInLedger)
  const bookingUrl = (name: string, status?: number): string =>
    stage.url('ledger', name, async () => (await addInLedger(name)) && status)

  /** The ways to run code in another service. */
  const ways: Record<string, (service: 'ledger' | 'market', name: string, on: Context['on'], work: Work) => unknown> = {
    'a typed call': (service, name, on, work) => on<Service>(service).run(stage.step(name, work)),
  }
  for (const [client, send] of Object.entries(httpClients))
    ways[client] = async (service, name, _, work) =>
      (await send(stage.url(service, name, () => work(name, {} as Context)))).body

  describe('a deferred call', () => {
    const endOfStage = new AsyncDisposableStack()
    beforeAll(async () => {
      stage = await Stage.start(endOfStage, create)
    })
    afterEach(() => {
      stage.isLost = undefined
      stage.errors.length = 0
      stage.network.length = 0
    })
    afterAll(() => endOfStage.disposeAsync())

    test('commits without servers if it calls no service, also with join, allowRefusal and a read', async () => {
      const job = await stage.defer(async (name) => {
        stage.isLost = () => true
        await fetch(bookingUrl(name))
        await stage.market.join(() => allowRefusal(402, () => stage.store.add(name)))
      })
      await expect.poll(() => stage.store.value(job.name)).toBe(2)
      stage.isLost = undefined
      expect(await stage.ending(job)).toEqual(done(1, 2, 0))
    })

    describe.each(Object.entries(ways))('with %s', (_, call) => {
      const book: Work = (name, { on }) => call('ledger', name, on, addInLedger)

      test('writes once in both services, although its first attempt fails after the call', async () => {
        const ending = await stage.run(async (name, context) => {
          await book(name, context)
          failFirst(context)
        })
        expect([ending, stage.network]).toEqual([done(2), []])
      })

      test('is removed although only the other service has written', async () => {
        let key = ''
        const name = stage.newName()
        const step = stage.step(name, (_name, context) => {
          key = context.key
          return book(name, context)
        })
        await stage.shop.transaction((tx) => tx.after('market').run(step))
        await stage.skipPauses()
        expect([await stage.ledger.value(name), await stage.facts.calls?.find(key as CallKey)]).toEqual([1, undefined])
      })

      test('commits calls and statements that run in parallel', async () => {
        const work: Work = (name, context) =>
          Promise.all([book(name, context), stage.store.add(name), book(name, context)])
        expect(await stage.run(work)).toEqual(done(1, 2, 2))
      })

      test('starts its compensation if it refuses after the call, which is undone', async () => {
        const ending = await stage.run(async (name, context) => {
          await book(name, context)
          throw refuse('too-late')
        })
        expect(ending).toEqual(compensated('too-late'))
      })

      test('has a compensation that writes once in both services', async () => {
        const undo: Work = async (name, context) => {
          await stage.store.add(name)
          await book(name, context)
          failFirst(context)
        }
        const ending = await stage.run(throwing(refuse('declined')), { undo })
        expect(ending).toEqual({ ...compensated('declined'), market: 1, ledger: 1 })
      })

      test('can be called back, and the operation sees and joins the writes of the attempt', async () => {
        const seen: unknown[] = []
        const back: Work = async (name) => {
          seen.push(await stage.store.get(name))
          await stage.store.add(name)
        }
        const ending = await stage.run(async (name, context) => {
          await inLedger(name, context, (_name, { on }) => call('market', name, on, back))
          failFirst(context)
        })
        expect([ending, seen]).toEqual([done(2, 2, 0), [1, 1]])
      })
    })

    describe.each(Object.entries(httpClients))('sends a request of %s', (_, send) => {
      test('over the network to an undeclared origin, in outside, in afterCommit, and with its key', async () => {
        const ending = await stage.run(async (name, context) => {
          afterCommit(() => send(bookingUrl('afterCommit')))
          await book(name, context)
          await send(stage.url('undeclared', 'undeclared', ignore))
          await outside(() => send(bookingUrl('outside')))
          await send(bookingUrl('key'), { headers: { 'Idempotency-Key': context.key } })
          await send(bookingUrl('derived'), { headers: { 'idempotency-key': `"${context.key}/2"` } })
        })
        expect(ending).toEqual(done(1))
        await expect.poll(() => stage.network).toEqual(['undeclared', 'outside', 'key', 'derived', 'afterCommit'])
      })

      test('in its transaction if the header Idempotency-Key lacks its key', async () => {
        const work: Work = (name, { key }) =>
          send(bookingUrl(name), { headers: { 'idempotency-key': 'order-7', 'x-call': key } })
        expect([await stage.run(work), stage.network]).toEqual([done(1), []])
      })

      test.each(['call', 'join'])('that only reads over the network, until its first %s', async (first) => {
        const bodies: string[] = []
        const url = stage.url('ledger', 'read', () => 'transaction')
        const read = async (): Promise<unknown> => bodies.push((await send(url, { method: 'GET' })).body)
        await stage.run(async (name, context) => {
          await read()
          await (first === 'call' ? book(name, context) : stage.market.join(read))
          await read()
        })
        expect(bodies).toEqual(['network', 'transaction', ...(first === 'join' ? ['transaction'] : [])])
      })

      test('never over the network if its route is not listed, and the message names outside', async () => {
        const ending = await stage.run(() => send(`${stage.urls.ledger}/unlisted`))
        expect(ending).toMatchObject({ ...failed('call-not-allowed'), message: expect.stringContaining('outside(') })
        expect(stage.network).toEqual([])
      })

      test('and is retried after a status, whose message names allowRefusal and outside', async () => {
        const message = expect.stringMatching(/allowRefusal\(402.*outside\(.*refuse\(/)
        expect(await stage.run((name) => send(bookingUrl(name, 402)))).toMatchObject({ ...failed('http-402'), message })
      })

      test('and continues after a status in allowRefusal', async () => {
        const ending = await stage.run(async (name) => {
          await allowRefusal(402, () => send(bookingUrl(name, 402)))
          await send(bookingUrl(name))
        })
        expect(ending).toEqual(done(1))
      })

      test('and starts its compensation if it turns a status into a refusal', async () => {
        const ending = await stage.run(async (name) => {
          if ((await send(bookingUrl(name, 402))).status === 402) throw refuse('unpaid')
        })
        expect(ending).toEqual(compensated('unpaid'))
      })

      test('and is retried if it turns a failure of the route into a refusal', async () => {
        const ending = await stage.run(async (name) => {
          await send(bookingUrl(name, 500)).catch(ignore)
          throw refuse('unpaid')
        })
        expect(ending).toMatchObject(failed('operation-failed'))
      })

      test('and is retried if it gives the request up', async () => {
        const ending = await stage.run(async (name, { attempt }) => {
          if (attempt === 2) return await send(bookingUrl(name))
          const timeout = new AbortController()
          const url = stage.url('ledger', name, () => addInLedger(name).then(() => timeout.abort()))
          return await send(url, { signal: timeout.signal })
        })
        expect(ending).toEqual(done(2))
      })

      test('in a chain, and is retried if it lets the status through', async () => {
        const work: Work = (name, context) => inLedger(name, context, () => send(stage.url('market', name, () => 404)))
        expect(await stage.run(work)).toMatchObject(failed('http-404'))
      })
    })

    test('commits the calls of join once', async () => {
      const ending = await stage.run(async (name, context) => {
        await stage.market.join((tx) => tx.on('ledger').run(stage.step(name, addInLedger)))
        failFirst(context)
      })
      expect(ending).toEqual(done(2))
    })

    test('starts its compensation if it lets the refusal of a typed call through', async () => {
      const ending = await stage.run(async (name, context) => {
        await book(name, context)
        await inLedger(name, context, throwing(refuse('no-funds')))
      })
      expect(ending).toEqual(compensated('no-funds'))
    })

    test('is retried if a typed call passes the status of a route on', async () => {
      const work: Work = (name, context) => inLedger(name, context, throwing(refuse('http-404')))
      expect(await stage.run(work)).toMatchObject(failed('http-404'))
    })

    test('does not commit alone if it catches the refusal of a typed call', async () => {
      const work: Work = (name, context) => inLedger(name, context, throwing(refuse('no-funds'))).catch(ignore)
      expect(await stage.run(work)).toMatchObject(failed('no-funds'))
    })

    test('is retried if the called operation fails, even if it then refuses', async () => {
      const bug: Work = (name, context) => inLedger(name, context, throwing(new TypeError('a bug')))
      expect(await stage.run(bug)).toMatchObject(failed('operation-failed'))
      const refusing: Work = (name, context) => Promise.try(bug, name, context).catch(throwing(refuse('unpaid')))
      expect(await stage.run(refusing)).toMatchObject(failed('operation-failed'))
    })

    test('runs only once with attempts: 1, although the called service is down', async () => {
      const work: Work = (name, { on }) =>
        on<Service>('absent')
          .run(stage.step(name, ignore))
          .catch(throwing(refuse('unpaid')))
      expect(await stage.run(work, { operation: 'once' })).toMatchObject(failed('unreachable', 1))
    })

    test('does not commit alone if the servers are down at its first call', async () => {
      const job = await stage.defer(
        async (name, context) => {
          if (context.attempt === 1) stage.isLost = () => true
          await Promise.try(book, name, context).catch(ignore)
        },
        { operation: 'brief' },
      )
      await expect.poll(async () => (await stage.find(job))?.code).toBeDefined()
      expect(await stage.store.value(job.name)).toBe(0)
      stage.isLost = undefined
      expect(await stage.ending(job)).toMatchObject(doneOnce)
    })

    test('may have a longer budget than the group allows for a transaction', async () => {
      expect(await stage.run(book, { operation: 'long' })).toEqual(done(1))
    })

    test('is undone when its budget has ended, and its code can then make no call', async () => {
      const mayContinue = gate()
      const lateCalls: Promise<PromiseSettledResult<unknown>[]>[] = []
      const outlive = async (name: string, { on }: Context): Promise<PromiseSettledResult<unknown>[]> => {
        await mayContinue.promise
        return await Promise.allSettled(Object.values(ways).map(async (call) => call('ledger', name, on, addInLedger)))
      }
      const jobs = [true, false].map((callsFirst) =>
        stage.defer(
          async (name, context) => {
            if (context.attempt === 1) lateCalls.push(outlive(name, context))
            if (context.attempt !== 1 || callsFirst) await book(name, context)
            if (context.attempt === 1) await new Promise(ignore)
          },
          { operation: 'brief' },
        ),
      )
      for (const job of jobs) expect(await stage.ending(await job)).toMatchObject(doneOnce)
      mayContinue.resolve()
      const results = (await Promise.all(lateCalls)).flat()
      expect(results.map(({ status }) => status)).toEqual(Array(6).fill('rejected'))
      for (const job of jobs) expect(await stage.ending(await job)).toMatchObject(doneOnce)
      expect(stage.network).toEqual([])
    })

    test('gives the calls that it defers keys from the id of its transaction', async () => {
      const seen: unknown[] = []
      let id: unknown
      const next: Work = async (name, { key }) => seen.push(key.split('.')[0], await stage.store.get(name))
      await stage.run(async (name, context) => {
        context.after<Service>('market').run(stage.step(name, next))
        await book(name, context)
        id = await inLedger(name, context, (_name, called) => called.id)
        failFirst(context)
      })
      expect(seen).toEqual([id, 1])
    })

    test('runs the afterCommit callbacks of the attempt that commits, and their queries see its writes', async () => {
      const seen: unknown[] = []
      await stage.run(async (name, context) => {
        const note = (when: string): void =>
          afterCommit(async () => seen.push([when, context.attempt, await stage.store.value(name)]))
        note('before')
        await book(name, context)
        note('after')
        failFirst(context)
      })
      await expect
        .poll(() => seen)
        .toEqual([
          ['before', 2, 1],
          ['after', 2, 1],
        ])
    })

    test('sees a commit in its own database that a called service has shown it (R38)', async () => {
      const [isRunning, isDecided, mayApply] = [gate(), gate(), gate()]
      const name = stage.newName()
      const seen: unknown[] = []
      const job = await stage.defer(async (_name, context) => {
        isRunning.resolve()
        await isDecided.promise
        seen.push(await inLedger(name, context, () => stage.ledger.get(name)))
        const reading = stage.store.get(name)
        // Another call takes long enough for a read that does not wait.
        await inLedger(name, context, ignore)
        mayApply.resolve()
        seen.push(await reading)
      })
      await isRunning.promise
      const { resource } = stage.store
      const finish = resource.finish.bind(resource)
      Object.assign(resource, {
        finish: (...call: Parameters<typeof finish>) => mayApply.promise.then(() => finish(...call)),
      })
      await stage.shop.transaction(async (tx) => {
        await tx.on('market').run(stage.step(name, () => stage.store.add(name)))
        await tx.on('ledger').run(stage.step(name, addInLedger))
      })
      isDecided.resolve()
      await stage.ending(job)
      Object.assign(resource, { finish })
      expect(seen).toEqual([1, 1])
    })

    test('calls in the name of its own service, with the metadata at its first call', async () => {
      let seen: unknown
      const describeCaller: Work = (_name, { caller, owner, metadata }) => ({ caller, owner, metadata })
      await stage.run(async (name, context) => {
        seen = await tenant.run('acme', () => inLedger(name, context, describeCaller))
      })
      expect(seen).toEqual({ caller: 'market', owner: 'market', metadata: { tenant: 'acme' } })
    })

    test.each(['before', 'after'])('takes a snapshot %s its first call, without its own writes', async (when) => {
      let seen: unknown
      const ending = await stage.run(async (name, context) => {
        if (when === 'after') await book(name, context)
        const { value } = await stage.market.snapshot(
          ['market', 'ledger'],
          async (snapshot) => [
            await snapshot.on('market').run(stage.step(name, () => stage.store.get(name))),
            await snapshot.on('ledger').run(stage.step(name, () => stage.ledger.get(name))),
          ],
          { budgetMs: 20_000, maxPauseMs: 1_000 },
        )
        seen = value
        if (when === 'before') await book(name, context)
      })
      expect([ending, seen]).toEqual([done(1), [0, 0]])
    })

    test.each(['the attempt', 'the other transaction'])(
      'takes part in the detection of a deadlock, if %s waits in its database',
      async (waiter) => {
        const [jobHolds, rivalHolds] = [gate(), gate()]
        const name = stage.newName()
        const inMarket = (): Promise<unknown> => stage.store.add(name)
        const job = await stage.defer(async (_name, context) => {
          const steps = [inMarket, () => book(name, context)]
          if (waiter === 'the attempt') steps.reverse()
          await steps[0]?.()
          jobHolds.resolve()
          await rivalHolds.promise
          await steps[1]?.()
        })
        await jobHolds.promise
        const rival = await stage.shop
          .transaction(
            async (tx) => {
              const steps = [
                () => tx.on('ledger').run(stage.step(name, addInLedger)),
                () => tx.on('market').run(stage.step(name, () => inMarket().then(ignore))),
              ]
              if (waiter === 'the attempt') steps.reverse()
              await steps[0]?.()
              rivalHolds.resolve()
              await steps[1]?.()
            },
            { budgetMs: 25_000, retry: 'never' },
          )
          .then(ignore, (error) => `"${error.reason.code}"`)
        expect(await stage.ending(job)).toMatchObject({ state: 'done', market: 1 })
        expect([rival, ...stage.errors].join()).toContain('"deadlock"')
        expect(await stage.ledger.value(name)).toBe(await stage.store.value(name))
      },
    )
  })

  describe('a service', () => {
    async function startStage(options?: StageOptions): Promise<AsyncDisposable> {
      const endOfStage = new AsyncDisposableStack()
      stage = await Stage.start(endOfStage, create, options)
      return endOfStage
    }

    test('commits each run of a schedule once in both services', async () => {
      let first: string | undefined
      const name = 'scheduled'
      const scheduled: Work = async (_name, context) => {
        first ??= context.key
        if (context.key !== first) return
        await stage.store.add(name)
        await fetch(bookingUrl(name), { method: 'POST' })
        await book(name, context)
        failFirst(context)
      }
      await using _ = await startStage({ scheduled })
      await until(() => stage.skipPauses().then(async () => (await stage.store.value(name)) > 0))
      await expect.poll(() => stage.ledger.value(name)).toBe(2)
      expect([await stage.store.value(name), stage.errors.length]).toEqual([1, 1])
    })

    test('that is stopping lets a running attempt make its first call', async () => {
      await using _ = await startStage()
      const [isRunning, isStopping] = [gate(), gate()]
      const { name } = await stage.defer(async (name, context) => {
        isRunning.resolve()
        await isStopping.promise
        await book(name, context)
      })
      await isRunning.promise
      const stopped = stage.market.stop()
      const probe = (): Promise<unknown> =>
        stage.shop.transaction((tx) => tx.on('market').run(stage.step(name, ignore)), { retry: 'never', budgetMs: 500 })
      await until(() => probe().then(ignore, () => true))
      isStopping.resolve()
      await stopped
      await expect.poll(() => stage.ledger.value(name)).toBe(1)
      expect(stage.errors).toEqual([])
    })

    test('needs no second slot for the branch of an attempt', async () => {
      await using _ = await startStage({
        facts: (facts) => ({ ...facts, capacity: 1, initialCapacity: 1, extraCapacity: 0 }),
      })
      expect(await stage.run(book)).toEqual(done(1))
    })

    test.each([
      ['cannot prepare', (facts) => ({ ...facts, cannotPrepare: 'the test says so' })],
      ['has no promote', (facts) => ({ ...facts, calls: facts.calls && withoutPromote(facts.calls) })],
    ] as [string, NonNullable<StageOptions['facts']>][])(
      'whose database %s fails a deferred call at its first call, which is not sent',
      async (_why, facts) => {
        await using _ = await startStage({ facts })
        for (const call of Object.values(ways)) {
          let isSent = false
          const work: Work = (name, { on }) =>
            Promise.try(call, 'ledger', name, on, () => (isSent = true)).catch(throwing(refuse('unpaid')))
          const message = expect.stringContaining('cannot prepare')
          expect(await stage.run(work)).toMatchObject({ ...failed('nested-call', 1), message })
          expect([isSent, stage.network]).toEqual([false, []])
        }
      },
    )

    test('with waitForCommits passes that option to the services that an attempt calls', async () => {
      await using _ = await startStage({ waitForCommits: 'always' })
      const sent = new Set<unknown>()
      await stage.run(async (name, context) => {
        stage.isLost = (message) => message.type === 'call' && !sent.add(message.waitForCommits)
        await book(name, context)
      })
      expect([...sent]).toEqual(['always'])
    })

    test('with isolationLevel makes the transaction of an attempt serializable', async () => {
      await using _ = await startStage({ isolationLevel: 'serializable' })
      const ending = await stage.run(async (name, context) => {
        await inLedger(name, context, () =>
          stage.shop.join(() => addInLedger(name), { isolationLevel: 'serializable' }),
        )
        failFirst(context)
      })
      expect(ending).toEqual(done(2))
    })
  })
}

function gate(): PromiseWithResolvers<void> {
  return Promise.withResolvers()
}

type Calls = NonNullable<Stage['facts']['calls']>

function withoutPromote(calls: Calls): Calls {
  const open: Calls['open'] = async (...call) => {
    const opened = await calls.open(...call)
    delete opened?.promote
    return opened
  }
  return { ...calls, open }
}
