import { warnOnce } from '@verdict/protocol/internal'
import { announceMistake } from '../mistakes.ts'
import { outsideAllVersions } from '../other-versions.ts'
import type { UnitOfWork } from '../unit-of-work.ts'

/**
 * Warns of an escape, and passes it to a running rehearsal. The message must not contain the data that was sent.
 * @param names the packages, port or service by which `VERDICT_ESCAPES_IGNORE` can exempt it
 */
export function reportEscape(message: string, names: readonly string[]): void {
  // Of an address, only the port counts.
  const ignored = process.env['VERDICT_ESCAPES_IGNORE']?.split(/[\s,;"']+/).filter(Boolean) ?? []
  if (ignored.some((entry) => names.includes(/.*:(\d+)/.exec(entry)?.[1] ?? entry))) return
  announceMistake({ kind: 'escape', what: message })
  // A listener for warnings may write to a socket too.
  outsideAllVersions(() => warnOnce(message, { code: 'VERDICT_ESCAPE' }))
}

/** Runs a check when the unit has its outcome. A failure of the check must not reach the application. */
export function checkAtEnd(unit: UnitOfWork, check: () => void): void {
  const checked = unit.ended().then(check)
  checked.catch(() => undefined)
}
