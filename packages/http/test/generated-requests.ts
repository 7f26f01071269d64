import { maxHttpBytes } from '@verdict/protocol/internal'

const clients = ['fetch', 'undici', 'axios', 'node'] as const
export const frameworks = ['express', 'fastify', 'plain'] as const
const bodies = ['empty', 'json', 'binary', 'chunked', 'streamed', 'form', 'gzip'] as const
const replies = ['json', 'binary', 'chunked', 'gzip', 'keep-alive', 'hints', 'empty'] as const
const failures = ['throw', 'destroy', 'destroy-later'] as const
const discards = ['cancel', 'abort', 'dump'] as const

/** A request, and what its route does. */
export interface Case {
  readonly seed: number
  readonly client: (typeof clients)[number]
  readonly framework: (typeof frameworks)[number]
  readonly isSecure: boolean
  readonly method: string
  readonly query: string
  readonly headers: Readonly<Record<string, string | string[]>>
  readonly body: (typeof bodies)[number]
  readonly bodyBytes: number
  readonly expect: string | undefined
  readonly redirect: { readonly status: number; readonly to: 'same' | 'other' | 'undeclared' } | undefined
  readonly status: number
  readonly reply: (typeof replies | typeof failures)[number]
  readonly replyBytes: number
  /** Whether the caller lets the response wait before it reads the body. */
  readonly readsLate: boolean
  /** How the caller gets rid of the body, instead of reading it. */
  readonly discard?: (typeof discards)[number]
}

const headers: readonly (readonly [string, string | string[]])[] = [
  ['x-repeated', ['one', 'two', 'one']],
  ['X-MiXed-Case', 'Value'],
  ['x-empty', ''],
  ['x-latin', 'grüße'],
  ["x-!#$%&'*+.^_`|~", 'a: b\t"c"'],
  ['x-long', 'x'.repeat(6_000)],
  ['cookie', 'a=1; b=2'],
  ['authorization', 'Bearer token'],
  ['accept', 'application/json'],
  ['x-content-length', '7'],
  ['x-forwarded-for', '203.0.113.9'],
  ['x-forwarded-proto', 'https'],
]

const queries = ['', '?', '?a=1&a=2', '?q=%20%2F%00&b[]=1', '?url=http://x/y?z', '?gr%C3%BC%C3%9Fe=+', '?a;b']

/** More than the clients buffer, so that the response is still being parsed when the caller discards it. */
const minDiscardedBytes = 200_000

/** Returns the same case for the same seed. */
export function generateCase(seed: number): Case {
  let state = Math.imul(seed, 0x9e3779b1)
  const below = (limit: number): number => {
    state = (state + 0x6d2b79f5) | 0
    const mixed = Math.imul(state ^ (state >>> 15), state | 1)
    return (Math.imul(mixed ^ (mixed >>> 13), 0x85ebca6b) >>> 8) % limit
  }
  const pick = <T>(list: readonly T[]): T => list[below(list.length)] as T
  const size = (): number =>
    below(16) === 0
      ? maxHttpBytes + pick([-20_000, -below(600), 1])
      : pick([0, 1, below(300), below(300), below(90_000)])
  const client = pick(clients)
  const method = pick(['GET', 'GET', 'HEAD', 'POST', 'POST', 'POST', 'PUT', 'PATCH', 'DELETE', 'OPTIONS'])
  const body = ['POST', 'PUT', 'PATCH'].includes(method) ? pick(bodies) : 'empty'
  const canExpect = body !== 'empty' && (client === 'node' || client === 'axios')
  const to = pick(['same', 'other', 'undeclared'] as const)
  return {
    seed,
    client,
    framework: pick(frameworks),
    isSecure: below(3) === 0,
    method,
    query: pick(queries),
    headers: Object.fromEntries(headers.filter(() => below(4) === 0)),
    body,
    bodyBytes: body === 'empty' ? 0 : size(),
    expect: canExpect && below(3) === 0 ? pick(['100-continue', '100-Continue']) : undefined,
    redirect: below(5) === 0 ? { status: pick([301, 302, 303, 307, 308]), to } : undefined,
    status: pick([200, 200, 200, 200, 201, 204, 304, 399, 400, 404, 409, 499, 500, 503]),
    reply: below(10) === 0 ? pick(failures) : pick(replies),
    replyBytes: size(),
    readsLate: below(4) === 0,
  }
}

/** Returns the case of this seed with a large response, which the caller discards. */
export function generateDiscardingCase(seed: number): Case {
  const one = generateCase(seed)
  return {
    ...one,
    // A caller that does not read the body cannot notice that it is incomplete.
    reply: one.reply === 'destroy-later' ? 'chunked' : one.reply,
    replyBytes: minDiscardedBytes + (one.replyBytes % (maxHttpBytes - minDiscardedBytes)),
    discard: discards[seed % discards.length] ?? 'cancel',
  }
}

/** Bytes that also contain what ends a head and a chunked body. */
export function bytesOf(length: number): Buffer<ArrayBuffer> {
  return Buffer.alloc(length, '\r\n0\r\n\r\n\u0000\u00ffHTTP/1.1 500 ', 'latin1')
}

export function piecesOf(bytes: Buffer): Buffer[] {
  const third = Math.ceil(bytes.length / 3)
  return [0, 1, 2].map((at) => bytes.subarray(at * third, (at + 1) * third)).filter(({ length }) => length > 0)
}
