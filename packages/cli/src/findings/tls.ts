import type { StoreCondition } from '@verdict/protocol'

/** How the connection to a database is protected. */
export type Tls = NonNullable<StoreCondition['tls']>

const descriptions: Readonly<Record<Tls, string>> = {
  none: 'not encrypted',
  encrypted: "encrypted, but the server's certificate is not verified",
  'verified-ca': "encrypted, and the issuer of the server's certificate is verified, but not the host name",
  verified: 'encrypted and verified',
}

/** Says whether a connection is encrypted and verified. */
export function describeTls(tls: Tls): string {
  return descriptions[tls]
}
