import { hash, X509Certificate } from 'node:crypto'

/** What the output of `verdict token` has between `verdict://` and the addresses. */
export interface Token {
  readonly jwt: string
  /** The name of its holder. */
  readonly name: string
  /** The certificates of the authorities that sign those of the servers, in PEM. */
  readonly ca: string
  /** The names of those certificates. */
  readonly authorities: readonly string[]
}

/** Returns undefined if a part is missing or damaged. */
export function readToken(text: string): Token | undefined {
  const [jwt = '', ...authorities] = text.split('~')
  try {
    const { name }: { readonly name?: unknown } = JSON.parse(
      Buffer.from(jwt.split('.')[1] ?? '', 'base64url').toString(),
    )
    const ca = authorities.map((each) => new X509Certificate(Buffer.from(each, 'base64url')).toString()).join('')
    const names = authorities.map((each) => authorityName(Buffer.from(each, 'base64url')))
    return typeof name === 'string' && ca !== '' ? { jwt, name, ca, authorities: names } : undefined
  } catch {
    return undefined
  }
}

/** Names a certificate in DER, and so the secret from which it was derived. The certificate is public. */
export function authorityName(certificate: Uint8Array): string {
  return hash('sha256', certificate).slice(0, 8)
}

/** Joins the lines into which a terminal or a mail program has wrapped a token. */
export function unwrap(text: string): string {
  return text.replaceAll(/\s/g, '')
}

/** Whether an address is a token, or the rest of one whose beginning is missing. */
export function isToken(servers: string): boolean {
  return /^["']?verdict:\/\/|~MI[\w-]{300,}@/i.test(unwrap(servers))
}

/** Describes the login of a token for messages. `verdict status` recognises these words in the reports of instances. */
export function describeToken({ name }: Token): string {
  return `the token of ${name}`
}

/** Returns the name of the holder if the address of NATS is a token. */
export function nameInToken(servers: string): string | undefined {
  const [, text] = /verdict:\/\/([^@]*)@/i.exec(unwrap(servers)) ?? []
  return text === undefined ? undefined : readToken(text)?.name
}
