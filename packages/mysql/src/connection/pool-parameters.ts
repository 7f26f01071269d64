// Finds the parameters that a pool has ignored. A pool of `mysql2` keeps neither its URL nor the parameters that it
// does not know.

import { unescape as unescaped } from 'node:querystring'
import { expectMembers } from '@verdict/protocol/internal'
import { envOf } from '@verdict/runtime'
import mysql2, { type ConnectionOptions, type Pool } from 'mysql2'
import { isDriverOption, type PoolSettings } from './connection-options.ts'
import { isTlsParameter, tlsLevels, type UrlParameters } from './tls-parameters.ts'
import { resolveTls } from './tls-settings.ts'

/**
 * `mysql2` copies a symbol in `connectAttributes` from the parsed URL to the pool, and never sends it. Each copy of
 * Verdict finds the same symbol.
 */
const mark = Symbol.for('verdict: ignored parameters of a MySQL URL')

const noted = new WeakMap<Pool, UrlParameters>()

/**
 * Makes `mysql2` keep the unknown parameters of each URL that it reads from now on. Its connections behave as before.
 */
export function keepIgnoredParameters(): void {
  const config: { parseUrl?: (url: string) => ConnectionOptions } = Object(Reflect.get(mysql2, 'ConnectionConfig'))
  const { parseUrl } = config
  expectMembers('mysql2', config, ['parseUrl'], 'TLS parameters in the URL of a pool may be ignored')
  if (parseUrl === undefined) return
  config.parseUrl = (url) => {
    const options = parseUrl.call(config, url)
    const ignored = unknownOptions(options)
    if (ignored.length === 0) return options
    return { ...options, connectAttributes: { ...options.connectAttributes, [mark]: ignored } }
  }
}

/** Converts the options that `mysql2` does not know back to URL parameters. */
export function unknownOptions(options: object): UrlParameters {
  return Object.entries(options)
    .filter(([name, value]) => !isDriverOption(name) && ['string', 'number', 'boolean'].includes(typeof value))
    .map(([name, value]) => [name, String(value)])
}

/** The parameters of a URL, which need not be valid. */
export function parametersOf(url: string | undefined): UrlParameters {
  const [, query] = /\/\/(?:[^/]*@)?[^?]*\?(.*)/s.exec(url ?? '') ?? [] // TypeORM allows a ? in the password
  return [...new URLSearchParams(query)]
}

/** Records the parameters that a library has not passed on to its pool. */
export function noteIgnoredParameters(pool: Pool, parameters: UrlParameters): Pool {
  if (parameters.length > 0) noted.set(pool, parameters)
  return pool
}

/** @param options those that the pool has computed */
export function settingsOfPool(pool: Pool, options: ConnectionOptions): PoolSettings {
  const marked: UrlParameters = Reflect.get(Object(options.connectAttributes), mark) ?? []
  // A later version of mysql2 may know more options.
  const ignored = [...(noted.get(pool) ?? []), ...marked.filter(([name]) => !(name in options))]
  if (ignored.length > 0 || options.ssl) return { options, ignored }
  return { options, ignored, ...findInEnvironment(options) }
}

/**
 * A pool may be older than this module, or belong to another copy of `mysql2`. Its URL is then usually in a variable,
 * and is recognised by its address.
 */
function findInEnvironment(options: ConnectionOptions): Omit<PoolSettings, 'options'> | undefined {
  const found = Object.entries(envOf(process.env)).flatMap(([variable, text]) => {
    if (!/^(mysql2?|mariadb):\/\//i.test(text) || !URL.canParse(text) || !isAddressOf(new URL(text), options)) return []
    const ignored = parametersOf(text).filter(([name]) => isTlsParameter(name))
    return ignored.length > 0 ? [{ ignored, variable }] : []
  })
  // Any of them may be the pool's URL, so the strongest request applies.
  const strength = ({ ignored }: (typeof found)[number]): number =>
    tlsLevels.indexOf(resolveTls(undefined, ignored).tls.level)
  return found.toSorted((one, other) => strength(other) - strength(one))[0]
}

function isAddressOf(url: URL, { host, port, user = '', database = '' }: ConnectionOptions): boolean {
  return (
    [host, `[${host}]`].includes(url.hostname) &&
    Number(url.port || 3306) === port &&
    unescaped(url.username) === user &&
    unescaped(url.pathname.slice(1)) === database
  )
}
