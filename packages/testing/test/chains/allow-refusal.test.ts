/** Rule C8 for operations. `packages/http/test/allow-refusal.test.ts` has the routes. */
import { AsyncResource } from 'node:async_hooks'
import { setImmediate } from 'node:timers/promises'
import { afterCommit, allowRefusal, currentCallbacks } from '@verdict/context'
import { type CallContext, refuse } from '@verdict/participant'
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { collectWarnings, type Warnings } from '../../../../infra/test-runner/warnings.ts'
import { rehearse } from '../../src/index.ts'
import { AmbientStore } from '../ambient-store.ts'
import { type Context, call, open, reasonOf, type Service, start, step, write } from './services.ts'

type Step = (context: Context) => unknown

let warnings: Warnings
beforeEach(() => {
  warnings = collectWarnings('VERDICT_REFUSAL_ABORTS')
  onTestFinished(() => warnings.mockRestore())
})

const declined = (): never => {
  throw refuse('declined', 'The balance is too low.', { status: 402 })
}

/** Does some work, and then refuses. */
const declineAfter =
  (work: Step): Step =>
  async (context) => {
    await work(context)
    declined()
  }

/** Makes a call that may be declined, and returns its value or the code of its error. */
const attempt = (from: Pick<CallContext, 'on'>, service: string, work: Step): Promise<unknown> =>
  allowRefusal('declined', () => call(from, service, work)).catch((error) => error.code)

const three = { orders: open, stock: open, ledger: open }
const none = { orders: 0, stock: 0, ledger: 0 }

