import { connect, isIP, type Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import type { StoreCondition } from '@verdict/protocol'
import { mayDropInheritedTls, warnOfDroppedTls } from '@verdict/sql'
import type { Connection as Client, ConnectionOptions, SslOptions } from 'mysql2'
import { exceedsOption, levelOfOption, type TlsSettings } from './tls-settings.ts'

/**
 * What `mysql2` passes to the function in its option `stream`: the settings of the new connection, which it reads again
 * in the handshake.
 */
interface Opening {
  readonly config: {
    readonly host: string
    readonly port: number
    readonly socketPath?: string
    readonly keepAliveInitialDelay?: number
    ssl: SslOptions | false
  }
}

/**
 * Translates TLS settings to options of `mysql2`. Settings that its option `ssl` cannot express are applied when the
 * socket is opened.
 * @param host the server's name or IP address
 * @param stream the user's own socket, or the function that opens it
 * @param isInherited whether the settings are those of a pool, and the direct address has none
 */
export function tlsOptions(tls: TlsSettings, host: string, stream: unknown, isInherited = false): ConnectionOptions {
  const { level, ssl = {}, added } = tls
  if (level === 'none') return {}
  const checks = { rejectUnauthorized: level.startsWith('verified'), verifyIdentity: level === 'verified' }
  const changes = exceedsOption(tls) ? { ...added, ...checks } : undefined
  // With verifyIdentity, mysql2 compares the certificate of any IP address with `localhost`. That is kept only where a
  // program may rely on it and it is true.
  const checksAddress =
    level === 'verified' && isIP(host) !== 0 && !(changes === undefined && /^(127\.|::1$)/.test(host))
  const changesProfile = typeof ssl === 'string' && changes !== undefined
  const option = typeof ssl === 'string' || changes === undefined ? ssl : { ...ssl, ...changes }
  if (!checksAddress && !changesProfile && level !== 'preferred' && !isInherited) return { ssl: option }

  const open = (opening: Opening): Socket => {
    const { config } = opening
    const socket = (typeof stream === 'function' ? stream(opening) : (stream ?? openSocket(config))) as Socket
    if (changesProfile) config.ssl = { ...config.ssl, ...changes }
    if (checksAddress) Reflect.set(socket, '_host', host) // the name that Node checks if it is given no other
    const peer = config.socketPath ? 'localhost' : config.host
    if (level === 'preferred' || (isInherited && mayDropInheritedTls(peer, checks.rejectUnauthorized)))
      socket.once('data', (greeting: Buffer) => {
        if (!lacksTls(greeting)) return
        config.ssl = false
        if (level !== 'preferred') warnOfDroppedTls(peer, 'ssl-mode=DISABLED')
      })
    return socket
  }
  return { ssl: option, stream: open }
}

function openSocket({ host, port, socketPath, keepAliveInitialDelay = 0 }: Opening['config']): Socket {
  return socketPath
    ? connect(socketPath)
    : connect({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay })
}

const versionAt = 5 // after the header of the packet and the number of the protocol
const flagsAfterVersion = 14 // a zero, the connection's id, eight bytes of the challenge, and a zero
const clientSsl = 0x800

/** Whether the first packet of a server shows that it has no TLS. */
function lacksTls(greeting: Buffer): boolean {
  const versionEnd = greeting.indexOf(0, versionAt)
  const flagsAt = versionEnd + flagsAfterVersion
  return versionEnd !== -1 && flagsAt + 2 <= greeting.length && (greeting.readUInt16LE(flagsAt) & clientSsl) === 0
}

/** How an open connection is protected. */
export function protectionOf(client: Pick<Client, 'config'>): NonNullable<StoreCondition['tls']> {
  const socket = Reflect.get(client, 'stream') as Partial<TLSSocket>
  return socket.encrypted ? levelOfOption(client.config.ssl) : 'none'
}
