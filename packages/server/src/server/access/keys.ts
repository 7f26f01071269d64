import { createHash, createPrivateKey, createPublicKey, type KeyObject, sign } from 'node:crypto'

// The keys and JWTs of NATS. Its library for JWTs declares itself unsupported, and the one for keys cannot derive a key
// from given bytes.

type KeyKind = 'account' | 'operator' | 'user'

/** The first byte of a public key, by which NATS knows what the key belongs to. */
const prefixes: Readonly<Record<KeyKind, number>> = { account: 0, operator: 14 << 3, user: 20 << 3 }

/** The PKCS #8 header of an Ed25519 private key. */
const privateKeyHeader = Buffer.from('302e020100300506032b657004220420', 'hex')

/** Returns the Ed25519 key with these 32 bytes as its seed. */
export function keyFromSeed(seed: Uint8Array): KeyObject {
  return createPrivateKey({ key: Buffer.concat([privateKeyHeader, seed]), format: 'der', type: 'pkcs8' })
}

export function publicKeyInfo(key: KeyObject): Buffer {
  return createPublicKey(key).export({ type: 'spki', format: 'der' })
}

/** Returns the public key in the text form of NATS. */
export function nkeyOf(kind: KeyKind, key: KeyObject): string {
  return encodeNkey(kind, publicKeyInfo(key).subarray(-32))
}

/** Returns a public key that only serves as an id, because its private key is not known. */
export function labelKey(kind: KeyKind, label: string): string {
  return encodeNkey(kind, createHash('sha256').update(`verdict ${label}`).digest())
}

/** An nkey is the prefix, the key and their CRC-16 (XMODEM), in base 32. */
function encodeNkey(kind: KeyKind, key: Uint8Array): string {
  const body = [prefixes[kind], ...key]
  let crc = 0
  for (const byte of body) {
    crc ^= byte << 8
    for (let bit = 0; bit < 8; bit += 1) crc = (crc & 0x8000 ? (crc << 1) ^ 0x1021 : crc << 1) & 0xffff
  }
  const bits = [...body, crc & 0xff, crc >> 8].map((byte) => byte.toString(2).padStart(8, '0')).join('')
  return bits.replaceAll(/.{5}/g, (five) => 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.charAt(Number.parseInt(five, 2)))
}

/** The claims of a JWT, without its issuer. */
export interface Claims {
  readonly sub: string
  readonly name: string
  /** When it was issued, in seconds. */
  readonly iat: number
  readonly nats: { readonly type: KeyKind; readonly [field: string]: unknown }
}

/**
 * Returns a JWT in version 2 of the format of NATS. Accounts sign for users, and operators for accounts and for
 * themselves.
 */
export function signJwt(claims: Claims, issuer: KeyObject): string {
  const iss = nkeyOf(claims.nats.type === 'user' ? 'account' : 'operator', issuer)
  const parts = [
    { typ: 'JWT', alg: 'ed25519-nkey' },
    { ...claims, iss, nats: { ...claims.nats, version: 2 } },
  ]
  const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.')
  return `${signed}.${sign(null, Buffer.from(signed), issuer).toString('base64url')}`
}
