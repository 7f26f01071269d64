import { createRequire } from 'node:module'
import { startError } from '@verdict/client/internal'
import { type OptionalParts, optionalParts } from '@verdict/context'
import { describeError } from '@verdict/protocol'

/**
 * Returns a part of Verdict that needs another package, and loads it unless the service has imported it. A bundler
 * cannot follow this, on purpose: otherwise every service would need `pg`, `mysql2` and `undici` in order to be built.
 * @throws ClientError `bad-option` if the part or its package is missing
 */
export function loadPart<Name extends keyof OptionalParts>(name: Name): NonNullable<OptionalParts[Name]> {
  const entry = `verdict/${name}`
  const advice = `If the service is bundled, add import '${entry}' to it.`
  try {
    if (optionalParts[name] === undefined) createRequire(import.meta.url)(entry)
  } catch (cause) {
    const [line] = (cause instanceof Error ? cause.message : describeError(cause)).split('\n')
    const message = `The option ${name === 'http' ? 'calls or allow' : 'database'} needs ${entry}, which could not be loaded (${line}). ${advice}`
    throw Object.assign(startError('bad-option', message), { cause })
  }
  const part = optionalParts[name]
  if (part === undefined) throw startError('bad-option', `${entry} belongs to another version of Verdict. ${advice}`)
  return part
}
