// The server gets one statement in each message, so that no COMMIT can hide behind a semicolon. Pool wrappers often set
// up a session with one text, which is therefore split here. A mistake in splitting can only cause a syntax error.
import { replaceTokens } from '@verdict/sql'
import { isCleanupOfCheckout } from './custom-checkout.ts'
import { resetCommand } from './session-reset.ts'
import { dialect, maxSettingsLength, settingChangesIn } from './setting-changes.ts'
import { onlyChangesSettings } from './statement.ts'

function split(text: string): readonly string[] {
  const ends: number[] = []
  replaceTokens(text, dialect, (found, index) => {
    if (found === ';') ends.push(index + 1)
    return ''
  })
  return [0, ...ends]
    .map((start, at) => text.slice(start, ends[at]))
    .filter((part) => replaceTokens(part, dialect, (found) => (/^[-/;]/.test(found) ? '' : found)).trim() !== '')
}

/**
 * Splits a text of several statements that only set up the session. Returns undefined for any other text. On a pool,
 * such a text is a transaction by itself, so a write or a local setting in it would mean something else in a branch.
 */
export function splitSettings(text: string, isInTransaction: boolean): readonly string[] | undefined {
  if (text.length > maxSettingsLength || !/;\s*[^\s;]/.test(text)) return undefined
  const parts = split(text)
  const begins = /^\s*begin\s*;/i.test(text)
  const isSetting = (part: string): boolean =>
    onlyChangesSettings(part) && (begins || isInTransaction || settingChangesIn(part).local.length === 0)
  const isSetup = (part: string): boolean =>
    isSetting(part) || resetCommand(part) !== undefined || isCleanupOfCheckout(part)
  return parts.length > 1 && parts.slice(begins ? 1 : 0).every(isSetup) ? parts : undefined
}
