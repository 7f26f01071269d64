import { describe, expect, test } from 'vitest'
import { splitMessage, WrittenBytes } from '../src/http/message-bytes.ts'

/** Writes the chunks, and counts the buffers that have held the bytes. */
function countBuffers(chunks: readonly Buffer[]): number {
  const written = new WrittenBytes()
  const buffers = new Set<ArrayBufferLike>()
  for (const chunk of chunks) {
    written.append(chunk)
    buffers.add(written.bytes.buffer)
  }
  expect(written.bytes.equals(Buffer.concat(chunks))).toBe(true)
  return buffers.size
}

describe('the bytes that are written to a socket', () => {
  test('take one buffer for a large body and the end of its chunks', () => {
    expect(countBuffers([Buffer.alloc(400_000, 'a'), Buffer.from('\r\n'), Buffer.from('0\r\n\r\n')])).toBe(1)
  })

  test('take few buffers if they arrive in many chunks', () => {
    expect(countBuffers(Array.from({ length: 4_000 }, (_, index) => Buffer.alloc(100, index)))).toBeLessThan(15)
  })
})

test.each([
  ['', 'HTTP/1.1 200 OK\r\n\r\n', 'HTTP/1.1 500 in the body\r\n\r\n'],
  ['HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\n', 'HTTP/1.1 409 Conflict\r\n\r\n', '{}'],
  ['', 'HTTP/1.1 102 Processing\r\n\r\n', ''],
  ['', 'POST / HTTP/1.1\r\nContent-Length: 2\r\n\r\n', '{}'],
])('a message is split after its final headers: %j %j %j', (interim, head, body) => {
  expect(splitMessage(Buffer.from(interim + head + body))).toEqual({ head, body: Buffer.from(body) })
})
