import { defineParticipant, refuse } from '@verdict/participant'
import { callsOperation, deferOperation, type ParticipantContract, receiveOperation } from '@verdict/protocol'
import { describe, expect, test, vi } from 'vitest'
import { memoryResource } from '../../src/index.ts'
import { AmbientStore } from '../ambient-store.ts'
import { call, open, reasonOf, type Service, start, step, write } from './services.ts'

const notAllowed = (message: string) => ({
  code: 'call-not-allowed',
  retryable: false,
  message: expect.stringContaining(message),
})

/** A participant name of 30 characters, and the owner name that it is cut to. */
const long = 'warehouse-in-the-north-of-town'
const prefix = long.slice(0, 24)

describe('a list of callers', () => {
  test('refuses the transactions, one-shots and deferred calls of other owners', async () => {
    const { client, connectAs, rows } = await start({ stock: { callers: ['shop'] }, ledger: {} })
    const other = await connectAs('other')
    const planned = other.call<Service>('stock').run(step(write))
    const refused = notAllowed(
      "stock does not accept calls from other, which has begun the transaction. To allow them, add 'other' to the callers option of stock.",
    )
    expect(await reasonOf(other.transaction((tx) => call(tx, 'stock', write)))).toMatchObject(refused)
    expect(await reasonOf(other.submit([planned]))).toMatchObject(refused)
    const elsewhere = other.call<Service>('ledger').run(step(write))
    expect(await reasonOf(other.submit([elsewhere], { after: [planned] }))).toMatchObject(refused)
    expect(await reasonOf(other.transaction((tx) => tx.after<Service>('stock').run(step(write))))).toMatchObject(
      refused,
    )
    expect(await rows()).toEqual({ stock: 0, ledger: 0 })
    await client.transaction((tx) => call(tx, 'stock', write))
    await client.submit([planned], { after: [planned] })
    await client.transaction((tx) => tx.after<Service>('stock').run(step(write)))
    expect(await rows()).toEqual({ stock: 4, ledger: 0 })
  })

  test("does not apply to the participant's own name, to tx.local, to a withdrawal, or to operators", async () => {
    const { client, connectAs, services, rows, jobs } = await start({ stock: { callers: [] } })
    await (await connectAs('stock')).transaction((tx) => call(tx, 'stock', write))
    await client.transaction((tx) => tx.local(services.stock, ({ table }) => table.add('n', 1)))
    expect(await rows()).toEqual({ stock: 2 })
    const withdraw = `${client.newId()}.1`
    const { value } = await client.transaction((tx) =>
      tx.on<ParticipantContract>('stock')[callsOperation]?.({ withdraw }),
    )
    expect(value).toEqual({ isWithdrawn: true })
    expect(await jobs('stock')).toMatchObject({ waiting: 0 })
  })

  test("applies to calls in the owner's own branch", async () => {
    const store = new AmbientStore()
    const { client, rows } = await start({ orders: { callers: ['shop'], store }, stock: open })
    const transaction = client.transaction(async (tx) => {
      await store.add('n')
      await call(tx, 'stock', (stock) => call(stock, 'orders', write))
    })
    expect(await reasonOf(transaction)).toMatchObject(notAllowed('from stock, which has called run'))
    expect(await rows()).toEqual({ orders: 0, stock: 0 })
  })

  test('must have the service that forwards a deferred call, which keeps the call until then', async () => {
    const { client, errors, rows, jobs } = await start({ orders: open, stock: { callers: ['shop'] } })
    await client.transaction((tx) => call(tx, 'orders', ({ after }) => after<Service>('stock').run(step(write))))
    expect(await rows()).toEqual({ orders: 0, stock: 0 })
    expect(await jobs('orders')).toMatchObject({ waiting: 1 })
    expect(errors.join()).toContain('stock does not accept calls from orders, which has forwarded a deferred call')
  })

  test('accepts the forwarded and the delegated calls of a service whose name is too long for an owner', async () => {
    const { client, rows } = await start({ [long]: open, stock: { callers: ['shop', long] } })
    await client.transaction((tx) =>
      call(tx, long, async (context) => {
        context.after<Service>('stock').run(step(write))
        await call(context, 'stock', write)
      }),
    )
    expect(await rows()).toMatchObject({ stock: 2 })
  })

  test('must have the service that has planned a compensation', async () => {
    const { client, connectAs, errors, rows } = await start({ stock: {}, ledger: { callers: ['shop', 'stock'] } })
    const otherwise = client.call<Service>('ledger').run(step(write))
    const refusing = step(() => Promise.reject(refuse('sold-out')))
    await (await connectAs('other')).transaction((tx) => tx.after<Service>('stock', { otherwise }).run(refusing))
    expect(await rows()).toEqual({ stock: 0, ledger: 0 })
    expect(errors).toEqual([expect.stringContaining('The call was refused ("call-not-allowed")')])
    await client.transaction((tx) => tx.after<Service>('stock', { otherwise }).run(refusing))
    expect(await rows()).toEqual({ stock: 0, ledger: 1 })
  })

  test('must be a list of names', () => {
    const define = (callers: unknown) => () =>
      defineParticipant({ name: 'stock', resource: memoryResource(), callers: callers as string[] })
    expect(define('shop')).toThrow('The callers of stock are a string: expected a list of service names')
    expect(define(['*'])).toThrow('"*" cannot be the name of')
  })
})

describe('a delegated call (C7)', () => {
  async function delegationTo(callers: readonly string[] | undefined, caller = 'orders') {
    const { client, rows } = await start({ [caller]: open, stock: callers ? { callers } : {} })
    const reason = await reasonOf(client.transaction((tx) => call(tx, caller, (from) => call(from, 'stock', write))))
    expect(await rows()).toMatchObject({ stock: 0 })
    return reason
  }

  test('is refused if only the owner is listed', async () => {
    expect(await delegationTo(['shop'])).toMatchObject({
      ...notAllowed("from orders, which has called run. To allow them, add 'orders' to"),
      participant: 'stock',
    })
  })

  test('is refused if only the caller is listed', async () => {
    expect(await delegationTo(['orders'])).toMatchObject(notAllowed('from shop, which has begun the transaction'))
  })

  test('is refused by a participant without a list, which names all that the list needs', async () => {
    expect(await delegationTo(undefined)).toMatchObject(
      notAllowed(
        "add 'orders' and 'shop' to the callers option of stock. Once stock has that list, it must also name every other caller.",
      ),
    )
  })

  test('is refused if the name of its caller is only the beginning of a listed name', async () => {
    expect(await delegationTo(['shop', long], prefix)).toMatchObject(notAllowed(`from ${prefix}, which has called run`))
  })

  test('is refused for each reserved operation', async () => {
    const around = vi.fn<() => void>()
    const { client } = await start({ orders: open, stock: { ...open, around } })
    for (const name of [deferOperation, receiveOperation, callsOperation, '(local)', '(via)']) {
      const transaction = client.transaction((tx) =>
        call(tx, 'orders', ({ on }) => on<ParticipantContract>('stock')[name]?.({})),
      )
      expect(await reasonOf(transaction)).toMatchObject(
        notAllowed(`orders called stock.${name}, which only the owner of a transaction can call.`),
      )
    }
    expect(around).not.toHaveBeenCalled()
  })
})