describe('a transaction survives an allowed refusal (C8)', () => {
  test('and commits its other work in one phase', async () => {
    const { client, rows } = await start(three)
    const { value, receipt } = await client.transaction(async (tx) => {
      await call(tx, 'orders', write)
      return await allowRefusal('declined', () => call(tx, 'stock', declineAfter(write))).catch((error) => error)
    })
    expect(value).toMatchObject({ code: 'declined', message: 'The balance is too low.', status: 402 })
    expect([receipt.path, await rows()]).toEqual(['lone', { ...none, orders: 1 }])
  })

  test.each([
    ['accepted', 'refused'],
    ['refused', 'accepted'],
    ['refused', 'accepted', 'refused', 'accepted'],
  ])('with the writes, callbacks and deferred calls of only its accepted calls: %s, %s', async (...fates) => {
    const { client, rows } = await start(three)
    const called: string[] = []
    await client.transaction(async (tx) => {
      await call(tx, 'orders', write)
      for (const fate of fates)
        await attempt(tx, 'stock', async (context) => {
          await write(context)
          afterCommit(() => called.push(fate))
          context.after<Service>('ledger').run(step(write))
          if (fate === 'refused') declined()
        })
    })
    const accepted = fates.filter((fate) => fate === 'accepted')
    await expect.poll(rows).toEqual({ orders: 1, stock: accepted.length, ledger: accepted.length })
    expect(called).toEqual(accepted)
  })

  test('without the late work of a service that the refused call has called', async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ ...three, ledger: { ...open, store } })
    const called: string[] = []
    let late = (): Promise<unknown> => Promise.resolve()
    const leaveCode = (): void => {
      late = AsyncResource.bind(() => {
        afterCommit(() => called.push('late'))
        return store.add('n').catch(() => 'rejected')
      })
    }
    const refusing = declineAfter((stock) => call(stock, 'ledger', leaveCode))
    await client.transaction((tx) => call(tx, 'orders', write).then(() => attempt(tx, 'stock', refusing)))
    expect([await late(), await rows(), store.alone, called]).toEqual(['rejected', { ...none, orders: 1 }, [], []])
  })

  test('with the callback of a delegated call, if its caller is accepted', async () => {
    const { client } = await start(three)
    const called: string[] = []
    const register = (): void => afterCommit(() => called.push('ledger'))
    await client.transaction((tx) => attempt(tx, 'stock', (stock) => call(stock, 'ledger', register)))
    await expect.poll(() => called).toEqual(['ledger'])
  })

  test('and may then use the same database directly', async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ shop: { ...open, store }, stock: open })
    await client.transaction(async (tx) => {
      await attempt(tx, 'shop', declineAfter(write))
      await store.add('n', 10)
      await call(tx, 'stock', write)
    })
    expect(await rows()).toEqual({ shop: 10, stock: 1 })
  })

  test('and keeps guarding the reads of that call if it is serializable', async () => {
    const [store, other] = [new AmbientStore(), new AmbientStore()]
    for (const one of [store, other]) one.canSerialize = true
    let votes = 0
    store.on.ending = () => (votes += 1)
    const { client } = await start({ stock: { ...open, store }, orders: { ...open, store: other } })
    const work = (tx: Pick<CallContext, 'on'>) => attempt(tx, 'stock', declined).then(() => call(tx, 'orders', write))
    await client.transaction(work)
    expect(votes).toBe(0)
    await client.transaction(work, { isolationLevel: 'serializable' })
    expect(votes).toBe(1)
  })

  test('in a called service', async () => {
    const { client, rows } = await start(three)
    const fallBack: Step = async (orders) =>
      (await attempt(orders, 'stock', declineAfter(write))) === 'declined' && call(orders, 'ledger', write)
    await client.transaction((tx) => call(tx, 'orders', fallBack))
    expect(await rows()).toEqual({ ...none, ledger: 1 })
  })

  test.each<[string, Step]>([
    ['has only read', (orders) => call(orders, 'stock', ({ table }) => table.get('n'))],
    ['was undone too', (orders) => allowRefusal('declined', () => call(orders, 'stock', declineAfter(write)))],
  ])('of a call whose own call %s', async (_, work) => {
    const { client, rows } = await start(three)
    await client.transaction(async (tx) => {
      expect(await attempt(tx, 'orders', declineAfter(work))).toBe('declined')
      await call(tx, 'ledger', write)
    })
    expect(await rows()).toEqual({ ...none, ledger: 1 })
  })

  test('and the rollback of its own savepoint around that call', async () => {
    const { client, rows } = await start(three)
    const undoing = async (from: Pick<CallContext, 'on'>, work: Step): Promise<boolean | undefined> => {
      const savepoint = currentCallbacks()?.openSavepoint(() => () => true)
      await attempt(from, 'stock', work)
      return savepoint?.rollBack().hasCall
    }
    expect((await client.transaction((tx) => undoing(tx, declineAfter(write)))).value).toBe(false)
    await client.transaction((tx) => call(tx, 'orders', (orders) => undoing(orders, declineAfter(write))))
    await reasonOf(client.transaction((tx) => call(tx, 'orders', (orders) => undoing(orders, write))))
    expect(await rows()).toEqual(none)
  })

  test('although the refused code uses its pool during the next call and after the commit', async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ stock: { ...open, store } })
    let late = (): Promise<unknown> => Promise.resolve()
    const called: string[] = []
    const leaveCode = (): void => {
      late = AsyncResource.bind(() => {
        afterCommit(() => called.push('late'))
        return store.add('n', 100).catch((error) => error.code)
      })
    }
    const { value } = await client.transaction(async (tx) => {
      await attempt(tx, 'stock', declineAfter(leaveCode))
      return await call(tx, 'stock', () => store.add('n').then(late))
    })
    expect([value, await rows(), await late()]).toEqual(['unawaited-work', { stock: 1 }, 'unawaited-work'])
    expect([store.alone, called]).toEqual([[], []])
  })

  test('although the refused code makes a late call, which is rejected', async () => {
    const { client, rows } = await start(three)
    let late = (): Promise<unknown> => Promise.resolve()
    const leaveCode: Step = (stock) => {
      late = AsyncResource.bind(() => call(stock, 'ledger', write).catch((error) => error.code))
    }
    const { value } = await client.transaction(async (tx) => {
      await attempt(tx, 'stock', declineAfter(leaveCode))
      const code = await late()
      await call(tx, 'stock', write)
      return code
    })
    expect([value, await rows()]).toEqual(['nested-call', { ...none, stock: 1 }])
  })

  test('and a late query of an accepted call waits for the commit, as usual', async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ stock: { ...open, store } })
    let late = (): Promise<unknown> => Promise.resolve()
    let held: Promise<unknown> | undefined
    await client.transaction(async (tx) => {
      await attempt(tx, 'stock', () => {
        late = AsyncResource.bind(() => store.add('late'))
        return store.add('n')
      })
      held = late()
      await setImmediate()
      expect(store.alone).toEqual([])
    })
    await held
    expect([await rows(), store.alone]).toEqual([{ stock: 1 }, ['late']])
  })
})

