// Decides at startup whether the sessions of a resource send groups of statements (see statement-group.ts).
import type { Socket } from 'node:net'
import { reportChange } from '@verdict/protocol/internal'
import { attempt, within } from '@verdict/sql'
import type { Connection } from './connection.ts'
import { errorNumber } from './server-error.ts'
import { hasGroupMembers } from './statement-group.ts'

const trialTimeoutMs = 5_000 // as long as for opening a connection

const brokenTrial = 'the connection broke while the service tried a group at its start'

/** MariaDB cuts the name and port of a client after this many characters. */
const maxPeerLength = 63

const trialError = 50_000 // any number that the server does not use

/**
 * Sends a harmless group. Returns undefined if each statement got its own reply, and otherwise why groups cannot be
 * used. It never rejects.
 * @param connection a session that sends groups. It is closed if the group goes wrong.
 */
export async function findObstacleToGroups(connection: Connection): Promise<string | undefined> {
  const { client } = connection
  // Compressed packets have a second sequence number, and the debug output knows only the driver's own commands.
  if (client.config.compress || client.config.debug) return 'the pool has the option compress or debug'
  if (!hasGroupMembers(client)) return explainChange()
  // A driver that has changed may never call back.
  const closed = new Promise<false>((resolve) => connection.onClose(() => resolve(false)))
  try {
    return await within(trialTimeoutMs, connection, async () => {
      const proxy = await findProxy(connection)
      if (proxy !== undefined) return proxy
      return (await Promise.race([closed, checkReplies(connection)])) ? undefined : brokenTrial
    })
  } catch {
    connection.destroy()
    return explainChange()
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
 * Says why a proxy may be in between, which may expect one statement at a time. A proxy opens its own connection, so
 * the server sees another port than the client has. Where the server has cut the port off, the trial alone decides.
 */
async function findProxy(connection: Connection): Promise<string | undefined> {
  const text = 'select host as peer from information_schema.processlist where id = connection_id() limit 1'
  const rows = await attempt(connection.query<{ peer: string }>(text))
  if (rows instanceof Error) return 'the server did not show the address of the connection'
  const { localPort } = Reflect.get(connection.client, 'stream') as Socket
  if (localPort === undefined) return 'the connection has no TCP port, as with a Unix socket, and may lead to a proxy'
  const peer = String(rows[0]?.peer)
  const isCut = peer.length === maxPeerLength && `:${localPort}`.startsWith(/:\d*$/.exec(peer)?.[0] ?? '')
  if (isCut || peer.endsWith(`:${localPort}`)) return undefined
  return 'the server sees another port than the service has, so a proxy or NAT is in between'
}

function explainChange(): string {
  reportChange('mysql2', 'its queue of commands', 'transactions need more round trips')
  return 'this version of mysql2 has changed its queue of commands'
}
