import { existsSync, readFileSync } from 'node:fs'

export interface Endpoint {
  readonly address: string
  readonly port: number
}

/** An established TCP connection. */
export interface Socket {
  readonly local: Endpoint
  readonly remote: Endpoint
  /** Whether TCP is waiting to send a lost packet again. */
  readonly isRetransmitting: boolean
}

const established = '01'

/** The connections in the network namespace of a process. */
export function socketsOf(pid: number): Socket[] {
  return [`/proc/${pid}/net/tcp`, `/proc/${pid}/net/tcp6`]
    .filter((file) => existsSync(file))
    .flatMap((file) => readFileSync(file, 'utf8').split('\n'))
    .flatMap((line) => {
      const [, local = '', remote = '', state, , , retransmits = ''] = line.trim().split(/\s+/)
      if (state !== established) return []
      const isRetransmitting = Number.parseInt(retransmits, 16) > 0
      return [{ local: endpointOf(local), remote: endpointOf(remote), isRetransmitting }]
    })
}

/** Reads `0B004D0A:107E` as 10.77.0.11:4222. An IPv6 socket has the IPv4 address in its last four bytes. */
function endpointOf(text: string): Endpoint {
  const [address = '', port = ''] = text.split(':')
  return { address: Buffer.from(address.slice(-8), 'hex').reverse().join('.'), port: Number.parseInt(port, 16) }
}
