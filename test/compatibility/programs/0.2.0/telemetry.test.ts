import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startProgram } from '../surroundings.ts'

test('a service sends what the variables of OpenTelemetry ask for, under the names that dashboards know', async () => {
  const environment = { OTEL_TRACES_EXPORTER: 'console', OTEL_METRICS_EXPORTER: 'console', OTEL_SERVICE_NAME: 'till' }
  const running = await startProgram(join(import.meta.dirname, 'measured.ts'), environment, /^sent$/)
  const sent = running.lines.join('\n')
  for (const span of ['transaction', 'hold', 'payments/add', 'coordinator/commit'])
    expect(sent).toContain(`name: '${span}'`)
  for (const metric of ['verdict.client.transaction.duration', 'rpc.server.call.duration', 'verdict.participant.votes'])
    expect(sent).toContain(`name: '${metric}'`)
  expect(sent).toMatch(/service\.name.*till/)
  expect(sent).toMatch(/shop.*north/)
})
