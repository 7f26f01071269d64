import type { Connection as Client } from 'mysql2'

const comResetConnection = 0x1f

/** The position of a command's code in its packet, after the length and the sequence number. */
const codeAt = 4

interface Packet {
  readonly buffer: Buffer
}

/** The parts of a connection that are the same in all versions of `mysql2` from 3.11 to 3.21. */
interface OlderClient {
  readonly _statements: { clear(): void }
  addCommand(command: Ping): void
  writePacket(packet: Packet): void
}

interface Ping {
  /** Sends the command, and returns the handler of the reply. */
  start(packet: undefined, client: Pick<OlderClient, 'writePacket'>): (this: Ping) => null
}

/**
 * Resets the session of a connection by `COM_RESET_CONNECTION`.
 * @param sender queues the command
 */
export function resetConnection(client: Client, sender: Client, done: (error: Error | null) => void): void {
  if (typeof client.reset === 'function') client.reset.call(sender, done)
  else resetOlderClient(client, sender, done)
}

/**
 * `mysql2` has no `reset` before 3.22. A ping differs from that command only in its code, so this sends a ping with the
 * other code.
 */
function resetOlderClient(client: Client, sender: Client, done: (error: Error | null) => void): void {
  const older = client as unknown as OlderClient
  const unsent = { addCommand: (command: Ping) => command }
  const command: Ping = Reflect.apply(Reflect.get(client, 'ping'), unsent, [(error?: Error) => done(error ?? null)])
  const sendPing = command.start.bind(command)
  command.start = () => {
    const onReply = sendPing(undefined, {
      writePacket(packet) {
        packet.buffer[codeAt] = comResetConnection
        older.writePacket(packet)
      },
    })
    return () => {
      older._statements.clear() // the server has dropped the prepared statements
      return onReply.call(command)
    }
  }
  const queue = sender as unknown as OlderClient
  queue.addCommand(command)
}
