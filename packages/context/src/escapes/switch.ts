// Turns the checks for escapes on and off. While they are off, no other file of this folder is loaded.
import { describeError } from '@verdict/protocol'
import { emitWarning, sharedValue, warnOnce } from '@verdict/protocol/internal'
import type { EscapeChecks, EscapeWatch } from './contract.ts'

/** `checks` is undefined while they are off. */
export const escapes: { checks?: EscapeChecks | undefined; readonly watches: Set<EscapeWatch> } = sharedValue(
  'checks for escapes',
  () => ({ watches: new Set<EscapeWatch>() }),
)

/**
 * Turns the checks on until the last watch stops, if `VERDICT_ESCAPES` or else `byDefault` is `warn`.
 * @param onCost is called with each further stretch of time that the checks have taken
 */
export function watchEscapes(byDefault?: 'warn', onCost?: (spentMs: number) => void): EscapeWatch | undefined {
  const given = process.env['VERDICT_ESCAPES']?.replaceAll(/[\s"']/g, '').toLowerCase()
  const isValid = given === 'warn' || given === 'off'
  if (given && !isValid)
    warnOnce('VERDICT_ESCAPES is ignored, because it is neither warn nor off.', { code: 'VERDICT_ESCAPE' })
  if ((isValid ? given : byDefault) !== 'warn') return undefined
  // The build turns this into `require`, which Jest and bundlers support.
  const ready = import('./install-checks.ts')
    .then(({ installChecks }) => {
      if (escapes.watches.size > 0) escapes.checks ??= installChecks(escapes.watches)
    })
    .catch((error: unknown) =>
      emitWarning(`The checks for escapes could not start: ${describeError(error)}`, { code: 'VERDICT_ESCAPE' }),
    )
  const stop = (): void => {
    if (!escapes.watches.delete(watch) || escapes.watches.size > 0) return
    escapes.checks?.remove()
    escapes.checks = undefined
  }
  const watch: EscapeWatch = { ready, onCost, stop }
  escapes.watches.add(watch)
  return watch
}

/** Adds the application's line to a message about the running code, if the checks are on. */
export function withLine(message: string): string {
  const lines = escapes.checks?.lines()
  return lines ? `${message} The call is at ${lines}.` : message
}
