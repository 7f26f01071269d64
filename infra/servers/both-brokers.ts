import { describe, test } from 'vitest'
import { type NatsServer, startBroker, startNats, whyNoNatsServer } from './nats.ts'

/**
 * Describes what the real server and the small broker both have to keep: `body` is called for each, with the function that starts it. Where
 * the real one cannot be had, a skipped test says why.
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
