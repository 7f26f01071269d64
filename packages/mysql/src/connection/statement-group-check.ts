// Decides at startup whether the sessions of a resource send groups of statements (see statement-group.ts).
import type { Socket } from 'node:net'
import { warnOfChange } from '@verdict/protocol/internal'
import { attempt, within } from '@verdict/sql'
import type { Connection } from './connection.ts'
import { errorNumber } from './server-error.ts'
import { hasGroupMembers } from './statement-group.ts'

const trialTimeoutMs = 5_000 // as long as for opening a connection

const trialError = 50_000 // any number that the server does not use

/**
 * Sends a harmless group, and returns whether each statement got its own reply. It never rejects.
 * @param connection a session that sends groups. It is closed if the group goes wrong.
 */
export async function tryGroup(connection: Connection): Promise<boolean> {
  const { client } = connection
  // Compressed packets have a second sequence number, and the debug output knows only the driver's own commands.
  if (client.config.compress || client.config.debug) return false
  if (!hasGroupMembers(client)) return reportChange()
  // A driver that has changed may never call back.
  const closed = new Promise<false>((resolve) => connection.onClose(() => resolve(false)))
  try {
    return await within(trialTimeoutMs, connection, async () => {
      if (!(await isDirect(connection))) return false
      return await Promise.race([closed, checkReplies(connection)])
    })
  } catch {
    connection.destroy()
    return reportChange()
  }
}

/**
 * Returns false if the connection breaks.
 * @throws Error if the driver mixes the replies up
 */
async function checkReplies(connection: Connection): Promise<boolean> {
  const warnings: unknown[] = []
  connection.client.once('warn', (warning: unknown) => warnings.push(warning)) // a packet is out of order
  const failing = `signal sqlstate '45000' set mysql_errno = ${trialError}`
  const texts = ['select 1 as n limit 1', failing, 'select 3 as n limit 1']
  const replies = await connection.sendTogether(() =>
    Promise.all(texts.map((text) => attempt(connection.query<{ n: number }>(text)))),
  )
  // The errors of the network have a code.
  if (connection.lost && replies.some((reply) => reply instanceof Error && 'code' in reply)) return false
  const found = replies.map((reply) => (reply instanceof Error ? errorNumber(reply) : reply[0]?.n))
  if (warnings.length > 0 || found.join() !== [1, trialError, 3].join()) throw new Error('The replies are mixed up.')
  return true
}

/**
 * Whether no proxy is in between, which may expect one statement at a time. A proxy opens its own connection, so the
 * server sees another port than the client has. A Unix socket has no port, so it counts as a proxy.
 */
async function isDirect(connection: Connection): Promise<boolean> {
  const text = 'select host as peer from information_schema.processlist where id = connection_id() limit 1'
  const rows = await attempt(connection.query<{ peer: string }>(text))
  if (rows instanceof Error) return false
  const { localPort } = Reflect.get(connection.client, 'stream') as Socket
  return localPort !== undefined && String(rows[0]?.peer).endsWith(`:${localPort}`)
}

function reportChange(): false {
  warnOfChange('mysql2', 'its queue of commands', 'transactions need more round trips')
  return false
}
