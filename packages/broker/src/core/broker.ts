import { type ConnectOptions, maxPayloadBytes, type Operation, type Publish, readOperation } from './nats-protocol.ts'
import { isFilter, isSubject, SubscriptionTree } from './subscription-tree.ts'

/** The first version of `nats-server` with headers and "no responders". Clients choose their features by it. */
const protocolVersion = '2.2.0'

/** What the shell has to do: send bytes, or send everything that waits and disconnect. */
export type Effect =
  | { readonly kind: 'send'; readonly to: number; readonly bytes: Uint8Array }
  | { readonly kind: 'end'; readonly to: number }

interface Client {
  readonly id: number
  options: ConnectOptions
  readonly subscriptions: Map<string, Subscription>
  /** Bytes that are no complete operation yet, and how many it needs. */
  unread: Buffer[]
  unreadBytes: number
  neededBytes: number
}

interface Subscription {
  readonly client: Client
  readonly sid: string
  readonly subject: string
  readonly queue: string | undefined
  /** Messages after which it ends. */
  most: number
  delivered: number
}

/** The protocol's defaults, which suit manual use. */
const defaultOptions: ConnectOptions = {
  verbose: true,
  pedantic: true,
  echo: true,
  headers: false,
  no_responders: false,
}

/** The protocol of all connections of a broker. It takes received bytes, and returns those to send. */
export class Broker {
  readonly #port: number
  readonly #clients = new Map<number, Client>()
  readonly #subscriptions = new SubscriptionTree<Subscription>()
  #effects: Effect[] = []
  #lastId = 0
  #draw = 0

  /** @param port as reported to clients */
  constructor(port: number) {
    this.#port = port
  }

  /** Adds a connection, and returns its id and the greeting. */
  open(): { readonly id: number; readonly effects: readonly Effect[] } {
    const id = ++this.#lastId
    const client = { id, options: defaultOptions, subscriptions: new Map(), unread: [], unreadBytes: 0, neededBytes: 0 }
    this.#clients.set(id, client)
    const greeting = {
      server_id: 'VERDICT',
      server_name: 'verdict',
      version: protocolVersion,
      proto: 1,
      host: '127.0.0.1',
      port: this.#port,
      headers: true,
      max_payload: maxPayloadBytes,
      client_id: id,
      client_ip: '127.0.0.1',
    }
    this.#sendLine(client, `INFO ${JSON.stringify(greeting)}`)
    return { id, effects: this.#take() }
  }

  /** Processes bytes of a connection. Bytes after its end are ignored. */
  receive(id: number, bytes: Buffer): readonly Effect[] {
    const client = this.#clients.get(id)
    if (client === undefined) return []
    client.unread.push(bytes)
    client.unreadBytes += bytes.length
    if (client.unreadBytes < client.neededBytes) return []
    const all = client.unread.length === 1 ? bytes : Buffer.concat(client.unread)
    let start = 0
    client.neededBytes = 0
    while (start < all.length && this.#clients.has(id)) {
      const reading = readOperation(all, start)
      if ('needed' in reading) {
        client.neededBytes = reading.needed
        break
      }
      this.#perform(client, reading.operation)
      start = reading.end
    }
    client.unread = start < all.length ? [all.subarray(start)] : []
    client.unreadBytes = all.length - start
    return this.#take()
  }

  /** Removes a connection with its subscriptions. Idempotent. */
  close(id: number): void {
    for (const subscription of this.#clients.get(id)?.subscriptions.values() ?? []) this.#unsubscribe(subscription)
    this.#clients.delete(id)
  }

  #take(): readonly Effect[] {
    const effects = this.#effects
    this.#effects = []
    return effects
  }

  #sendLine({ id }: Client, line: string): void {
    this.#effects.push({ kind: 'send', to: id, bytes: Buffer.from(`${line}\r\n`, 'latin1') })
  }

