import { type DeclaredUrl, declarations } from '@verdict/context'
import { kindOf, participantName } from '@verdict/protocol'

/**
 * Reads a base URL. A message never shows it, because it may contain a password.
 * @throws TypeError
 */
export function readBaseUrl(what: string, value: unknown): URL {
  const url = typeof value === 'string' || value instanceof URL ? URL.parse(String(value).trim()) : null
  if (url?.protocol === 'http:' || url?.protocol === 'https:') return url
  const found = typeof value === 'string' ? 'not an http: or https: URL' : kindOf(value)
  throw new TypeError(`${what} is ${found}: expected a URL such as http://stock:3000.`)
}

/**
 * Adds services, and replaces the URLs of those that were declared before.
 * @throws TypeError, ProtocolError `bad-name`
 */
export function declareServices(services: object): void {
  const added = Object.entries(services).flatMap(([name, urls]: [string, unknown]) =>
    [urls].flat().map((value): DeclaredUrl => {
      const { origin, pathname } = readBaseUrl(`The URL of ${name}`, value)
      return { participant: participantName(name), origin, prefix: pathname.replace(/\/+$/, '') }
    }),
  )
  const all = [...declarations.services.filter(({ participant }) => !Object.hasOwn(services, participant)), ...added]
  for (const { participant, origin, prefix } of added) {
    const other = all.find((one) => one.participant !== participant && one.origin === origin && one.prefix === prefix)
    if (other !== undefined)
      throw new TypeError(
        `The same URL is declared for ${participant} and ${other.participant}, so their requests cannot be distinguished. Give each service its own origin or path.`,
      )
  }
  declarations.services = all.toSorted((a, b) => b.prefix.length - a.prefix.length)
  declarations.hasSecureOrigin = all.some(({ origin }) => origin.startsWith('https:'))
}
