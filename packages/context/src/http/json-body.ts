import zlib from 'node:zlib'

/** A compressed body that is larger is not read. A message has at most 512 KiB, and JSON shrinks far less. */
const maxOutputLength = 64 * 1024 * 1024

/** They are looked up when needed, because Node has zstd only since 22.15. */
const decoders: Readonly<Record<string, 'brotliDecompressSync' | 'zstdDecompressSync'>> = {
  br: 'brotliDecompressSync',
  zstd: 'zstdDecompressSync',
}

/**
 * Returns the text of a request's or response's JSON body. Undefined for another type, and for a status other than 2xx.
 * @throws if the body cannot be decompressed
 */
export function jsonTextOf(message: Buffer): string | undefined {
  const bodyAt = message.indexOf('\r\n\r\n') + 4
  const head = message.toString('latin1', 0, bodyAt).toLowerCase()
  if (head.startsWith('http/1.1 1')) return jsonTextOf(message.subarray(bodyAt)) // an interim response
  if (/^http\S+ [^2]/.test(head) || !/^content-type:.*json/m.test(head)) return undefined
  const body = /^transfer-encoding:/m.test(head) ? joinChunks(message, bodyAt) : message.subarray(bodyAt)
  const encoding = /^content-encoding: *(br|gzip|deflate|zstd)/m.exec(head)?.[1]
  return String(encoding ? zlib[decoders[encoding] ?? 'unzipSync'](body, { maxOutputLength }) : body)
}

function joinChunks(bytes: Buffer, from: number): Buffer {
  const chunks: Buffer[] = []
  for (let at = from; ; ) {
    const start = bytes.indexOf('\r\n', at) + 2
    const size = Number.parseInt(bytes.toString('latin1', at, start), 16)
    if (!(size > 0)) return Buffer.concat(chunks)
    chunks.push(bytes.subarray(start, start + size))
    at = start + size + 2
  }
}
