// A direct address inherits the TLS of the service's pool, but often only the pooler has TLS. This is the rule for a
// server that offers none, for every driver.
import { isIPv4 } from 'node:net'
import { warnOnce } from '@verdict/protocol/internal'

/**
 * Whether Verdict may connect without the inherited TLS. Anyone on the network can claim that a server has no TLS, so
 * the claim counts only if there is no network, or if the pool would accept such an impostor too.
 */
export function mayDropInheritedTls(host: string, poolVerifiesServer: boolean): boolean {
  const isLocal = isIPv4(host) ? host.startsWith('127.') : /^(localhost|::1|\[::1\])$/i.test(host)
  return isLocal || !poolVerifiesServer
}

/** @param parameter how a URL of this driver turns TLS off */
export function warnOfDroppedTls(host: string, parameter: string): void {
  warnOnce(
    `Your pool uses TLS, but the database at the direct address (${host}) offers none, so Verdict's connections are not encrypted. If that is intended, add ${parameter} to the direct address.`,
    { code: 'VERDICT_ADDRESS_PARAMETER' },
  )
}
