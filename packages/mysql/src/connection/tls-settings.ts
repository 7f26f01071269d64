import { existsSync, readFileSync } from 'node:fs'
import { isAbsolute, join } from 'node:path'
import type { AddressParameter } from '@verdict/sql'
import type { SslOptions } from 'mysql2'
import { readTlsParameters, type TlsLevel, type TlsRequest, tlsLevels, type UrlParameters } from './tls-parameters.ts'

/** How a connection uses TLS. */
export interface TlsSettings {
  readonly level: TlsLevel
  /** The option `ssl` that the user has given to `mysql2`. */
  readonly ssl: SslOptions | string | undefined
  /** The certificates and other options that parameters add to `ssl`. */
  readonly added: SslOptions
}

/** The settings that the option `ssl` has by itself. */
function settingsOfOption(ssl: SslOptions | string | false | undefined): TlsSettings {
  return { level: levelOfOption(ssl), ssl: ssl || undefined, added: {} }
}

/** What the option `ssl` means to `mysql2`. */
export function levelOfOption(ssl: SslOptions | string | false | undefined): Exclude<TlsLevel, 'preferred'> {
  if (!ssl) return 'none'
  if (typeof ssl === 'string') return 'verified-ca'
  if (ssl.rejectUnauthorized === false) return 'encrypted'
  return ssl.verifyIdentity ? 'verified' : 'verified-ca'
}

function strongest(levels: readonly (TlsLevel | undefined)[]): TlsLevel {
  return tlsLevels.findLast((level) => levels.includes(level)) ?? 'none'
}

const knownValues = 'For the values that Verdict knows, see docs/operate/security.md#tls-to-the-database.'

/**
 * Combines an address's option `ssl` with its parameters, and reads the files that they name. Of two levels, the
 * stronger one applies.
 * @param inherited the settings of the pool, which apply as far as the address says nothing else
 * @returns the settings, and the parameters that cannot be honoured
 */
export function resolveTls(
  option: SslOptions | string | false | undefined,
  parameters: UrlParameters,
  inherited?: TlsSettings,
): { readonly tls: TlsSettings; readonly refused: readonly AddressParameter[] } {
  const read = readTlsParameters(parameters)
  const requests = read.flatMap(([, request]) => request ?? [])
  const refused = read.flatMap(([name, request]): AddressParameter[] =>
    request ? [] : [{ name, fate: 'refused', remedy: knownValues }],
  )
  const ssl = option || requests.findLast((request) => request.ssl)?.ssl
  const stated = [
    ...requests.flatMap(({ level }) => level ?? []),
    ...(ssl || option === false ? [levelOfOption(ssl)] : []),
  ]
  const level = levelOf(stated.length > 0 ? strongest(stated) : undefined, requests, inherited?.level)
  if (level === 'none') return { tls: settingsOfOption(undefined), refused }

  const base = ssl || inherited === undefined ? settingsOfOption(ssl) : inherited
  const added: Record<string, unknown> = { ...base.added }
  const isInOption = (name: string): boolean => Reflect.get(Object(ssl), name) !== undefined
  for (const [name, { file, options = {} } = {}] of read) {
    for (const [key, value] of Object.entries(options)) if (!isInOption(key)) added[key] = value
    if (file === undefined || isInOption(file.option)) continue
    try {
      added[file.option] = readFileSync(locate(name, file.path))
    } catch (error) {
      const remedy = `The file that it names cannot be read (${String(Reflect.get(Object(error), 'code'))}).`
      refused.push({ name, fate: 'refused', remedy })
    }
  }
  return { tls: { level, ssl: base.ssl, added }, refused }
}

function levelOf(stated: TlsLevel | undefined, requests: readonly TlsRequest[], inherited?: TlsLevel): TlsLevel {
  if (stated === 'none') return stated
  const implied = strongest(requests.map(({ implies }) => implies))
  const acceptsAny = requests.some((request) => request.acceptsAny) && implied.startsWith('verified')
  return strongest([stated ?? inherited, acceptsAny ? 'encrypted' : implied])
}

/** Prisma's parameters name files relative to the folder of its schema. */
function locate(name: string, path: string): string {
  const isOfPrisma = ['sslcert', 'sslidentity'].includes(name) && !isAbsolute(path) && !existsSync(path)
  return isOfPrisma ? join('prisma', path) : path
}

/** Whether the settings ask for something that their option `ssl` alone does not provide. */
export function exceedsOption({ level, ssl, added }: TlsSettings): boolean {
  return level !== levelOfOption(ssl) || Object.keys(added).length > 0
}
