import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { nkeys } from '@nats-io/transport-node'

type KeyPair = ReturnType<typeof nkeys.createUser>

const asText = (bytes: Uint8Array): string => Buffer.from(bytes).toString()

/** A user's nkey: what the server knows, and what only the user has. */
export function makeNkey(): { readonly name: string; readonly seed: string } {
  const pair = nkeys.createUser()
  return { name: pair.getPublicKey(), seed: asText(pair.getSeed()) }
}

/**
 * An operator with one account, as a server's configuration has them, and the credentials file of a user of that
 * account.
 */
export function makeOperator(): { readonly configuration: string; readonly creds: string } {
  const [operator, account, user] = [nkeys.createOperator(), nkeys.createAccount(), nkeys.createUser()]
  const unlimited = { subs: -1, data: -1, payload: -1 }
  const ofOperator = sign(operator, operator, 'operator', {})
  const limits = { ...unlimited, imports: -1, exports: -1, wildcards: true, conn: -1, leaf: -1 }
  const ofAccount = sign(account, operator, 'account', { limits })
  const ofUser = sign(user, account, 'user', { ...unlimited, pub: {}, sub: {} })
  const section = (name: string, text: string): string => `-----BEGIN ${name}-----\n${text}\n------END ${name}------\n`
  return {
    configuration: `operator: ${ofOperator}\nresolver: MEMORY\nresolver_preload: { ${account.getPublicKey()}: ${ofAccount} }`,
    creds: `${section('NATS USER JWT', ofUser)}\n${section('USER NKEY SEED', asText(user.getSeed()))}`,
  }
}

function sign(subject: KeyPair, issuer: KeyPair, type: string, nats: object): string {
  const claims = {
    iat: 1_700_000_000,
    iss: issuer.getPublicKey(),
    sub: subject.getPublicKey(),
    name: type,
    nats: { ...nats, type, version: 2 },
  }
  const jti = createHash('sha256').update(JSON.stringify(claims)).digest('hex')
  const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url')
  const signed = `${encode({ typ: 'JWT', alg: 'ed25519-nkey' })}.${encode({ jti, ...claims })}`
  return `${signed}.${Buffer.from(issuer.sign(Buffer.from(signed))).toString('base64url')}`
}

/** The files of a private certificate authority, and of a server and a client that it has signed. */
export interface Certificates {
  readonly ca: string
  readonly server: { readonly cert: string; readonly key: string }
  readonly client: { readonly cert: string; readonly key: string }
}

/** Makes certificates for a day. `names` are the server's, as openssl writes them: `IP:127.0.0.1`. */
export function makeCertificates(folder: string, names: string): Certificates {
  const file = (name: string): string => join(folder, name)
  const openssl = (...args: string[]): unknown => execFileSync('openssl', args, { stdio: 'pipe' })
  const curve = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes']
  const ca = { cert: file('ca.pem'), key: file('ca.key') }
  openssl('req', '-x509', ...curve, '-days', '1', '-subj', '/CN=authority', '-keyout', ca.key, '-out', ca.cert)
  const make = (name: string, extensions: string): { cert: string; key: string } => {
    const [cert, key, request, more] = [
      file(`${name}.pem`),
      file(`${name}.key`),
      file(`${name}.csr`),
      file(`${name}.ext`),
    ]
    openssl('req', ...curve, '-subj', `/CN=${name}`, '-keyout', key, '-out', request)
    writeFileSync(more, extensions)
    const signer = ['-CA', ca.cert, '-CAkey', ca.key, '-CAcreateserial', '-days', '1']
    openssl('x509', '-req', '-in', request, ...signer, '-extfile', more, '-out', cert)
    return { cert, key }
  }
  return {
    ca: ca.cert,
    server: make('server', `subjectAltName=${names}`),
    client: make('client', 'extendedKeyUsage=clientAuth'),
  }
}
