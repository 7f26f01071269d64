import { expect, test } from 'vitest'
import { runPayoutExample } from '../processes/readme/payout-example.ts'

test('the payout example pays, refunds in both services, and rejects', async () => {
  const output = await runPayoutExample(0)
  expect(output.match(/State: .*/g)).toEqual([
    'State: paid. Entries in the ledger: -100.',
    'State: refunded. Entries in the ledger: -600, 600.',
    'State: rejected. Entries in the ledger: none.',
  ])
  expect(output).toContain('the books balance')
})
