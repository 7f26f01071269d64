import { expect, test } from 'vitest'
import { runPayoutExample } from './payout-example.ts'

test('each payout ends exactly once, although both services are killed', { timeout: 200_000 }, async () => {
  const output = await runPayoutExample(6)
  const interrupted = output.match(/(?<=Killed )\w+(?= with SIGKILL\. Unfinished payouts: [1-9])/g)
  expect(new Set(interrupted)).toEqual(new Set(['payouts', 'ledger']))
  expect(output).toContain('Audit of 63 payouts: 37 paid, 13 refunded, 13 rejected.')
  expect(output).toContain('the books balance')
})
