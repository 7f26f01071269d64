import type { ClientRequest } from 'node:http'

/**
 * Returns the value of a header, from any form in which undici and `node:http2` take or announce headers: an object,
 * pairs, a flat list of names and values, or the header lines.
 * @param name in lower case
 */
export function headerIn(headers: unknown, name: string): string | undefined {
  const list = flatten(headers)
  const at = list.findIndex((one, index) => index % 2 === 0 && String(one).toLowerCase() === name)
  return at < 0 ? undefined : String(list[at + 1])
}

/**
 * Returns the value of a header of a `node:http` request. If its headers were given as a list, Node keeps only the text
 * that it will send.
 * @param name in lower case
 */
export function headerOfRequest(request: ClientRequest, name: string): unknown {
  const head: unknown = Reflect.get(request, '_header')
  if (typeof head !== 'string') return request.getHeader(name)
  return headerIn(head.slice(head.indexOf('\r\n') + 2), name)
}

function flatten(headers: unknown): readonly unknown[] {
  if (typeof headers === 'string') return headers.split('\r\n').flatMap((line) => line.split(/: (.*)/, 2))
  if (Array.isArray(headers)) return Array.isArray(headers[0]) ? headers.flat() : headers
  if (headers instanceof Iterator) return [] // reading it would leave the request without headers
  const object = Object(headers)
  return (Symbol.iterator in object ? [...object] : Object.entries(object)).flat()
}
