import type { Server } from 'node:http'
import { scheduler } from 'node:timers/promises'
import { HttpAdapterHost, type ModuleRef } from '@nestjs/core'
import { Refusal } from '@verdict/participant'

/** Between the start of the participant and `app.listen`, only the remaining `onApplicationBootstrap` hooks run. */
const maxListenWaitMs = 2_000

const unreferenced: object = { ref: false }

/** Returns the application's server. An application context or a microservice has none. */
export function serverOf(moduleRef: ModuleRef): Server | undefined {
  return moduleRef.get(HttpAdapterHost, { strict: false }).httpAdapter?.getHttpServer()
}

/**
 * Calls `listener` when `app.close()` begins, and waits for it. No lifecycle hook is early enough, because
 * `onModuleDestroy` of the application's own providers may run first. Older versions of Nest never call `beforeClose`.
 */
export function beforeClose(moduleRef: ModuleRef, listener: () => Promise<void>): void {
  const adapter: { beforeClose?: () => unknown } | undefined = moduleRef.get(HttpAdapterHost, {
    strict: false,
  }).httpAdapter
  if (!adapter) return
  const original = adapter.beforeClose?.bind(adapter)
  adapter.beforeClose = async () => {
    await listener()
    return original?.()
  }
}

/**
 * Returns a function that waits until the server has begun to listen. The participant starts earlier, when Fastify has
 * no routes yet and providers may not be initialized, so a request could get a wrong 404. The function rejects with a
 * retryable refusal if the wait is too long.
 */
export function whenListening(server: Server | undefined): () => Promise<void> {
  let hasListened = server?.listening ?? true
  const listening = Promise.withResolvers<void>()
  server?.once('listening', () => {
    hasListened = true
    listening.resolve()
  })
  return async () => {
    if (!hasListened) await Promise.race([listening.promise, scheduler.wait(maxListenWaitMs, unreferenced)])
    if (hasListened) return
    const message = 'The NestJS application is still starting. Its routes take part in transactions after app.listen().'
    throw new Refusal('unreachable', message, true)
  }
}
