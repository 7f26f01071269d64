// The baseline places the README's order with Verdict's SQL, messages and flushes, but without any safety: it has no
// recovery, timeout, retry, check or election. It shows how fast Verdict could be if its own code cost nothing.
import { connect } from '@nats-io/transport-node'

export type Role = 'orders' | 'stock' | 'n1' | 'n2' | 'n3'
type Kind = 'call' | 'result' | 'commit' | 'seal' | 'vote' | 'append' | 'appended' | 'decided' | 'outcome' | 'applied'

export interface Message {
  /** The transaction. */
  readonly id: string
  /** An HTTP request or response. */
  readonly text?: string
}

const nats = await connect({ servers: process.env['NATS_URL'] ?? '', noAsyncTraces: true })
let unsent = new Map<string, Message[]>()
process.once('SIGTERM', () => process.exit())

/** As in Verdict, the messages of one turn of the event loop share a packet for each subject. */
export function send(to: Role, kind: Kind, ...messages: readonly Message[]): void {
  if (unsent.size === 0) setImmediate(publish)
  const subject = `${to}.${kind}`
  unsent.set(subject, [...(unsent.get(subject) ?? []), ...messages])
}

function publish(): void {
  for (const [subject, messages] of unsent) nats.publish(subject, JSON.stringify(messages))
  unsent = new Map()
}

export function onPacket(role: Role, kind: Kind, handle: (messages: readonly Message[]) => void): void {
  nats.subscribe(`${role}.${kind}`, { callback: (_, packet) => handle(packet.json()) })
}

/** A handler that rejects ends the process, and so the benchmark. */
export function onMessage(role: Role, kind: Kind, handle: (message: Message) => unknown): void {
  onPacket(role, kind, (messages) => {
    for (const message of messages) handle(message)
  })
}

/** Returns a handler that calls `then` when it has received this many messages of one transaction. */
export function afterCount(count: number, then: (message: Message) => void): (message: Message) => void {
  const counts = new Map<string, number>()
  return (message) => {
    const received = (counts.get(message.id) ?? 0) + 1
    if (received < count) return void counts.set(message.id, received)
    counts.delete(message.id)
    then(message)
  }
}

export async function reportServing(): Promise<void> {
  await nats.flush()
  console.log(JSON.stringify({ msg: 'serving' }))
}
