import { kindOf, type ParticipantName, participantName } from '@verdict/protocol'
import { sharedValue } from '@verdict/protocol/internal'

/** A base URL of a service. */
interface Declared {
  readonly participant: ParticipantName
  readonly origin: string
  /** The path of the base URL, without a final slash. */
  readonly prefix: string
}

/** What all calls of `joinHttp` in this process have declared. */
export const declarations: { services: readonly Declared[]; isStrict: boolean; allowed: ReadonlySet<string> } =
  sharedValue('HTTP services', () => ({ services: [], isStrict: false, allowed: new Set() }))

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
    [urls].flat().map((value): Declared => {
      const { origin, pathname } = readBaseUrl(`The URL of ${name} in joinHttp`, value)
      return { participant: participantName(name), origin, prefix: pathname.replace(/\/+$/, '') }
    }),
  )
  const all = [...declarations.services.filter(({ participant }) => !Object.hasOwn(services, participant)), ...added]
  for (const { participant, origin, prefix } of added) {
    const other = all.find((one) => one.participant !== participant && one.origin === origin && one.prefix === prefix)
    if (other !== undefined)
      throw new TypeError(
        `joinHttp was given the same URL for ${participant} and ${other.participant}, so their requests cannot be distinguished. Give each service its own origin or path.`,
      )
  }
  declarations.services = all.toSorted((a, b) => b.prefix.length - a.prefix.length)
}

/** Whether a service is declared at the origin of this URL, with any path. */
export function isDeclared({ origin }: URL): boolean {
  return declarations.services.some((one) => one.origin === origin)
}

/** Returns the service whose base URL is the longest start of this URL. */
export function serviceAt({ origin, pathname }: URL): ParticipantName | undefined {
  return declarations.services.find((one) => one.origin === origin && `${pathname}/`.startsWith(`${one.prefix}/`))
    ?.participant
}
