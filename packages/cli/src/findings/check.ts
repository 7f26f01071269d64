import type { StoreCondition } from '@verdict/protocol'
import { type Finding, headlineOf, type Level } from './finding.ts'
import type { Observation } from './observation.ts'

/** A finding as `--json` prints it. Scripts rely on these fields. Only `toCheckFindings` creates it. */
export interface CheckFinding {
  /** Identifies the finding for as long as it lasts. */
  readonly key: string
  readonly level: Exclude<Level, 'notice' | 'well'>
  readonly finding: string
  /** What to do about it. Commands stand between backticks. */
  readonly cure: string
  /** Present if something could not be checked, so that it may or may not be a problem. The level is then `wait`. */
  readonly unknown?: true
}

/** An observation of the group, with the databases that were passed to `verdict doctor`. */
export interface Examination extends Observation {
  readonly databases?: readonly ExaminedDatabase[]
}

/** A database whose address was in a variable. */
export interface ExaminedDatabase {
  readonly variable: string
  readonly condition: StoreCondition
}

/** Converts a finding to the format that `--json` prints. The result is empty unless the finding is a problem. */
export function toCheckFindings(found: Finding): readonly CheckFinding[] {
  const { key, level, isUnknown, quote, action, command, warning, mayBeIntended } = found
  const summary = headlineOf(found)
  if (level === 'well' || level === 'notice' || mayBeIntended) return []
  const finding = quote === undefined ? summary : `${summary} ${quote.by}: "${quote.text}"`
  const cure = [action, command && `\`${command.text}\``, warning].filter((part) => part !== undefined).join(' ')
  return [{ key, level, finding, cure, ...(isUnknown && { unknown: true }) }]
}

/**
 * The notices of a diagnosis, as the field that `--json` prints. Scripts treat every finding as a problem, so notices
 * are listed apart.
 */
export function toNotices(diagnosis: readonly Finding[]): { readonly notices?: readonly string[] } {
  const notices = diagnosis
    .filter(({ level, mayBeIntended }) => level === 'notice' || mayBeIntended)
    .map(({ summary }) => summary)
  return notices.length === 0 ? {} : { notices }
}