  #perform(client: Client, operation: Operation): void {
    switch (operation.kind) {
      case 'ping':
        this.#sendLine(client, 'PONG')
        return
      case 'ignored':
        return
      case 'unusable':
        this.#disconnect(client, operation.error)
        return
      case 'connect':
        client.options = { ...client.options, ...operation.options }
        if (client.options.no_responders && !client.options.headers) {
          this.#disconnect(client, 'no responders requires headers support')
          return
        }
        break
      case 'subscribe':
        if (!isFilter(operation.subject)) {
          this.#sendLine(client, "-ERR 'Invalid Subject'")
          return
        }
        this.#subscribe(client, operation)
        break
      case 'unsubscribe': {
        const subscription = client.subscriptions.get(operation.sid)
        if (subscription === undefined) break
        if (operation.most > subscription.delivered) subscription.most = operation.most
        else this.#unsubscribe(subscription)
        break
      }
      case 'publish':
        this.#publish(client, operation)
        return
    }
    if (client.options.verbose) this.#sendLine(client, '+OK')
  }

  #disconnect(client: Client, error: string | undefined): void {
    if (error !== undefined) this.#sendLine(client, `-ERR '${error}'`)
    this.#effects.push({ kind: 'end', to: client.id })
    this.close(client.id)
  }

  /** If the id is in use, the existing subscription stays, as with `nats-server`. */
  #subscribe(client: Client, { subject, queue, sid }: Extract<Operation, { kind: 'subscribe' }>): void {
    if (client.subscriptions.has(sid)) return
    const subscription = { client, sid, subject, queue, most: Number.POSITIVE_INFINITY, delivered: 0 }
    client.subscriptions.set(sid, subscription)
    this.#subscriptions.add(subject, subscription)
  }

  #unsubscribe(subscription: Subscription): void {
    subscription.client.subscriptions.delete(subscription.sid)
    this.#subscriptions.remove(subscription.subject, subscription)
  }

  #publish(client: Client, message: Publish): void {
    const { verbose, pedantic, headers, no_responders: wantsNoResponders } = client.options
    if (message.headerBytes !== undefined && !headers) {
      this.#disconnect(client, undefined)
      return
    }
    if (pedantic && !isSubject(message.subject)) this.#sendLine(client, "-ERR 'Invalid Publish Subject'")
    if (verbose) this.#sendLine(client, '+OK')
    const receivers = this.#receivers(client, message.subject)
    for (const receiver of receivers) this.#deliver(receiver, message)
    if (receivers.length === 0 && wantsNoResponders && message.replyTo !== undefined) {
      this.#sendNoResponders(client, message.replyTo)
    }
  }

  /** Returns the subscriptions without a queue group, and one member of each group. */
  #receivers(sender: Client, subject: string): readonly Subscription[] {
    const receivers: Subscription[] = []
    const groups = new Map<string, Subscription[]>()
    for (const subscription of this.#subscriptions.match(subject)) {
      const { client, queue } = subscription
      if (client === sender && !sender.options.echo) continue
      if (queue === undefined) receivers.push(subscription)
      else groups.set(queue, [...(groups.get(queue) ?? []), subscription])
    }
    for (const members of groups.values()) receivers.push(...this.#oneOf(members))
    return receivers
  }

  /**
   * Chooses a member by a generator, so that the choice fits no pattern of the traffic, and the same history gives the
   * same choices.
   */
  #oneOf(members: readonly Subscription[]): readonly Subscription[] {
    this.#draw = (Math.imul(this.#draw, 1_664_525) + 1_013_904_223) >>> 0 // Knuth's and Lewis' generator
    const index = Math.floor((this.#draw / 2 ** 32) * members.length)
    return members.slice(index, index + 1)
  }

  #deliver(subscription: Subscription, { subject, replyTo, headerBytes = 0, content }: Publish): void {
    const { client, sid } = subscription
    const hasHeaders = headerBytes > 0 && client.options.headers
    const carried = hasHeaders ? content : content.subarray(headerBytes)
    const sizes = hasHeaders ? `${headerBytes} ${carried.length}` : String(carried.length)
    const words = [hasHeaders ? 'HMSG' : 'MSG', subject, sid, ...(replyTo === undefined ? [] : [replyTo]), sizes]
    const head = Buffer.from(`${words.join(' ')}\r\n`, 'latin1')
    this.#effects.push({ kind: 'send', to: client.id, bytes: Buffer.concat([head, carried, lineEnd]) })
    subscription.delivered += 1
    if (subscription.delivered >= subscription.most) this.#unsubscribe(subscription)
  }

  /** Reports a subject without subscribers to the sender, on its reply subject. */
  #sendNoResponders(client: Client, replyTo: string): void {
    const replySubscription = [...this.#subscriptions.match(replyTo)].find(
      (each) => each.client === client && each.queue === undefined,
    )
    if (replySubscription !== undefined)
      this.#sendLine(client, `HMSG ${replyTo} ${replySubscription.sid} 16 16\r\nNATS/1.0 503\r\n\r\n`)
  }
}

const lineEnd = Buffer.from('\r\n')
