import { type Bus, connectNats, type NatsAccess } from '@verdict/runtime'
import { eachAddressOf, readGreeting } from '@verdict/runtime/internal'

/** A NATS server sends its greeting at once. */
const greetingMs = 3_000

/** Returns the side connections for an access. There are none unless it is a token with several addresses. */
export function sideConnectionsOf(access: NatsAccess): SideConnections {
  const all = eachAddressOf(access)
  const connectors = all.map(({ address, access: own }) => async (): Promise<Bus> => {
    // An attempt of the NATS client at a silent host cannot be cancelled, and would keep the command from exiting.
    const server = await readGreeting(`verdict://${address}`, { limitMs: greetingMs })
    if (server === undefined) throw new Error(`No server answers at ${address}.`)
    return await connectNats({ ...own, name: 'verdict', onStatus: () => undefined })
  })
  return new SideConnections(all.length > 1 ? connectors : [])
}

/**
 * One more connection to each server of a token. A server that is cut from its peers answers only through its own
 * address. The connections are opened when they are first needed, which does not happen while all replicas answer.
 */
export class SideConnections implements AsyncDisposable {
  readonly #connectors: readonly (() => Promise<Bus>)[]
  /** By the index of the address. Undefined while it is connecting. */
  readonly #buses = new Map<number, Bus | undefined>()
  #isClosed = false

  constructor(connectors: readonly (() => Promise<Bus>)[]) {
    this.#connectors = connectors
  }

  /** Returns the connections that are open, and starts to open the others. An open connection reconnects by itself. */
  open(): readonly Bus[] {
    if (this.#isClosed) return []
    for (const [at, connect] of this.#connectors.entries()) if (!this.#buses.has(at)) void this.#connect(at, connect)
    return [...this.#buses.values()].flatMap((bus) => bus ?? [])
  }

  async #connect(at: number, connect: () => Promise<Bus>): Promise<void> {
    this.#buses.set(at, undefined)
    try {
      const bus = await connect()
      if (this.#isClosed) await bus.close()
      else this.#buses.set(at, bus)
    } catch {
      // The replica of this server is then reported as not answering.
      this.#buses.delete(at)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.#buses.values()].map(async (bus) => await bus?.close()))
  }
}
