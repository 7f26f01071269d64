import { readFileSync } from 'node:fs'
import { connect, type Msg, type NatsConnection } from '@nats-io/transport-node'
import { messagesIn, packetsIn } from './frames.ts'

const documentation = new URL('../../../docs/internals/wire.md', import.meta.url)
const name = '[a-z0-9-]+'
const token = '[a-z2-7]{20}'
const group = `${name}_[a-z2-7]{13}`

/** What the letters of docs/internals/wire.md stand for. */
const placeholders: Readonly<Record<string, string>> = {
  v: 'verdict\\.v1',
  g: group,
  '<g>': group,
  '<group name>': name,
  r: name,
  '<r>': name,
  from: name,
  to: name,
  p: name,
  '<p>': name,
  i: token,
  o: name,
  x: token,
}

/** Messages between replicas, which have a separate format. */
const replicasOwn = 'raft'

/** A row of the table of messages. */
interface Row {
  readonly messages: readonly string[]
  /** As the document writes them, each with what matches it. */
  readonly subjects: ReadonlyMap<string, RegExp>
}

export interface RecordedMessage {
  readonly subject: string
  readonly reply: string
}

/** Records all NATS messages, and compares them with the table of messages in docs/internals/wire.md. */
export class MessageRecorder {
  /** What is not in the table, as subject and reason. */
  readonly strangers: string[] = []
  /** The messages of the table that were received. */
  readonly messages: Set<string> = new Set()
  /** The newest message on each subject of the table, as the document writes that. */
  readonly received: Map<string, RecordedMessage> = new Map()
  readonly #rows = readTable()
  readonly #connection: NatsConnection

  private constructor(connection: NatsConnection) {
    this.#connection = connection
    connection.subscribe('>', { callback: (_, message) => this.#record(message) })
  }

  static async on(url: string): Promise<MessageRecorder> {
    const tap = new MessageRecorder(await connect({ servers: url }))
    await tap.#connection.flush()
    return tap
  }

  async stop(): Promise<void> {
    await this.#connection.close()
  }

  #record({ subject, reply = '', data }: Msg): void {
    if (data.length === 0) return // a check of NATS permissions, which no receiver takes for a message
    const found = this.#rows.flatMap((row) =>
      [...row.subjects].filter(([, pattern]) => pattern.test(subject)).map(([written]) => ({ row, written })),
    )
    for (const { written } of found) this.received.set(written, { subject, reply })
    const messages = found.flatMap(({ row }) => row.messages)
    if (found.length === 0) this.#note(subject, 'no such subject')
    for (const why of [strangeContent(data, messages), this.#strangeReply(reply, data)]) {
      if (why !== undefined) this.#note(subject, why)
    }
    for (const message of messages) if (containsMessage(message, data)) this.messages.add(message)
  }

  /** A reply subject must be an inbox, or a subject of the receiver, perhaps followed by the bus's own number. */
  #strangeReply(reply: string, data: Uint8Array): string | undefined {
    if (reply === '') return undefined
    const isNumbered = data[1] === 1
    if (isNumbered && !/\.\d+$/.test(reply)) return `the reply subject ${reply} has no number`
    const plain = isNumbered ? reply.replace(/\.\d+$/, '') : reply
    const isInbox = new RegExp(`^${placeholders['v']}\\.ans\\.${name}\\.${token}$`).test(plain)
    const isDocumented = this.#rows.some(
      ({ messages, subjects }) =>
        messages.some((message) => ['vote', 'raft', 'standing'].includes(message)) &&
        [...subjects.values()].some((pattern) => pattern.test(plain)),
    )
    return isInbox || isDocumented ? undefined : `the reply subject ${reply}`
  }

  #note(subject: string, why: string): void {
    this.strangers.push(`${subject}: ${why}`)
  }
}

function containsMessage(message: string, data: Uint8Array): boolean {
  return message === replicasOwn || packetsIn(data).some((packet) => packet.message.type === message)
}

function strangeContent(data: Uint8Array, messages: readonly string[]): string | undefined {
  try {
    if (messagesIn(data).length === 0) return 'a frame of nothing'
  } catch (error) {
    return String(error)
  }
  if (messages.includes(replicasOwn)) return undefined
  const packets = packetsIn(data)
  if (packets.length === 0) return 'what is no packet'
  const strange = packets.map(({ message }) => message.type).filter((type) => !messages.includes(type))
  return strange.length === 0 ? undefined : `${strange.join(', ')} instead of ${messages.join(', ')}`
}

function readTable(): Row[] {
  const [, table = ''] = readFileSync(documentation, 'utf8').split('| message | subject | publisher |\n')
  if (table === '') throw new Error('docs/internals/wire.md has no table of messages with their subjects')
  const lines = table.split('\n\n')[0]?.split('\n').slice(1) ?? []
  return lines.map((line) => {
    const [, messages = '', subjects = ''] = line.split('|').map((cell) => cell.trim())
    const written = [...subjects.matchAll(/`([^`]+)`/g)].map(([, subject = '']) => subject)
    return {
      messages: messages.split(', '),
      subjects: new Map(written.map((subject) => [subject, patternOf(subject)])),
    }
  })
}

/** `p` and `g` are literal letters if they precede a name of the same kind. */
function patternOf(written: string): RegExp {
  const tokens = written.split('.')
  const patterns = tokens.map((part, at) => (tokens[at + 1] === `<${part}>` ? part : (placeholders[part] ?? part)))
  return new RegExp(`^${patterns.join('\\.')}$`)
}