describe('a transaction aborts in spite of allowRefusal (C8)', () => {
  type Caller = Pick<CallContext, 'on'>

  /** Runs a callback that has written before, and returns why nothing has committed. */
  async function abortOf(work: (tx: Caller) => Promise<unknown>) {
    const { client, rows } = await start(three)
    const reason = await reasonOf(client.transaction((tx) => call(tx, 'orders', write).then(() => work(tx))))
    expect(await rows()).toEqual(none)
    return reason
  }

  test('after a refusal that it does not name', async () => {
    const other = (tx: Caller) => allowRefusal([402, 'sold-out'], () => call(tx, 'stock', declined)).catch(() => 0)
    expect(await abortOf(other)).toMatchObject({ code: 'declined' })
  })

  test('after an error that is no refusal, whatever its code', async () => {
    const fail = () => Promise.reject(Object.assign(new Error('a bug'), { code: 'operation-failed' }))
    const reason = await abortOf((tx) => allowRefusal('operation-failed', () => call(tx, 'stock', fail)).catch(() => 0))
    expect(reason.code).toBe('operation-failed')
  })

  test('with the reason of a refusal that the callback does not catch', async () => {
    const reason = await abortOf((tx) => allowRefusal('declined', () => call(tx, 'stock', declined)))
    expect(reason).toMatchObject({ code: 'declined', status: 402, participant: 'stock' })
  })

  test('with the usual error, if verdict.join has begun it', async () => {
    const { client } = await start(three)
    const joining = client.join((tx) => allowRefusal('declined', () => call(tx, 'stock', declined)))
    await expect(joining).rejects.toMatchObject({ name: 'TransactionAborted', status: 402 })
  })

  test('after a refusal of a call that begins when the callback of allowRefusal has ended', async () => {
    const reason = await abortOf(async (tx) => {
      const later = await allowRefusal('declined', () => AsyncResource.bind(() => call(tx, 'stock', declined)))
      await later().catch(() => undefined)
    })
    expect(reason.code).toBe('declined')
  })

  test('after a refusal that the service in between has not allowed', async () => {
    const reason = await abortOf((tx) => attempt(tx, 'stock', (stock) => call(stock, 'ledger', declined)))
    expect(reason).toMatchObject({ code: 'declined', participant: 'ledger' })
  })

  test.each<[string, (tx: Caller) => unknown]>([
    ['ends after the callback', (tx) => void call(tx, 'stock', declined)],
    ['ends before the callback', (tx) => [call(tx, 'stock', declined), call(tx, 'stock', write)].at(-1)],
  ])('if a refused call is not awaited, and %s', async (_, work) => {
    const reason = await abortOf((tx) => allowRefusal('declined', () => work(tx)))
    expect(reason.message).toMatch('did not await every call')
  })

  test('if an operation does not await a refused call', async () => {
    const work: Step = (stock) =>
      allowRefusal('declined', () => [call(stock, 'ledger', declined), call(stock, 'ledger', write)].at(-1))
    expect((await abortOf((tx) => call(tx, 'stock', work))).message).toMatch('did not await every call')
  })

  test.each<[string, Step]>([
    ['written', write],
    ['had an effect that it does not report as a write', ({ table }) => table.notify('sent')],
    ['registered a callback', () => afterCommit(() => undefined)],
    ['deferred a call', (ledger) => ledger.after<Service>('orders').run(step(write))],
    ['called a third one that has written', (ledger) => call(ledger, 'orders', write)],
  ])('if the refused call has called a service that has %s', async (_, work) => {
    const refusing = declineAfter((stock) => call(stock, 'ledger', work))
    expect(await abortOf((tx) => attempt(tx, 'stock', refusing))).toMatchObject({ code: 'declined' })
  })

  test('if the refused call leaves its own call running', async () => {
    const { client, rows } = await start(three)
    const undone = Promise.withResolvers<void>()
    const slow = declineAfter(
      (stock) => void call(stock, 'ledger', (ledger) => undone.promise.then(() => write(ledger))),
    )
    const reason = await reasonOf(client.transaction((tx) => attempt(tx, 'stock', slow).finally(undone.resolve)))
    expect([reason.code, await rows()]).toEqual(['declined', none])
  })

  test('if the refusal hides a lock conflict', async () => {
    const { client, rows } = await start({ stock: { ...open, settings: { lockTimeoutMs: 20 } } })
    const [locked, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const holder = client.transaction((tx) =>
      call(tx, 'stock', write)
        .then(() => locked.resolve())
        .then(() => done.promise),
    )
    await locked.promise
    const blocked = declineAfter(({ table }) => table.add('n', 1).catch(() => undefined))
    await reasonOf(client.transaction((tx) => attempt(tx, 'stock', blocked))).finally(done.resolve)
    await holder
    expect([await rows(), warnings.messages[0]]).toEqual([{ stock: 1 }, expect.stringMatching('met a lock conflict')])
  })

  test('if Verdict has rejected a query of the refused call', async () => {
    const other = new AmbientStore()
    const stray = declineAfter(() => other.add('n').catch(() => undefined))
    expect(await abortOf((tx) => attempt(tx, 'stock', stray))).toMatchObject({ code: 'declined' })
  })

  const withoutContext = AsyncResource.bind((work: () => unknown) => work())

  test.each<[string, (work: () => unknown) => () => unknown]>([
    ['its context', (work) => AsyncResource.bind(work)],
    ['no context', (work) => () => withoutContext(work)],
  ])('if the refused code uses its session during the next call, with %s', async (_, bind) => {
    let late = (): unknown => undefined
    const leaveCode: Step = ({ table }) => {
      late = bind(() => table.add('n', 100).catch(() => undefined))
    }
    await abortOf(async (tx) => {
      await attempt(tx, 'stock', declineAfter(leaveCode))
      await call(tx, 'stock', async (stock) => [await late(), await write(stock)])
    })
  })

  test('if the callback uses the database of the refusing service directly', async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ shop: { ...open, store } })
    const transaction = client.transaction((tx) => store.add('n').then(() => attempt(tx, 'shop', declineAfter(write))))
    expect([(await reasonOf(transaction)).code, await rows()]).toEqual(['declined', { shop: 0 }])
  })

  test('if an earlier call has left a savepoint open', async () => {
    const reason = await abortOf(async (tx) => {
      await call(tx, 'stock', () => void currentCallbacks()?.openSavepoint(() => () => true))
      await attempt(tx, 'stock', declined)
    })
    expect(reason.code).toBe('declined')
  })
})

