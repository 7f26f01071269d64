import { expect, test } from 'vitest'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'
import { ClientMetrics } from '../../../packages/client/src/telemetry/metrics.ts'
import { emitWarning, warnOnce } from '../../../packages/protocol/src/warning.ts'
import { Recorded } from './recorded.ts'

test('the metric counts each occurrence of a risky warning once, however many clients the process has', async () => {
  using recorded = new Recorded({ spans: false })
  using warnings = collectWarnings()
  for (const countsResults of [true, false]) new ClientMetrics(countsResults).requestOpened()
  const countOf = async (code: string): Promise<unknown> =>
    (await recorded.points('verdict.warnings')).find(({ attributes }) => attributes['verdict.warning'] === code)?.value
  const before = await countOf('VERDICT_TABLES_LOST')

  for (const _ of ['first', 'second']) warnOnce('A repeated case.', { code: 'VERDICT_TABLES_LOST' })
  emitWarning('Another case.', { code: 'VERDICT_TABLES_LOST' })
  emitWarning('No risk to data.', { code: 'VERDICT_NATS' })

  expect(warnings.messages).toHaveLength(3)
  expect(await countOf('VERDICT_TABLES_LOST')).toBe(Number(before) + 3)
  expect(await countOf('VERDICT_NATS')).toBeUndefined()
})
