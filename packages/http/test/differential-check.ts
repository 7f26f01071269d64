// The oracle of differential.integration.test.ts.
import { type Reason, reasonCodes } from '@verdict/protocol'
import { maxHttpBytes } from '@verdict/protocol/internal'
import { expect } from 'vitest'
import type { Received } from './clients.ts'
import type { Case } from './generated-requests.ts'

/** A request as its route has seen it, and how the route has ended. */
export interface Visit {
  readonly service: string
  readonly isFromNetwork: boolean
  readonly saw: { readonly method: string | undefined; readonly [name: string]: unknown }
  status: number | 'destroyed'
}

/** What the caller and the routes have seen of one request. */
export interface Exchange {
  readonly response: Received | 'failed'
  readonly visits: readonly Visit[]
}

/** A request in a transaction. */
export interface TransactionRun {
  /** Undefined if the callback has not run. */
  readonly exchange: Exchange | undefined
  /** Undefined if the transaction has committed. */
  readonly reason: Pick<Reason, 'code' | 'message'> | undefined
  /** How many writes have committed in each service that has a database. */
  readonly writes: ReadonlyMap<string, number>
}

/** Rule H2, and a route without a complete response. */
function forbidsCommit({ service, saw, status }: Visit): boolean {
  if (service === 'undeclared') return false
  return status === 'destroyed' || status >= (saw.method === 'GET' || saw.method === 'HEAD' ? 500 : 400)
}

/** Rule H4: such a request would outlive an abort. */
function writesElsewhere({ service, saw }: Visit): boolean {
  return service === 'undeclared' && !['GET', 'HEAD', 'OPTIONS'].includes(String(saw.method))
}

/** Rule H2: after a redirect of a write, only 303 and the same write at a declared service may commit. */
function losesWrite([first, second]: readonly Visit[]): boolean {
  if (first === undefined || ['GET', 'HEAD', 'OPTIONS'].includes(String(first.saw.method))) return false
  if (first.status === 301 || first.status === 302) return true
  return (first.status === 307 || first.status === 308) && second === undefined
}

/** The abort must be due to the failed route, because a hang or an unexpected error would abort the transaction too. */
function reasonFor({ status }: Visit): object {
  const code = status === 'destroyed' || status >= 500 ? reasonCodes.operationFailed : `http-${status}`
  const cause = status === 'destroyed' ? 'closed the connection' : `${status}, so the transaction was rolled back`
  return { code, message: expect.stringContaining(cause) }
}

/**
 * Asserts that a request in a transaction has the result that it had on the network, and returns its kind of outcome.
 * @param about names the case in a failure
 */
export function checkRun(
  { bodyBytes, replyBytes }: Pick<Case, 'bodyBytes' | 'replyBytes'>,
  expected: Exchange,
  { exchange: actual, reason, writes }: TransactionRun,
  about: string,
): string {
  const declared = actual?.visits.filter(({ service }) => service !== 'undeclared') ?? []
  expect(
    declared.filter((visit) => visit.isFromNetwork),
    about,
  ).toEqual([])
  expect(actual?.visits.filter(writesElsewhere) ?? [], about).toEqual([])
  for (const [name, count] of writes)
    expect(count, about).toBe(reason === undefined ? declared.filter(({ service }) => service === name).length : 0)
  const [, tooLarge] = /(request|response) to .* has more than \d+ bytes/.exec(reason?.message ?? '') ?? []
  if (tooLarge !== undefined) {
    const bytes = tooLarge === 'request' ? bodyBytes : replyBytes
    expect(bytes, about).toBeGreaterThan(maxHttpBytes - 8_000) // the headers count too
    expect(actual?.response, about).toBe('failed')
    return `${tooLarge} too large`
  }
  const seen = (all: readonly Visit[] = []) => all.map(({ service, saw, status }) => ({ service, saw, status }))
  if (expected.visits.some(writesElsewhere)) {
    expect(seen(actual?.visits), about).toEqual(seen(expected.visits.filter((visit) => !writesElsewhere(visit))))
    expect(actual?.response, about).toBe('failed')
    expect(reason?.message ?? 'committed', about).toContain('its origin is not declared')
    return 'write to an undeclared origin'
  }
  expect(seen(actual?.visits), about).toEqual(seen(expected.visits))
  expect(actual?.response, about).toEqual(expected.response)
  const failed = expected.visits.find(forbidsCommit)
  if (failed === undefined && losesWrite(expected.visits)) {
    expect(reason?.message ?? 'committed', about).toMatch(
      /redirected .* with 30[1278].* its work (is not|may not be) done/,
    )
    return 'redirect of a write'
  }
  expect(reason && { code: reason.code, message: reason.message }, about).toEqual(failed && reasonFor(failed))
  if (reason === undefined) return expected.visits.length > 1 ? 'committed after a redirect' : 'committed'
  return expected.response === 'failed' ? 'no response' : 'error status'
}
