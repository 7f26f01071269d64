import { isVerdictCode } from '../model/code-kinds.ts'
import { otherLabel } from './names.ts'

/** Values of one label. Each makes a series that is never deleted, and operators choose the names of participants. */
export const maxLabelValues = 100

/**
 * Values of one attribute of a metric. The first ones stay unchanged and all later ones become `_OTHER`, which limits
 * the number of series.
 */
export class BoundedLabel {
  readonly #known = new Set<string>()

  label(value: string): string {
    if (this.#known.has(value)) return value
    if (this.#known.size >= maxLabelValues) return otherLabel
    this.#known.add(value)
    return value
  }
}

/**
 * A code as `error.type` of a metric. Codes of the protocol stay; those of operations are unbounded, and become
 * `_OTHER`.
 */
export function codeLabel(code: string): string {
  return isVerdictCode(code) ? code : otherLabel
}
