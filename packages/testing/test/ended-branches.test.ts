import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { afterCommit, type Transaction } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { afterAll, expect, test } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

interface Order {
  readonly isWritten?: boolean
  readonly isRefused?: boolean
}

let held: WeakRef<object>[] = []
const stock = defineParticipant({
  name: 'stock',
  resource: memoryResource({ tea: 100 }),
  operations: {
    async reserve(order: Order, { table, signal }) {
      held.push(new WeakRef(order), new WeakRef(table), new WeakRef(signal))
      signal.addEventListener('abort', () => order)
      if (order.isWritten) afterCommit(() => order)
      await (order.isWritten ? table.add('tea', -1) : table.get('tea'))
      if (order.isRefused) throw refuse('sold-out', 'No tea is left.')
    },
  },
})
const inProcess = await startInProcess({ participants: { stock } })
const verdict = inProcess.client
afterAll(() => inProcess.stop())

const reserve = (tx: Transaction<{ stock: typeof stock }>, order: Order) => tx.on('stock').reserve(order)
const decline = (): never => {
  throw new Error('The card was declined.')
}

test.for([
  ['was rolled back', () => verdict.transaction((tx) => reserve(tx, { isWritten: true }).then(decline)), false],
  ['has refused', () => verdict.transaction((tx) => reserve(tx, { isWritten: true, isRefused: true })), false],
  ['has only read', () => verdict.transaction((tx) => reserve(tx, {})), true],
  ['has committed', () => verdict.transaction((tx) => reserve(tx, { isWritten: true })), true],
  ['was a refused one-shot', () => verdict.submit([verdict.call('stock').reserve({ isRefused: true })]), false],
] as const)('a branch that %s keeps neither its input nor its session', async ([, run, isCommitted]) => {
  held = []
  const [{ status }] = await Promise.allSettled([run()])
  expect([status, held.length]).toEqual([isCommitted ? 'fulfilled' : 'rejected', 3])
  // The branch ends after the reply. One collection of a large heap can take as long as the poll may.
  await inProcess.idle()
  const countHeld = (): number => {
    collectGarbage()
    return held.filter((one) => one.deref() !== undefined).length
  }
  await expect.poll(countHeld, { timeout: 5_000 }).toBe(0)
})
