import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import {
  type Call,
  type CallResult,
  decodePacket,
  digestOf,
  encodePacket,
  type ListedBranch,
  type Message,
  maxParticipantNameLength,
  sealList,
  type TransactionId,
} from '../src/index.ts'
import { encodeLocalPacket, localOperation, localPacketBytes } from '../src/internal.ts'
import { LocalPacket } from '../src/wire/local-packet.ts'
import { ids, tokens } from './arbitrary.ts'

const [id] = await fc.sample(ids, { numRuns: 1 })
const [token] = await fc.sample(tokens(), { numRuns: 1 })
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

function onePhase(fields?: object): Message {
  const once = `${id?.slice(0, -21)}o${id?.slice(-20)}` as TransactionId
  const branch: object = { kind: 'called', participant: 'p'.repeat(maxParticipantNameLength), instance: token, token }
  const list = sealList([{ ...branch, calls: 1 } as ListedBranch])
  return {
    type: 'alone',
    id: once,
    list,
    digest: digestOf(once, list),
    leftMs: 1,
    again: false,
    trace,
    ...fields,
  } as Message
}

function decided(answer: object): Message {
  const fields: object = { id, digest: digestOf(id as TransactionId, []), instance: token, answer }
  return { type: 'loneDecided', ...fields } as Message
}

const small: readonly Message[] = [
  call(),
  result(bytes),
  onePhase(),
  decided({ kind: 'committed', took: { runMs: 0, commitMs: 1 } }),
]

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
  const calls = [{ args: large }, { metadata: large }].map(call)
  const commits = [
    onePhase({ lastCall: { name: 'send', args: large } }),
    decided({ kind: 'committed', results: [large] }),
    decided({ kind: 'aborted', reason: { code: 'no', message: '€'.repeat(1_000), retryable: false } }),
  ]
  for (const message of [...calls, result(large), ...commits])
    expect(encodeLocalPacket({ request: 1, message })).toEqual(encodePacket({ request: 1, message }))
})

test('an invalid local message is rejected by its receiver', () => {
  const local = encodeLocalPacket({ request: 1, message: call({ n: 0 }) })
  expect(() => decodePacket(local)).toThrow('at n stands 0')
})
