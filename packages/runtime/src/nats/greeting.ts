// A NATS server sends its name as soon as it has accepted a TCP connection, before TLS. Reading that greeting shows
// cheaply whether an address answers, and which server it leads to. The name is not authenticated, so it is only a
// hint.
import { Resolver } from 'node:dns/promises'
import { connect, isIP } from 'node:net'
import { clearTimeout, setImmediate, setTimeout } from '../timers.ts'

/** A greeting has less than a kilobyte. Anything longer comes from another program. */
const maxGreetingLength = 16_384

const defaultPort = 4222

export interface GreetingOptions {
  readonly limitMs: number
  readonly signal?: AbortSignal
  /** Whether the attempt keeps the process alive. Default: false. */
  readonly keepsAlive?: boolean
}

/** Returns the host and port of an address, as in `a.example.com:4222`. */
export function hostAndPortOf(address: string): string {
  const { hostname, port } = new URL(address)
  return `${hostname}:${port || defaultPort}`
}

/** Returns the name of the NATS server at an address, or undefined if none answers in time. */
export async function readGreeting(address: string, options: GreetingOptions): Promise<string | undefined> {
  return await findInGreeting(address, /^INFO .*"server_name":"([\w-]{1,100})"/, options)
}

/** Returns the hosts and ports that the NATS server at an address announces, or none if it does not answer in time. */
export async function readAnnouncedServers(address: string, options: GreetingOptions): Promise<string[]> {
  const list = await findInGreeting(address, /^INFO .*"connect_urls":\["(.*?)"\]/, options)
  return list?.split('","').filter((each) => /^[\w.:[\]-]+$/.test(each) && URL.canParse(`http://${each}`)) ?? []
}

/** Returns what the first group of a pattern matches in the greeting. */
async function findInGreeting(address: string, pattern: RegExp, options: GreetingOptions): Promise<string | undefined> {
  const { hostname, port } = new URL(address)
  const host = hostname.replaceAll(/[[\]]/g, '')
  const late = new AbortController()
  // An event loop that was blocked reads the socket once more before it gives up.
  const timer = setTimeout(() => setImmediate(() => late.abort()), options.limitMs).unref()
  const signal = AbortSignal.any([options.signal ?? [], late.signal].flat())
  const greet = (at: string): Promise<string | undefined> =>
    readFrom(at, Number(port || defaultPort), signal, options.keepsAlive === true).then(
      (text) => pattern.exec(text)?.[1],
    )
  try {
    const found = await greet(host)
    if (found !== undefined || signal.aborted || isIP(host) !== 0 || host === 'localhost') return found
    // The client library asks DNS before the hosts file, in which a machine's own name often leads to a loopback
    // address.
    const inDns = await resolveInDns(host, signal)
    return inDns === undefined ? undefined : await greet(inDns)
  } finally {
    clearTimeout(timer)
    late.abort() // otherwise Node keeps the combined signal, and with it the socket
  }
}

/** Returns the address whose server answers first, or undefined if none does. */
export async function firstToGreet(addresses: readonly string[], limitMs: number): Promise<string | undefined> {
  const found = new AbortController()
  let first: string | undefined
  const attempts = addresses.map(async (address) => {
    if ((await readGreeting(address, { limitMs, signal: found.signal, keepsAlive: true })) === undefined) return
    first ??= address
    found.abort()
  })
  await Promise.all(attempts)
  return first
}

function readFrom(host: string, port: number, signal: AbortSignal, keepsAlive: boolean): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>()
  const socket = connect({ host, port, signal }).setEncoding('latin1')
  if (!keepsAlive) socket.unref()
  let text = ''
  socket.on('error', () => undefined).on('close', () => resolve(text))
  socket.on('data', (more: string) => {
    text += more
    if (text.includes('\r\n') || text.length > maxGreetingLength) socket.destroy()
  })
  return promise
}

async function resolveInDns(host: string, signal: AbortSignal): Promise<string | undefined> {
  const resolver = new Resolver()
  const cancel = (): void => resolver.cancel()
  signal.addEventListener('abort', cancel)
  const [address] = await resolver.resolve4(host).catch(() => [])
  signal.removeEventListener('abort', cancel) // Node keeps a combined signal for as long as it has a listener
  return address
}
