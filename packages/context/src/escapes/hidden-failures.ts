// GraphQL, JSON-RPC and batches of tRPC report a failure with a status of success, so the half-done work commits.

import { currentUnit, runsInSnapshot } from '../current.ts'
import { jsonBodyOf } from '../http/json-body.ts'
import { callSiteOf } from './call-sites.ts'
import { callsOnlyReads, soundsLikeRead } from './protocols.ts'
import { checkAtEnd, reportEscape } from './report.ts'
import { currentTrail } from './trails.ts'

/** Returns a function that reports a failure in a response if the transaction commits. It throws for a broken body. */
export function watchResponse(participant: string): (request: Buffer, response: Uint8Array) => void {
  const unit = runsInSnapshot() ? undefined : currentUnit()
  const trail = currentTrail()
  return (request, response) => {
    if (unit === undefined || !mayWrite(request.toString('latin1'))) return
    if (![JSON.parse(jsonBodyOf(Buffer.from(response))?.toString() ?? 'null')].flat().some(hasFailure)) return
    checkAtEnd(unit, () => {
      if (unit.outcome !== 'committed') return
      const { lines, packages } = callSiteOf(trail)
      reportEscape(
        `A transaction committed although ${participant} reported an error in the body of its response to the request at ${lines || 'an unknown line'}. Anything that it wrote before the error has committed too. Throw if the response has an error, or let the handler throw inside verdict.join.`,
        [...packages, participant],
      )
    })
  }
}

/** GraphQL, JSON-RPC and searches send their reads by POST too. */
function mayWrite(request: string): boolean {
  if (/^(?:GET|HEAD|OPTIONS|QUERY) /.test(request) || callsOnlyReads(request)) return false
  if (/"query"\s*:/.test(request)) return /mutation\b/.test(request)
  return !soundsLikeRead(/^POST [^ ?]*\/([^ ?,]*)[ ?]/.exec(request)?.[1] ?? '')
}

/** The payload of each GraphQL mutation may have its own errors. */
function hasFailure(body: unknown): boolean {
  const { data } = Object(body)
  return [body, ...(Array.isArray(data) ? [] : Object.values(Object(data)))].some(isFailure)
}

function isFailure(value: unknown): boolean {
  const { errors, userErrors, error, success, ok, status }: Readonly<Record<string, unknown>> = Object(value)
  if (success === true || ok === true) return false
  const hasError = [errors, userErrors, error].some((one) => one === true || Object.keys(Object(one)).length > 0)
  return hasError || success === false || ok === false || status === 'error' || status === 'fail'
}
