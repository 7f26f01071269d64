import { connect, type Transaction } from '@verdict/client'
import { defineParticipant } from '@verdict/participant'
import { decodePacket } from '@verdict/protocol'
import { expect, test, vi } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'
import { AmbientStore } from './ambient-store.ts'

const store = new AmbientStore()
const orders = defineParticipant({ name: 'orders', resource: store.resource })
const carts = defineParticipant({ name: 'carts', resource: memoryResource() })
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource(),
  operations: { take: (_: undefined, { table }) => table.add('tea', -1) },
})
const take = (tx: Transaction) => tx.on<typeof stock>('stock').take()

test.each<[string, number, (tx: Transaction) => Promise<unknown>]>([
  ['no other branch', 0, take],
  ['the branch of the callback', 1, (tx) => store.add('orders').then(() => take(tx))],
  ['the branch of tx.local', 1, (tx) => tx.local(carts, () => take(tx))],
])('a call that is made while %s is open has the rank %i for admission (R7)', async (_, rank, work) => {
  await using verdict = await startInProcess()
  const { world } = verdict
  await using _orders = await orders.serve({ world })
  await using _carts = await carts.serve({ world })
  await using _stock = await stock.serve({ world })
  await using client = await connect({ world, owner: 'orders' })
  using publish = vi.spyOn(world.bus, 'publish')
  await client.transaction(work)
  const ranks = publish.mock.calls
    .filter(([subject]) => subject.includes('.stock.'))
    .map(([, payload]) => decodePacket(payload).message)
    .flatMap((message) => (message.type === 'call' ? [message.otherBranches ?? 0] : []))
  expect(new Set(ranks)).toEqual(new Set([rank]))
})
