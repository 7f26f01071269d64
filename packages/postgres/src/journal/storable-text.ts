// A database that is not UTF8 lacks most characters. Verdict's records must not fail because of the text that they
// quote: a refusal that cannot be stored would run its deferred call again.
import type { Reason, TraceContext } from '@verdict/protocol'
import { storableReason } from '@verdict/sql'
import { sqlStates } from '../connection/error-reason.ts'
import { sqlState } from '../connection/server-error.ts'

const notAscii = /[^ -~]/gu

/**
 * Stores a reason as JSON. If the encoding of the database lacks one of its characters, it is stored in ASCII.
 * @param store sends one statement outside of transactions
 */
export async function storeReason<T>(reason: Reason, store: (json: string) => Promise<T>): Promise<T> {
  const json = storableReason(reason)
  try {
    return await store(json)
  } catch (error) {
    if (sqlState(error) !== sqlStates.untranslatableCharacter) throw error
    return await store(json.replaceAll(notAscii, '?'))
  }
}

/** A trace as JSON. A `tracestate` comes from a request, and is left out unless it is ASCII, as W3C requires. */
export function storableTrace(trace: TraceContext | null | undefined): string | null {
  if (!trace) return null
  const { tracestate = '', ...others } = trace
  return JSON.stringify(tracestate.search(notAscii) < 0 ? trace : others)
}
