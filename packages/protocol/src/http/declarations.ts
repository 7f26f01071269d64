import { sharedValue } from '../context/copies.ts'
import type { ParticipantName } from '../model/names.ts'
import { maxAllowedOrigins, maxOriginLength, type StrictHttp } from '../model/strict-http.ts'

/** A base URL of a service. */
export interface DeclaredUrl {
  readonly participant: ParticipantName
  readonly origin: string
  /** The path of the base URL, without a final slash. */
  readonly prefix: string
}

/** What all calls of `joinHttp` in this process have declared. */
export const declarations: { services: readonly DeclaredUrl[]; isStrict: boolean; allowed: ReadonlySet<string> } =
  sharedValue('HTTP services', () => ({ services: [], isStrict: false, allowed: new Set() }))

/** Whether a service is declared at the origin of this URL, with any path. */
export function isDeclared({ origin }: URL): boolean {
  return declarations.services.some((one) => one.origin === origin)
}

/** Returns the service whose base URL is the longest start of this URL. */
export function serviceAt({ origin, pathname }: URL): ParticipantName | undefined {
  return declarations.services.find((one) => one.origin === origin && `${pathname}/`.startsWith(`${one.prefix}/`))
    ?.participant
}

/**
 * Returns the strict mode for the calls that this process makes (rule H9). Origins over the limits are left out, so requests to them are refused.
 * @param inherited the mode of the call whose operation makes them
 */
export function strictHttpToSend(inherited?: StrictHttp): StrictHttp | undefined {
  if (inherited === undefined && !declarations.isStrict) return undefined
  const origins = [...new Set([...(inherited?.allow ?? []), ...declarations.allowed])]
  return { allow: origins.filter(({ length }) => length <= maxOriginLength).slice(0, maxAllowedOrigins) }
}
