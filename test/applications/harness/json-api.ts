// The server and the client of an application that has a JSON API.

import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'

type Method = <Body>(path: string, body?: object) => Promise<Body>

export type JsonClient = Readonly<Record<'get' | 'post' | 'put' | 'remove', Method>>

/** Starts a server on a free port. It has no handler yet, because an application may need its URL first. */
export async function listen(): Promise<{ readonly http: Server; readonly url: string }> {
  const http = createServer()
  await once(http.listen(0, '127.0.0.1'), 'listening')
  return { http, url: `http://127.0.0.1:${(http.address() as AddressInfo).port}` }
}

/** Returns methods that send JSON or a form to a path below the URL, and throw for an error status. */
export function jsonClient(url: string, headers: Readonly<Record<string, string>>): JsonClient {
  const send =
    (method: string): Method =>
    async (path, body) => {
      const content =
        body === undefined || body instanceof FormData
          ? { headers, body: body ?? null }
          : { headers: { ...headers, 'content-type': 'application/json' }, body: JSON.stringify(body) }
      const response = await fetch(`${url}/${path}`, { method, ...content })
      const text = await response.text()
      if (!response.ok) throw new Error(`${response.status} ${text}`)
      return /^[[{]/.test(text) ? JSON.parse(text) : text
    }
  return { get: send('GET'), post: send('POST'), put: send('PUT'), remove: send('DELETE') }
}
