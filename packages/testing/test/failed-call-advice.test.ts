import { type Contract, connect, outside } from '@verdict/client'
import { defineParticipant, refuse } from '@verdict/participant'
import { afterAll, expect, test } from 'vitest'
import { memoryResource, startInProcess } from '../src/index.ts'
import { requestCalls } from './operator.ts'

type Ledger = Contract<{ debit(): void }>

const ledger = defineParticipant({
  name: 'ledger',
  resource: memoryResource(),
  operations: {
    debit(): void {
      throw refuse('insufficient-funds')
    },
  },
})
const payouts = defineParticipant({
  name: 'payouts',
  resource: memoryResource(),
  outbox: { debit: { attempts: 1 } },
  operations: {
    async debit(): Promise<void> {
      await outside(() => client.transaction((tx) => tx.on<Ledger>('ledger').debit()))
    },
  },
})
const verdict = await startInProcess({ participants: { ledger, payouts } })
const client = await connect({ owner: 'payouts' })
afterAll(() => client.close().then(() => verdict.stop()))

test('a call that fails with TransactionAborted does not advise making that class a refusal', async () => {
  const { receipt } = await verdict.client.transaction((tx) => tx.after('payouts').debit())
  await verdict.idle()
  const { shown } = await requestCalls(verdict, 'payouts', { show: `${receipt.id}.1` })
  expect(shown?.reason).toContain('TransactionAborted')
  expect(shown?.reason).not.toContain('refusals')
})
