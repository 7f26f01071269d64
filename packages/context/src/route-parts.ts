// A route also serves requests without a transaction. There, each of its statements commits alone, and `verdict.join`
// begins a transaction. A database uses these parts of a called route to give it the same behaviour.
import { AsyncLocalStorage } from 'node:async_hooks'
import { sharedValue } from '@verdict/protocol/internal'
import { currentContext } from './current.ts'
import type { OperationScope } from './scopes.ts'

/** The callback of a `verdict.join` in a called route. */
export interface JoinedPart {
  readonly route: OperationScope
  /** Work that `join` awaits after its callback. It must not reject. */
  readonly atEnd: (() => Promise<void>)[]
  hasEnded: boolean
}

const joinedParts: AsyncLocalStorage<JoinedPart> = sharedValue('joined parts of routes', () => new AsyncLocalStorage())

/** The operation whose route has started the running code. Such code can go on after the response. */
const routes: AsyncLocalStorage<OperationScope | undefined> = sharedValue('routes', () => new AsyncLocalStorage())

/** Starts the route of the running operation, and marks its code, which excludes the hook `around`. */
export function runRoute<T>(start: () => T): T {
  return routes.run(currentContext().operation, start)
}

/**
 * Returns the part of a called route to which the running code belongs: a `JoinedPart`, or `'plain'` outside of any.
 * Returns undefined for other code, including the hook `around`.
 */
export function currentRoutePart(): JoinedPart | 'plain' | undefined {
  const route = currentRoute()
  if (route === undefined) return undefined
  const part = joinedParts.getStore()
  return part?.route === route && !part.hasEnded ? part : 'plain'
}

/** Runs the callback of `verdict.join` inside a transaction. A nested one belongs to the outer part. */
export async function runJoined<T>(work: () => Promise<T> | T): Promise<T> {
  const route = currentRoute()
  if (route === undefined || currentRoutePart() !== 'plain') return await work()
  const part: JoinedPart = { route, atEnd: [], hasEnded: false }
  try {
    // The `await` starts a lazy query that the callback returns, so that it belongs to the part.
    return await joinedParts.run(part, async () => await work())
  } finally {
    part.hasEnded = true
    for (const finish of part.atEnd) await finish()
  }
}

function currentRoute(): OperationScope | undefined {
  const { kind, operation } = currentContext()
  if (kind !== 'operation') return undefined
  return operation.response?.writableEnded === false || routes.getStore() === operation ? operation : undefined
}
