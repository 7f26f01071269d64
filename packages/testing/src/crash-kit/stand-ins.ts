import { readRequestHead } from '@verdict/context'
import { Refusal } from '@verdict/participant'
import { cutReason, decodePayload, describeError, encodePayload, type Payload, reasonCodes } from '@verdict/protocol'
import { type DelegationRequest, type DelegationResult, httpOperation } from '@verdict/protocol/internal'
import type { Example } from './example.ts'

/** Returns the result of a delegated call from its stand-in. Never rejects. */
export async function callStandIn(
  standIns: Example['standIns'],
  delegation: DelegationRequest,
): Promise<DelegationResult> {
  const { called, args } = delegation
  const head = delegation.operation === httpOperation ? readRequestHead(Buffer.from(args)) : undefined
  const name = head === undefined ? delegation.operation : `${head.method} ${head.target.replace(/\?.*/, '')}`
  try {
    const standIn = standIns?.[called]?.[name]
    if (standIn === undefined) {
      const message = `The operation has called ${called}.${name}, which has no stand-in. Add one to the options of crashTest: standIns: { '${called}': { '${name}': () => … } }.`
      throw new Refusal(reasonCodes.unknownOperation, message)
    }
    const value = await standIn((head ? undefined : decodePayload(args, `The arguments of ${called}.${name}`)) as never)
    return { kind: 'value', value: head ? jsonResponse(value) : encodePayload(value, `The value of ${called}.${name}`) }
  } catch (error) {
    const { code, message, retryable, status } =
      error instanceof Refusal
        ? error
        : new Refusal(reasonCodes.operationFailed, `The stand-in for ${called}.${name} failed: ${describeError(error)}`)
    return { kind: 'refused', reason: cutReason({ code, message, retryable, ...(status && { status }) }) }
  }
}

function jsonResponse(value: unknown): Payload {
  const body = JSON.stringify(value ?? null)
  const head = `HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: ${Buffer.byteLength(body)}`
  return Buffer.from(`${head}\r\nConnection: close\r\n\r\n${body}`) as Uint8Array as Payload
}
