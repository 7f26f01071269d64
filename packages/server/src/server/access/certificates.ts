import { generateKeyPairSync, type KeyObject, sign, X509Certificate } from 'node:crypto'
import { isIP } from 'node:net'
import { keyFromSeed, publicKeyInfo } from './keys.ts'
import { derive, type Secret } from './secret.ts'

// Node reads certificates but cannot write them. These two need so little of DER that a library with nine dependencies
// would be the greater risk.

const tags = {
  boolean: 0x01,
  integer: 0x02,
  bits: 0x03,
  octets: 0x04,
  oid: 0x06,
  text: 0x0c,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  dnsName: 0x82,
  ipAddress: 0x87,
  version: 0xa0,
  extensions: 0xa3,
} as const

/** Encodes a value of less than 64 KiB. */
function der(tag: keyof typeof tags, ...parts: readonly Buffer[]): Buffer {
  const body = Buffer.concat(parts)
  const { length } = body
  const size = length < 0x80 ? [length] : length < 0x100 ? [0x81, length] : [0x82, length >> 8, length & 0xff]
  return Buffer.concat([Buffer.from([tags[tag], ...size]), body])
}

const hex = (text: string): Buffer => Buffer.from(text, 'hex')

const oids = { ed25519: '2b6570', commonName: '550403', basicConstraints: '551d13', subjectAltName: '551d11' } as const

const oid = (name: keyof typeof oids): Buffer => der('oid', hex(oids[name]))

const algorithm = der('sequence', oid('ed25519'))

const isTrue = der('boolean', hex('ff'))

/**
 * The certificates never expire, so a wrong clock or a forgotten renewal stops nothing. Rotating the secret replaces
 * them.
 */
const validity = der(
  'sequence',
  der('utcTime', Buffer.from('200101000000Z')),
  der('generalizedTime', Buffer.from('99991231235959Z')),
)

/** The names of two authorities must differ during a rotation. */
function nameOf(key: KeyObject): Buffer {
  const name = `verdict ${publicKeyInfo(key).subarray(-4).toString('hex')}`
  return der('sequence', der('set', der('sequence', oid('commonName'), der('text', Buffer.from(name)))))
}

function certify(key: KeyObject, issuer: KeyObject, extension: Buffer): Buffer {
  const body = der(
    'sequence',
    der('version', der('integer', hex('02'))),
    der('integer', hex('01'), publicKeyInfo(key).subarray(-8)),
    algorithm,
    nameOf(issuer),
    validity,
    nameOf(key),
    publicKeyInfo(key),
    der('extensions', der('sequence', extension)),
  )
  return der('sequence', body, algorithm, der('bits', hex('00'), sign(null, body, issuer)))
}

const authorityKey = (secret: Secret): KeyObject => keyFromSeed(derive(secret, 'authority'))

/** Returns the certificate of the authority in DER. It is the same on every machine that has the secret. */
export function authorityCertificate(secret: Secret): Buffer {
  const key = authorityKey(secret)
  return certify(key, key, der('sequence', oid('basicConstraints'), isTrue, der('octets', der('sequence', isTrue))))
}

export function toPem(certificate: Buffer): string {
  return new X509Certificate(certificate).toString()
}

/** Returns a new key and its certificate in PEM, for one run of a server. */
export function serverCertificate(secret: Secret, hosts: readonly string[]): Readonly<Record<'cert' | 'key', string>> {
  const { privateKey } = generateKeyPairSync('ed25519')
  const names = [...new Set(hosts)].map((host) =>
    isIP(host) ? der('ipAddress', bytesOf(host)) : der('dnsName', Buffer.from(host)),
  )
  const extension = der('sequence', oid('subjectAltName'), der('octets', der('sequence', ...names)))
  return {
    cert: toPem(certify(privateKey, authorityKey(secret), extension)),
    key: String(privateKey.export({ type: 'pkcs8', format: 'pem' })),
  }
}

function bytesOf(address: string): Buffer {
  if (isIP(address) === 4) return Buffer.from(address.split('.').map(Number))
  // A URL has the address in hexadecimal groups, with at most one gap.
  const [before = [], after = []] = new URL(`http://[${address}]`).hostname
    .slice(1, -1)
    .split('::')
    .map((half) => half.split(':').filter((group) => group !== ''))
  const groups = [...before, ...Array.from({ length: 8 - before.length - after.length }, () => '0'), ...after]
  return hex(groups.map((group) => group.padStart(4, '0')).join(''))
}
