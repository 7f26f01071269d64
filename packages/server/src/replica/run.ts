import { once } from 'node:events'
import type { Server } from 'node:http'
import { onStopSignal } from '@verdict/admin'
import { loggableError } from '@verdict/protocol/internal'
import { processClock, withTimeLimit } from '@verdict/runtime/internal'
import type { Configuration } from './configuration.ts'
import { serveHealth } from './health.ts'
import { accessOf, openReplicaStore, type ReplicaContext, RunningReplica } from './running-replica.ts'

/** How long a graceful stop may take. After it the process exits, so that it can be restarted. */
const maxReplicaStopMs = 10_000

/** How long writing the last log lines may take. Their reader may hang. */
const maxFlushMs = 1_000

/**
 * Starts the replica, and returns once it serves. The process exits on a signal, or when the replica has failed.
 * @throws ConfigurationError, ManifestError, and errors of store and health endpoints
 */
export async function runReplica(settings: Configuration, context: ReplicaContext): Promise<void> {
  const store = await openReplicaStore(settings)
  let replica: RunningReplica | undefined
  stopOnSignal(context, () => replica?.stop() ?? store.store.close(), maxReplicaStopMs)
  const health = serveHealth(() => replica?.state ?? { phase: 'starting' })
  await listen(health, settings)
  const started = Promise.withResolvers<void>()
  let isServing = false
  // A failed replica needs a new process. The supervisor of this one starts it.
  const onFailed = (error: Error): void => (isServing ? void end(context, 1) : started.reject(error))
  replica = new RunningReplica(settings, context, accessOf(settings), onFailed, store)
  await Promise.race([replica.started, started.promise])
  if (replica.state.phase !== 'serving') return
  isServing = true
  context.log.info({ group: store.identity.group, id: store.identity.replica, address: health.address() }, 'serving')
}

/** The first signal stops gracefully, within `maxStopMs`. A second one exits at once. */
export function stopOnSignal(context: ReplicaContext, stop: () => Promise<void>, maxStopMs: number): void {
  const { log } = context
  const stopAndEnd = async (signal: NodeJS.Signals): Promise<void> => {
    log.info({ signal }, 'stopping')
    const timer = setTimeout(() => {
      log.error({ maxStopMs }, 'shutdown timed out')
      process.exit(1)
    }, maxStopMs).unref()
    let code = 0
    try {
      await stop()
      log.info('stopped')
    } catch (err) {
      log.error({ err: loggableError(err) }, 'could not stop gracefully')
      code = 1
    }
    clearTimeout(timer) // telemetry has its own time limit, and does not change the exit code
    await end(context, code)
  }
  onStopSignal(['SIGTERM', 'SIGINT'], (signal) => void stopAndEnd(signal))
}

/**
 * Exits once telemetry and log are written. If the reader of stdout is gone, `process.exit` would repeat the write of
 * remaining log lines for ever; flushing before detects that.
 */
async function end({ log, telemetry }: ReplicaContext, code: number): Promise<void> {
  await telemetry.stop()
  const written = new Promise((resolve) => {
    log.flush(resolve)
  })
  await withTimeLimit(processClock, maxFlushMs, () => written)
  process.exit(code)
}

/** The health endpoints cannot listen on their port. */
class ListenError extends Error {
  override readonly name = 'ListenError'
  readonly code = 'cannot-listen'
}

export async function listen(health: Server, { httpHost, httpPort }: Configuration): Promise<void> {
  // Without a host Node listens on every address, or on IPv4 alone if the system has no IPv6.
  health.listen(httpPort, httpHost === '::' ? undefined : httpHost)
  try {
    await once(health, 'listening')
  } catch (cause) {
    throw new ListenError(
      `The health endpoints cannot listen on port ${httpPort} of ${httpHost}: ${String(cause)}. Stop the process that uses the port, ` +
        'or choose another address with VERDICT_HTTP_PORT and VERDICT_HTTP_HOST.',
      { cause },
    )
  }
}
