import { describe, test } from 'vitest'
import { type NatsServer, startBroker, startNats, whyNoNatsServer } from './nats.ts'

/**
 * Defines tests that the real server and the small broker must both pass. `body` is called for each, with a function
 * that starts it. If the real server is not available, a skipped test gives the reason.
 */
export function describeBrokers(name: string, body: (start: () => Promise<NatsServer>) => void): void {
  const isForeign = Boolean(process.env['NATS_URL'])
  const missing = isForeign ? undefined : whyNoNatsServer()
  describe(`${name}: nats-server`, () => {
    if (missing === undefined) body(isForeign ? startNats : () => startBroker('nats-server'))
    else test.skip(missing)
  })
  describe(`${name}: the small broker`, () => body(() => startBroker('own')))
}
