import fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Call, type CallResult, decodePacket, encodePacket, type Message } from '../src/index.ts'
import { encodeLocalPacket, localOperation, localPacketBytes } from '../src/internal.ts'
import { LocalPacket } from '../src/wire/local-packet.ts'
import { ids, tokens } from './arbitrary.ts'

const [id] = fc.sample(ids, 1)
const [token] = fc.sample(tokens(), 1)
const bytes = Buffer.alloc(64, 1)
const large = new Uint8Array(5_000)
const trace = { traceparent: `00-${'a'.repeat(32)}-${'b'.repeat(16)}-01`, tracestate: '€'.repeat(512) }

function call(fields?: object): Call {
  const usual: object = { id, nonce: token, n: 1, operation: localOperation, args: bytes, leftMs: 1, trace }
  return { type: 'call', ...usual, ...fields } as Call
}

function result(value: Uint8Array): CallResult {
  const fields: object = { id, n: 1, instance: token, token, result: { kind: 'value', value } }
  return { type: 'result', ...fields } as CallResult
}

function objectsIn(value: unknown): unknown[] {
  if (value instanceof Uint8Array) return [value.buffer]
  return typeof value === 'object' && value !== null ? [value, ...Object.values(value).flatMap(objectsIn)] : []
}

const small: readonly Message[] = [call(), call({ strictHttp: { allow: [] } }), result(bytes)]

test.each(small)('a copied $type equals a decoded one, and shares no object', (message) => {
  const local = encodeLocalPacket({ request: 7, message })
  const encoded = encodePacket({ request: 7, message })
  expect(local).toBeInstanceOf(LocalPacket)
  expect(decodePacket(local)).toEqual(decodePacket(encoded))
  expect(objectsIn(decodePacket(local)).filter((one) => objectsIn(message).includes(one))).toEqual([])
  expect(local.length).toBe(localPacketBytes)
  expect(encoded.length).toBeLessThan(localPacketBytes)
})

test('a local message that may be large is encoded, so that size limits apply', () => {
  const calls = [{ args: large }, { metadata: large }, { strictHttp: { allow: ['http://localhost'] } }].map(call)
  for (const message of [...calls, result(large)])
    expect(encodeLocalPacket({ request: 1, message })).toEqual(encodePacket({ request: 1, message }))
})

test('an invalid local message is rejected by its receiver', () => {
  const local = encodeLocalPacket({ request: 1, message: call({ n: 0 }) })
  expect(() => decodePacket(local)).toThrow('at n stands 0')
})
