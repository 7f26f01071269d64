import { startService } from '@verdict/service'
import { expect, test } from 'vitest'
import { startNats } from '../../../infra/servers/nats.ts'
import { collectWarnings } from '../../../infra/test-runner/warnings.ts'

/** Longer than a start waits for NATS, and than NATS waits for a login. */
const blockedMs = 3_500

test('a start with a blocked event loop does not report that NATS is unreachable', async () => {
  await using nats = await startNats()
  using warnings = collectWarnings()
  const starting = startService({ name: 'orders', servers: nats.url, signals: [], connectAtStart: false })
  await new Promise((resolve) => setImmediate(resolve))
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, blockedMs)
  await using _ = await starting
  expect(warnings.messages).toEqual([])
})
