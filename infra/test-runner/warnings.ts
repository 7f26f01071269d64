import { type MockInstance, vi } from 'vitest'

/** A spy on `process.emitWarning`. */
export type Warnings = MockInstance<typeof process.emitWarning> & {
  /** All messages so far. Unlike `mock.calls`, this list is kept when the spy is cleared or restored. */
  readonly messages: readonly string[]
}

/**
 * Collects the warnings of this process instead of printing them, until the spy is restored. In a test, declare the
 * result with `using`.
 * @param codes if any are given, `messages` has only the warnings with these codes
 */
export function collectWarnings(...codes: readonly string[]): Warnings {
  const messages: string[] = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((warning, options) => {
    if (codes.length === 0 || codes.includes(options?.code ?? '')) messages.push(String(warning))
  })
  return Object.assign(spy, { messages })
}
