import { once } from 'node:events'
import { connect } from 'verdict'
import { envOf } from 'verdict/runtime'
import type { Log } from 'verdict/telemetry'
import { z } from 'zod'
import { serveHttp } from './http.ts'

const environment = z.object({
  NATS_URL: z.string().default('nats://127.0.0.1:4222'),
  GROUP: z.string().default('main'),
  HTTP_HOST: z.string().default('127.0.0.1'),
  /** With 0 the system chooses a port, which is logged. */
  HTTP_PORT: z.coerce.number().int().min(0).max(65_535).default(8080),
  /** Whether the shop has the service `loyalty`. */
  HAS_LOYALTY: z.stringbool().default(false),
})

/** Serves until a signal arrives, then completes the requests that have begun. */
export async function serve(log: Log): Promise<void> {
  const settings = environment.parse(envOf(process.env))
  await using verdict = await connect({ servers: settings.NATS_URL, owner: 'checkout', group: settings.GROUP })
  const server = serveHttp(verdict, log, { hasLoyalty: settings.HAS_LOYALTY })
  server.listen(settings.HTTP_PORT, settings.HTTP_HOST)
  await once(server, 'listening')
  log.info({ address: server.address() }, 'serving')

  await Promise.race([once(process, 'SIGTERM'), once(process, 'SIGINT')])
  log.info('draining')
  server.close()
  await once(server, 'close')
}