describe('allowRefusal', () => {
  test('only runs its callback outside a transaction', async () => {
    expect(await allowRefusal(402, () => 'ran')).toBe('ran')
  })

  test.each([[200], [500], ['402'], [''], [[]], [402.5], [undefined]])('rejects the argument %j', async (refusals) => {
    await expect(allowRefusal(refusals as number, () => 'ran')).rejects.toThrow('statuses from 400 to 499')
  })
})

describe('rehearse refuses each call in allowRefusal once', () => {
  async function rehearsePayments(isPaid: (result: unknown) => boolean) {
    const { client, services } = await start(three)
    const difference = (): number => Number(services.orders.value()) - Number(services.stock.value())
    let before = 0
    return await rehearse({
      reset() {
        before = difference()
      },
      run: () =>
        client.transaction(async (tx) => {
          const paying = allowRefusal(['declined', 'expired'], () => call(tx, 'stock', write))
          await call(tx, isPaid(await paying.catch((error) => error.code)) ? 'orders' : 'ledger', write)
        }),
      check: () => expect(difference()).toBe(before),
      settleMs: 0,
      overlapping: 2,
    })
  }

  test('and finds a caller that books one of the refusals as a success', async () => {
    const { faults } = await rehearsePayments((result) => result !== 'declined')
    expect(faults.map(({ scene }) => scene)).toEqual(['refusal'])
  })

  test('and passes a caller that handles all of them', async () => {
    const report = await rehearsePayments((result) => typeof result === 'number')
    expect(String(report)).toMatch('5 of 5 scenes ran, 0 of them with a finding')
  })
})
