import { join } from 'node:path'
import { expect, test } from 'vitest'
import { maxRunsMs, outputs, runInProject } from '../harness/test-application.ts'

test("@UseTransaction makes Vendure's payment take effect once", { timeout: maxRunsMs }, async () => {
  const folder = import.meta.dirname
  const plan = { database: 'postgres', role: 'caller', folder, output: join(outputs, 'vendure-payment') } as const
  const { exitStatus, lines } = await runInProject(join(folder, 'payment-main.ts'), plan)
  expect(exitStatus, lines.join('\n')).toBe(0)
  const results = JSON.parse(lines.find((line) => line.startsWith('results '))?.slice('results '.length) ?? '')
  const [order] = results.clicks
  const decline = { errorCode: 'PAYMENT_DECLINED_ERROR', message: 'The payment was declined' }
  expect(order).toMatchObject({ state: 'PaymentSettled', payments: [{ state: 'Settled' }] })
  expect(results).toEqual({
    withoutKey: [expect.objectContaining({ message: expect.stringContaining('Idempotency-Key') })],
    clicks: [order, order],
    declines: [decline, decline],
    debits: 1,
  })
})
