import { Refusal } from '@verdict/participant'
import { cutReason, decodePayload, encodePayload, type Payload } from '@verdict/protocol'
import { type DelegationRequest, type DelegationResult, httpOperation } from '@verdict/protocol/internal'
import type { Example } from '../../packages/testing/src/crash-kit/example.ts'
import { callStandIn, refusalAt, refuseMissing, standInName } from '../../packages/testing/src/crash-kit/stand-ins.ts'

/** Returns the result of a delegated call from its stand-in. */
export async function answerDelegation(
  example: Pick<Example, 'standIns'>,
  refusing: string | undefined,
  { called, operation, args }: DelegationRequest,
): Promise<DelegationResult> {
  const name = standInName({ name: operation, args })
  const isRequest = operation === httpOperation
  try {
    const missing = refuseMissing(example, called, name)
    if (missing !== undefined) throw missing
    const input = isRequest ? undefined : decodePayload(args, `The arguments of ${called}.${name}`)
    const value = await callStandIn(
      { ...example, refuses: (service) => (refusing === undefined ? undefined : refusalAt({ refusing }, service)) },
      called,
      name,
      input,
    )
    return {
      kind: 'value',
      value: isRequest ? jsonResponse(value) : encodePayload(value, `The value of ${called}.${name}`),
    }
  } catch (error) {
    if (!(error instanceof Refusal)) throw error
    const { code, message, retryable, status } = error
    return { kind: 'refused', reason: cutReason({ code, message, retryable, ...(status && { status }) }) }
  }
}

function jsonResponse(value: unknown): Payload {
  const body = JSON.stringify(value ?? null)
  const head = `HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`
  return Buffer.from(`${head}\r\nConnection: close\r\n\r\n${body}`) as Uint8Array as Payload
}
