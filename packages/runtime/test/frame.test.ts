import { readFileSync } from 'node:fs'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { decodeFrame, encodeFrame, maxMessagesPerFrame } from '../src/nats/frame.ts'

const messages = fc.array(fc.uint8Array({ maxLength: 50 }), { minLength: 1, maxLength: 10 })
const frame = fc.record({ countedReply: fc.boolean(), messages })

test('a frame is decoded as it was encoded, at any offset of its memory', async () => {
  await fc.assert(
    fc.property(frame, fc.nat(9), (sent, offset) => {
      const encoded = encodeFrame(sent)
      const moved = new Uint8Array(encoded.length + 20)
      moved.set(encoded, offset)
      const read = decodeFrame(moved.subarray(offset, offset + encoded.length))
      expect(read?.countedReply).toBe(sent.countedReply)
      expect(read?.messages.map((message) => [...message])).toEqual(sent.messages.map((message) => [...message]))
    }),
  )
})

test('a truncated frame is invalid, or has the first messages only', async () => {
  await fc.assert(
    fc.property(frame, fc.nat(), (sent, position) => {
      const encoded = encodeFrame(sent)
      const read = decodeFrame(encoded.subarray(0, position % encoded.length))
      if (read !== undefined) expect(read.messages).toEqual(sent.messages.slice(0, read.messages.length).map(toBuffer))
    }),
  )
})

test('a changed frame is decoded to a frame of exactly these bytes, or is invalid', async () => {
  await fc.assert(
    fc.property(frame, fc.nat(), fc.nat(255), (sent, position, value) => {
      const changed = encodeFrame(sent)
      changed[position % changed.length] = value
      const read = decodeFrame(changed)
      if (read !== undefined) expect(encodeFrame(read)).toEqual(changed)
    }),
    { numRuns: 1000 },
  )
})

test('any bytes are decoded without an error', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
      const read = decodeFrame(bytes)
      if (read !== undefined) expect([...encodeFrame(read)]).toEqual([...bytes])
    }),
    { numRuns: 1000 },
  )
})

test('the number of messages in a frame is limited', () => {
  const empty = (length: number): Uint8Array[] => Array.from({ length }, () => new Uint8Array(0))
  const countedReply = false
  expect(decodeFrame(encodeFrame({ countedReply, messages: empty(maxMessagesPerFrame) }))).toBeDefined()
  expect(decodeFrame(encodeFrame({ countedReply, messages: empty(maxMessagesPerFrame + 1) }))).toBeUndefined()
})

function toBuffer(message: Uint8Array): Buffer {
  return Buffer.from(message)
}

const { frames } = JSON.parse(readFileSync(new URL('../../../docs/wire-vectors.json', import.meta.url), 'utf8'))

test('frames are encoded and decoded as in docs/wire-vectors.json', () => {
  for (const { hasNumberedReply, packets, hex } of frames) {
    const frame = {
      countedReply: hasNumberedReply,
      messages: packets.map((packet: string) => Buffer.from(packet, 'hex')),
    }
    expect(decodeFrame(Buffer.from(hex, 'hex'))).toEqual(frame)
    expect(Buffer.from(encodeFrame(frame)).toString('hex')).toBe(hex)
  }
})
