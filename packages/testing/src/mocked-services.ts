import type { IncomingMessage, RequestListener, ServerResponse } from 'node:http'
import { buffer } from 'node:stream/consumers'
import { declarations } from '@verdict/context'
import { defineParticipant, outside, Refusal, type Serving } from '@verdict/participant'
import { everyCaller } from '@verdict/participant/internal'
import { describeError, kindOf, reasonCodes } from '@verdict/protocol'
import { maxHttpBytes } from '@verdict/protocol/internal'
import { memoryResource } from './memory-resource.ts'

/** Headers that describe one connection, and that `fetch` or the server sets itself. */
const connectionHeaders: readonly string[] = ['host', 'connection', 'keep-alive', 'content-length', 'transfer-encoding']

/**
 * Returns the names in the option `mocked`.
 * @throws TypeError
 */
export function readMocked(mocked: unknown, participants: object): ReadonlySet<string> {
  if (!Array.isArray(mocked))
    throw new TypeError(`mocked is ${kindOf(mocked)}: expected a list of service names, such as ['stock'].`)
  const both = mocked.find((name) => Object.hasOwn(participants, name))
  if (both !== undefined) throw new TypeError(`${both} is in both participants and mocked. Remove it from one of them.`)
  return new Set(mocked)
}

/** Serves a stand-in that sends each request on as an ordinary one, which any HTTP mock or stub server can answer. */
export function serveMocked(name: string): Promise<Serving> {
  const server: RequestListener = (request, response) => {
    forward(name, request, response).catch((error: unknown) => {
      const what = `${request.method} ${request.url?.split('?')[0]}`
      const message = `${name} is mocked, but ${what} got no response. Add an HTTP mock for that request. The error was: ${describeError(Object(error).cause ?? error)}`
      response.destroy(new Refusal(reasonCodes.operationFailed, message))
    })
  }
  const http = { server, routes: ['* /*'] }
  return defineParticipant({ name, resource: memoryResource({}), http, callers: everyCaller }).serve()
}

async function forward(name: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
  const sent = await buffer(request)
  const headers = Object.entries(request.headers)
    .filter(([header]) => !connectionHeaders.includes(header))
    .map(([header, value]): [string, string] => [header, String(value)])
  const init = { method: request.method ?? 'GET', headers, body: sent.length > 0 ? sent : null }
  const answer = await outside(() => fetch(`${originOf(name, request)}${request.url}`, { ...init, redirect: 'manual' }))
  for (const [header, value] of answer.headers)
    if (!connectionHeaders.includes(header)) response.appendHeader(header, value)
  response.removeHeader('content-encoding') // `fetch` has decompressed the body
  response.statusCode = answer.status
  await copyBody(answer, response)
}

/** Stops reading above the limit, where the participant refuses the response as it refuses that of a real route. */
async function copyBody(answer: Response, response: ServerResponse): Promise<void> {
  const { body } = answer
  // The response of a replaced `fetch` may have no stream.
  const source = body?.[Symbol.asyncIterator] ? body : [Buffer.from(await answer.arrayBuffer())]
  const chunks: Uint8Array[] = []
  let length = 0
  for await (const chunk of source) {
    chunks.push(chunk)
    length += chunk.length
    // Leaving the loop waits for the stream to be cancelled, which never happens while a mock holds a clone of it.
    if (length > maxHttpBytes) return void response.end(Buffer.concat(chunks))
  }
  response.end(Buffer.concat(chunks))
}

/** A service may be declared under several origins. The `Host` header only chooses among those. */
function originOf(name: string, { headers }: IncomingMessage): string | undefined {
  const origins = declarations.services.filter(({ participant }) => participant === name).map(({ origin }) => origin)
  return origins.find((origin) => new URL(origin).host === headers.host) ?? origins[0]
}
