import { brotliDecompressSync, unzipSync, zstdDecompressSync } from 'node:zlib'
import { splitMessage } from './message-bytes.ts'

/** A compressed body that is larger is not read. A message has at most 512 KiB, and JSON shrinks far less. */
const maxOutputLength = 64 * 1024 * 1024

type Decode = (body: Buffer, options: { readonly maxOutputLength: number }) => Buffer

const decoders: Readonly<Record<string, Decode>> = { br: brotliDecompressSync, zstd: zstdDecompressSync }

/**
 * Returns the JSON body of a request or response. Undefined for another type, and for a status other than 2xx.
 * @throws if the body cannot be decompressed
 */
export function jsonBodyOf(message: Buffer): Buffer | undefined {
  const { head, body: sent } = splitMessage(message)
  if (/^http\S+ [^2]/i.test(head) || !/^content-type:.*json/im.test(head)) return undefined
  const body = /^transfer-encoding:/im.test(head) ? joinChunks(sent) : sent
  const encoding = /^content-encoding: *(br|gzip|deflate|zstd)/im.exec(head)?.[1]?.toLowerCase()
  return encoding ? (decoders[encoding] ?? unzipSync)(body, { maxOutputLength }) : body
}

function joinChunks(bytes: Buffer): Buffer {
  const chunks: Buffer[] = []
  for (let at = 0; ;) {
    const start = bytes.indexOf('\r\n', at) + 2
    const size = Number.parseInt(bytes.toString('latin1', at, start), 16)
    if (!(size > 0)) return Buffer.concat(chunks)
    chunks.push(bytes.subarray(start, start + size))
    at = start + size + 2
  }
}
