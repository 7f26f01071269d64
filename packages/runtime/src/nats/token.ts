import { X509Certificate } from 'node:crypto'

/** What the output of `verdict token` has between `verdict://` and the addresses. */
export interface Token {
  readonly jwt: string
  /** The name of its holder. */
  readonly name: string
  /** The certificates of the authorities that sign those of the servers, in PEM. */
  readonly ca: string
}

/** Returns undefined if a part is missing or damaged. A token may have been wrapped into several lines. */
export function readToken(text: string): Token | undefined {
  const [jwt = '', ...authorities] = text.replaceAll(/\s/g, '').split('~')
  try {
    const { name }: { readonly name?: unknown } = JSON.parse(
      Buffer.from(jwt.split('.')[1] ?? '', 'base64url').toString(),
    )
    const ca = authorities.map((each) => new X509Certificate(Buffer.from(each, 'base64url')).toString()).join('')
    return typeof name === 'string' && ca !== '' ? { jwt, name, ca } : undefined
  } catch {
    return undefined
  }
}

/** Returns the name of the holder if the address of NATS is a token. */
export function nameInToken(servers: string): string | undefined {
  const [, text] = /verdict:\/\/([^@]*)@/i.exec(servers) ?? []
  return text === undefined ? undefined : readToken(text)?.name
}
