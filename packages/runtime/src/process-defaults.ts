import { envText } from './env-text.ts'
import type { World } from './world.ts'

/** The variables that select the installation and the group, for every role and for the command line. */
export const placeVariables = { namespace: 'VERDICT_NAMESPACE', group: 'VERDICT_GROUP' } as const

/** Defaults for the options that a role does not set. */
export interface ProcessDefaults {
  /** The world in which all roles of this process run, for example in a test. */
  readonly world?: World | undefined
  readonly namespace?: string | undefined
  readonly group?: string | undefined
  /** Aborted once that world has ended. */
  readonly ended?: AbortSignal | undefined
}

const key = Symbol.for('@verdict/runtime: what surrounds the roles of this process')

/**
 * Returns the defaults that were set in this process, which may have loaded this module more than once. The last ones
 * count.
 */
function defaultsStack(): ProcessDefaults[] {
  const process = globalThis as typeof globalThis & { [key]?: ProcessDefaults[] }
  process[key] ??= []
  return process[key]
}

/**
 * Sets the defaults for all roles of this process that are given neither servers nor a world, until the result is
 * disposed of.
 */
export function setProcessDefaults(options: Omit<ProcessDefaults, 'ended'>): Disposable {
  const end = new AbortController()
  const defaults = { ...options, ended: end.signal }
  defaultsStack().push(defaults)
  return {
    [Symbol.dispose]() {
      end.abort()
      const index = defaultsStack().indexOf(defaults)
      if (index >= 0) defaultsStack().splice(index, 1)
    },
  }
}

/** Returns the defaults for a role with these options. A role with a custom world has none. */
export function defaultsFor(options: {
  readonly servers?: unknown
  readonly world?: World | undefined
}): ProcessDefaults {
  if (options.servers === undefined && options.world !== undefined) return { world: options.world }
  const found = options.servers === undefined ? defaultsStack().at(-1) : undefined
  if (found !== undefined) return found
  const settings = Object.entries(placeVariables).map(([name, variable]) => [
    name,
    envText(process.env[variable] ?? '').toLowerCase() || undefined,
  ])
  return Object.fromEntries(settings)
}
