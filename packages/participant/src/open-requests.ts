import { subscribe } from 'node:diagnostics_channel'
import type { Server as HttpServer, ServerResponse } from 'node:http'
import type { ServerHttp2Session, ServerHttp2Stream } from 'node:http2'
import type { Server, Socket } from 'node:net'
import { timers } from '@verdict/runtime'

/** Longest wait for open requests. Together with the wait for branches it is below the 30 s after which Kubernetes kills a process. */
const answeringMs = 10_000

/** A server, or a connection of HTTP/2. After `close` it accepts no new requests, and still answers the open ones. */
type Acceptor = Server | ServerHttp2Session

/** The HTTP requests that this process is answering. Node announces them on diagnostics channels, whatever the framework. */
export class OpenRequests {
  readonly #acceptors = new Set<Acceptor>()
  readonly #watched = new WeakSet<Server>()
  readonly #open = new Set<ServerResponse | ServerHttp2Stream>()
  #whenAnswered: (() => void) | undefined

  constructor() {
    subscribe('http.server.request.start', (message) => {
      const { server, response } = message as { readonly server: HttpServer; readonly response: ServerResponse }
      this.#began(response, [server])
    })
    // Node 22 announces no HTTP/2 requests, but each connection before its first request. Servers of other protocols never emit `stream`.
    subscribe('net.server.socket', (message) => {
      const { server } = (message as { readonly socket: Socket & { readonly server?: Server } }).socket
      if (server === undefined || this.#watched.has(server)) return
      this.#watched.add(server)
      server.on('stream', (stream: ServerHttp2Stream) =>
        this.#began(stream, [server, ...(stream.session ? [stream.session as ServerHttp2Session] : [])]),
      )
    })
  }

  /** Accepts no new requests. Resolves once the open ones are answered, or after 10 s. */
  async end(): Promise<void> {
    const answered = new Promise<void>((resolve) => {
      this.#whenAnswered = resolve
    })
    for (const acceptor of this.#acceptors) stopAccepting(acceptor)
    for (const response of this.#open) announceEnd(response)
    if (this.#open.size === 0) return
    const timer = timers.setTimeout(() => this.#whenAnswered?.(), answeringMs)
    await answered
    timers.clearTimeout(timer)
  }

  #began(response: ServerResponse | ServerHttp2Stream, acceptors: readonly Acceptor[]): void {
    for (const acceptor of acceptors) {
      if (this.#acceptors.has(acceptor)) continue
      this.#acceptors.add(acceptor)
      acceptor.once('close', () => this.#acceptors.delete(acceptor))
    }
    this.#open.add(response)
    response.once('close', () => {
      this.#open.delete(response)
      if (this.#open.size === 0) this.#whenAnswered?.()
    })
    if (this.#whenAnswered === undefined) return
    for (const acceptor of acceptors) stopAccepting(acceptor)
    announceEnd(response)
  }
}

/** Closes a server. Most services close it, too, at the signal: their later `close` gets no error, and calls back as usual. */
function stopAccepting(acceptor: Acceptor): void {
  if (!('listening' in acceptor)) acceptor.close()
  else if (acceptor.listening) {
    const close = acceptor.close.bind(acceptor)
    close()
    acceptor.close = (done) => close(done && (() => done()))
  }
}

/** Notifies an HTTP/1 client that the connection closes after this response. Its next request then goes to another process. */
function announceEnd(response: ServerResponse | ServerHttp2Stream): void {
  if ('setHeader' in response && !response.headersSent) response.setHeader('connection', 'close')
}
