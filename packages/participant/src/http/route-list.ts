import { METHODS } from 'node:http'

// The entries of the option `routes`: how they are read, and which requests they match.

/** One entry, such as `POST /items/:id`. */
export interface RouteEntry {
  /** The entry as the user wrote it. */
  readonly text: string
  readonly pattern: RegExp
  /** Why no request can match the entry. That is not an error, because the service may work without the route. */
  readonly fault: string | undefined
}

/** How many entries a message shows. */
const maxShownEntries = 20

const everyMethod: readonly string[] = ['*', 'ALL', 'ANY']

/** A parameter as Express, OpenAPI and Hapi, Next.js, or Flask write it. */
const parameter = /^(:[\w-]*|\{[\w-]+\}|\[[\w-]+\]|<[\w-]+>)$/

/** Returns undefined if the text is not a method and a path. */
export function readEntry(given: unknown): RouteEntry | undefined {
  const text = String(given).trim()
  const [, verb, path] = /^([A-Z-]+|\*)\s+(\/[^\s?*]*(?:(?<=\/)\*)?)$/i.exec(text) ?? []
  if (verb === undefined || path === undefined || /\/:[\w-]*[^\w/-]/.test(path)) return undefined
  const method = everyMethod.includes(verb.toUpperCase()) ? undefined : verb.toUpperCase()
  const segments = path.split('/').filter((segment) => segment !== '')
  const pattern = new RegExp(`^${method ?? '\\S+'} ${segments.map(patternOf).join('')}/?$`)
  return { text, pattern, fault: faultIn(method ?? 'GET', segments, pattern) }
}

function patternOf(segment: string): string {
  if (segment === '*') return '(?:/.*)?'
  if (parameter.test(segment)) return '/[^/]+'
  const encoded = encodeURI(segment).replaceAll(/%25(?=[\dA-F]{2})/gi, '%')
  return `/${encoded.replaceAll(/[^\w%]/g, '\\$&')}`
}

function faultIn(method: string, segments: readonly string[], pattern: RegExp): string | undefined {
  if (!METHODS.includes(method)) return `${method} is not an HTTP method`
  const unknown = segments.find((segment) => /[{}[\]<>]/.test(segment) && !parameter.test(segment))
  if (unknown !== undefined)
    return `${unknown} is not a parameter. Write :name for one whole segment, or a final * for the rest of the path`
  const example = segments.map((segment) => (parameter.test(segment) ? 'x' : segment)).join('/')
  const sent = URL.parse(`http://host/${example}`)?.pathname ?? ''
  return matches(pattern, method, sent) ? undefined : 'no request with this path is accepted in a transaction'
}

/** Whether the pattern of an entry allows a request. */
export function matches(pattern: RegExp, method: string, path: string): boolean {
  // Routers differ in how they read a path such as /items/../admin, and Fastify 4 ends a path at a semicolon.
  const isPlain = URL.parse(path, 'http://host')?.pathname === path && !path.includes(';')
  return isPlain && pattern.test(`${method} ${path}`)
}

/**
 * Lists the entries for a message about a path. Those with the same first segment come first, because a long list is
 * cut.
 */
export function describeEntries(entries: readonly RouteEntry[], path: string): string {
  if (entries.length === 0) return 'none'
  const startOf = (text: string): string | undefined => text.split('/')[1]?.toLowerCase()
  const distance = ({ text }: RouteEntry): number => (startOf(text) === startOf(path) ? 0 : 1)
  const shown = entries.toSorted((a, b) => distance(a) - distance(b)).slice(0, maxShownEntries)
  const list = shown.map(({ text }) => text).join(', ')
  return shown.length === entries.length ? list : `${list} and ${entries.length - shown.length} more`
}
