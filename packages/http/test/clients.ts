import { createHash } from 'node:crypto'
import { once } from 'node:events'
import http, { type IncomingMessage } from 'node:http'
import https from 'node:https'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { setImmediate } from 'node:timers/promises'
import { gzipSync } from 'node:zlib'
import axios from 'axios'
import * as undici from 'undici'
import { bytesOf, type Case, piecesOf } from './generated-requests.ts'

/** What a caller sees of a response. */
export interface Received {
  readonly status: number | undefined
  readonly headers: Readonly<Record<string, unknown>>
  readonly body: string
}

export function digest(bytes: Uint8Array): string {
  return `${bytes.length} bytes, ${createHash('sha1').update(bytes).digest('hex')}`
}

/**
 * Sends the request of a case with its client. `fetch` and axios follow redirects and decompress, and the other two do
 * not.
 */
export async function sendCase(url: string, one: Case): Promise<Received> {
  const { method, client } = one
  const headers = {
    ...one.headers,
    ...(one.body === 'json' && { 'content-type': 'application/json' }),
    ...(one.body === 'gzip' && { 'content-encoding': 'gzip' }),
    ...(one.expect !== undefined && { expect: one.expect }),
  }
  const body = bodyOf(one)
  const controller = new AbortController()
  const options = { method, ...(one.discard === 'abort' && { signal: controller.signal }) }
  const read = async (status: number | undefined, all: object, stream: Readable | ReadableStream | null) => {
    if (one.readsLate) await setImmediate()
    if (one.discard !== undefined) {
      await discardBody(stream, one.discard, controller)
      return { status, headers: { ...all }, body: 'discarded' }
    }
    return { status, headers: { ...all }, body: digest(await buffer(stream ?? Readable.from([]))) }
  }
  if (client === 'fetch') {
    const list = Object.entries(headers).flatMap(([name, values]) => [values].flat().map((value) => [name, value]))
    const response = await fetch(url, { ...options, headers: list, body, duplex: 'half' } as RequestInit)
    const all = { ...Object.fromEntries(response.headers), cookies: response.headers.getSetCookie() }
    return read(response.status, all, response.body)
  }
  if (client === 'undici') {
    const response = await undici.request(url, { ...options, headers, body: body as Readable | null })
    return read(response.statusCode, response.headers, response.body)
  }
  if (client === 'axios') {
    const raw = { responseType: 'stream', validateStatus: null, proxy: false } as const
    const response = await axios.request<Readable>({ url, ...options, headers, data: body ?? undefined, ...raw })
    return read(response.status, response.headers, response.data)
  }
  const request = (one.isSecure ? https : http).request(url, { ...options, headers })
  if (one.discard === 'abort') request.on('error', () => undefined)
  const responded = once(request, 'response')
  const write = (): unknown => (body instanceof Readable ? body.pipe(request) : request.end(body))
  if (one.expect === undefined) write()
  else request.once('continue', write)
  const response: IncomingMessage = (await responded)[0]
  return read(response.statusCode, { ...response.headers, message: response.statusMessage }, response)
}

/** Only undici's bodies have `dump`, so the other clients cancel instead. */
async function discardBody(
  body: Readable | ReadableStream | null,
  way: Case['discard'],
  controller: AbortController,
): Promise<void> {
  if (body instanceof Readable) body.on('error', () => undefined)
  if (way === 'abort') controller.abort()
  else if (!(body instanceof Readable)) await body?.cancel()
  else if (way === 'dump' && 'dump' in body) await (body as undici.Dispatcher.ResponseData['body']).dump()
  else body.destroy()
}

function bodyOf({ body, bodyBytes, client }: Case): Buffer | string | Readable | object | null {
  const bytes = bytesOf(bodyBytes)
  if (body === 'empty') return null
  if (body === 'json') return JSON.stringify({ text: 'ü'.repeat(bodyBytes / 2) })
  if (body === 'gzip') return gzipSync(bytes, { level: 0 })
  if (body === 'chunked') return Readable.from(piecesOf(bytes))
  if (body === 'streamed') return Readable.from(slowly(piecesOf(bytes)))
  if (body === 'binary' || client === 'node') return bytes
  const form = client === 'undici' ? new undici.FormData() : new FormData()
  form.append('name', 'grüße')
  form.append('file', new Blob([bytes]), 'data.bin')
  return form
}

export async function* slowly(pieces: readonly Buffer[]): AsyncGenerator<Buffer> {
  for (const piece of pieces) yield await setImmediate(piece)
}
